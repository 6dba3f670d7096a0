#!/usr/bin/env bash
# go-zero 1.10.3 with etcd 3.7.4: configuration that changes during an outage disappears until the
# next change. On reconnect, the subscriber receives the new value and then the removal of the old
# one, which deletes the key. Addresses of servers with a fixed ID are also affected.
# Expected: the new configuration and address.
# Observed: neither after ten seconds.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p) $(cat gateway); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go get go.etcd.io/etcd/client/v3@v3.7.4 github.com/zeromicro/go-zero@v1.10.3 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
cat > main.go <<'END'
package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"time"

	configurator "github.com/zeromicro/go-zero/core/configcenter"
	"github.com/zeromicro/go-zero/core/configcenter/subscriber"
	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/logx"
	etcd "go.etcd.io/etcd/client/v3"
)

const direct, network = "127.0.0.1:23791", "127.0.0.1:23793"

type settings struct{ Limit int }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect() *exec.Cmd {
	gateway := exec.Command("./etcd", "gateway", "start", "--endpoints", direct, "--listen-addr", network)
	must(0, gateway.Start())
	must(0, os.WriteFile("gateway", fmt.Append(nil, gateway.Process.Pid), 0o600))
	return gateway
}

func main() {
	logx.Disable()
	other := must(etcd.New(etcd.Config{Endpoints: []string{direct}}))
	write := func(limit int) {
		must(other.Put(context.Background(), "settings", fmt.Sprintf(`{"Limit": %d}`, limit)))
		must(other.Put(context.Background(), "billing/1", fmt.Sprintf("10.0.0.%d:80", limit)))
	}
	write(1)
	gateway, hosts := connect(), []string{network}
	center := must(configurator.NewConfigCenter[settings](
		configurator.Config{Type: "json"},
		must(subscriber.NewEtcdSubscriber(subscriber.EtcdConf{Hosts: hosts, Key: "settings"})),
	))
	billing := must(discov.NewSubscriber(hosts, "billing"))
	// service returns the value in use, waiting up to ten seconds for the expected one.
	service := func(limit int) string {
		wanted := fmt.Sprintf("{%d} <nil> [10.0.0.%d:80]", limit, limit)
		for end := time.Now().Add(10 * time.Second); ; time.Sleep(5 * time.Millisecond) {
			config, err := center.GetConfig()
			seen := fmt.Sprint(config, err, billing.Values())
			if seen == wanted || time.Now().After(end) {
				return seen
			}
		}
	}
	write(2)
	calm := service(2)
	gateway.Process.Kill()
	gateway.Wait()
	write(3)
	time.Sleep(time.Second) // so that the client notices the outage
	connect()
	outage := service(3)
	fmt.Println("changed without an outage:", calm)
	fmt.Println("changed during an outage:", outage)
	if calm != "{2} <nil> [10.0.0.2:80]" || outage != "{0} empty config value []" {
		os.Exit(1)
	}
}
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
go run . 2> /dev/null
