/** Unit tests of the session table, and property tests against a reference model. */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import * as pb from "../../../src/proto/generated/raft.ts";
import { createEntry } from "../../../src/raft/mod.ts";
import {
  decodeSessionEntry,
  encodeSessionEntry,
  type SessionKey,
} from "../../../src/node/sessions/operation.ts";
import { SessionCounters } from "../../../src/node/contract/status.ts";
import {
  SESSION_LIMITS,
  SESSION_WINDOW,
  type SessionLimits,
} from "../../../src/node/sessions/limits.ts";
import { type SessionOutcome, SessionTable } from "../../../src/node/sessions/table.ts";

const LIMITS: SessionLimits = { sessionsMax: 3, sessionResultBytesMax: 40, resultBytesMax: 70 };
const PROPERTY_RUNS = 400;
const {
  sessionsMax: SESSIONS_MAX,
  sessionResultBytesMax: SESSION_RESULT_BYTES_MAX,
  resultBytesMax: SESSIONS_RESULT_BYTES_MAX,
} = SESSION_LIMITS;

/** A session operation as the model sees it. */
type SessionEntry =
  | { kind: "open"; nonce: number; owner: number; timeoutMs: number }
  | { kind: "command"; session: SessionKey; sequence: number; acknowledged: number }
  | { kind: "keep-alive" | "close"; session: SessionKey }
  | { kind: "clock"; elapsedMs: number };

/** Returns an operation as a replica reads it from the log. */
function logged(entry: SessionEntry): pb.SessionEntry {
  const operation = entry.kind === "clock"
    ? entry
    : entry.kind === "open" || entry.kind === "command"
    ? { [entry.kind]: entry }
    : { [entry.kind === "close" ? "close" : "keepAlive"]: entry.session };
  return decodeSessionEntry(9, encodeSessionEntry(operation));
}

/** A generated session operation, before it is assigned a log index. */
type Step =
  | { kind: "open"; owner: number; timeoutMs: number }
  /** `session` selects a previously opened session. `wrong` uses an incorrect nonce. */
  | { kind: "command"; session: number; sequence: number; acknowledged: number; wrong: boolean }
  | { kind: "keep-alive" | "close"; session: number }
  | { kind: "clock"; elapsedMs: number };

/** Returns a result whose content and size depend on the log index. */
function resultOf(index: number): Uint8Array {
  return new Uint8Array((index * 7) % 23).fill(index);
}

/** A session table with its stored rows. */
class Replica {
  readonly stored = new Map<string, Uint8Array>();
  table: SessionTable;
  /** Indexes of commands that the state machine has applied. */
  readonly applied: number[] = [];

  constructor() {
    this.table = this.#load();
  }

  /** Reloads the table from its rows, as after a restart or snapshot install. */
  reload(): void {
    this.table = this.#load();
  }

  #load(): SessionTable {
    return new SessionTable(this.stored, new SessionCounters(), LIMITS);
  }

  apply(batch: readonly { index: number; entry: SessionEntry }[]): string[] {
    const outcomes = batch.map(({ index, entry }) =>
      this.table.admit(createEntry({ index, term: 1 }), logged(entry))
    );
    const results: Uint8Array[] = [];
    outcomes.forEach(({ type }, position) => {
      if (type !== "apply") return;
      this.applied.push(batch[position].index);
      results.push(resultOf(batch[position].index));
    });
    for (const [key, value] of this.table.record(results)) {
      if (value === undefined) this.stored.delete(key);
      else this.stored.set(key, value);
    }
    return outcomes.map(describe);
  }
}

/** Formats a session outcome. Call it only after the session table has recorded its batch. */
function describe(outcome: SessionOutcome): string {
  switch (outcome.type) {
    case "duplicate":
      return `duplicate of ${outcome.cached.index}: ${outcome.cached.bytes}`;
    case "opened":
      return `opened ${outcome.session.index}`;
    case "rejected":
      return outcome.reason;
    default:
      return outcome.type;
  }
}

interface ModelSession {
  index: number;
  owner: number;
  timeoutMs: number;
  usedMs: number;
  usedIndex: number;
  acknowledged: number;
  applied: { sequence: number; index: number; cached: Uint8Array | undefined }[];
}

