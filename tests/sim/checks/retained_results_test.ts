import assert from "node:assert/strict";
import { test } from "node:test";
import type { ApplyBatch, SessionCommand } from "../../../src/node/mod.ts";
import { encodeProposalId } from "../../../src/node/common/envelope.ts";
import { encodeSessionEntry } from "../../../src/node/sessions/operation.ts";
import { type ConfState, createConfState, type RaftLogEntry } from "../../../src/raft/mod.ts";
import { Coverage } from "../../../src/sim/mod.ts";
import { RetainedResults } from "../../../src/sim/checks/retained_results.ts";
import { type Attempt, RegionOracle } from "../../../src/sim/checks/region_oracle.ts";
import { SessionOracle } from "../../../src/sim/checks/session_oracle.ts";

const TEN_BYTES = "12345678";
const VOTERS: ConfState = createConfState({ voters: [1, 2, 3] });

test("results are retained within the per-session and total limits", () => {
  const kept = new RetainedResults({ sessionResultBytesMax: 20, resultBytesMax: 30 });
  for (const [session, index] of [[1, 3], [1, 4], [1, 5], [2, 6], [2, 7]]) {
    kept.add(session, index);
    kept.settle(index, TEN_BYTES);
  }
  assert.deepEqual([3, 4, 5, 6, 7].filter((index) => kept.has(index)), [3, 4, 6]);
});

test("capacity is freed at the log position where results are released", () => {
  const kept = new RetainedResults({ sessionResultBytesMax: 20, resultBytesMax: 20 });
  kept.add(1, 3);
  kept.add(1, 4);
  kept.add(1, 5);
  kept.release(1, [3]);
  kept.add(1, 6);
  kept.release(1, [4, 5, 6]);
  kept.add(1, 7);
  for (const index of [3, 4, 5, 6, 7]) kept.settle(index, TEN_BYTES);
  assert.deepEqual([3, 4, 5, 6, 7].filter((index) => kept.has(index)), [3, 4, 6, 7]);
});

/** A region in which a client opened a session and sent the same command twice. */
class Repeated {
  readonly oracle: RegionOracle;
  readonly attempts: Attempt[] = [];
  #last = 1;

  constructor(sessionResultBytesMax: number) {
    const limits = { sessionsMax: 3, sessionResultBytesMax, resultBytesMax: 1000 };
    this.oracle = new RegionOracle(1, VOTERS, new SessionOracle(new Coverage(), limits));
    const open = encodeSessionEntry({ open: { nonce: 9, timeoutMs: 1000 } });
    this.#append(new Uint8Array(0), encodeProposalId(1, 1, 1, 1, open));
    const command: SessionCommand = {
      session: { index: 2, nonce: 9 },
      sequence: 1,
      acknowledged: 0,
    };
    const first = this.#commit(command);
    const batch = {
      commands: [{ index: first.index, term: 1, timeMs: 0, version: 0, bytes: first.command }],
    };
    const applied = { ...batch, lastApplied: first.index } as unknown as ApplyBatch;
    this.oracle.checkState(applied, [TEN_BYTES], 5);
    this.#commit(command);
  }

  #commit(operation: SessionCommand): RaftLogEntry {
    const attempt = this.oracle.propose(new Uint8Array(1), operation);
    this.attempts.push(attempt);
    return this.#append(attempt.command);
  }

  #append(command: Uint8Array, context?: Uint8Array): RaftLogEntry {
    const index = ++this.#last;
    const entry: RaftLogEntry = { index, term: 1, type: "normal", command, context };
    this.oracle.written(entry, 1);
    this.oracle.commits(index, 1);
    return entry;
  }
}

test("the oracle detects a missing result that should have been retained", () => {
  const { oracle, attempts } = new Repeated(10);
  assert.throws(() => oracle.checkRejection(attempts[1], "RESULT_FORGOTTEN"), /exactly-once/);
  oracle.checkResponse(attempts[1], 3, TEN_BYTES);
});

test("the oracle detects a retained result that exceeds the limit", () => {
  const { oracle, attempts } = new Repeated(9);
  assert.throws(() => oracle.checkResponse(attempts[1], 3, TEN_BYTES), /exactly-once/);
  oracle.checkRejection(attempts[1], "RESULT_FORGOTTEN");
});
