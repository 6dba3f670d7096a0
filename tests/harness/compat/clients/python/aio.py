"""Compatibility scenario for PyPI's aetcd. See ../README.md for the output.

The client supports only one endpoint and never resumes, so the scenario implements failover.
"""

import asyncio
import json
import os
import sys
import time

import aetcd

CALL_DEADLINE = 5
prefix, start, endpoints = sys.argv[1], int(sys.argv[2]), sys.argv[3:]
user = os.environ.get("ETCD_USER") or None
running = True


def emit(*record):
    print(json.dumps(record), flush=True)


class Member:
    """Provides a client for one member, and switches to the next member after an error."""

    def __init__(self, number):
        self.number = number
        self.client = None

    async def __aenter__(self):
        if self.client is None:
            host, port = endpoints[self.number % len(endpoints)].split(":")
            self.client = aetcd.Client(host, int(port), user, user, timeout=CALL_DEADLINE)
        return self.client

    async def __aexit__(self, kind, error, trace):
        if error is not None:
            client, self.client = self.client, None
            self.number += 1
            await client.close()


async def repeat(what, pause, part, again=lambda: running):
    """Runs a step repeatedly with a pause in between, and reports its errors."""
    member, number = Member(hash(what)), 0
    while again():
        try:
            async with member as client:
                await part(client, number)
        except Exception as error:
            emit("error", what, repr(error))
        number += 1
        await asyncio.sleep(pause)


async def write(client, number):
    key = f"{prefix}data/{number % 7}"
    if number % 10 == 9:
        response = await client.delete(key.encode())
        if response is not None:
            emit("deleted", key, response.header.revision)
    else:
        response = await client.put(key.encode(), str(number).encode())
        emit("put", key, str(number), response.header.revision)


async def write_forbidden(client, _):
    """Checks that a write outside the user's key range is denied."""
    try:
        await client.put(b"forbidden", b"")
    except Exception as error:
        if "permission denied" not in str(error):
            raise
        emit("denied")


async def watch():
    position, ended = start, False

    async def follow(client, _):
        nonlocal position, ended
        async for event in await client.watch_prefix(prefix.encode(), start_revision=position):
            kv = event.kv
            emit("event", event.kind, kv.key.decode(), kv.value.decode(errors="replace"), kv.mod_revision)
            position = kv.mod_revision + 1
            if kv.key.decode() == prefix + "end":
                ended = True
                return

    await repeat("watch", 0.1, follow, lambda: not ended)


async def keep():
    lease = None

    async def refresh(client, number):
        nonlocal lease
        if lease is None:
            granted = await client.lease(30)
            key = f"{prefix}kept/{number}"
            await client.put(key.encode(), b"", lease=granted)
            emit("kept", key)
            lease = granted.id
        await client.refresh_lease(lease)

    await repeat("keep", 1, refresh)


async def leave(client, number):
    sent = int(time.time() * 1000)
    lease = await client.lease(3)
    await client.put(f"{prefix}left/{number}".encode(), str(sent + 3000).encode(), lease=lease)


def lock(name):
    async def hold(client, number):
        lock = client.lock(f"{prefix}lock".encode(), ttl=10)
        if not await lock.acquire(timeout=CALL_DEADLINE):
            return
        transactions = client.transactions
        for _ in range(3):
            await client.transaction(
                compare=[transactions.value(lock.key) == lock.uuid],
                success=[
                    transactions.put(f"{prefix}section/lock".encode(), f"{name}-{number}".encode())
                ],
                failure=[],
            )
        await lock.release()

    return hold


def transfer(worker):
    async def move(client, number):
        source = f"{prefix}account/{(worker + number) % 4}".encode()
        target = f"{prefix}account/{(worker + number * 3 + 1) % 4}".encode()
        if source == target:
            return
        transactions, compare, success = client.transactions, [], []
        for key, change in ((source, -1), (target, 1)):
            found = await client.get(key)
            compare.append(transactions.mod(key) == (0 if found is None else found.mod_revision))
            balance = 0 if found is None else int(found.value)
            success.append(transactions.put(key, str(balance + change).encode()))
        await client.transaction(compare=compare, success=success, failure=[])

    return move


async def main():
    global running
    watching = asyncio.create_task(watch())
    parts = [repeat("write", 0.05, write), keep(), repeat("left lease", 2, leave)]
    if user:
        parts.append(repeat("forbidden write", 1, write_forbidden))
    for worker in range(3):
        parts.append(repeat(f"lock {worker}", 0.05, lock(f"worker-{worker}")))
        parts.append(repeat(f"transfer {worker}", 0.1, transfer(worker)))
    working = asyncio.gather(*parts)
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)
    running = False
    await working
    ended = False

    async def end(client, _):
        nonlocal ended
        await client.put(f"{prefix}end".encode(), b"")
        ended = True

    await repeat("end", 0.1, end, lambda: not ended)
    await watching


asyncio.run(main())
