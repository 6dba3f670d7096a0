#!/usr/bin/env bash
# PyPI etcd-client-py 0.5.1 with etcd 3.7.4: a lock without `ttl` is silently released after 60
# seconds, although only the `ttl` option is documented to release a held lock. The client sends no
# lease, so etcd grants a 60-second lease that is never renewed.
# Expected: the second client waits until the first leaves the critical section.
# Observed: it enters after 60 seconds, and neither client gets an error.
# Workaround: set a `ttl` longer than the critical section.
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
python/bin/pip install --quiet etcd-client-py==0.5.1
cat > run.py <<'END'
import asyncio
import sys

from etcd_client import Client, EtcdLockOption


async def overlaps(name, **options):
    """Holds a lock for 70 seconds, and returns whether a second client enters meanwhile."""

    def lock():
        client = Client(["http://127.0.0.1:23791"])
        return client.with_lock(EtcdLockOption(lock_name=name, **options))

    async def contend():
        await asyncio.sleep(30)
        async with lock():
            return held

    async with lock():
        held = True
        second = asyncio.create_task(contend())
        await asyncio.sleep(70)
        held = False
    return await second


async def main():
    seen = await asyncio.gather(overlaps(b"printer"), overlaps(b"scanner", ttl=600))
    print(f"two holders without ttl: {seen[0]}; with ttl=600: {seen[1]}")
    return seen == [True, False]


sys.exit(0 if asyncio.run(main()) else 1)
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
until (: < /dev/tcp/127.0.0.1/23791) 2> /dev/null; do sleep 0.2; done
python/bin/python run.py
