#!/usr/bin/env bash
# SQLite 3.53.1 (Node 24.18.0): a connection keeps using an FTS5 setting after it was rolled back.
# Two replicas with identical files then rank the same rows differently if one has restarted since.
# Expected: after the rollback, all connections return the original rank.
# Observed: the connection that rolled back returns a different rank from a new connection.
# Workaround: run `PRAGMA writable_schema = RESET` after the rollback.
# Requires Node and npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat > ranks.cjs <<'JS'
const { DatabaseSync } = require("node:sqlite");
const rank = (connection) =>
  connection.prepare("SELECT rank FROM notes('raft')").get().rank.toFixed(3);
const writer = new DatabaseSync("notes.db");
writer.exec(`
  CREATE VIRTUAL TABLE notes USING fts5(text);
  INSERT INTO notes VALUES ('raft log'), ('lease'), ('watch')`);
const before = rank(writer);
writer.exec(`
  BEGIN;
  SAVEPOINT command;
  INSERT INTO notes (notes, rank) VALUES ('rank', 'bm25(10.0)');
  ROLLBACK TO command;
  COMMIT`);
const [same, fresh] = [rank(writer), rank(new DatabaseSync("notes.db"))];
writer.exec("PRAGMA writable_schema = RESET");
console.log(`before ${before}; after ${same}; new connection ${fresh}; reset ${rank(writer)}`);
JS
found=$(npx --yes --package=node@24.18.0 -- node --no-warnings ranks.cjs)
echo "$found"
[ "$found" = "before -0.424; after -0.965; new connection -0.424; reset -0.424" ]
