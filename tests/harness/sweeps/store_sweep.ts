/**
 * Corruption sweep of the key-value store: corrupts each page of `kv.db` and each WAL frame in
 * turn, with the store closed and open. Only these outcomes pass:
 *
 * - Opening, `verify` or a read detects the corruption.
 * - All responses are unchanged, because the bytes are unused.
 * - The WAL is cut short and the store matches an earlier index, from which the Raft log is
 *   replayed.
 * - An open store omits rows because the page structure, which has no checksum, is corrupt. The
 *   returned rows must be correct, and `verify` must detect the corruption.
 *
 * @module
 */

import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  KvCorruptError,
  KvStorageError,
  KvStore,
  verifyStore,
} from "../../../src/server/kv/mod.ts";
import { withReadOnlyPath } from "../../../src/storage/sqlite/mod.ts";
import { corruptedCopy, type Target, targetsOf } from "./corrupt.ts";
import { responsesOf, runStep } from "./store_workload.ts";
import { SeededRandom, type SweepReport, tally } from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";

const FILES = ["kv.db", "kv.db-wal"];
const STEPS = 120;

/** Minimal page cache, and a commit after every write. */
const LIMITS = { cacheBytes: 1, commitRows: 1, checkpointRows: 1_000_000 };

/** Corrupts each page and frame `kinds` times. Throws if the store returns wrong data. */
export function storeSweep(kinds: number, seed: number): Promise<SweepReport> {
  return withDirectory((parent) => {
    const random = new SeededRandom(seed);
    const report: SweepReport = {};
    for (const closed of [true, false]) {
      const image = join(parent, `image-${closed}`);
      const responses = makeImage(join(parent, `live-${closed}`), image, closed);
      for (const target of targetsOf(image, FILES)) {
        for (let kind = 0; kind < kinds; kind++) {
          const { content, corruption } = corruptedCopy(image, target, kind, random);
          const copy = join(parent, "copy");
          const examined = closed && target.file === FILES[0]
            ? [examineClosed, examineOpen]
            : [examineClosed];
          for (const examine of examined) {
            mkdirSync(copy);
            copyFiles(image, copy);
            try {
              const found = examine(copy, target, content, responses);
              tally(report, `store's ${target.what.split(" ")[0]}: ${found}`);
            } catch (cause) {
              throw new Error(`${target.what} of ${target.file}, ${corruption}: ${cause}`, {
                cause,
              });
            }
            rmSync(copy, { recursive: true });
          }
        }
      }
    }
    return Promise.resolve(report);
  });
}

function copyFiles(from: string, to: string): void {
  for (const name of FILES) {
    if (existsSync(join(from, name))) copyFileSync(join(from, name), join(to, name));
  }
}

/**
 * Runs the workload, copies the store's files to `image` and returns the responses after each step.
 * Unless `closed`, the second half of the steps is only in the WAL.
 */
function makeImage(live: string, image: string, closed: boolean): string[] {
  const store = KvStore.open({ directory: live, ...LIMITS });
  const responses = [responsesOf(store)];
  for (let step = 1; step <= STEPS; step++) {
    runStep(store, step);
    responses.push(responsesOf(store));
    if (step === STEPS / 2) store.flush();
  }
  if (closed) store.close();
  mkdirSync(image);
  copyFiles(live, image);
  store.close();
  return responses;
}

/** Corrupts a closed store, then verifies and reads it. Throws on a wrong response. */
function examineClosed(
  copy: string,
  target: Target,
  content: Uint8Array,
  responses: readonly string[],
): string {
  writeFileSync(join(copy, target.file), content);
  let problems = 0;
  withReadOnlyPath(join(copy, FILES[0]), (location) => verifyStore(location, () => problems++));
  const found = responsesUnlessRejected(() => KvStore.open({ directory: copy, ...LIMITS }));
  if (found === undefined) {
    if (problems === 0) throw new Error("the store fails, but verify reports no problem");
    return "corruption detected by open and verify";
  }
  const step = responses.indexOf(found);
  if (step < 0 || (step < STEPS && target.file === FILES[0])) {
    throw new Error(`wrong response: ${difference(found, responses[STEPS])}`);
  }
  if (problems > 0) return "corruption detected by verify";
  return step === STEPS ? "corruption in unused space" : "rolled back to an earlier index";
}

/** Corrupts an open store, then reads it. Throws on a wrong response. */
function examineOpen(
  copy: string,
  target: Target,
  content: Uint8Array,
  responses: readonly string[],
): string {
  const found = responsesUnlessRejected(() => {
    const store = KvStore.open({ directory: copy, ...LIMITS });
    writeFileSync(join(copy, target.file), content);
    return store;
  });
  if (found === undefined) return "corruption detected on read";
  if (found === responses[STEPS]) return "in data that the open store has cached or never reads";
  if (!isPartOf(JSON.parse(found), JSON.parse(responses[STEPS]))) {
    throw new Error(`wrong response from an open store: ${difference(found, responses[STEPS])}`);
  }
  let problems = 0;
  withReadOnlyPath(join(copy, FILES[0]), (location) => verifyStore(location, () => problems++));
  if (problems > 0) return "rows hidden by a corrupt page, detected by verify";
  throw new Error("rows are missing, but verify finds nothing");
}

/**
 * Whether `found` differs from `expected` only by missing pairs. Row checksums cannot detect rows
 * hidden by a corrupt page structure.
 */
function isPartOf(found: Responses, expected: Responses): boolean {
  const [applied, state, ranges] = found;
  return JSON.stringify([applied, state]) === JSON.stringify(expected.slice(0, 2)) &&
    ranges.every(({ revision, pairs }, i) => {
      const known = new Set(expected[2][i].pairs.map((pair) => JSON.stringify(pair)));
      return revision === expected[2][i].revision &&
        pairs.every((pair) => known.has(JSON.stringify(pair)));
    });
}

/** The parsed output of {@linkcode responsesOf}. */
type Responses = [
  applied: number,
  state: unknown,
  ranges: { readonly revision: number; readonly pairs: readonly unknown[] }[],
];

function responsesUnlessRejected(open: () => KvStore): string | undefined {
  let store: KvStore | undefined;
  try {
    store = open();
    return responsesOf(store);
  } catch (error) {
    if (error instanceof KvCorruptError || error instanceof KvStorageError) return undefined;
    throw error;
  } finally {
    try {
      store?.close();
    } catch {
      // The final checkpoint may fail on the corruption.
    }
  }
}

function difference(found: string, expected: string): string {
  let at = 0;
  while (found[at] === expected[at]) at++;
  const part = (text: string): string => text.slice(Math.max(0, at - 80), at + 40);
  return `${part(found)} instead of ${part(expected)}`;
}
