#!/usr/bin/env bash
# etcdctl 3.7.4: `make-mirror` keeps keys that were deleted while it was stopped. On restart, it
# copies existing keys and deletes none.
# Expected: the mirror matches the source.
# Observed: the mirror has an extra key.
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
source=127.0.0.1:23791
mirror=127.0.0.1:23793

for server in "$source 127.0.0.1:23792" "$mirror 127.0.0.1:23794"; do
  read -r client peer <<< "$server"
  ./etcd --data-dir "$client" --log-level fatal --listen-peer-urls "http://$peer" \
    --listen-client-urls "http://$client" --advertise-client-urls "http://$client" &
  until ./etcdctl --endpoints "$client" get ready > /dev/null 2>&1; do sleep 0.2; done
done
keys() { ./etcdctl --endpoints "$1" get "" --prefix --keys-only | xargs; }
mirror_until_it_has() {
  ./etcdctl --endpoints "$source" make-mirror "$mirror" &
  until [[ $(keys "$mirror") == *"$1"* ]]; do sleep 0.2; done
  kill $!
}

./etcdctl --endpoints "$source" put user/ann "" > /dev/null
mirror_until_it_has user/ann
./etcdctl --endpoints "$source" del user/ann > /dev/null
./etcdctl --endpoints "$source" put user/bob "" > /dev/null
mirror_until_it_has user/bob
seen="source: $(keys "$source"); mirror: $(keys "$mirror")"
echo "$seen"
[[ $seen == "source: user/bob; mirror: user/ann user/bob" ]]
