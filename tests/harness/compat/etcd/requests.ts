/**
 * Seeded generator of realistic etcd requests. The key space is small, so that requests collide.
 *
 * @module
 */

/** A method name and request for `ReferenceClient`. */
export interface RandomRequest {
  readonly method: string;
  // deno-lint-ignore no-explicit-any
  readonly request: any;
}

/** Keys that the generated requests use. */
export const KEYS = ["a", "aa", "ab", "b", "ba", "c", "d/1", "d/2", "d/3", "é"];
/** Range ends that the generated requests use. */
export const RANGE_ENDS = ["", "", "", "\0", "b", "c", "d0", "z"];
const LEASES = ["1", "2", "3", "-4", "9223372036854775807"];

/** Creates a seeded generator of integers in `[0, bound)`. */
export function randomNumbers(seed: number): (bound: number) => number {
  let state = seed >>> 0;
  return (bound) => {
    // The mulberry32 PRNG.
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % bound;
  };
}

/** Creates a seeded generator that returns the next request for the current store revision. */
export function randomRequest(seed: number): (revision: number) => RandomRequest {
  const below = randomNumbers(seed);
  const of = <T>(values: readonly T[]): T => values[below(values.length)]!;
  const withProbability = (percent: number): boolean => below(100) < percent;
  /** Includes a field with the given probability. */
  const maybe = (percent: number, field: Record<string, unknown>) =>
    withProbability(percent) ? field : {};

  const put = () => ({
    key: of(KEYS),
    value: String(below(5)),
    ...maybe(20, { lease: of(LEASES) }),
    ...maybe(30, { prevKv: true }),
  });
  const keepingPut = () => {
    const { key, value, lease } = { lease: undefined, ...put() };
    return withProbability(50)
      ? { key, ignoreValue: true, lease }
      : { key, value, ignoreLease: true };
  };
  const remove = () => ({
    key: of(KEYS),
    rangeEnd: of(RANGE_ENDS),
    ...maybe(30, { prevKv: true }),
  });
  const range = (revision: number) => ({
    key: of(KEYS),
    rangeEnd: of(RANGE_ENDS),
    ...maybe(30, { limit: below(6) }),
    ...maybe(20, { revision: Math.max(0, revision + 2 - below(15)) }),
    ...maybe(20, { sortOrder: below(3) }),
    ...maybe(20, { sortTarget: below(5) }),
    ...maybe(10, { keysOnly: true }),
    ...maybe(10, { countOnly: true }),
    ...maybe(10, { serializable: true }),
    ...maybe(5, { minModRevision: Math.max(0, revision - below(20)) }),
    ...maybe(5, { maxModRevision: Math.max(0, revision - below(20)) }),
    ...maybe(5, { minCreateRevision: Math.max(0, revision - below(20)) }),
    ...maybe(5, { maxCreateRevision: Math.max(0, revision - below(20)) }),
  });
  const comparison = (revision: number) => {
    const target = below(5);
    const operands = [
      { version: below(4) },
      { createRevision: Math.max(0, revision - below(20)) },
      { modRevision: Math.max(0, revision - below(20)) },
      { value: String(below(5)) },
      { lease: of(["0", ...LEASES]) },
    ];
    const rangeEnd = withProbability(20) ? { rangeEnd: of(RANGE_ENDS) } : {};
    return { key: of(KEYS), result: below(4), target, ...operands[target], ...rangeEnd };
  };
  // deno-lint-ignore no-explicit-any
  const txn = (revision: number, depth: number): any => {
    const operations = () =>
      Array.from({ length: below(4) }, () => {
        const kind = below(depth < 3 ? 10 : 9);
        if (kind < 4) return { requestPut: put() };
        if (kind < 6) return { requestDeleteRange: remove() };
        return kind < 9
          ? { requestRange: range(revision) }
          : { requestTxn: txn(revision, depth + 1) };
      });
    const compare = Array.from({ length: below(3) }, () => comparison(revision));
    return { compare, success: operations(), failure: operations() };
  };

  /** Generates a lock or election request. Each lease has its own name, so no call blocks. */
  const queueRequest = (revision: number): RandomRequest => {
    const lease = of(LEASES);
    const [lock, name] = [`lock${lease}`, `election${lease}`];
    const suffix = BigInt(lease).toString(16);
    const rev = Math.max(1, revision - below(10));
    const leader = { name, key: `${name}/${suffix}`, rev, lease };
    return of([
      { method: "Lock/Lock", request: { name: lock, lease } },
      { method: "Lock/Unlock", request: { key: `${lock}/${suffix}` } },
      { method: "Election/Campaign", request: { name, lease, value: String(below(3)) } },
      { method: "Election/Leader", request: { name } },
      { method: "Election/Proclaim", request: { leader, value: String(below(3)) } },
      { method: "Election/Resign", request: { leader } },
    ]);
  };

  return (revision) => {
    const kind = below(100);
    if (kind < 25) return { method: "KV/Put", request: put() };
    if (kind < 30) return { method: "KV/Put", request: keepingPut() };
    if (kind < 38) return { method: "KV/DeleteRange", request: remove() };
    if (kind < 60) return { method: "KV/Range", request: range(revision) };
    if (kind < 65) {
      // With a sort target, etcd's RangeStream repeats some keys and omits others.
      return { method: "KV/RangeStream", request: { ...range(revision), sortTarget: 0 } };
    }
    if (kind < 85) return { method: "KV/Txn", request: txn(revision, 1) };
    if (kind < 87) {
      return { method: "KV/Compact", request: { revision: Math.max(0, revision + 1 - below(20)) } };
    }
    if (kind < 89) return queueRequest(revision);
    if (kind < 93) return { method: "Lease/LeaseGrant", request: { ID: of(LEASES), TTL: 100_000 } };
    if (kind < 96) return { method: "Lease/LeaseRevoke", request: { ID: of(LEASES) } };
    return { method: "Lease/LeaseTimeToLive", request: { ID: of(LEASES) } };
  };
}
