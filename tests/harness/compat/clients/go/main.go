// Compatibility scenario for clientv3 and its concurrency package. See ../README.md for the output.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const callDeadline = 5 * time.Second

type scenario struct {
	client *clientv3.Client
	prefix string
	from   int64
	output sync.Mutex
}

func main() {
	from, err := strconv.ParseInt(os.Args[2], 10, 64)
	must(err)
	// clientv3 abandons a lease if the first keep-alive exceeds the dial timeout by a second.
	config := clientv3.Config{Endpoints: os.Args[3:], DialTimeout: 30 * time.Second}
	config.Username = os.Getenv("ETCD_USER")
	config.Password = config.Username
	client, err := clientv3.New(config)
	must(err)
	defer client.Close()
	s := &scenario{client: client, prefix: os.Args[1], from: from}
	running, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	var watching sync.WaitGroup
	watching.Go(s.watch)
	var working sync.WaitGroup
	working.Go(func() { s.write(running) })
	working.Go(func() { s.lease(running) })
	if config.Username != "" {
		working.Go(func() { s.writeForbidden(running) })
	}
	for worker := range 3 {
		name := fmt.Sprint("worker-", worker)
		working.Go(func() { s.lock(running, name) })
		working.Go(func() { s.campaign(running, name) })
		working.Go(func() { s.transfer(running, worker) })
	}
	working.Wait()
	s.retry("end", func(ctx context.Context) error {
		_, err := s.client.Put(ctx, s.prefix+"end", "")
		return err
	})
	watching.Wait()
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func (s *scenario) emit(record ...any) {
	s.output.Lock()
	defer s.output.Unlock()
	must(json.NewEncoder(os.Stdout).Encode(record))
}

// Retries a call until it succeeds.
func (s *scenario) retry(what string, call func(context.Context) error) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		err := call(ctx)
		cancel()
		if err == nil {
			return
		}
		s.emit("error", what, err.Error())
		time.Sleep(100 * time.Millisecond)
	}
}

// Runs a step repeatedly with a pause in between, and reports its errors.
func (s *scenario) repeat(running context.Context, what string, pause time.Duration, part func(int) error) {
	for number := 0; running.Err() == nil; number++ {
		if err := part(number); err != nil && running.Err() == nil {
			s.emit("error", what, err.Error())
		}
		select {
		case <-running.Done():
		case <-time.After(pause):
		}
	}
}

func (s *scenario) write(running context.Context) {
	s.repeat(running, "write", 50*time.Millisecond, func(number int) error {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		defer cancel()
		key, value := fmt.Sprint(s.prefix, "data/", number%7), fmt.Sprint(number)
		if number%10 == 9 {
			response, err := s.client.Delete(ctx, key)
			if err == nil && response.Deleted == 1 {
				s.emit("deleted", key, response.Header.Revision)
			}
			return err
		}
		response, err := s.client.Put(ctx, key, value)
		if err == nil {
			s.emit("put", key, value, response.Header.Revision)
		}
		return err
	})
}

// Checks that a write outside the user's key range is denied.
func (s *scenario) writeForbidden(running context.Context) {
	s.repeat(running, "forbidden write", time.Second, func(int) error {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		defer cancel()
		_, err := s.client.Put(ctx, "forbidden", "")
		if errors.Is(err, rpctypes.ErrPermissionDenied) {
			s.emit("denied")
			return nil
		}
		return err
	})
}

// Records watch events. clientv3 resumes a watch automatically unless its member has no leader.
func (s *scenario) watch() {
	next := s.from
	for {
		ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
		for response := range s.client.Watch(ctx, s.prefix, clientv3.WithPrefix(), clientv3.WithRev(next)) {
			for _, event := range response.Events {
				kv := event.Kv
				s.emit("event", event.Type.String(), string(kv.Key), string(kv.Value), kv.ModRevision)
				next = kv.ModRevision + 1
				if string(kv.Key) == s.prefix+"end" {
					cancel()
					return
				}
			}
			if err := response.Err(); err != nil {
				s.emit("error", "watch", err.Error())
			}
		}
		cancel()
		time.Sleep(100 * time.Millisecond)
	}
}

