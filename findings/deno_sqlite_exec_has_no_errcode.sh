#!/usr/bin/env bash
# Deno 2.9.3: an error from `DatabaseSync.exec` in `node:sqlite` has no `errcode`, although the same
# statement reports one through `prepare().run()`. Code that tells a constraint violation from a
# full disk by `errcode` cannot classify it.
# Expected: 2067,2067 for `exec` and `run`, as on Node 24 and Bun 1.5.0.
# Observed: undefined,2067.
# Workaround: use prepared statements, or match the message.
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

const database = new DatabaseSync(":memory:");
const insert = "INSERT INTO seats VALUES (1)";
database.exec(`CREATE TABLE seats (number UNIQUE); ${insert}`);
const seen = [() => database.exec(insert), () => database.prepare(insert).run()].map((run) => {
  try {
    run();
    return "no error";
  } catch (error) {
    return String(error.errcode);
  }
}).join();
console.log(seen);
process.exit(seen === "undefined,2067" ? 0 : 1);
END
npx deno run --allow-all run.mjs
