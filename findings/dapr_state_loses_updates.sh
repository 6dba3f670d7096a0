#!/usr/bin/env bash
# Dapr components-contrib 1.18.0 with etcd 3.7.4: concurrent writes with one ETag all report
# success, but only one applies. The etcd state store does not check whether its conditional
# transaction succeeded.
# Expected: 100 acknowledged `first-write` increments total 100.
# Observed: about 30.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go get github.com/dapr/components-contrib@v1.18.0 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
cat > main.go <<'END'
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/dapr/components-contrib/metadata"
	"github.com/dapr/components-contrib/state"
	"github.com/dapr/components-contrib/state/etcd"
	"github.com/dapr/kit/logger"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, key := context.Background(), "counter"
	properties := map[string]string{"endpoints": "127.0.0.1:23791", "keyPrefixPath": "shop"}
	open := func() state.Store {
		store := etcd.NewEtcdStateStoreV2(logger.NewLogger("shop"))
		must(0, store.Init(ctx, state.Metadata{Base: metadata.Base{Properties: properties}}))
		return store
	}
	store := open()
	must(0, store.Set(ctx, &state.SetRequest{Key: key, Value: []byte("0")}))
	var confirmed, refused atomic.Int64
	var services sync.WaitGroup
	for range 5 {
		services.Go(func() {
			store := open()
			for count := 0; count < 20; {
				read := must(store.Get(ctx, &state.GetRequest{Key: key}))
				next := strconv.Itoa(must(strconv.Atoi(string(read.Data))) + 1)
				err := store.Set(ctx, &state.SetRequest{
					Key: key, Value: []byte(next), ETag: read.ETag,
					Options: state.SetStateOption{Concurrency: state.FirstWrite},
				})
				if mismatch := new(state.ETagError); errors.As(err, &mismatch) {
					refused.Add(1)
					continue
				}
				must(0, err)
				confirmed.Add(1)
				count++
			}
		})
	}
	services.Wait()
	last := must(store.Get(ctx, &state.GetRequest{Key: key})).Data
	fmt.Printf("confirmed: %d, refused: %d, counted: %s\n", confirmed.Load(), refused.Load(), last)
	if must(strconv.Atoi(string(last))) == 100 {
		os.Exit(1)
	}
}
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
go run .
