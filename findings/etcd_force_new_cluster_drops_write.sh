#!/usr/bin/env bash
# etcd 3.7.4: `--force-new-cluster` after a crash drops the last acknowledged write. It discards
# entries beyond the stored commit index, which is persisted only with the next entry. A normal
# start keeps the write.
# Expected: k1 to k3 after either start.
# Observed: k3 is missing after the forced start.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
member=
trap 'kill -9 $member 2> /dev/null || true; wait 2> /dev/null; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 go.etcd.io/etcd/etcdctl/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
go build -o etcdctl go.etcd.io/etcd/etcdctl/v3
client=127.0.0.1:23791

ctl() { ./etcdctl --endpoints "$client" --command-timeout 30s "$@"; }
start() { # DATA_DIR [FLAGS...]
  ./etcd --data-dir "$1" "${@:2}" --log-level error --listen-peer-urls http://127.0.0.1:23792 \
    --listen-client-urls "http://$client" --advertise-client-urls "http://$client" 2> /dev/null &
  member=$!
  until ctl get k > /dev/null 2>&1; do sleep 0.2; done
}
crash() { kill -9 "$member"; wait "$member" 2> /dev/null || true; }
keys() { ctl get k --prefix --keys-only | xargs; }

start "$folder/data"
for key in k1 k2 k3; do ctl put "$key" acknowledged > /dev/null; done
crash
cp -r "$folder/data" "$folder/copy"
start "$folder/copy"
usual=$(keys)
crash
start "$folder/data" --force-new-cluster
forced=$(keys)
echo "after an ordinary start: $usual; with --force-new-cluster: $forced"
[[ $usual == "k1 k2 k3" && $forced == "k1 k2" ]]
