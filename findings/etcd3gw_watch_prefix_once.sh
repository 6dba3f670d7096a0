#!/usr/bin/env bash
# PyPI etcd3gw 2.7.0 with etcd 3.7.4: `watch_prefix_once` watches the wrong range. The range end is
# base64-encoded twice, so the range is empty for most lowercase prefixes and too wide for "Job/".
# Expected: an event for job/1, and none for Lamp under "Job/".
# Observed: a timeout, and an event for Lamp.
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
python/bin/pip install --quiet etcd3gw==2.7.0
cat > run.py <<'END'
import socket
import subprocess
import sys
import time

import etcd3gw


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
try:
    while True:
        try:
            etcd3gw.client("127.0.0.1", port).put("ready", "")
            break
        except etcd3gw.exceptions.Etcd3Exception:
            time.sleep(0.1)

    def watch(prefix, written):
        client = etcd3gw.client("127.0.0.1", port)
        client.put(written, "")
        try:
            event = client.watch_prefix_once(prefix, timeout=4, start_revision=1)
            return event["kv"]["key"].decode()
        except etcd3gw.exceptions.WatchTimedOut:
            return "a timeout"

    seen = [watch("job/", "job/1"), watch("Job/", "Lamp")]
finally:
    etcd.kill()
    etcd.wait()
print(f"job/ after a put of job/1: {seen[0]}; Job/ after a put of Lamp: {seen[1]}")
sys.exit(0 if seen == ["a timeout", "Lamp"] else 1)
END
python/bin/python run.py
