#!/usr/bin/env bash
# Go kit 0.13.0 with etcd 3.7.4: `sd/etcdv3` discovery stops once the same client registers a
# service. `Register` silently closes the watch opened by `NewInstancer`.
# Expected: both billing instances are discovered.
# Observed: only the first.
# Workaround: register with a separate client.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go get go.etcd.io/etcd/client/v3@v3.7.4 github.com/go-kit/kit@v0.13.0 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
cat > main.go <<'END'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/go-kit/kit/sd"
	"github.com/go-kit/kit/sd/etcdv3"
	"github.com/go-kit/log"
	etcd "go.etcd.io/etcd/client/v3"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, machines, logger := context.Background(), []string{"127.0.0.1:23791"}, log.NewLogfmtLogger(os.Stderr)
	other := must(etcd.New(etcd.Config{Endpoints: machines}))
	must(other.Put(ctx, "/ready", ""))
	client := must(etcdv3.NewClient(ctx, machines, etcdv3.ClientOptions{}))
	events := make(chan sd.Event, 100)
	must(etcdv3.NewInstancer(client, "/billing/", logger)).Register(events)

	var instances []string
	hears := func(count int) bool {
		for deadline := time.After(10 * time.Second); ; {
			select {
			case event := <-events:
				if instances = event.Instances; len(instances) == count {
					return true
				}
			case <-deadline:
				return false
			}
		}
	}
	must(other.Put(ctx, "/billing/1", "10.0.0.1:80"))
	before := hears(1)
	etcdv3.NewRegistrar(client, etcdv3.Service{Key: "/shop/1", Value: "10.0.0.9:80"}, logger).Register()
	must(other.Put(ctx, "/billing/2", "10.0.0.2:80"))
	after := hears(2)
	fmt.Printf("first instance discovered: %t, second: %t; instances: %v\n", before, after, instances)
	if !before || after {
		os.Exit(1)
	}
}
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
go run .
