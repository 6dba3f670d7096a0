#!/usr/bin/env bash
# PyPI etcetra 0.1.19 with etcd 3.7.4: `delete_prefix("user/")` also deletes `users/1`. The client
# increments the character before a trailing slash, so the range ends at "uses/". `get_prefix`,
# `keys_prefix` and `watch_prefix` use the same range.
# Expected: users/1 remains.
# Observed: it is deleted.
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
python/bin/pip install --quiet etcetra==0.1.19
cat > run.py <<'END'
import asyncio
import socket
import subprocess
import sys
import time

from etcetra import EtcdClient, HostPortPair


def free_port():
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        return one.getsockname()[1]


async def main(port):
    async with EtcdClient(HostPortPair("127.0.0.1", port)).connect() as etcd:
        for key in ["user/1", "users/1"]:
            await etcd.put(key, "")
        await etcd.delete_prefix("user/")
        return await etcd.keys_range("a", "z")


port = free_port()
url, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
etcd = subprocess.Popen(
    ["./etcd", "--data-dir", "data", "--log-level", "fatal"]
    + ["--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer]
    + ["--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"]
)
try:
    while True:
        try:
            socket.create_connection(("127.0.0.1", port)).close()
            break
        except OSError:
            time.sleep(0.1)
    left = asyncio.run(main(port))
finally:
    etcd.kill()
    etcd.wait()
print(f'user/1 and users/1 were written; after delete_prefix("user/") these are left: {left}')
sys.exit(0 if left == [] else 1)
END
python/bin/python run.py
