#!/usr/bin/env bash
# etcd 3.7.4 Go client: `RWMutex` in `experimental/recipes` can admit two writers. A waiter whose
# lease has expired acquires the lock, although it has no key to block others.
# Expected: the second client gets an error and the third the lock.
# Observed: both get the lock.
# Workaround: use `concurrency.Mutex`.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go get go.etcd.io/etcd/client/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
cat > main.go <<'END'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	client := must(etcd.New(etcd.Config{Endpoints: []string{"127.0.0.1:23791"}}))
	queued := func() int64 { return must(client.Get(ctx, "printer/", etcd.WithPrefix())).Count }
	lock := func() (*recipe.RWMutex, etcd.LeaseID, chan error) {
		session := must(concurrency.NewSession(client))
		mutex, outcome := recipe.NewRWMutex(session, "printer"), make(chan error, 1)
		before := queued()
		go func() { outcome <- mutex.Lock() }()
		for queued() == before {
			time.Sleep(10 * time.Millisecond)
		}
		return mutex, session.Lease(), outcome
	}
	first, _, outcome := lock()
	must(0, <-outcome)
	_, lease, second := lock()
	_, _, third := lock()
	must(client.Revoke(ctx, lease)) // as etcd does when the second is cut off for longer than the TTL
	must(0, first.Unlock())
	name := func(outcome chan error) string {
		select {
		case err := <-outcome:
			if err != nil {
				return err.Error()
			}
			return "has the lock"
		case <-time.After(10 * time.Second):
			return "waits"
		}
	}
	seen := fmt.Sprintf("the second %s; the third %s", name(second), name(third))
	fmt.Println(seen)
	if seen != "the second has the lock; the third has the lock" {
		os.Exit(1)
	}
}
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
go run .
