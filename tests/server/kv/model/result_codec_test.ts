/** Encoding of command outcomes, and persistence of the client sessions that cache them. */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { KvStore } from "../../../../src/server/kv/mod.ts";
import { RESULT_CODEC } from "../../../../src/server/kv/model/result_codec.ts";
import type { KvOutcome, OutcomeSuccess } from "../../../../src/server/kv/mod.ts";
import { rangeRequests } from "../arbitraries.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const NUMBER = fc.oneof(fc.nat(), fc.constantFrom(0, 1, Number.MAX_SAFE_INTEGER));

const RANGE = fc.record({
  revision: NUMBER,
  sequence: NUMBER,
  base: NUMBER,
  request: rangeRequests,
});

const SIMPLE: fc.Arbitrary<OutcomeSuccess> = fc.oneof(
  fc.tuple(NUMBER, NUMBER).map(([revision, previous]) => ({
    kind: "put" as const,
    revision,
    previous,
  })),
  fc.tuple(NUMBER, NUMBER, fc.option(RANGE, { nil: undefined })).map((
    [revision, deleted, previous],
  ) => ({ kind: "delete-range" as const, revision, deleted, previous })),
  RANGE.map((range) => ({ kind: "range" as const, ...range })),
  fc.constant({ kind: "none" as const }),
);

function txn(outcomes: fc.Arbitrary<OutcomeSuccess>): fc.Arbitrary<OutcomeSuccess> {
  return fc.tuple(NUMBER, fc.boolean(), fc.array(outcomes, { maxLength: 3 }))
    .map(([revision, succeeded, all]) => ({ kind: "txn", revision, succeeded, outcomes: all }));
}

const OUTCOME: fc.Arbitrary<KvOutcome> = fc.oneof(
  SIMPLE,
  txn(SIMPLE),
  txn(txn(SIMPLE)),
  NUMBER.map((revision) => ({ kind: "done" as const, revision })),
  fc.tuple(NUMBER, fc.constantFrom("compacted" as const, "key-not-found" as const), fc.string())
    .map(([revision, reason, message]) => ({
      kind: "failure" as const,
      revision,
      reason,
      message,
    })),
);

/** Converts a value to plain JSON, so that Buffer and Uint8Array compare equal. */
function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value, (_, field) => {
    if (field instanceof Uint8Array) return [...field];
    return typeof field === "bigint" ? `${field}n` : field;
  }));
}

test("every outcome round-trips and encodes deterministically", async () => {
  await fc.assert(fc.property(OUTCOME, (outcome) => {
    const bytes = RESULT_CODEC.encode(outcome);
    const decoded = RESULT_CODEC.decode(bytes);
    assert.deepEqual(plain(decoded), plain(outcome));
    assert.deepEqual(RESULT_CODEC.encode(decoded), bytes);
  }));
});

test("an outcome of an unknown kind is rejected", () => {
  assert.throws(() => RESULT_CODEC.decode(Uint8Array.of(15 << 3 | 2, 0)), {
    code: "WIRE_UNKNOWN_TYPE",
  });
  assert.throws(() => RESULT_CODEC.decode(new Uint8Array()), { code: "WIRE_UNKNOWN_TYPE" });
});

test("session records commit with their batch and survive reopening and snapshots", () =>
  withDirectory((first) =>
    withDirectory(async (second) => {
      const calls: unknown[] = [];
      const batch = {
        commands: [{ index: 2, term: 1, timeMs: 0, version: 0, bytes: Uint8Array.of(0xff) }],
        lastApplied: 2,
        sessionChanges: (results: readonly unknown[]) => {
          calls.push(results);
          return [["session/2", Uint8Array.of(2)]] as const;
        },
      };
      let store = KvStore.open({ directory: first });
      const results = store.apply(batch);
      assert.deepEqual(calls, [results]);
      store.close();
      store = KvStore.open({ directory: first });
      assert.deepEqual(stateOf(store), [["session/2", [2]]]);
      const other = KvStore.open({ directory: second });
      await other.restore(store.snapshot(), 2);
      assert.deepEqual(stateOf(other), stateOf(store));
      store.close();
      other.close();
    })
  ));

/** Returns the store's session records in key order. */
function stateOf(store: KvStore): unknown {
  return [...store.sessionRows()].sort(([a], [b]) => a < b ? -1 : 1).map((
    [key, value],
  ) => [key, [...value]]);
}
