#!/usr/bin/env bash
# PyPI aetcd 1.0.0 with etcd 3.7.4: `async with client.lock(...)` runs its body without the lock
# after waiting ten seconds. `__aenter__` ignores that `acquire` timed out and returned False.
# Expected: the second client waits or raises an exception.
# Observed: both clients are in the critical section, and only the first holds the lock.
# Workaround: call `acquire` and check its result.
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
python/bin/pip install --quiet aetcd==1.0.0
cat > run.py <<'END'
import asyncio
import sys
import time

from aetcd import Client


async def main():
    async with Client("127.0.0.1", 23791) as a, Client("127.0.0.1", 23791) as b:
        async with a.lock(b"printer", ttl=60) as first:
            start = time.monotonic()
            async with b.lock(b"printer", ttl=60) as second:
                waited = time.monotonic() - start
                held = [await first.is_acquired(), await second.is_acquired()]
            acquired = await b.lock(b"printer", ttl=60).acquire(timeout=1)
    print(f"both clients are in the critical section after {waited:.0f} s; lock held: {held}")
    print(f"an explicit acquire returns {acquired}")
    return held == [True, False] and not acquired


sys.exit(0 if asyncio.run(main()) else 1)
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
until (: < /dev/tcp/127.0.0.1/23791) 2> /dev/null; do sleep 0.2; done
python/bin/python run.py
