#!/usr/bin/env bash
# SQLite 3.49.1 (sql.js 1.13.0): `NOT INDEXED` is ignored on `WITHOUT ROWID` tables. A check that
# uses it to compare a table with its index compares the index with itself.
# Expected: a table scan, as for rowid tables.
# Observed: the plan uses the secondary index.
# Workaround: prefix the column with unary `+`.
# Requires Node and npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init --yes > /dev/null
npm install --ignore-scripts --silent sql.js@1.13.0
cat > plans.cjs <<'JS'
require("sql.js")().then((SQL) => {
  const database = new SQL.Database();
  const plan = (source, where) =>
    database.exec(`EXPLAIN QUERY PLAN SELECT total(y) FROM ${source} WHERE ${where} > 5`)[0].values
      .map((row) => row[3]).join();
  database.run("CREATE TABLE a (key TEXT PRIMARY KEY, x INTEGER, y INTEGER); CREATE INDEX ax ON a (x)");
  database.run("CREATE TABLE b (key TEXT PRIMARY KEY, x INTEGER, y INTEGER) WITHOUT ROWID");
  database.run("CREATE INDEX bx ON b (x)");
  console.log([plan("a NOT INDEXED", "x"), plan("b NOT INDEXED", "x"), plan("b", "+x")].join("; "));
});
JS
found=$(node plans.cjs)
echo "$found"
[ "$found" = "SCAN a; SEARCH b USING INDEX bx (x>?); SCAN b" ]
