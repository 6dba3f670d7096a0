package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	objectBytes = 1024
	txnPuts     = 100
	pageLimit   = 500
	listers     = 100
	listedKeys  = 20_000
	probeKey    = "/health"
	probePause  = 10 * time.Millisecond
)

// Each Kubernetes resource holds a third of the keys. The load lists the first and deletes the
// last.
var resources = []string{"/registry/pods/", "/registry/secrets/", "/registry/events/"}

// storeStep is a number of requests, shared among concurrent callers.
type storeStep struct {
	calls, callers int
	call           func(number int)
}

// storeLoad sends the requests of a Kubernetes API server and checks the responses.
type storeLoad struct {
	client *clientv3.Client
	keys   []string
	// Last modification of each key, for the compare-and-swap of an update.
	modified []int64
	// Store revision before the first update.
	filled int64
	random *rand.Rand
	object string
}

// benchStore runs the step named on each input line and prints its result as a line of JSON.
func benchStore(endpoint, keyCount string) {
	count, err := strconv.Atoi(keyCount)
	must(err)
	load := newStoreLoad(connect(endpoint), count)
	steps, probe := load.steps(), connect(endpoint)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		must(json.NewEncoder(os.Stdout).Encode(steps[input.Text()].run(probe)))
	}
}

func connect(endpoint string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	must(err)
	return client
}

func newStoreLoad(client *clientv3.Client, count int) *storeLoad {
	source := rand.NewChaCha8([32]byte{})
	object := make([]byte, objectBytes)
	source.Read(object)
	l := &storeLoad{client: client, random: rand.New(source), object: string(object)}
	// Round the key count to whole transactions, with the same number of keys for each resource.
	count -= count % (txnPuts * len(resources))
	for number := range count {
		l.keys = append(l.keys, fmt.Sprintf("%steam-%03d/deployment-%016x-%07d",
			resources[number%len(resources)], l.random.IntN(500), l.random.Uint64(), number))
	}
	l.modified = make([]int64, count)
	return l
}

func (l *storeLoad) steps() map[string]storeStep {
	listed, updates := len(l.keys)/len(resources), len(l.keys)/6
	updated := l.random.Perm(len(l.keys))
	page := clientv3.WithLimit(pageLimit)
	pairs := min(pageLimit, listed)
	return map[string]storeStep{
		"fill":       {len(l.keys) / txnPuts, 4, l.fill},
		"update":     {updates, 64, func(number int) { l.update(updated[number]) }},
		"first page": {200, 1, func(int) { l.list(pairs, page) }},
		"old page":   {50, 1, func(int) { l.list(pairs, page, clientv3.WithRev(l.filled)) }},
		"count":      {200, 1, func(int) { l.list(0, clientv3.WithCountOnly()) }},
		"all pages":  {1, 1, func(int) { l.paginate() }},
		"keys":       {5, 1, func(int) { l.list(listed, clientv3.WithKeysOnly()) }},
		"list":       {2, 1, func(int) { l.list(listed) }},
		"listers": {listers, listers, func(int) {
			l.list(min(listedKeys, listed), clientv3.WithLimit(listedKeys))
		}},
		"snapshot": {1, 1, func(int) { l.snapshot() }},
		"compact":  {1, 1, func(int) { l.compact() }},
		"delete":   {1, 1, func(int) { l.delete(listed) }},
	}
}

// run makes the calls while another connection reads a small key at a steady rate.
func (s storeStep) run(probe *clientv3.Client) map[string]float64 {
	var next atomic.Int64
	var finished atomic.Bool
	var callers, probing sync.WaitGroup
	latencies, worstGet := make([]time.Duration, s.calls), time.Duration(0)
	probing.Go(func() {
		for !finished.Load() {
			begun := time.Now()
			_, err := probe.Get(context.Background(), probeKey)
			must(err)
			worstGet = max(worstGet, time.Since(begun))
			time.Sleep(probePause)
		}
	})
	for range s.callers {
		callers.Go(func() {
			for number := int(next.Add(1)) - 1; number < s.calls; number = int(next.Add(1)) - 1 {
				begun := time.Now()
				s.call(number)
				latencies[number] = time.Since(begun)
			}
		})
	}
	callers.Wait()
	finished.Store(true)
	probing.Wait()
	slices.Sort(latencies)
	return map[string]float64{
		"calls":      float64(s.calls),
		"medianMs":   latencies[s.calls/2].Seconds() * 1000,
		"slowestMs":  latencies[s.calls-1].Seconds() * 1000,
		"worstGetMs": worstGet.Seconds() * 1000,
	}
}

