#!/usr/bin/env bash
# PyPI etcd-sdk-python 0.0.7 with etcd 3.7.4: range reads send both `min_create_revision` and
# `max_create_revision` as `min_mod_revision`. A query for a waiter's predecessors in a lock queue
# therefore returns its successors.
# Expected: of the keys a, b and c, created in that order, a and b were created no later than b.
# Observed: b and c. After an update, a also counts as created no earlier than b.
# Workaround: filter the results by `create_revision` in the client.
# Requires Python 3.11 or later with venv, and Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
python3 -m venv python
python/bin/pip install --quiet etcd-sdk-python==0.0.7 protobuf==6.33.0
cat > run.py <<'END'
import sys

import pyetcd

client = pyetcd.client("127.0.0.1", 23791)


def keys(accept=lambda _: True, **filters):
    pairs = client.get_prefix("queue/", **filters)
    return "".join(value.decode() for value, metadata in pairs if accept(metadata))


_, b, _ = [client.put(f"queue/{name}", name).header.revision for name in "abc"]
older = keys(max_create_revision=b)
client.put("queue/a", "a")
newer = keys(min_create_revision=b)
filtered = keys(lambda metadata: metadata.create_revision <= b)
print(f"created up to b: {older}; from b: {newer}; up to b, filtered in the client: {filtered}")
sys.exit(0 if (older, newer, filtered) == ("bc", "abc", "ab") else 1)
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
until (: < /dev/tcp/127.0.0.1/23791) 2> /dev/null; do sleep 0.2; done
python/bin/python run.py
