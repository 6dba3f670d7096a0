#!/usr/bin/env bash
# etcd 3.7.4: `grpc-proxy --experimental-leasing-prefix` returns expired keys. Its cache
# (`leasing.NewKV`) ignores lease expiry for a key that was read through the proxy and then put with
# a lease.
# Expected: no key after the lease expires.
# Observed: etcd has no key, but the proxy returns it.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 go.etcd.io/etcd/etcdctl/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
go build -o etcdctl go.etcd.io/etcd/etcdctl/v3
server=127.0.0.1:23791
proxy=127.0.0.1:23793
ctl() { ./etcdctl --endpoints "$@"; }

./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls "http://$server" --advertise-client-urls "http://$server" &
until ctl "$server" get service > /dev/null 2>&1; do sleep 0.2; done
./etcd grpc-proxy start --endpoints "$server" --listen-addr "$proxy" --advertise-client-url "$proxy" \
  --experimental-leasing-prefix leasing/ > /dev/null 2>&1 &
until ctl "$proxy" get service > /dev/null 2>&1; do sleep 0.2; done

read -r _ lease _ < <(ctl "$proxy" lease grant 2)
ctl "$proxy" put service here --lease "$lease" > /dev/null
until [[ -z $(ctl "$server" get service) ]]; do sleep 0.2; done
value() { ctl "$1" get service --print-value-only; }
seen="etcd: '$(value "$server")'; proxy: '$(value "$proxy")'"
echo "$seen"
[[ $seen == "etcd: ''; proxy: 'here'" ]]
