/**
 * Evaluates read-only transactions, and loads the key-value pairs that a write's outcome
 * references.
 *
 * @module
 */

import { evaluateCompare } from "./comparison.ts";
import { KvReadError } from "../model/errors.ts";
import { readRange, type ReadState } from "./range.ts";
import { type IncrementalRead, responseBytes, type ResponseSize } from "./range_cursor.ts";
import type {
  KvOutcome,
  KvResult,
  KvSuccess,
  RangeResult,
  TxnOperation,
  TxnRequest,
  TxnResult,
} from "../model/types.ts";
import { pairOf } from "./version.ts";
import type { VersionTable } from "./version_table.ts";

/** Whether no branch of a transaction writes, including nested transactions. */
export function isReadOnly({ success, failure }: TxnRequest): boolean {
  return success.every(onlyReads) && failure.every(onlyReads);
}

function onlyReads(operation: TxnOperation): boolean {
  return operation.kind === "range" || operation.kind === "none" ||
    operation.kind === "txn" && isReadOnly(operation.request);
}

/** Whether any branch of a transaction contains a put, including nested transactions. */
export function containsPut({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some((operation) =>
    operation.kind === "put" || operation.kind === "txn" && containsPut(operation.request)
  );
}

/** Returns the lowest revision that a transaction requests, or 0 if it reads only the latest. */
export function oldestRevision({ success, failure }: TxnRequest): number {
  const revisions = [...success, ...failure].map((operation) => {
    if (operation.kind === "range") return operation.request.revision;
    return operation.kind === "txn" ? oldestRevision(operation.request) : 0;
  });
  const past = revisions.filter((revision) => revision > 0);
  return past.length === 0 ? 0 : Math.min(...past);
}

/** Returns the lowest revision needed to load the key-value pairs of a command's outcome. */
export function oldestRevisionOf(outcome: KvOutcome): number {
  if (outcome.kind === "none") return Infinity;
  if (outcome.kind === "range" && outcome.request.revision > 0) {
    return Math.min(outcome.request.revision, outcome.base);
  }
  const nested = outcome.kind === "txn" ? outcome.outcomes.map(oldestRevisionOf) : [];
  return nested.reduce((a, b) => Math.min(a, b), Math.max(1, outcome.revision - 1));
}

/**
 * Evaluates a read-only transaction.
 *
 * @throws KvReadError if a revision is unavailable or the response is too large.
 */
export function* readTransaction(
  versions: VersionTable,
  request: TxnRequest,
  state: ReadState,
  size: ResponseSize,
): IncrementalRead<TxnResult> {
  let succeeded = true;
  for (const compare of request.compare) {
    succeeded = yield* evaluateCompare(versions, compare, state.sequence);
    if (!succeeded) break;
    yield;
  }
  const results: KvSuccess[] = [];
  for (const operation of succeeded ? request.success : request.failure) {
    if (operation.kind === "range") {
      results.push(yield* readRange(versions, operation.request, state, size));
    } else if (operation.kind === "txn") {
      results.push(yield* readTransaction(versions, operation.request, state, size));
    } else {
      results.push({ kind: "none" });
    }
    yield;
  }
  return { kind: "txn", revision: state.revision, succeeded, results };
}

/**
 * Builds a command's full result by loading the pairs that its outcome references.
 *
 * @param compactedRevision Lowest revision that is still readable.
 * @throws KvReadError if the result is too large or has since been compacted.
 */
export function* readOutcome(
  versions: VersionTable,
  outcome: KvOutcome,
  compactedRevision: number,
  size: ResponseSize,
): IncrementalRead<KvResult> {
  switch (outcome.kind) {
    case "put": {
      const { revision, previous } = outcome;
      if (previous === 0) return { kind: "put", revision, previous: undefined };
      checkBase(revision - 1, compactedRevision);
      const version = versions.existing(previous);
      versions.loadValues([version]);
      size.add(responseBytes(version));
      return { kind: "put", revision, previous: pairOf(version) };
    }
    case "delete-range": {
      const { kind, revision, deleted, previous } = outcome;
      if (previous === undefined) return { kind, revision, deleted, previous: [] };
      const read = yield* readOutcome(
        versions,
        { kind: "range", ...previous },
        compactedRevision,
        size,
      );
      return { kind, revision, deleted, previous: (read as RangeResult).pairs };
    }
    case "range":
      checkBase(outcome.base, compactedRevision);
      return yield* readRange(versions, outcome.request, { ...outcome, compactedRevision }, size);
    case "txn": {
      const results: KvSuccess[] = [];
      for (const nested of outcome.outcomes) {
        if (versions.meter.isSpent) yield;
        results.push((yield* readOutcome(versions, nested, compactedRevision, size)) as KvSuccess);
      }
      return { kind: "txn", revision: outcome.revision, succeeded: outcome.succeeded, results };
    }
    default:
      return outcome;
  }
}

/** Throws if the revision before the command (`base`) has been compacted. */
function checkBase(base: number, compactedRevision: number): void {
  if (base < compactedRevision) throw new KvReadError("KV_COMPACTED", base, compactedRevision);
}
