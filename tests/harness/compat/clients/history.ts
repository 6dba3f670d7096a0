/**
 * Checks a client's acknowledged writes and watch events against the store's history.
 *
 * @module
 */

/** A watch event from the store's history. */
export interface Change {
  readonly type: "PUT" | "DELETE";
  readonly key: string;
  readonly value: string;
  readonly revision: number;
  /** Time at which the event was observed, in Unix milliseconds. */
  readonly seenMs: number;
}

/** The records that a client printed, one per line. See `README.md`. */
export type Journal = readonly (readonly unknown[])[];

/** Key prefixes that every client must write in a run without faults. */
const KINDS = ["data/", "section/lock", "kept/", "left/", "end"];

/** TTL of the renewed leases, 30 s, minus a margin for clock error and rounding. */
const KEPT_MS = 29_000;

/**
 * Checks a client's journal and returns one message for each violated invariant.
 *
 * @param prefix the prefix of the client's keys.
 * @param history all changes to those keys, in order.
 * @param isFaultFree if true, the client must have completed every kind of operation.
 */
export function findProblems(
  prefix: string,
  history: readonly Change[],
  journal: Journal,
  isFaultFree: boolean,
): string[] {
  const own = history.filter(({ key }) => key.startsWith(prefix))
    .map((change) => ({ ...change, key: change.key.slice(prefix.length) }));
  const records = journal.map((record) =>
    record.map((field) =>
      typeof field === "string" && field.startsWith(prefix) ? field.slice(prefix.length) : field
    )
  );
  return [
    isFaultFree ? findAbsent(own) : undefined,
    findIdleness(records),
    findLostWrite(own, records),
    findWrongEvent(own, records),
    findSharedSection(own),
    findWrongSum(own),
    findLeaseProblem(own, records),
  ].filter((problem) => problem !== undefined);
}

function findAbsent(history: readonly Change[]): string | undefined {
  const absent = KINDS.filter((kind) => !history.some(({ key }) => key.startsWith(kind)));
  return absent.length === 0 ? undefined : `the client never wrote ${absent.join(", ")}`;
}

/** Requires an acknowledged write, so that the other checks cannot pass vacuously. */
function findIdleness(journal: Journal): string | undefined {
  return journal.some(([what]) => what === "put") ? undefined : "no write was acknowledged";
}

/** Checks that each acknowledged write is in the history at the revision of its response. */
function findLostWrite(history: readonly Change[], journal: Journal): string | undefined {
  const lines = new Set(
    history.map(({ type, key, value, revision }) =>
      JSON.stringify(type === "PUT" ? ["put", key, value, revision] : ["deleted", key, revision])
    ),
  );
  const lost = journal.filter(([what]) => what === "put" || what === "deleted")
    .map((record) => JSON.stringify(record)).filter((line) => !lines.has(line));
  return lost.length === 0 ? undefined : `${lost.length} acknowledged writes are lost: ${lost[0]}`;
}

/** Checks that the client's watch delivered the whole history, in order and without duplicates. */
function findWrongEvent(history: readonly Change[], journal: Journal): string | undefined {
  const received = journal.filter(([what]) => what === "event").map((record) =>
    JSON.stringify(record)
  );
  const expected = history.map(({ type, key, value, revision }) =>
    JSON.stringify(["event", type, key, value, revision])
  );
  // Abandoned leases may expire after the client has exited.
  const end = history.findIndex(({ key }) => key === "end") + 1;
  for (let at = 0; at < Math.max(received.length, end); at++) {
    if (received[at] === expected[at]) continue;
    return `watch event ${at + 1} is ${received[at] ?? "missing"}, not ${expected[at]}`;
  }
}

/** Checks mutual exclusion: no lock holder writes again after its successor has written. */
function findSharedSection(history: readonly Change[]): string | undefined {
  const holders = new Map<string, string[]>();
  for (const { key, value } of history) {
    if (!key.startsWith("section/")) continue;
    const before = holders.get(key) ?? [];
    holders.set(key, before);
    if (before.at(-1) === value) continue;
    if (before.includes(value)) return `${value} and ${before.at(-1)} held ${key} together`;
    before.push(value);
  }
}

/** Checks that the account balances sum to zero at every revision. */
function findWrongSum(history: readonly Change[]): string | undefined {
  const balances = new Map<string, number>();
  for (let at = 0; at < history.length; at++) {
    const { key, value, revision } = history[at];
    if (!key.startsWith("account/")) continue;
    balances.set(key, Number(value));
    const sum = balances.values().reduce((one, other) => one + other, 0);
    if (history[at + 1]?.revision !== revision && sum !== 0) {
      return `the account balances sum to ${sum} at revision ${revision}, not 0`;
    }
  }
}

/**
 * Checks that renewed leases survive and abandoned leases expire, but never early. A renewed lease
 * may expire if its client received no response for almost the whole TTL.
 */
function findLeaseProblem(history: readonly Change[], journal: Journal): string | undefined {
  const abandoned = new Set(
    journal.filter(([what, , silentMs]) => what === "abandoned" && Number(silentMs) >= KEPT_MS)
      .map(([, key]) => key),
  );
  const kept = journal.filter(([what, key]) => what === "kept" && !abandoned.has(key))
    .map(([, key]) => key as string);
  const ends = new Map<string, number>(kept.map((key) => [key, Infinity]));
  for (const { type, key, value, seenMs } of history) {
    if (key === "end") { for (const one of kept) ends.delete(one); }
    if (key.startsWith("left/") && type === "PUT") ends.set(key, Number(value));
    if (type === "PUT" || !ends.has(key)) continue;
    const early = ends.get(key)! - seenMs;
    if (early > 0) return `the lease of ${key} expired ${early} ms early`;
    ends.delete(key);
  }
  const [left] = ends.keys();
  return left === undefined ? undefined : `the lease of ${left} did not expire`;
}
