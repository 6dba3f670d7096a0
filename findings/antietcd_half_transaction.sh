#!/usr/bin/env bash
# npm antietcd 1.3.1: a rejected transaction is partially applied. Writes that precede a put with an
# expired lease are not rolled back.
# Expected: the stock stays 5, as in etcd.
# Observed: "unknown lease", no order, and a stock of 4.
# Requires Node 22 or later and npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent --omit=optional antietcd@1.3.1
cat > run.mjs <<'END'
import AntiEtcd from "antietcd";

const store = new AntiEtcd({ ip: "127.0.0.1", port: 23791, use_base64: false });
await store.start();
await store.put({ key: "stock", value: "5" });
const { ID: lease } = await store.lease_grant({ TTL: 60 });
await store.lease_revoke({ ID: lease });
const outcome = await store.txn({
  success: [
    { request_put: { key: "stock", value: "4" } },
    { request_put: { key: "order", value: "1", lease } },
  ],
}).then(() => "done", ({ message }) => message.replace(lease, "…"));
const read = async (key) => (await store.range({ key })).kvs[0]?.value;
const seen = `${outcome}; stock: ${await read("stock")}; order: ${await read("order")}`;
console.log(seen);
process.exit(seen === "unknown lease: …; stock: 4; order: undefined" ? 0 : 1);
END
node run.mjs
