#!/usr/bin/env bash
# etcdctl 3.7.4: `lock NAME COMMAND` keeps the command running after losing the lock. It monitors
# the session only when no command is given.
# Expected: the first command is terminated, or the exit code is nonzero.
# Observed: both commands run, and the exit code is 0.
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
network=127.0.0.1:23793

./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls "http://$server" --advertise-client-urls "http://$server" &
connect() {
  ./etcd gateway start --endpoints "$server" --listen-addr "$network" > /dev/null 2>&1 &
  gateway=$!
  until ./etcdctl --endpoints "$network" get a > /dev/null 2>&1; do sleep 0.2; done
}
connect
./etcdctl --endpoints "$network" lock --ttl 2 printer -- \
  bash -c 'echo $$ > pid; until [[ -e done ]]; do sleep 0.1; done' &
first=$!
until [[ -s pid ]]; do sleep 0.1; done
kill "$gateway"
second=$(./etcdctl --endpoints "$server" lock printer -- \
  bash -c 'kill -0 "$(< pid)" && echo "the first still runs"')
connect
touch done
code=0
wait "$first" || code=$?
seen="when the second command has the lock, $second; exit code of the first: $code"
echo "$seen"
[[ $seen == "when the second command has the lock, the first still runs; exit code of the first: 0" ]]
