#!/usr/bin/env bash
# npm drizzle-orm 0.45.4: a database caches column names by table name. After a query on one
# definition of a table, a query on another definition with one more column fails.
# Expected: the same SQL as from a database that has not seen the first definition.
# Observed: "Cannot read properties of undefined (reading 'replace')".
# Requires Node 22 or later and npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent drizzle-orm@0.45.4
cat > run.mjs <<'END'
import assert from "node:assert/strict";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";

const before = sqliteTable("users", { id: integer() });
const after = sqliteTable("users", { id: integer(), email: text() });
const sqlOf = (db, table) => db.select().from(table).toSQL().sql;
const [fresh, used] = [0, 1].map(() => drizzle(async () => ({ rows: [] })));
assert.equal(sqlOf(fresh, after), 'select "id", "email" from "users"');
sqlOf(used, before);
assert.throws(() => sqlOf(used, after), /Cannot read properties of undefined \(reading 'replace'\)/);
console.log("reproduced");
END
node run.mjs
