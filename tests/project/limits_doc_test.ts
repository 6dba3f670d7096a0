/** Checks the figures of `docs/reference/limits.md` against the sources. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readSource } from "../../scripts/project_files.ts";
import { COMMAND_BYTES_DEFAULT } from "../../src/embed/database/open.ts";
import { IN_FLIGHT_MAX } from "../../src/embed/database/proposer.ts";
import { checkLimits } from "../../src/node/contract/limits.ts";
import { checkCompaction } from "../../src/node/log_compaction/policy.ts";
import { QUEUE_BYTES_MAX, QUEUE_ENTRIES_MAX } from "../../src/node/region/change_feed.ts";
import * as sessions from "../../src/node/sessions/limits.ts";
import { MEMBERS_MAX } from "../../src/server/assembly/initial_cluster.ts";
import { SECTIONS } from "../../src/server/cli/start/settings.ts";
import {
  CONNECTION_BYTES,
  REFUSAL_BYTES,
  REFUSED_CALLS_MAX,
  SLOT_BYTES,
} from "../../src/server/client_port/admission.ts";
import { GRPC_SERVER_LIMITS } from "../../src/server/client_port/mod.ts";
import { RESERVE_FRACTION } from "../../src/server/client_port/response_budget.ts";
import { PASSWORD_BYTES_MAX } from "../../src/server/etcd/auth/passwords.ts";
import * as commands from "../../src/server/etcd/capacity/command_limits.ts";
import { QUOTA_BYTES_DEFAULT } from "../../src/server/etcd/capacity/quota.ts";
import { LONG_READS_MAX } from "../../src/server/etcd/reads/read_scheduler.ts";
import { USER_NAME_BYTES_MAX } from "../../src/server/etcd/services/auth.ts";
import { SLOT_MAX } from "../../src/storage/sqlite/schema.ts";
import { ETCD_API_OPTIONS } from "../../src/server/etcd/api_options.ts";

const DOCUMENT = readSource("docs/reference/limits.md");
const UNITS: Record<string, number> = { "": 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 };
const SETTINGS = new Map(Object.values(SECTIONS).flatMap((section) => Object.entries(section)));

/** The documented defaults, by option or flag, or else by description. */
const DOCUMENTED = new Map(
  DOCUMENT.split("\n").filter((line) => /^\| (?!Limit |-)/.test(line)).map((line) => {
    const [, description, option, value] = line.split("|").map((cell) => cell.trim());
    const [number, unit = ""] = value.replaceAll(",", "").split(" ");
    return [option.replaceAll("`", "") || description, Number(number) * UNITS[unit]];
  }),
);

function prefixed(prefix: string, defaults: object): Record<string, number> {
  return Object.fromEntries(Object.entries(defaults).map(([key, value]) => [prefix + key, value]));
}

const ACTUAL: Record<string, number> = {
  ...prefixed("limits.", checkLimits()),
  ...prefixed("compaction.", checkCompaction()),
  "Commands queued in `changes()`": QUEUE_ENTRIES_MAX,
  "Size queued in `changes()`": QUEUE_BYTES_MAX,
  "Open [sessions](../library/sessions.md)": sessions.SESSION_LIMITS.sessionsMax,
  "Unacknowledged commands per session": sessions.SESSION_WINDOW,
  "Cached results per session": sessions.SESSION_LIMITS.sessionResultBytesMax,
  "Cached results per region": sessions.SESSION_LIMITS.resultBytesMax,
  "Regions per node": SLOT_MAX,
  "Command size (`limits.commandBytesMax`) of `openDatabase`": COMMAND_BYTES_DEFAULT,
  "SQL writes in flight per member": IN_FLIGHT_MAX,
  "--max-request-bytes": ETCD_API_OPTIONS.requestBytesMax.default,
  "--max-txn-ops": Number(SETTINGS.get("max-txn-ops")!.default),
  "--max-response-bytes": ETCD_API_OPTIONS.responseBytesMax.default,
  "--max-ignore-value-bytes": ETCD_API_OPTIONS.ignoreValueBytesMax.default,
  "Data compared by a transaction": commands.COMPARED_BYTES_MAX,
  "--quota-backend-bytes": QUOTA_BYTES_DEFAULT,
  "--max-backup-wal-bytes": ETCD_API_OPTIONS.backupWalBytesMax.default,
  "--max-connections": GRPC_SERVER_LIMITS.connectionsMax.default,
  "--max-calls": GRPC_SERVER_LIMITS.streamsMax.default,
  "Watches, at 1 KiB plus twice their keys": GRPC_SERVER_LIMITS.watchesBytesMax.default,
  "Leases": commands.LEASES_MAX,
  "Users, roles and permissions": commands.AUTH_BYTES_MAX,
  "Bytes in a user name": USER_NAME_BYTES_MAX,
  "Bytes in a password": PASSWORD_BYTES_MAX,
  "Initial members": MEMBERS_MAX,
};

test("every documented limit has its actual default", () => {
  assert.ok(DOCUMENTED.size > 20);
  for (const [name, value] of DOCUMENTED) assert.equal(value, ACTUAL[name], name);
});

test("every --max flag has a row", () => {
  for (const name of SETTINGS.keys()) {
    if (name.startsWith("max-")) assert.ok(DOCUMENTED.has(`--${name}`), name);
  }
});

test("the documented client memory total matches the default limits", () => {
  const limits = GRPC_SERVER_LIMITS;
  const bytes = limits.connectionsMax.default * CONNECTION_BYTES +
    limits.streamsMax.default * SLOT_BYTES +
    REFUSED_CALLS_MAX * REFUSAL_BYTES +
    2 * limits.requestsBytesMax.default + // Requests being handled, and requests that wait.
    limits.responsesBytesMax.default * (1 + RESERVE_FRACTION) +
    limits.watchesBytesMax.default +
    LONG_READS_MAX * ETCD_API_OPTIONS.responseBytesMax.default;
  const total = `${bytes / UNITS.MiB} MiB`;
  assert.ok(DOCUMENT.includes(`up to ${total}`), total);
  assert.ok(readSource("docs/server/tuning.md").includes(`${total} for clients`), total);
});