/** A naive reference model that uses linear searches and applies one entry at a time. */
class Model {
  sessions: ModelSession[] = [];
  nowMs = 0;

  step(index: number, entry: SessionEntry, rightNonce: boolean): string {
    if (entry.kind === "clock") {
      this.nowMs += entry.elapsedMs;
      this.sessions = this.sessions.filter((item) => this.nowMs - item.usedMs < item.timeoutMs);
      return "done";
    }
    if (entry.kind === "open") {
      if (this.sessions.length === LIMITS.sessionsMax) {
        const countOf = ({ owner }: ModelSession) =>
          this.sessions.filter((item) => item.owner === owner).length;
        const most = Math.max(...this.sessions.map(countOf));
        const candidates = this.sessions.filter((item) => countOf(item) === most);
        const oldest = Math.min(...candidates.map(({ usedIndex }) => usedIndex));
        this.sessions = this.sessions.filter(({ usedIndex }) => usedIndex !== oldest);
      }
      const { timeoutMs, owner } = entry;
      const { nowMs } = this;
      this.sessions.push({
        index,
        owner,
        timeoutMs,
        usedMs: nowMs,
        usedIndex: index,
        acknowledged: 0,
        applied: [],
      });
      return `opened ${index}`;
    }
    const session = rightNonce
      ? this.sessions.find((item) => item.index === entry.session.index)
      : undefined;
    if (session === undefined) return entry.kind === "close" ? "done" : "SESSION_EXPIRED";
    session.usedMs = this.nowMs;
    session.usedIndex = index;
    if (entry.kind === "close") this.sessions = this.sessions.filter((item) => item !== session);
    if (entry.kind !== "command") return "done";
    return this.#command(session, index, entry.sequence, entry.acknowledged);
  }

  #command(session: ModelSession, index: number, sequence: number, acknowledged: number): string {
    session.acknowledged = Math.max(session.acknowledged, acknowledged);
    session.applied = session.applied.filter((item) => item.sequence > session.acknowledged);
    const before = session.applied.find((item) => item.sequence === sequence);
    if (before !== undefined) return `duplicate of ${before.index}: ${before.cached}`;
    if (sequence <= session.acknowledged) return "SEQUENCE_PASSED";
    if (sequence > session.acknowledged + SESSION_WINDOW) return "SEQUENCE_AHEAD";
    const result = resultOf(index);
    const fits = bytesOf([session]) + result.length <= LIMITS.sessionResultBytesMax &&
      bytesOf(this.sessions) + result.length <= LIMITS.resultBytesMax;
    session.applied.push({ sequence, index, cached: fits ? result : undefined });
    return "apply";
  }
}

function bytesOf(sessions: readonly ModelSession[]): number {
  return sessions.flatMap(({ applied }) => applied)
    .reduce((sum, { cached }) => sum + (cached?.length ?? 0), 0);
}

const STEPS: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    {
      weight: 2,
      arbitrary: fc.record({
        kind: fc.constant("open"),
        owner: fc.nat(1),
        timeoutMs: fc.nat(30),
      }),
    },
    {
      weight: 12,
      arbitrary: fc.record({
        kind: fc.constant("command"),
        session: fc.nat(5),
        sequence: fc.oneof(fc.integer({ min: 1, max: 8 }), fc.constant(SESSION_WINDOW + 3)),
        acknowledged: fc.nat(5),
        wrong: fc.integer({ min: 0, max: 19 }).map((drawn) => drawn === 0),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({ kind: fc.constantFrom("keep-alive", "close"), session: fc.nat(5) }),
    },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant("clock"), elapsedMs: fc.nat(20) }) },
  ),
  { minLength: 1, maxLength: 60 },
) as fc.Arbitrary<Step[]>;

