#!/usr/bin/env bash
# Deno 2.9.3: asynchronous `fdatasync` in `node:fs` releases the process's POSIX locks on the file.
# An open `node:sqlite` database then appears unused to other processes.
# Expected: one lock before and after the sync, as on Node 24.
# Observed: no lock afterwards.
# Requires npm and Linux (/proc/locks). Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent deno@2.9.3
cat > run.mjs <<'END'
import { fdatasync, openSync, readFileSync, statSync } from "node:fs";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { promisify } from "node:util";

const database = new DatabaseSync("shop.db");
database.exec("PRAGMA journal_mode = wal; CREATE TABLE orders (id INTEGER PRIMARY KEY)");
const { ino } = statSync("shop.db");
const countLocks = () =>
  readFileSync("/proc/locks", "utf8").split("\n")
    .filter((line) => line.includes(` ${process.pid} `) && line.includes(`:${ino} `)).length;
const file = openSync("shop.db", "r+");
const before = countLocks();
await promisify(fdatasync)(file);
const seen = `${before} lock before the sync, ${countLocks()} after it`;
console.log(seen);
process.exit(seen === "1 lock before the sync, 0 after it" ? 0 : 1);
END
npx --no-install deno run -A run.mjs
