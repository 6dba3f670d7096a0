#!/usr/bin/env bash
# etcd 3.7.4: behind `grpc-proxy`, a watch that is more than 1,000 revisions behind silently loses
# events if another client watches the same range. etcd sends history in batches of 1,000 revisions,
# each with the store's current revision in its header. After the first batch, the proxy considers
# the watch synced and coalesces it with the other one.
# Expected: all 1,501 events, as without the other client.
# Observed: 1,001 events. Revisions 1002 to 1501 are missing, and the watch continues with 1502.
# Workaround: connect watchers directly to etcd.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
cat > main.go <<'END'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const server, proxy = "127.0.0.1:23791", "127.0.0.1:23793"

var ctx, _ = context.WithTimeout(context.Background(), 2*time.Minute)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(endpoint string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}))
}

// Writes 1,500 revisions and watches them at `endpoint`, up to one later write.
func replay(endpoint, key string, shared bool) (events int) {
	etcd := connect(server)
	first := must(etcd.Put(ctx, key, "")).Header.Revision
	for range 1499 {
		must(etcd.Put(ctx, key, ""))
	}
	if shared {
		<-connect(proxy).Watch(ctx, key, clientv3.WithCreatedNotify())
	}
	next := first
	for response := range connect(endpoint).Watch(ctx, key, clientv3.WithRev(first)) {
		must(0, response.Err())
		if events == 0 {
			time.Sleep(time.Second)
			must(etcd.Put(ctx, key, "last"))
		}
		for _, event := range response.Events {
			if event.Kv.ModRevision != next {
				fmt.Printf("revisions %d to %d are missing\n", next, event.Kv.ModRevision-1)
			}
			next = event.Kv.ModRevision + 1
			events++
			if string(event.Kv.Value) == "last" {
				return events
			}
		}
	}
	panic("the watch ended")
}

func main() {
	shared, alone := replay(proxy, "a", true), replay(proxy, "b", false)
	direct := replay(server, "c", true)
	fmt.Printf("events with another watcher: %d, without: %d, directly: %d\n", shared, alone, direct)
	if shared != 1001 || alone != 1501 || direct != 1501 {
		os.Exit(1)
	}
}
END
go build -o run .
./etcd --data-dir data --log-level fatal --unsafe-no-fsync \
  --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
until (: < /dev/tcp/127.0.0.1/23791) 2> /dev/null; do sleep 0.2; done
./etcd grpc-proxy start --endpoints 127.0.0.1:23791 --listen-addr 127.0.0.1:23793 2> /dev/null &
./run
