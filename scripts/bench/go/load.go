package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keysPerClient = 16
	callsPerPut   = 10
	fillInFlight  = 256
)

type load struct {
	Operation           string
	InFlight, Bytes, Ms int
}

// loadClient owns its keys, so it can verify every response. An incorrect one causes a panic.
type loadClient struct {
	id, calls int
	revision  int64
	values    [keysPerClient]string
	// A failed put may still take effect later, so its key is no longer verified.
	isUnknown [keysPerClient]bool
}

func (c *loadClient) name(key int) string { return fmt.Sprintf("clientv3/%04d/%02d", c.id, key) }

func (c *loadClient) put(connection *clientv3.Client, key int, padding string) error {
	c.values[key] = fmt.Sprintf("%04d%012d%s", c.id, c.calls, padding)
	response, err := connection.Put(context.Background(), c.name(key), c.values[key])
	if err != nil {
		c.isUnknown[key] = true
		return err
	}
	if response.Header.Revision <= c.revision {
		panic(fmt.Sprint("revision ", response.Header.Revision, " was returned after ", c.revision))
	}
	c.revision = response.Header.Revision
	return nil
}

func (c *loadClient) get(connection *clientv3.Client, key int) error {
	response, err := connection.Get(context.Background(), c.name(key))
	if err != nil || c.isUnknown[key] {
		return err
	}
	if len(response.Kvs) != 1 || string(response.Kvs[0].Value) != c.values[key] {
		panic(fmt.Sprint("incorrect response for ", c.name(key), ": ", response.Kvs))
	}
	return nil
}

// call makes the client's next call. A key is written before it is first read.
func (c *loadClient) call(connection *clientv3.Client, operation, padding string) error {
	c.calls++
	key := c.calls % keysPerClient
	if operation == "put" || operation == "mix" && c.calls%callsPerPut == 0 || c.values[key] == "" {
		return c.put(connection, key, padding)
	}
	return c.get(connection, key)
}

// benchLoad runs each load that it reads from standard input, and prints its result. The request
// null reads every key through every connection, and prints the number of verified values.
func benchLoad(endpoints []string) {
	connections := connectEach(endpoints)
	var clients []*loadClient
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for request := new(load); input.Decode(&request) == nil; {
		if request == nil {
			must(output.Encode(verify(clients, connections)))
			continue
		}
		for len(clients) < request.InFlight {
			clients = append(clients, &loadClient{id: len(clients)})
		}
		must(output.Encode(request.run(clients[:request.InFlight], connections)))
	}
}

// run applies a closed-loop load, in which each client has one call in flight.
func (l load) run(clients []*loadClient, connections []*clientv3.Client) map[string]any {
	latencies, failures := make([][]float64, len(clients)), make([][]string, len(clients))
	padding := strings.Repeat("v", l.Bytes-16)
	end := time.Now().Add(time.Duration(l.Ms) * time.Millisecond)
	var callers sync.WaitGroup
	for at, client := range clients {
		callers.Go(func() {
			for start := time.Now(); start.Before(end); start = time.Now() {
				if err := client.call(connections[at%len(connections)], l.Operation, padding); err != nil {
					failures[at] = append(failures[at], err.Error())
					time.Sleep(20 * time.Millisecond)
				} else {
					latencies[at] = append(latencies[at], time.Since(start).Seconds()*1000)
				}
			}
		})
	}
	callers.Wait()
	sorted := slices.Concat(latencies...)
	slices.Sort(sorted)
	result := map[string]any{"calls": len(sorted), "failures": slices.Concat(failures...)}
	if len(sorted) > 0 {
		result["p99Ms"] = sorted[len(sorted)*99/100]
	}
	return result
}

func verify(clients []*loadClient, connections []*clientv3.Client) int64 {
	var verified atomic.Int64
	var readers sync.WaitGroup
	for _, client := range clients {
		readers.Go(func() {
			for _, connection := range connections {
				for key, value := range client.values {
					if value != "" && !client.isUnknown[key] {
						must(client.get(connection, key))
						verified.Add(1)
					}
				}
			}
		})
	}
	readers.Wait()
	return verified.Load()
}

// fill writes the keys load/0000000 and up with one put each. The value is small enough that a
// million entries do not trigger size-based log compaction.
func fill(keys int, endpoints []string) {
	connections := connectEach(endpoints)
	var writers sync.WaitGroup
	for writer := range fillInFlight {
		connection := connections[writer%len(connections)]
		writers.Go(func() {
			for key := writer; key < keys; key += fillInFlight {
				_, err := connection.Put(context.Background(), fmt.Sprintf("load/%07d", key), strings.Repeat("v", 24))
				must(err)
			}
		})
	}
	writers.Wait()
}

func connectEach(endpoints []string) (connections []*clientv3.Client) {
	for _, endpoint := range endpoints {
		connection, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
		must(err)
		connections = append(connections, connection)
	}
	return connections
}
