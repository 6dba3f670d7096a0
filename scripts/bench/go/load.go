package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const keysPerClient = 16

// clientStats holds the results of one client.
type clientStats struct {
	latencies []float64
	failed    int
	failure   string
}

type load struct {
	put       bool
	value     []byte
	measuring atomic.Bool
	stopping  atomic.Bool
}

// benchLoad runs closed-loop clients and prints "ready" once their keys are written. The first
// input line starts latency recording; the second prints the results and stops.
func benchLoad(arguments []string) {
	clients, err := strconv.Atoi(arguments[1])
	must(err)
	valueBytes, err := strconv.Atoi(arguments[2])
	must(err)
	var connections []*clientv3.Client
	for _, endpoint := range arguments[3:] {
		connection, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
		must(err)
		connections = append(connections, connection)
	}
	load := &load{put: arguments[0] == "put", value: bytes.Repeat([]byte("v"), valueBytes)}
	stats := make([]clientStats, clients)
	var writing, working sync.WaitGroup
	writing.Add(clients)
	for client := range clients {
		connection := connections[client%len(connections)]
		working.Go(func() { load.run(connection, client, &writing, &stats[client]) })
	}
	writing.Wait()
	fmt.Println("ready")
	input := bufio.NewScanner(os.Stdin)
	input.Scan()
	load.measuring.Store(true)
	input.Scan()
	load.measuring.Store(false)
	load.stopping.Store(true)
	working.Wait()
	all := struct {
		Latencies []float64 `json:"latencies"`
		Failed    int       `json:"failed"`
		Failure   string    `json:"failure"`
	}{}
	for _, one := range stats {
		all.Latencies = append(all.Latencies, one.latencies...)
		all.Failed += one.failed
		if all.Failure == "" {
			all.Failure = one.failure
		}
	}
	must(json.NewEncoder(os.Stdout).Encode(all))
}

func (l *load) run(connection *clientv3.Client, client int, writing *sync.WaitGroup, stats *clientStats) {
	ctx := context.Background()
	versions := make([]int, keysPerClient)
	value := func(key int) string {
		return fmt.Sprintf("%08d%08d%s", key, versions[key], l.value[16:])
	}
	name := func(key int) string { return fmt.Sprintf("clientv3/%04d/%02d", client, key) }
	put := func(key int) error {
		versions[key]++
		_, err := connection.Put(ctx, name(key), value(key))
		return err
	}
	for key := range keysPerClient {
		must(put(key))
	}
	writing.Done()
	for call := 0; !l.stopping.Load(); call++ {
		key := call % keysPerClient
		begun := time.Now()
		var err error
		if l.put {
			err = put(key)
		} else {
			var response *clientv3.GetResponse
			response, err = connection.Get(ctx, name(key))
			if err == nil && (len(response.Kvs) != 1 || string(response.Kvs[0].Value) != value(key)) {
				panic(fmt.Sprint("incorrect response for ", name(key), ": ", response.Kvs))
			}
		}
		if err != nil {
			stats.failed++
			stats.failure = err.Error()
			time.Sleep(20 * time.Millisecond)
		} else if l.measuring.Load() {
			stats.latencies = append(stats.latencies, float64(time.Since(begun).Microseconds())/1000)
		}
	}
}
