#!/usr/bin/env bash
# PyPI etcd3aio 0.3.0 with etcd 3.7.4: `Election.observe` reports a waiting candidate as the new
# leader, and reports nothing when that candidate takes over. Its documentation treats every put
# under the election's prefix as a new leader, but a candidate puts its key before it waits.
# Expected: the last observed value is the leader's: a, a, a, b.
# Observed: it is the newest candidate's: a, b, c, c.
# Workaround: watch the prefix `__etcd3aio:election/NAME/`, and call `leader` after every event.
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
python/bin/pip install --quiet etcd3aio==0.3.0
cat > run.py <<'END'
import asyncio
import sys

from etcd3aio import Etcd3Client


async def main():
    async with Etcd3Client(["127.0.0.1:23791"]) as client:
        await client.kv.get("ready")
        election = client.election("primary")
        values, leaders, observed, watched = [], [], [], []

        async def observe():
            async for response in election.observe():
                values.extend(event.kv.value.decode() for event in response.events)

        async def watch():
            prefix = "__etcd3aio:election/primary"
            async for _ in client.watch.watch(prefix + "/", range_end=prefix + "0"):
                for kv in (await election.leader()).kvs:
                    if [kv.value.decode()] != watched[-1:]:
                        watched.append(kv.value.decode())

        async def campaign(name, resign):
            async with client.election("primary", value=name.encode(), ttl=60):
                await resign.wait()

        async def record(step):
            await asyncio.sleep(1)
            leaders.append((await election.leader()).kvs[0].value.decode())
            observed.append(values[-1])
            print(f"{step}: the leader is {leaders[-1]}, observe last reported {observed[-1]}")

        observers = [asyncio.create_task(observe()), asyncio.create_task(watch())]
        await asyncio.sleep(1)
        resign = {name: asyncio.Event() for name in "abc"}
        async with asyncio.TaskGroup() as campaigns:
            for name in "abc":
                campaigns.create_task(campaign(name, resign[name]))
                await record(f"{name} campaigns")
            resign["a"].set()
            await record("a resigns")
            workaround = "".join(watched)
            print(f"leaders seen with the workaround: {watched}")
            resign["b"].set()
            resign["c"].set()
        for observer in observers:
            observer.cancel()
    return leaders == list("aaab") and observed == list("abcc") and workaround == "ab"


sys.exit(0 if asyncio.run(main()) else 1)
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
until (: < /dev/tcp/127.0.0.1/23791) 2> /dev/null; do sleep 0.2; done
python/bin/python run.py
