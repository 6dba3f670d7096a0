#!/usr/bin/env bash
# Deno 2.9.3: `kill` of a `node:child_process` child sends only the first signal. After SIGSTOP, it
# returns false for SIGCONT, and the child stays stopped.
# Expected: true,true, as on Node 24.
# Observed: true,false.
# Workaround: use `process.kill(child.pid, signal)`.
# Requires npm. Fails if the behavior changes.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent deno@2.9.3
cat > run.mjs <<'END'
import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";

const child = spawn("sleep", ["10"]);
await once(child, "spawn");
const seen = ["SIGSTOP", "SIGCONT"].map((signal) => child.kill(signal)).join();
process.kill(child.pid, "SIGKILL");
console.log(seen);
process.exit(seen === "true,false" ? 0 : 1);
END
npx deno run --allow-all run.mjs
