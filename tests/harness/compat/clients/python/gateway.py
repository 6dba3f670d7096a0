"""Compatibility scenario for etcd3gw, a JSON gateway client. See ../README.md for the output.

The client supports only one endpoint and never resumes, so the scenario implements failover.
"""

import base64
import json
import os
import sys
import threading
import time

import etcd3gw
import requests

CALL_DEADLINE = 5
IDLE_TIMEOUT = 10
prefix, start, endpoints = sys.argv[1], int(sys.argv[2]), sys.argv[3:]
user = os.environ.get("ETCD_USER")
stopped = threading.Event()
output = threading.Lock()


def emit(*record):
    with output:
        print(json.dumps(record), flush=True)


class Session(requests.Session):
    """Adds a default timeout, because etcd3gw sets none for creating a watch."""

    def request(self, *args, timeout=None, **options):
        return super().request(*args, timeout=timeout or IDLE_TIMEOUT, **options)


def connect(member):
    """Connects and logs in. etcd3gw has no auth support, so the token is set as a header."""
    host, port = endpoints[member % len(endpoints)].split(":")
    client = etcd3gw.client(host, int(port), timeout=CALL_DEADLINE, session=Session())
    if user:
        body = {"name": user, "password": user}
        response = client.post(client.get_url("/auth/authenticate"), json=body)
        client.session.headers["Authorization"] = response["token"]
    return client


def repeat(what, pause, part, ended=stopped):
    """Runs a step repeatedly. Reports each error and fails over to the next member."""
    member, number, client = hash(what), 0, None
    while not ended.is_set():
        try:
            if client is None:
                client = connect(member)
            part(client, number)
        except Exception as error:
            emit("error", what, getattr(error, "detail_text", None) or repr(error))
            member, client = member + 1, None
        number += 1
        ended.wait(pause)


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def write(client, number):
    key = f"{prefix}data/{number % 7}"
    if number % 10 == 9:
        client.delete(key)
        return
    body = {"key": encoded(key), "value": encoded(str(number))}
    response = client.post(client.get_url("/kv/put"), json=body)
    emit("put", key, str(number), int(response["header"]["revision"]))


def write_forbidden(client, _):
    """Checks that a write outside the user's key range is denied."""
    try:
        client.put("forbidden", "")
    except etcd3gw.exceptions.Etcd3Exception as error:
        if "permission denied" not in (error.detail_text or ""):
            raise
        emit("denied")


def watch():
    ended = threading.Event()
    position = start

    def follow(client, _):
        """etcd3gw does not report the end of a watch, so an idle timeout detects it."""
        nonlocal position
        events, cancel = client.watch_prefix(prefix, start_revision=position)
        idle_timer = threading.Timer(IDLE_TIMEOUT, cancel)
        idle_timer.start()
        for event in events:
            idle_timer.cancel()
            idle_timer = threading.Timer(IDLE_TIMEOUT, cancel)
            idle_timer.start()
            kv = event["kv"]
            kind, key, revision = event.get("type", "PUT"), kv["key"].decode(), int(kv["mod_revision"])
            emit("event", kind, key, kv.get("value", b"").decode(errors="replace"), revision)
            position = revision + 1
            if key == prefix + "end":
                ended.set()
                cancel()
        idle_timer.cancel()
        if not ended.is_set():
            raise TimeoutError("the watch timed out")

    repeat("watch", 0.1, follow, ended)


def keep():
    lease = None

    def refresh(client, number):
        nonlocal lease
        if lease is None:
            granted = client.lease(30)
            key = f"{prefix}kept/{number}"
            client.put(key, "", granted)
            emit("kept", key)
            lease = granted.id
        etcd3gw.lease.Lease(lease, client).refresh()

    repeat("keep", 1, refresh)


def leave(client, number):
    sent = int(time.time() * 1000)
    client.put(f"{prefix}left/{number}", str(sent + 3000), client.lease(3))


def lock(name):
    def hold(client, number):
        lock = client.lock(f"{prefix}lock", ttl=10)
        if not lock.acquire():
            lock.lease.revoke()
            return
        put = {"key": encoded(f"{prefix}section/lock"), "value": encoded(f"{name}-{number}")}
        compare = {"key": encoded(lock.key), "target": "VALUE", "value": encoded(lock.uuid)}
        for _ in range(3):
            client.transaction({"compare": [compare], "success": [{"request_put": put}]})
        lock.release()

    return hold


def transfer(worker):
    def move(client, number):
        source = f"{prefix}account/{(worker + number) % 4}"
        target = f"{prefix}account/{(worker + number * 3 + 1) % 4}"
        if source == target:
            return
        compare, success = [], []
        for key, change in ((source, -1), (target, 1)):
            found = client.get(key, metadata=True)
            balance, revision = (int(found[0][0]), found[0][1]["mod_revision"]) if found else (0, 0)
            compare.append({"key": encoded(key), "target": "MOD", "mod_revision": revision})
            put = {"key": encoded(key), "value": encoded(str(balance + change))}
            success.append({"request_put": put})
        client.transaction({"compare": compare, "success": success})

    return move


watching = threading.Thread(target=watch)
parts = [("write", 0.05, write), ("left lease", 2, leave)]
if user:
    parts.append(("forbidden write", 1, write_forbidden))
for worker in range(3):
    parts.append((f"lock {worker}", 0.05, lock(f"worker-{worker}")))
    parts.append((f"transfer {worker}", 0.1, transfer(worker)))
threads = [threading.Thread(target=repeat, args=part) for part in parts]
threads.append(threading.Thread(target=keep))
for thread in [watching, *threads]:
    thread.start()
sys.stdin.read()
stopped.set()
for thread in threads:
    thread.join()
done = threading.Event()


def end(client, _):
    client.put(f"{prefix}end", "")
    done.set()


repeat("end", 0.1, end, done)
watching.join()
# Threads of cancelled watches may still be blocked on a read.
os._exit(0)
