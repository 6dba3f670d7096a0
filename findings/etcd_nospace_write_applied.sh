#!/usr/bin/env bash
# etcd 3.7.4: a put that fails with "database space exceeded" may have been applied. This happens
# to writes that are in flight when the database crosses its quota.
# Expected: no key of a failed put exists.
# Observed: keys of failed puts exist.
# Requires etcd and etcdctl. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
client=127.0.0.1:23793
etcd --data-dir "$folder/data" --quota-backend-bytes 2000000 \
  --listen-peer-urls http://127.0.0.1:23794 \
  --listen-client-urls "http://$client" --advertise-client-urls "http://$client" 2> /dev/null &
member=$!
trap 'kill -9 $member; wait 2> /dev/null; rm -rf "$folder"' EXIT

ctl() { etcdctl --endpoints "$client" --command-timeout 30s "$@"; }
put() {
  ctl put "$1" < "$folder/value" > "$folder/$1.out" 2>&1 || true
  if grep -q "database space exceeded" "$folder/$1.out"; then echo "$1" >> "$folder/failed"; fi
}
until ctl get k > /dev/null 2>&1; do sleep 0.2; done
head -c 300000 /dev/zero | tr '\0' v > "$folder/value"

# The overlap depends on timing, so empty the store and repeat until it occurs.
for attempt in {1..20}; do
  : > "$folder/failed"
  writers=()
  for n in {1..24}; do
    put "k$n" &
    writers+=($!)
  done
  wait "${writers[@]}"
  applied=$(ctl get k --prefix --keys-only | grep -cxFf "$folder/failed" || true)
  echo "attempt $attempt: $(wc -l < "$folder/failed") puts failed, $applied of them were applied"
  if ((applied > 0)); then exit 0; fi
  revision=$(ctl del k --prefix -w fields | awk '/"Revision"/ { print $3 }')
  ctl compact --physical "$revision" > /dev/null
  ctl defrag > /dev/null
  ctl alarm disarm > /dev/null
done
exit 1
