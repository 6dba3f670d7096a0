#!/usr/bin/env bash
# etcd 3.7.4 Go client: `naming/resolver` stops updating after a compaction during an outage. The
# cancelled watch is logged and never recreated.
# Expected: the call reaches the new server.
# Observed: it does after an outage alone, but not with a compaction.
# Workaround: restart the client.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p) $(cat gateway); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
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
	"net"
	"os"
	"os/exec"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.etcd.io/etcd/client/v3/naming/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

const direct, network = "127.0.0.1:23791", "127.0.0.1:23793"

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
	ctx := context.Background()
	other := must(etcd.New(etcd.Config{Endpoints: []string{direct}}))
	client := must(etcd.New(etcd.Config{Endpoints: []string{network}}))
	services := must(endpoints.NewManager(other, "billing"))
	start := func() *grpc.Server {
		listener, server := must(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer()
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		go server.Serve(listener)
		here := endpoints.Endpoint{Addr: listener.Addr().String()}
		must(0, services.AddEndpoint(ctx, "billing/1", here))
		return server
	}
	server, gateway := start(), connect()
	must(client.Get(ctx, "billing"))
	connection := must(grpc.NewClient(
		"etcd:///billing",
		grpc.WithResolvers(must(resolver.NewBuilder(client))),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
	))
	call := func() string {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		request := &grpc_health_v1.HealthCheckRequest{}
		_, err := grpc_health_v1.NewHealthClient(connection).Check(ctx, request, grpc.WaitForReady(true))
		return status.Code(err).String()
	}
	seen := call()
	for _, isCompacted := range []bool{false, true} {
		gateway.Process.Kill()
		gateway.Wait()
		next := start()
		if isCompacted {
			revision := must(other.Put(ctx, "anything", "")).Header.Revision
			must(other.Compact(ctx, revision))
		}
		gateway = connect()
		must(client.Get(ctx, "billing"))
		server.GracefulStop()
		server = next
		seen += ", " + call()
	}
	fmt.Println("initially, after an outage, after an outage with a compaction:", seen)
	if seen != "OK, OK, DeadlineExceeded" {
		os.Exit(1)
	}
}
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
go run . 2> /dev/null