/** Converts steps to log entries, resolving references to previously opened sessions. */
function toEntries(steps: readonly Step[]) {
  const opened: number[] = [];
  return steps.map((step, position) => {
    const index = position + 2;
    const pick = (session: number) => opened[opened.length - 1 - session % opened.length] ?? 1;
    if (step.kind === "open") {
      opened.push(index);
      return { index, right: true, entry: { ...step, nonce: index } as SessionEntry };
    }
    if (step.kind === "clock") return { index, right: true, entry: step as SessionEntry };
    const session = { index: pick(step.session), nonce: pick(step.session) };
    if (step.kind !== "command") {
      return { index, right: true, entry: { kind: step.kind, session } as SessionEntry };
    }
    const { sequence, wrong } = step;
    const acknowledged = Math.min(step.acknowledged, sequence - 1);
    if (wrong) session.nonce += 1;
    const entry: SessionEntry = { kind: "command", session, sequence, acknowledged };
    return { index, right: !wrong, entry };
  });
}

test("property: the table matches the model for any batching and restarts", async () => {
  await fc.assert(
    fc.property(STEPS, fc.array(fc.tuple(fc.integer({ min: 1, max: 9 }), fc.boolean())), (
      steps,
      cuts,
    ) => {
      const entries = toEntries(steps);
      const model = new Model();
      const expected = entries.map(({ index, entry, right }) => model.step(index, entry, right));
      const whole = new Replica();
      const single = new Replica();
      const cut = new Replica();
      const found = whole.apply(entries);
      const foundSingly = entries.flatMap((entry) => single.apply([entry]));
      const foundInCuts: string[] = [];
      for (let at = 0, turn = 0; at < entries.length; turn++) {
        const [size, restarts] = cuts[turn % Math.max(1, cuts.length)] ?? [1, true];
        foundInCuts.push(...cut.apply(entries.slice(at, at + size)));
        at += size;
        if (restarts) cut.reload();
      }
      assert.deepEqual(found, expected);
      assert.deepEqual(foundSingly, expected);
      assert.deepEqual(foundInCuts, expected);
      for (const other of [single, cut]) {
        assert.deepEqual(new Map([...other.stored].sort()), new Map([...whole.stored].sort()));
        assert.deepEqual(other.applied, whole.applied);
      }
      whole.reload();
      assert.equal(whole.table.resultBytes, bytesOf(model.sessions));
      assert.equal(whole.table.size, model.sessions.length);
    }),
    { numRuns: PROPERTY_RUNS },
  );
});

test("property: no command of a session is applied twice, and none after it was acknowledged", async () => {
  await fc.assert(
    fc.property(STEPS, (steps) => {
      const entries = toEntries(steps);
      const replica = new Replica();
      const seen = new Set<string>();
      for (const { index, entry } of entries) {
        const [outcome] = replica.apply([{ index, entry }]);
        replica.reload();
        if (outcome !== "apply" || entry.kind !== "command") continue;
        const name = `${entry.session.index}/${entry.sequence}`;
        assert.ok(!seen.has(name), `${name} is applied twice`);
        seen.add(name);
      }
    }),
    { numRuns: PROPERTY_RUNS },
  );
});

test("property: session entries round-trip", async () => {
  const bits48 = fc.nat({ max: 2 ** 31 - 1 }).chain((high) =>
    fc.constantFrom(0, 1, high, 2 ** 48 - 1, 2 ** 47 + high)
  );
  const key = fc.record({ index: fc.integer({ min: 1 }), nonce: bits48, owner: bits48 });
  const command = { session: key, sequence: fc.integer({ min: 5 }), acknowledged: fc.nat(4) };
  const operation = fc.oneof(
    fc.record({ open: fc.record({ nonce: bits48, owner: bits48, timeoutMs: fc.nat() }) }),
    fc.record({ command: fc.record(command) }),
    fc.record({ keepAlive: key }),
    fc.record({ close: key }),
    fc.record({ elapsedMs: bits48 }),
  );
  await fc.assert(fc.property(operation, (original) => {
    // Without fast-check's null prototypes.
    assert.deepEqual(decodeSessionEntry(9, encodeSessionEntry(original)), {
      ...structuredClone(original),
      operation: Object.keys(original)[0],
    });
  }));
});

/** Opens a session at `index`. */
function openAt(table: SessionTable, index: number, owner = 0): void {
  const operation = { kind: "open", nonce: index, owner, timeoutMs: 1_000 } as const;
  assert.equal(table.admit(createEntry({ index, term: 1 }), logged(operation)).type, "opened");
}

