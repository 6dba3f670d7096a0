#!/usr/bin/env bash
# etcdutl 3.7.4: after `snapshot restore --bump-revision`, `snapshot status` reports one extra key
# for the cluster's snapshots, even after compaction and defragmentation. The bump is stored as a
# record with an empty key, which clients can neither read nor delete.
# Expected: `totalKey` equals the number of keys, as it does before the bump.
# Observed: it is 2 for a store with one key.
# Requires Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod ETCDCTL_ENDPOINTS=127.0.0.1:23791
go get -tool go.etcd.io/etcd/{server,etcdctl,etcdutl}/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
go build -o etcdctl go.etcd.io/etcd/etcdctl/v3
go build -o etcdutl go.etcd.io/etcd/etcdutl/v3

# Starts etcd on a data directory, replaces all keys with one, and saves a snapshot.
snapshot_one_key() {
  ./etcd --data-dir "$1" --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
    --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
  until ./etcdctl get ready 2> /dev/null; do sleep 0.2; done
  ./etcdctl del "" --from-key
  revision=$(./etcdctl put mode on -w fields | awk '/"Revision"/ { print $3 }')
  ./etcdctl compact --physical "$revision"
  ./etcdctl defrag
  ./etcdctl snapshot save "$1.db" 2> /dev/null
  kill $!
  wait $! || true
} > /dev/null
total() { ./etcdutl snapshot status "$1.db" -w json | grep -o '"totalKey":[0-9]*' | cut -d: -f2; }

snapshot_one_key original
./etcdutl snapshot restore original.db --data-dir bumped --bump-revision 1000 --mark-compacted \
  > /dev/null 2>&1
snapshot_one_key bumped
seen="totalKey before the bump: $(total original), after: $(total bumped)"
echo "$seen"
[[ $seen == "totalKey before the bump: 1, after: 2" ]]
