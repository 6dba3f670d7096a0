/** Checks that `docs/reference/limits.md` lists every limit in the sources. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RESPONSE_BYTES_DEFAULT } from "../../src/server/etcd/options.ts";
import {
  CONNECTION_BYTES,
  REFUSAL_BYTES,
  REFUSED_CALLS_MAX,
  SLOT_BYTES,
} from "../../src/server/client_port/admission.ts";
import { RESERVE_FRACTION } from "../../src/server/client_port/response_budget.ts";
import { LONG_READS_MAX } from "../../src/server/etcd/reads/read_scheduler.ts";
import { GRPC_SERVER_LIMITS } from "../../src/server/client_port/mod.ts";
import { readSource, sourceFiles } from "../../scripts/project_files.ts";

/** The simulator's limits do not affect production and are not documented. */
const EXCLUDED = /^src\/sim\//;

/** Returns the options and exported constants in a file that are named like limits. */
function limitsOf(path: string): string[] {
  const text = readSource(path);
  const options = text.matchAll(/^ {2}readonly ((?:\w+Max|max[A-Z]\w+|windowBytes))\?:/gm);
  const constants = text.matchAll(/^export const (\w+_MAX)\b/gm);
  // The highest TLS version is a protocol choice, not a resource limit.
  return [...options, ...constants].map(([, name]) => name!).filter((name) =>
    name !== "maxVersion"
  );
}

const DOCUMENT = readSource("docs/reference/limits.md");
const ROWS = DOCUMENT.split("\n").filter((line) => /^\| `/.test(line))
  .map((line) => line.split("|").slice(1, -1).map((cell) => cell.trim()));

test("every limit has a row", () => {
  const named = new Set(
    ROWS.flatMap(([name]) => [...name!.matchAll(/`([^`]+)`/g)].map((m) => m[1])),
  );
  for (const path of sourceFiles("src").filter((path) => !EXCLUDED.test(path))) {
    for (const name of limitsOf(path)) {
      assert.ok(named.has(name), `${path}: ${name} is missing in docs/reference/limits.md`);
    }
  }
});

/** Rows of the client memory table: count, MiB each and total MiB. */
const SUMS = DOCUMENT.split("\n").filter((line) => /MiB(\*\*)? +\|$/.test(line))
  .map((line) => line.split("|").slice(2, -1).map(mebibytes));

function mebibytes(cell: string): number {
  const number = Number(cell.replaceAll(/[^\d]/g, ""));
  return cell.includes("KiB") ? number / 1024 : number;
}

test("the documented client memory total matches the default limits", () => {
  const limits = GRPC_SERVER_LIMITS;
  assert.equal(SUMS.length, 9);
  const all = SUMS.pop()![2]!;
  const [connections, streams, refused, requests, responses, reserve, watches, reads] = SUMS;
  assert.deepEqual(connections!.slice(0, 2), [limits.connectionsMax, CONNECTION_BYTES / 2 ** 20]);
  assert.deepEqual(streams!.slice(0, 2), [limits.streamsMax, SLOT_BYTES / 2 ** 20]);
  assert.deepEqual(refused!.slice(0, 2), [REFUSED_CALLS_MAX, REFUSAL_BYTES / 2 ** 20]);
  assert.equal(requests![2], 2 * limits.requestsBytesMax / 2 ** 20);
  assert.equal(responses![2], limits.responsesBytesMax / 2 ** 20);
  assert.equal(reserve![2], responses![2]! * RESERVE_FRACTION);
  assert.equal(watches![2], limits.watchesBytesMax / 2 ** 20);
  assert.deepEqual(reads!.slice(0, 2), [LONG_READS_MAX, RESPONSE_BYTES_DEFAULT / 2 ** 20]);
  for (const [count, each, sum] of [connections!, streams!, refused!, reads!]) {
    assert.equal(sum, count! * each!);
  }
  assert.equal(all, SUMS.reduce((total, [, , sum]) => total + sum!, 0));
  assert.ok(readSource("docs/server/tuning.md").includes(`${all} MiB for clients`));
});
