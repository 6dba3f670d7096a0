#!/usr/bin/env bash
# PyPI etcd3-py 0.1.6 with etcd 3.7.4: a released lock is granted to every waiter. Each waiter
# checks that the key does not hold its own name, instead of checking that the key is absent.
# Expected: one of two waiters holds the lock.
# Observed: both do.
# Requires Python 3.10 or later with venv, and Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
python3 -m venv python
python/bin/pip install --quiet etcd3-py==0.1.6
cat > run.py <<'END'
import socket
import subprocess
import sys
import threading
import time
import urllib.request

import etcd3


def free_port():
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        return one.getsockname()[1]


port = free_port()
url, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
etcd = subprocess.Popen(
    ["./etcd", "--data-dir", "data", "--log-level", "fatal"]
    + ["--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer]
    + ["--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"]
)
holders = []


def take(name):
    lock = etcd3.Client("127.0.0.1", port).Lock("printer")
    lock.acquire()
    holders.append(name)
    return lock


try:
    while True:
        try:
            urllib.request.urlopen(f"{url}/health").close()
            break
        except OSError:
            time.sleep(0.1)
    first = take("first")
    for name in ["second", "third"]:
        threading.Thread(target=take, args=[name], daemon=True).start()
    time.sleep(3)
    before = len(holders)
    first.release()
    time.sleep(3)
finally:
    etcd.kill()
    etcd.wait()
print(f"lock holders before the release: {before}; after the release: {sorted(holders[1:])}")
sys.exit(0 if before == 1 and len(holders) == 3 else 1)
END
python/bin/python -W ignore run.py 2> /dev/null
