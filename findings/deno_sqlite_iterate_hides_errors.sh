#!/usr/bin/env bash
# Deno 2.9.3: if a query fails while `StatementSync.iterate` of `node:sqlite` reads it, the iteration
# ends as if there were no more rows. A partial result looks complete.
# Expected: "integer overflow" from both `all` and `iterate`.
# Observed: `all` throws it, and `iterate` yields 1 of 3 rows without an error.
# Workaround: use `all`, or compare the number of rows with a count.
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
database.exec("CREATE TABLE amounts (n); INSERT INTO amounts VALUES (1), (9223372036854775807), (2)");
const seen = ["all", "iterate"].map((method) => {
  const query = database.prepare("SELECT sum(n) OVER (ORDER BY rowid) FROM amounts");
  try {
    return `${[...query[method]()].length} rows`;
  } catch (error) {
    return error.message;
  }
}).join();
console.log(seen);
process.exit(seen === "integer overflow,1 rows" ? 0 : 1);
END
npx deno run --allow-all run.mjs