// Keeps one leased key alive and lets other leased keys expire.
func (s *scenario) lease(running context.Context) {
	attempts := 0
	s.retry("keep", func(ctx context.Context) error {
		attempts++
		key := fmt.Sprint(s.prefix, "kept/", attempts)
		lease, err := s.client.Grant(ctx, 30)
		if err != nil {
			return err
		}
		if _, err = s.client.Put(ctx, key, "", clientv3.WithLease(lease.ID)); err != nil {
			return err
		}
		responses, err := s.client.KeepAlive(context.Background(), lease.ID)
		if err != nil {
			return err
		}
		s.emit("kept", key)
		go func() {
			respondedAt := time.Now()
			for range responses {
				respondedAt = time.Now()
			}
			s.emit("abandoned", key, time.Since(respondedAt).Milliseconds())
		}()
		return nil
	})
	s.repeat(running, "left lease", 2*time.Second, func(number int) error {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		defer cancel()
		sent := time.Now().UnixMilli()
		lease, err := s.client.Grant(ctx, 3)
		if err != nil {
			return err
		}
		key := fmt.Sprint(s.prefix, "left/", number)
		_, err = s.client.Put(ctx, key, fmt.Sprint(sent+3000), clientv3.WithLease(lease.ID))
		return err
	})
}

// Performs three writes, each fenced by ownership of the lock or election.
func (s *scenario) hold(section, holder string, isHolder clientv3.Cmp) error {
	for range 3 {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		_, err := s.client.Txn(ctx).If(isHolder).Then(clientv3.OpPut(s.prefix+"section/"+section, holder)).Commit()
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *scenario) inSession(running context.Context, part func(*concurrency.Session) error) error {
	session, err := concurrency.NewSession(s.client, concurrency.WithTTL(10))
	if err != nil {
		return err
	}
	defer session.Close()
	for number := 0; number < 5 && running.Err() == nil; number++ {
		if err := part(session); err != nil {
			return err
		}
	}
	return nil
}

func (s *scenario) lock(running context.Context, name string) {
	holds := 0
	s.repeat(running, "lock", 50*time.Millisecond, func(int) error {
		return s.inSession(running, func(session *concurrency.Session) error {
			mutex := concurrency.NewMutex(session, s.prefix+"lock")
			if err := mutex.Lock(running); err != nil {
				return err
			}
			holds++
			if err := s.hold("lock", fmt.Sprint(name, "-", holds), mutex.IsOwner()); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
			defer cancel()
			return mutex.Unlock(ctx)
		})
	})
}

func (s *scenario) campaign(running context.Context, name string) {
	terms := 0
	s.repeat(running, "election", 50*time.Millisecond, func(int) error {
		return s.inSession(running, func(session *concurrency.Session) error {
			election := concurrency.NewElection(session, s.prefix+"election")
			if err := election.Campaign(running, name); err != nil {
				return err
			}
			terms++
			isLeader := clientv3.Compare(clientv3.CreateRevision(election.Key()), "=", election.Rev())
			if err := s.hold("election", fmt.Sprint(name, "-", terms), isLeader); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
			defer cancel()
			return election.Resign(ctx)
		})
	})
}

// Moves money between accounts by software transactional memory; the sum stays 0.
func (s *scenario) transfer(running context.Context, worker int) {
	s.repeat(running, "transfer", 100*time.Millisecond, func(number int) error {
		ctx, cancel := context.WithTimeout(context.Background(), callDeadline)
		defer cancel()
		from := fmt.Sprint(s.prefix, "account/", (worker+number)%4)
		to := fmt.Sprint(s.prefix, "account/", (worker+number*3+1)%4)
		if from == to {
			return nil
		}
		_, err := concurrency.NewSTM(s.client, func(stm concurrency.STM) error {
			for key, change := range map[string]int{from: -1, to: 1} {
				balance, _ := strconv.Atoi(stm.Get(key))
				stm.Put(key, fmt.Sprint(balance+change))
			}
			return nil
		}, concurrency.WithAbortContext(ctx))
		return err
	})
}
