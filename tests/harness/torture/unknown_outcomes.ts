/**
 * Resolves operations of unknown outcome, to keep the linearizability search small.
 *
 * Every response includes the key's version, so an unobserved write that took effect leaves a
 * version gap, which a historical read fills. Then:
 *
 * - A write that was neither observed nor fills a gap had no visible effect and is dropped.
 * - Any other write becomes an unconditional put that returns when its value was first observed.
 * - A possible delete is kept, with no return time, if the key disappeared without a known delete.
 *
 * @module
 */

import { GET, type KeyInput, type KeyOperation, writtenValues } from "./model.ts";
import { hasChanged, type SeenRevisions, type SeenVersion } from "./revisions.ts";

/** Reads a key as of a revision; undefined when it did not exist. */
export type ReadVersion = (key: string, revision: number) => Promise<SeenVersion | undefined>;

/** The versions of a key between one creation and the next delete, by version number. */
interface Lifetime {
  readonly key: string;
  readonly versions: Map<number, SeenVersion>;
  /** Time at which each version number was first observed. */
  readonly seenAt: Map<number, number>;
  /** Whether a response shows the key's deletion, or shows that the key exists at the end. */
  hasKnownEnd: boolean;
}

/**
 * Returns a history in which every operation has a response, is a put known to have taken effect
 * before its `return`, or is a delete that may have taken effect.
 *
 * @throws if the store contains a version that no client wrote.
 */
export async function resolveUnknownOutcomes(
  history: readonly KeyOperation[],
  responses: readonly SeenRevisions[],
  read: ReadVersion,
): Promise<KeyOperation[]> {
  const lifetimes = lifetimesOf(responses);
  for (const lifetime of lifetimes) await closeGaps(lifetime, read);
  const seenAt = new Map<number, number>();
  for (const { versions, seenAt: at } of lifetimes) {
    for (const [number, { value }] of versions) seenAt.set(value, at.get(number)!);
  }
  const writable = new Set(history.flatMap(({ input }) => writtenValues(input)));
  const foreign = [...seenAt.keys()].find((value) => !writable.has(value));
  if (foreign !== undefined) {
    throw new Error(
      `the store holds ${foreign}, which no client wrote or whose write was rejected`,
    );
  }
  const vanished = new Set(
    lifetimes.flatMap((candidate) => candidate.hasKnownEnd ? [] : [candidate.key]),
  );
  return history.flatMap((operation) =>
    operation.return === undefined ? resolved(operation, seenAt, vanished) : [operation]
  );
}

function resolved(
  operation: KeyOperation,
  seenAt: ReadonlyMap<number, number>,
  vanished: ReadonlySet<string>,
): KeyOperation[] {
  const { input, call } = operation;
  const value = writtenValues(input).find((candidate) => seenAt.has(candidate));
  if (value !== undefined) {
    const at = seenAt.get(value)!;
    const put: KeyInput = { key: input.key, then: { type: "put", value }, else: GET };
    // If the value was read before the put began, the linearizability checker will report it.
    return [{ ...operation, input: put, return: at > call ? at : undefined }];
  }
  const mayDelete = input.then.type === "delete" || input.else.type === "delete";
  if (!mayDelete || !vanished.has(input.key)) return [];
  return [{ ...operation, input: { key: input.key, then: { type: "delete" }, else: GET } }];
}

/** Groups the observed versions by create revision. */
function lifetimesOf(responses: readonly SeenRevisions[]): Lifetime[] {
  const found = new Map<number, Lifetime>();
  const last = new Map<string, SeenRevisions>();
  for (const response of responses) {
    const { operation, before, after } = response;
    const { key } = operation.input;
    for (const seen of [before, after]) if (seen !== undefined) note(found, key, seen, operation);
    if (before !== undefined && after === undefined && hasChanged(response)) {
      found.get(before.createRevision)!.hasKnownEnd = true;
    }
    if ((last.get(key)?.revision ?? -1) <= response.revision) last.set(key, response);
  }
  for (const response of last.values()) {
    const exists = response.after ?? (hasChanged(response) ? undefined : response.before);
    if (exists !== undefined) found.get(exists.createRevision)!.hasKnownEnd = true;
  }
  return [...found.values()];
}

function note(
  found: Map<number, Lifetime>,
  key: string,
  seen: SeenVersion,
  operation: KeyOperation,
): void {
  let lifetime = found.get(seen.createRevision);
  if (lifetime === undefined) {
    lifetime = { key, versions: new Map(), seenAt: new Map(), hasKnownEnd: false };
    found.set(seen.createRevision, lifetime);
  }
  const { versions, seenAt } = lifetime;
  versions.set(seen.version, seen);
  const at = seenAt.get(seen.version) ?? Infinity;
  seenAt.set(seen.version, Math.min(at, operation.return!));
}

/** Reads from the store the unobserved versions below the highest observed version. */
async function closeGaps({ key, versions, seenAt }: Lifetime, read: ReadVersion): Promise<void> {
  for (let number = Math.max(...versions.keys()); number > 1; number--) {
    if (versions.has(number - 1)) {
      // A version existed no later than its successor.
      seenAt.set(number - 1, Math.min(seenAt.get(number - 1)!, seenAt.get(number)!));
      continue;
    }
    const { createRevision, modRevision } = versions.get(number)!;
    const hidden = await read(key, modRevision - 1);
    if (hidden?.version !== number - 1 || hidden.createRevision !== createRevision) {
      throw new Error(
        `${key} before revision ${modRevision} must have version ${number - 1} and create ` +
          `revision ${createRevision}: the store has ${JSON.stringify(hidden)}`,
      );
    }
    versions.set(number - 1, hidden);
    seenAt.set(number - 1, seenAt.get(number)!);
  }
}
