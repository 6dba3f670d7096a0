/**
 * Checks guarantees that span keys: revisions follow the real-time order of all operations, and
 * each revision permanently identifies one version of one key.
 *
 * @module
 */

import { type KeyOperation, writtenValues } from "./model.ts";

/** A version of a key observed in a response. */
export interface SeenVersion {
  readonly value: number;
  readonly version: number;
  readonly createRevision: number;
  readonly modRevision: number;
}

/** The revision information in one response. */
export interface SeenRevisions {
  readonly operation: KeyOperation;
  /** The store revision in the response header. */
  readonly revision: number;
  /** The key's state before the operation, or undefined if it did not exist. */
  readonly before: SeenVersion | undefined;
  /** The version that the operation wrote, if any. */
  readonly after: SeenVersion | undefined;
}

/** Whether the operation changed the key: a put, or the deletion of a key that existed. */
export function hasChanged({ operation, before }: SeenRevisions): boolean {
  const { input, output } = operation;
  const { type } = output!.succeeded ? input.then : input.else;
  return type === "put" || (type === "delete" && before !== undefined);
}

/** Checks the revisions of all responses. Returns the first violation, if any. */
export function checkRevisions(responses: readonly SeenRevisions[]): string | undefined {
  return checkVersions(responses) ?? checkOrder(responses);
}

/** Checks that each value and revision maps to one version, consistent with its create revision. */
function checkVersions(responses: readonly SeenRevisions[]): string | undefined {
  const byValue = new Map<number, string>();
  const byRevision = new Map<number, string>();
  for (const { operation, before, after } of responses) {
    for (const seen of [before, after]) {
      if (seen === undefined) continue;
      const text = `${operation.input.key} ${JSON.stringify(seen)}`;
      const { version, createRevision, modRevision } = seen;
      const known = [byValue.get(seen.value) ?? text, byRevision.get(modRevision) ?? text];
      for (const other of known) {
        if (other !== text) return `two versions share a value or a revision: ${other}; ${text}`;
      }
      if (modRevision < createRevision + version - 1) return `too few revisions: ${text}`;
      if ((version === 1) !== (modRevision === createRevision)) {
        return `version contradicts create revision: ${text}`;
      }
      byValue.set(seen.value, text);
      byRevision.set(modRevision, text);
    }
  }
  return undefined;
}

/** Checks that a call made after a response sees at least that revision, or writes a higher one. */
function checkOrder(responses: readonly SeenRevisions[]): string | undefined {
  const byReturn = [...responses].sort((a, b) => a.operation.return! - b.operation.return!);
  const byCall = [...responses].sort((a, b) => a.operation.call - b.operation.call);
  let highest: SeenRevisions | undefined;
  let position = 0;
  for (const response of byCall) {
    for (; byReturn[position].operation.return! < response.operation.call; position++) {
      if (byReturn[position].revision > (highest?.revision ?? 0)) highest = byReturn[position];
    }
    if (highest === undefined) continue;
    const least = highest.revision + (hasChanged(response) ? 1 : 0);
    if (response.revision < least) {
      return `revision regressed: ${describe(highest)}, and after it ${describe(response)}`;
    }
  }
  return undefined;
}

function describe({ operation, revision }: SeenRevisions): string {
  const { input, call, return: returned } = operation;
  const values = writtenValues(input).join(" or ");
  return `revision ${revision} of ${input.key} (${values || "no put"}) from ${call} to ${returned}`;
}
