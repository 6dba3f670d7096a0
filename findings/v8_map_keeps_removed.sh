#!/usr/bin/env bash
# Node 24.18.0 (V8 13.6): a high-churn `Map` retains deleted values until the next major GC. Each
# obsolete hash table points to its successor, so once one is promoted, all later ones survive minor
# GCs and lengthen pauses. Node 26.15.1 (V8 14.6) is also affected; Deno 2.9.3 (V8 14.9) is not.
# Expected: a minor GC frees deleted values.
# Observed: it does so only before the first major GC.
# Workaround: periodically copy the map.
# Requires npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent node@24.18.0
cat > run.mjs <<'END'
import { getHeapSpaceStatistics } from "node:v8";

const requests = new Map();
let next = 0;

/** Adds values of 800 bytes, of which 16 are there at a time. Returns how many megabytes stay. */
function churn(count) {
  const before = oldBytes();
  for (let round = 0; round < count / 1_000; round++) {
    for (let time = 0; time < 1_000; time++, next++) {
      requests.set(next, new Array(100).fill(next));
      requests.delete(next - 16);
    }
    gc({ type: "minor" });
  }
  return (oldBytes() - before) / 1e6;
}

function oldBytes() {
  return getHeapSpaceStatistics().find((space) => space.space_name === "old_space").space_used_size;
}

const young = churn(10_000);
gc();
const old = churn(10_000);
console.log(`Node ${process.version}, V8 ${process.versions.v8}: of 8 MB that were removed ` +
  `${young.toFixed(1)} MB stay before a full collection, and ${old.toFixed(1)} MB after one`);
process.exit(young < 1 && old > 4 ? 0 : 1);
END
npx --no-install node --expose-gc run.mjs
