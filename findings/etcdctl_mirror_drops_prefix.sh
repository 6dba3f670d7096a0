#!/usr/bin/env bash
# etcdctl 3.7.4: `make-mirror --prefix P --rev N` strips the prefix from every key, as if
# `--no-dest-prefix` were set. A resumed mirror therefore overwrites unrelated keys at the
# destination. `--dest-prefix` defaults to `--prefix` only in the initial sync, which `--rev` skips.
# Expected: the mirror has app/mode=new and mode=unrelated.
# Observed: it has app/mode=old and mode=new.
# Workaround: always set `--dest-prefix`.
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
contents() { ./etcdctl --endpoints "$mirror" get "" --prefix | paste -d= - - | xargs; }
mirror_until_it_has() {
  ./etcdctl --endpoints "$source" make-mirror --prefix app/ "${@:2}" "$mirror" &
  until [[ $(contents) == *"$1"* ]]; do sleep 0.2; done
  kill $!
  wait $! || true
}

./etcdctl --endpoints "$mirror" put mode unrelated > /dev/null
./etcdctl --endpoints "$source" put app/mode old > /dev/null # Revision 2.
mirror_until_it_has old
./etcdctl --endpoints "$source" put app/mode new > /dev/null # Revision 3.
mirror_until_it_has new --rev 3
resumed=$(contents)
echo "resumed with --rev: $resumed"
mirror_until_it_has app/mode=new --rev 3 --dest-prefix app/
echo "with --dest-prefix too: $(contents)"
[[ $resumed == "app/mode=old mode=new" ]]
