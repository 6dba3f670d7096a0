#!/usr/bin/env bash
# PyPI pyraftlog 3.0.0: the leader commits and applies an entry that no follower has received, so a
# failover loses it. It counts the response to an empty heartbeat as an acknowledgment of the next
# entry. This masks a second bug: on Python 3.11, the leader fails to serialize entries at all.
# Expected: a committed entry is on a majority of the nodes, and on every later leader.
# Observed: it is only on the old leader, and the new leader's log is empty.
# Requires Python 3.11 with venv. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv python
python/bin/pip install --quiet pip==23.2.1 # pyraftlog has nonstandard dependency specifiers.
python/bin/pip install --quiet pyraftlog==3.0.0
cat > run.py <<'END'
import logging
import sys
import time

from pyraftlog import NODE_MODE_ACTIVE, InMemoryTransport, Node, Storage


def until(condition):
    for _ in range(200):
        result = condition()
        if result:
            return result
        time.sleep(0.1)
    sys.exit("timed out")


def leader():
    return until(lambda: next((node for node in nodes if node.is_leader()), None))


def log(node):
    return [entry.value for entry in node.state.log.entries]


logging.disable(logging.CRITICAL)
nodes = [Node(NODE_MODE_ACTIVE, name, list("abc"), Storage()) for name in "abc"]
for node in nodes:
    node.activate(InMemoryTransport())
old = leader()
index = old.append_entry("payment")
until(lambda: old.state.last_applied == index)
copies = sum(log(node) == ["payment"] for node in nodes)
old.shutdown()
survived = log(leader())
print(f"committed on {copies} of 3 nodes; the new leader's log is {survived}")
sys.exit(0 if (copies, survived) == (1, []) else 1)
END
python/bin/python run.py
