#!/usr/bin/env bash
# Deno 2.9.3, `node:sqlite`: `DatabaseSync` ignores its `timeout` option, so the busy timeout is always
# 5 seconds. `PRAGMA busy_timeout` sets it correctly.
# Expected for no option, 0 and 7, as on Node 24 and Bun 1.5.0: 0,0,7. Seen: 5000,5000,5000.
# Fails when that changes. Needs npm.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent deno@2.9.3
cat > run.mjs <<'END'
import process from "node:process";
import { DatabaseSync } from "node:sqlite";

const seen = [{}, { timeout: 0 }, { timeout: 7 }].map((options) =>
  new DatabaseSync(":memory:", options).prepare("PRAGMA busy_timeout").get().timeout
).join();
console.log(seen);
process.exit(seen === "5000,5000,5000" ? 0 : 1);
END
npx deno run --allow-all run.mjs
