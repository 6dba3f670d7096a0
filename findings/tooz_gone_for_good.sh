#!/usr/bin/env bash
# PyPI tooz 9.2.0 with etcd 3.7.4: an outage longer than `membership_timeout` silently drops group
# membership and locks. The service obtains a new lease but does not rejoin, and still reports
# holding its locks.
# Expected: the service is in its group, and the lock has one holder.
# Observed: it is in no group, and two services claim the lock.
# Workaround: restart the service.
# Requires Python 3.10 or later with venv, and Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p) $(cat gateway); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
python3 -m venv python
python/bin/pip install --quiet tooz==9.2.0 etcd3gw==2.8.0
cat > run.py <<'END'
import pathlib
import subprocess
import sys
import time

from tooz import coordination

direct, network = "127.0.0.1:23791", "127.0.0.1:23793"


def connect():
    gateway = subprocess.Popen(
        ["./etcd", "gateway", "start", "--endpoints", direct, "--listen-addr", network],
        stderr=subprocess.DEVNULL,
    )
    pathlib.Path("gateway").write_text(str(gateway.pid))
    return gateway


def coordinator(name, address):
    url = f"etcd3+http://{address}?api_version=v3&membership_timeout=2&lock_timeout=2"
    while True:
        try:
            one = coordination.get_coordinator(url, name)
            one.start(start_heart=True)
            return one
        except Exception:
            time.sleep(0.1)


gateway = connect()
service, other = coordinator(b"service", network), coordinator(b"other", direct)
other.create_group(b"workers").get()
service.join_group(b"workers").get()
lock, same = service.get_lock(b"disk"), other.get_lock(b"disk")
lock.acquire()
before = other.get_members(b"workers").get()

gateway.kill()
gateway.wait()
same.acquire()
connect()
beats = service.heart.beats
while service.heart.beats < beats + 5:
    time.sleep(0.1)
after = other.get_members(b"workers").get()
print(f"members before: {before}, after an outage: {after}")
print(f"service has the lock: {lock.acquired}, other has it: {same.acquired}")
sys.exit(0 if before == {b"service"} and not after and lock.acquired and same.acquired else 1)
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
python/bin/python run.py
