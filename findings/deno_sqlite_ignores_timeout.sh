#!/usr/bin/env bash
# Deno 2.9.3: `DatabaseSync` in `node:sqlite` ignores its `timeout` option. The busy timeout is
# always 5 seconds.
# Expected: 0,0,7 for no option, 0 and 7, as on Node 24 and Bun 1.5.0.
# Observed: 5000,5000,5000.
# Workaround: use `PRAGMA busy_timeout`.
# Requires npm. Fails if the behavior changes.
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