function command(table: SessionTable, index: number, session: number, sequence: number) {
  const entry = createEntry({ index, term: 1 });
  const key = { index: session, nonce: session };
  return table.admit(entry, logged({ kind: "command", session: key, sequence, acknowledged: 0 }));
}

test("a full table evicts the least recently used session", () => {
  const counters = new SessionCounters();
  const table = new SessionTable(new Map(), counters);
  for (let index = 1; index <= SESSIONS_MAX; index++) openAt(table, index);
  assert.equal(counters.sessionsEvicted, 0);
  assert.equal(command(table, SESSIONS_MAX + 1, 1, 1).type, "apply");
  openAt(table, SESSIONS_MAX + 2);
  assert.equal(table.size, SESSIONS_MAX);
  assert.equal(counters.sessionsEvicted, 1);
  assert.equal(command(table, SESSIONS_MAX + 3, 1, 1).type, "duplicate");
  assert.deepEqual(command(table, SESSIONS_MAX + 4, 2, 1), {
    type: "rejected",
    reason: "SESSION_EXPIRED",
  });
});

test("an owner that opens many sessions evicts only its own", () => {
  const table = new SessionTable(new Map(), new SessionCounters());
  openAt(table, 1, 7);
  for (let index = 2; index <= 2 * SESSIONS_MAX; index++) openAt(table, index, 8);
  assert.equal(table.size, SESSIONS_MAX);
  assert.equal(command(table, 2 * SESSIONS_MAX + 1, 1, 1).type, "apply");
});

test("a result beyond the session's byte limit is not cached but is still deduplicated", () => {
  const counters = new SessionCounters();
  const table = new SessionTable(new Map(), counters);
  openAt(table, 1);
  for (const sequence of [1, 2, 3]) command(table, sequence + 1, 1, sequence);
  const most = new Uint8Array(SESSION_RESULT_BYTES_MAX - 1);
  table.record([most, Uint8Array.of(1), Uint8Array.of(1)]);
  assert.equal(table.resultBytes, SESSION_RESULT_BYTES_MAX);
  assert.equal(counters.sessionResultsForgotten, 1);
  const again = command(table, 9, 1, 3);
  assert.ok(again.type === "duplicate" && again.cached.bytes === undefined);
  const cached = command(table, 10, 1, 2);
  assert.ok(cached.type === "duplicate" && cached.cached.bytes?.length === 1);
});

test("cached results are limited per region", () => {
  const counters = new SessionCounters();
  const table = new SessionTable(new Map(), counters);
  const result = new Uint8Array(SESSION_RESULT_BYTES_MAX);
  const count = SESSIONS_RESULT_BYTES_MAX / SESSION_RESULT_BYTES_MAX;
  for (let session = 1; session <= count + 1; session++) {
    openAt(table, session);
    command(table, 1_000 + session, session, 1);
    table.record([session <= count ? result : Uint8Array.of(1)]);
  }
  assert.equal(table.resultBytes, SESSIONS_RESULT_BYTES_MAX);
  assert.equal(counters.sessionResultsForgotten, 1);
});

test("an operation of a later version stops the replica instead of being skipped", () => {
  const bytes = encodeSessionEntry({ elapsedMs: 1 });
  const withUnknownField = Uint8Array.of(...bytes, 15 << 3, 1);
  for (const input of [bytes.slice(0, 0), bytes.slice(0, -1), withUnknownField]) {
    assert.throws(() => decodeSessionEntry(9, input), { code: "ENVELOPE" });
  }
  bytes[0] = 77;
  assert.throws(() => decodeSessionEntry(9, bytes), { code: "ENVELOPE" });
});

test("a session record of a later version stops the replica", () => {
  const sessionRows = new Map([[
    "session/5",
    pb.SessionRecord.encode({ version: 2 }),
  ]]);
  assert.throws(() => new SessionTable(sessionRows, new SessionCounters()), { code: "ENVELOPE" });
});

test("rows without sessions load as an empty table", () => {
  const sessionRows = new Map([["member/1", new Uint8Array(3)]]);
  const table = new SessionTable(sessionRows, new SessionCounters());
  assert.equal(table.size, 0);
  assert.equal(table.wasUsed, false);
});
