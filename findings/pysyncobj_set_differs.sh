#!/usr/bin/env bash
# PyPI pysyncobj 0.3.17: `ReplSet.pop` removes a different element on each node. It uses `set.pop`,
# whose result depends on the process's hash seed.
# Expected: identical sets.
# Observed: three different sets on three nodes.
# Requires Python 3.10 or later with venv. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv python
python/bin/pip install --quiet pysyncobj==0.3.17
cat > node.py <<'END'
import sys
import time

from pysyncobj import SyncObj
from pysyncobj.batteries import ReplSet

own, *others = sys.argv[1:]
jobs = ReplSet()
node = SyncObj(own, others, consumers=[jobs])
node.waitReady()
if own < min(others):
    jobs.update({f"job {number}" for number in range(8)}, sync=True)
    print("given:", sorted(jobs.pop(sync=True) for _ in range(4)), flush=True)
    jobs.add("last", sync=True)
while "last" not in jobs:
    time.sleep(0.01)
print("left:", sorted(jobs.rawData() - {"last"}), flush=True)
sys.stdin.read()
END
cat > run.py <<'END'
import socket
import subprocess
import sys

sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
addresses = sorted(f"127.0.0.1:{one.getsockname()[1]}" for one in sockets)
for one in sockets:
    one.close()
nodes = [
    subprocess.Popen(
        [sys.executable, "node.py", own] + [other for other in addresses if other != own],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    for own in addresses
]
print(nodes[0].stdout.readline(), end="")
left = [node.stdout.readline() for node in nodes]
for node in nodes:
    node.kill()
print(*left, sep="", end="")
sys.exit(0 if len(set(left)) > 1 else 1)
END
python/bin/python run.py