func (l *storeLoad) fill(txn int) {
	var puts []clientv3.Op
	for _, key := range l.keys[txn*txnPuts:][:txnPuts] {
		puts = append(puts, clientv3.OpPut(key, l.object))
	}
	response, err := l.client.Txn(context.Background()).Then(puts...).Commit()
	must(err)
	for at := range txnPuts {
		l.modified[txn*txnPuts+at] = response.Header.Revision
	}
	// A new store is at revision 1, and each transaction adds one.
	if txn == 0 {
		l.filled = int64(1 + len(l.keys)/txnPuts)
	}
}

func (l *storeLoad) update(number int) {
	key := l.keys[number]
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", l.modified[number])
	response, err := l.client.Txn(context.Background()).
		If(unchanged).Then(clientv3.OpPut(key, l.object)).Else(clientv3.OpGet(key)).Commit()
	must(err)
	require(response.Succeeded, "the update of %s was rejected", key)
	l.modified[number] = response.Header.Revision
}

func (l *storeLoad) list(pairs int, options ...clientv3.OpOption) {
	response, err := l.client.Get(context.Background(), resources[0], append(options, clientv3.WithPrefix())...)
	must(err)
	require(len(response.Kvs) == pairs && int(response.Count) == len(l.keys)/len(resources),
		"a list returned %d pairs of %d", len(response.Kvs), response.Count)
}

// paginate lists at one revision. After each page, it creates a key in the listed range and deletes
// the one before, so every later page counts a range that has changed.
func (l *storeLoad) paginate() {
	ctx, end := context.Background(), clientv3.WithRange(clientv3.GetPrefixRangeEnd(resources[0]))
	from, revision, created := resources[0], int64(0), probeKey
	for left := len(l.keys) / len(resources); left > 0; {
		page, err := l.client.Get(ctx, from, end, clientv3.WithLimit(pageLimit), clientv3.WithRev(revision))
		must(err)
		require(int(page.Count) == left, "a page counted %d keys instead of %d", page.Count, left)
		if revision == 0 {
			revision = page.Header.Revision
		}
		from, left = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", left-len(page.Kvs)
		changes := []clientv3.Op{clientv3.OpDelete(created)}
		if created = fmt.Sprintf("%steam-%03d/job-%d", resources[0], l.random.IntN(500), left); left > 0 {
			changes = append(changes, clientv3.OpPut(created, l.object))
		}
		_, err = l.client.Txn(ctx).Then(changes...).Commit()
		must(err)
	}
}

func (l *storeLoad) snapshot() {
	stream, err := l.client.Snapshot(context.Background())
	must(err)
	defer stream.Close()
	size, err := io.Copy(io.Discard, stream)
	must(err)
	require(size > int64(len(l.keys))*objectBytes, "the snapshot has only %d bytes", size)
}

func (l *storeLoad) compact() {
	latest, err := l.client.Get(context.Background(), probeKey)
	must(err)
	_, err = l.client.Compact(context.Background(), latest.Header.Revision, clientv3.WithCompactPhysical())
	must(err)
}

func (l *storeLoad) delete(keys int) {
	response, err := l.client.Delete(context.Background(), resources[len(resources)-1], clientv3.WithPrefix())
	must(err)
	require(int(response.Deleted) == keys, "%d keys were deleted instead of %d", response.Deleted, keys)
}

func require(holds bool, format string, values ...any) {
	if !holds {
		panic(fmt.Sprintf(format, values...))
	}
}
