#!/usr/bin/env bash
# npm @keyv/etcd 2.1.1 (keyv 5.6.0) with etcd 3.7.4: all writes fail once `ttl` has elapsed since
# startup. The store attaches all keys to one lease and never renews it.
# Expected: `set` always succeeds.
# Observed: it fails after two seconds.
# Workaround: set `ttl` only on `Keyv`.
# Requires Node 22 or later, npm and Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap '{ kill -9 $(jobs -p); wait; } 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
npm init -y > /dev/null
npm install --no-audit --no-fund --silent keyv@5.6.0 @keyv/etcd@2.1.1
cat > run.mjs <<'END'
import KeyvEtcd from "@keyv/etcd";
import { Etcd3 } from "etcd3";
import Keyv from "keyv";

const hosts = "127.0.0.1:23791";
const etcd = new Etcd3({ hosts });
for (let isUp = false; !isUp;) isUp = await etcd.get("ready").then(() => true, () => false);

const cache = new Keyv(new KeyvEtcd(hosts, { ttl: 2000 }));
const errors = [];
cache.on("error", (error) => errors.push(error.message));
const first = await cache.set("page", "one");
while (await etcd.get("keyv:page")) await new Promise((resolve) => setTimeout(resolve, 100));
const later = await cache.set("page", "two");
console.log(`first write succeeded: ${first}, write after the TTL: ${later}`, errors);
process.exit(first && !later && errors[0].includes("requested lease not found") ? 0 : 1);
END
./etcd --data-dir data --log-level fatal --listen-peer-urls http://127.0.0.1:23792 \
  --listen-client-urls http://127.0.0.1:23791 --advertise-client-urls http://127.0.0.1:23791 &
node run.mjs
