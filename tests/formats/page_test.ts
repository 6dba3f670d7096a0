/** Keeps `docs/reference/formats.md` in step with the version constants. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { LIBRARY_VERSION, RECORD_VERSION } from "../../src/base/library_version.ts";
import { METADATA_VERSION } from "../../src/embed/sqlite_machine/engine/metadata.ts";
import { OBJECT_VERSION } from "../../src/embed/shipping/object_format.ts";
import { SESSION_RECORD_VERSION } from "../../src/node/sessions/session.ts";
import { SCHEMA_VERSION } from "../../src/server/kv/database/schema.ts";
import { STORE_VERSION } from "../../src/server/kv/mod.ts";
import { SNAPSHOT_VERSION } from "../../src/server/kv/snapshot/codec.ts";
import { VERSION } from "../../src/storage/backup_format.ts";
import { SNAPSHOT_FILE_VERSION } from "../../src/storage/directory/snapshot_file.ts";
import { FORMAT_VERSION } from "../../src/storage/sqlite/schema.ts";
import { PROTOCOL_VERSIONS } from "../../src/transport/grpc/options.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));

/** The start of each numbered row, the name of its constant, and the value. */
const ROWS: readonly (readonly [string, string, number])[] = [
  ["Library version", "LIBRARY_VERSION", LIBRARY_VERSION],
  ["Store version", "STORE_VERSION", STORE_VERSION],
  ["`raft.db`", "FORMAT_VERSION", FORMAT_VERSION],
  ["Bootstrap record", "RECORD_VERSION", RECORD_VERSION],
  ["Snapshot file", "SNAPSHOT_FILE_VERSION", SNAPSHOT_FILE_VERSION],
  ["Backup file", "VERSION", VERSION],
  ["Continuous backup", "OBJECT_VERSION", OBJECT_VERSION],
  ["Session record", "SESSION_RECORD_VERSION", SESSION_RECORD_VERSION],
  ["`SqliteMachine` database", "METADATA_VERSION", METADATA_VERSION],
  ["Peer protocol", "PROTOCOL_VERSIONS", PROTOCOL_VERSIONS.min],
  ["Peer protocol", "PROTOCOL_VERSIONS", PROTOCOL_VERSIONS.max],
  ["`kv.db`", "SCHEMA_VERSION", SCHEMA_VERSION],
  ["Store snapshot stream", "SNAPSHOT_VERSION", SNAPSHOT_VERSION],
];

test("the formats page shows the version of each format", () => {
  const page = readFileSync(`${ROOT}docs/reference/formats.md`, "utf8");
  const found = [...page.matchAll(/^\| ([^|,]+?)(?:,[^|]*)? *\| (\d+) +\|/gm)];
  assert.deepEqual(
    found.map(([, name, version]) => [name, Number(version)]),
    ROWS.map(([name, , version]) => [name, version]),
  );
});

test("every version constant in the sources is on the formats page", () => {
  // These are SQLite's WAL, a part of the peer protocol, and a store version.
  const known = ["WAL_VERSION", "READ_VERSION", "COMMAND_VERSION", ...ROWS.map(([, name]) => name)];
  const unknown = (readdirSync(`${ROOT}src`, { recursive: true }) as string[])
    .filter((file) => file.endsWith(".ts"))
    .flatMap((file) => [
      ...readFileSync(`${ROOT}src/${file}`, "utf8").matchAll(/const (\w*VERSION) = \d/g),
    ])
    .map(([, name]) => name)
    .filter((name) => !known.includes(name));
  assert.deepEqual(unknown, []);
});
