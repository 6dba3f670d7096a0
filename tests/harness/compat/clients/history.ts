/**
 * Whether what a client saw and was told agrees with the history of the store.
 *
 * @module
 */

/** A change of a key, as a watch tells it. */
export interface Change {
  readonly type: "PUT" | "DELETE";
  readonly key: string;
  readonly value: string;
  readonly revision: number;
  /** When it was seen, in milliseconds since 1970. */
  readonly seenMs: number;
}

/** What a client printed, line by line; see `README.md`. */
export type Journal = readonly (readonly unknown[])[];

/** Kinds of keys that every client writes while nothing is in its way. */
const KINDS = ["data/", "section/lock", "kept/", "left/", "end"];

/** How long a lease that is kept lasts without an answer, 30 s, less what clocks and rounding take. */
const KEPT_MS = 29_000;

/**
 * What is wrong, as one text for each kind of problem.
 *
 * @param prefix of the client's keys.
 * @param history all changes of these keys, in order.
 * @param isCalm whether the client must have come to everything that it does.
 */
export function findProblems(
  prefix: string,
  history: readonly Change[],
  journal: Journal,
  isCalm: boolean,
): string[] {
  const own = history.filter(({ key }) => key.startsWith(prefix))
    .map((change) => ({ ...change, key: change.key.slice(prefix.length) }));
  const said = journal.map((record) =>
    record.map((field) =>
      typeof field === "string" && field.startsWith(prefix) ? field.slice(prefix.length) : field
    )
  );
  return [
    isCalm ? findAbsent(own) : undefined,
    findIdleness(said),
    findLostWrite(own, said),
    findWrongEvent(own, said),
    findSharedSection(own),
    findWrongSum(own),
    findLeaseProblem(own, said),
  ].filter((problem) => problem !== undefined);
}

function findAbsent(history: readonly Change[]): string | undefined {
  const absent = KINDS.filter((kind) => !history.some(({ key }) => key.startsWith(kind)));
  return absent.length === 0 ? undefined : `it never wrote ${absent.join(", ")}`;
}

/** A client that is served nothing sees nothing wrong. */
function findIdleness(journal: Journal): string | undefined {
  return journal.some(([what]) => what === "put") ? undefined : "no write of it was acknowledged";
}

/** Acknowledged writes are in the history, at the revision of the answer. */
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

/** The client's watch told the whole history, in order and once. */
function findWrongEvent(history: readonly Change[], journal: Journal): string | undefined {
  const told = journal.filter(([what]) => what === "event").map((record) => JSON.stringify(record));
  const expected = history.map(({ type, key, value, revision }) =>
    JSON.stringify(["event", type, key, value, revision])
  );
  // Leases that were left may end after the client.
  const end = history.findIndex(({ key }) => key === "end") + 1;
  for (let at = 0; at < Math.max(told.length, end); at++) {
    if (told[at] === expected[at]) continue;
    return `event ${at + 1} of its watch is ${told[at] ?? "missing"}, not ${expected[at]}`;
  }
}

/** Who came after a holder proves that the first one holds no more, so no holder comes back. */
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

/** What one account loses another one gets, in one revision. */
function findWrongSum(history: readonly Change[]): string | undefined {
  const balances = new Map<string, number>();
  for (let at = 0; at < history.length; at++) {
    const { key, value, revision } = history[at];
    if (!key.startsWith("account/")) continue;
    balances.set(key, Number(value));
    const sum = balances.values().reduce((one, other) => one + other, 0);
    if (history[at + 1]?.revision !== revision && sum !== 0) {
      return `all accounts have ${sum} together at revision ${revision}, not 0`;
    }
  }
}

/**
 * A key lives as long as its lease is kept, and for its whole time when it is not. A client that got no
 * answer for nearly that time gives its lease up.
 */
function findLeaseProblem(history: readonly Change[], journal: Journal): string | undefined {
  const givenUp = new Set(
    journal.filter(([what, , silentMs]) => what === "given up" && Number(silentMs) >= KEPT_MS)
      .map(([, key]) => key),
  );
  const kept = journal.filter(([what, key]) => what === "kept" && !givenUp.has(key))
    .map(([, key]) => key as string);
  const ends = new Map<string, number>(kept.map((key) => [key, Infinity]));
  for (const { type, key, value, seenMs } of history) {
    if (key === "end") { for (const one of kept) ends.delete(one); }
    if (key.startsWith("left/") && type === "PUT") ends.set(key, Number(value));
    if (type === "PUT" || !ends.has(key)) continue;
    const early = ends.get(key)! - seenMs;
    if (early > 0) return `the lease of ${key} ended ${early} ms early`;
    ends.delete(key);
  }
  const [left] = ends.keys();
  return left === undefined ? undefined : `the lease of ${left} did not end`;
}
