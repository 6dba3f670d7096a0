/**
 * Checks a scripted follower's data directory. The log must match the state before or after the
 * interrupted step, the store must match its applied index, and the follower must be able to
 * restart and finish the script.
 *
 * @module
 */

import { verifyDataDirectory } from "../../../src/server/backup/mod.ts";
import { type KvStore, MEMBER, rangeRequest } from "../../../src/server/kv/mod.ts";
import type { RaftStorage } from "../../../src/storage/mod.ts";
import { Follower, FOLLOWER_IDENTITY, type FollowerOptions } from "./follower.ts";
import {
  entryOf,
  LAST_INDEX,
  type Pair,
  type ScriptedLog,
  scriptedLogs,
  type Step,
  storeAt,
  valueText,
} from "./follower_script.ts";

/** The state that a follower recovered. */
export interface Examination {
  /** The script step that the log matches. */
  readonly step: number;
  /** The store's applied index. */
  readonly appliedIndex: number;
  readonly lastIndex: number;
}

/** Options for {@linkcode examine}. */
export interface ExaminationOptions extends Pick<FollowerOptions, "directory" | "snapshots"> {
  /** Number of acknowledged steps. */
  readonly acknowledged: number;
  /** Whether the first snapshot is large. */
  readonly large?: boolean;
  /** A step that the leader resends before finishing the script. */
  readonly repeated?: Exclude<Step, { kind: "restart" }>;
}

const text = new TextDecoder();

/**
 * Verifies the data directory, then starts the follower and finishes the script.
 *
 * @throws if the data differs from the expected state or the follower cannot start.
 */
export async function examine(options: ExaminationOptions): Promise<Examination> {
  const { directory, snapshots, acknowledged } = options;
  // The files may not exist before the first acknowledgement.
  const problems = acknowledged > 0 ? problemsOf(directory) : [];
  if (problems.length > 0) throw new Error(problems.join("\n"));
  const follower = await Follower.open({ directory, snapshots });
  const found = await examineRunning(follower, options).catch(async (error) => {
    await follower.stop();
    throw error;
  });
  const error = await follower.stop();
  if (error !== undefined) throw error;
  return found;
}

async function examineRunning(
  follower: Follower,
  { acknowledged, large = false, repeated }: ExaminationOptions,
): Promise<Examination> {
  const region = follower.storage.region(1) as RaftStorage;
  const step = stepOf(region, acknowledged);
  const appliedIndex = checkStore(follower.store, large);
  if (appliedIndex > region.lastIndex() || appliedIndex < region.firstIndex() - 1) {
    if (appliedIndex !== 0 || region.firstIndex() !== 2) {
      throw new Error(`the store's applied index ${appliedIndex} is outside the log`);
    }
  }
  const lastIndex = region.lastIndex();
  if (repeated !== undefined) await repeat(follower, repeated, large);
  await follower.finish();
  const end = checkStore(follower.store, large);
  if (end !== LAST_INDEX) throw new Error(`applied index is ${end}, expected ${LAST_INDEX}`);
  return { step, appliedIndex, lastIndex };
}

/** Resends a step and checks the resulting store. */
async function repeat(
  follower: Follower,
  step: Exclude<Step, { kind: "restart" }>,
  large: boolean,
): Promise<void> {
  await follower.acknowledge(step);
  const commit = step.kind === "append" ? step.commit : step.index;
  await follower.settle(commit, step.term);
  const appliedIndex = checkStore(follower.store, large);
  if (appliedIndex !== commit) {
    throw new Error(`applied index is ${appliedIndex}, expected ${commit}`);
  }
}

/** Returns the problems that `flaredb storage verify` would report. */
export function problemsOf(directory: string): readonly string[] {
  return verifyDataDirectory(directory).problems;
}

/** Returns the step that the log matches, which must be the last acknowledged step or the next. */
function stepOf(region: RaftStorage, acknowledged: number): number {
  const { cluster: clusterId, id: nodeId } = FOLLOWER_IDENTITY;
  for (const [step, log] of scriptedLogs().entries()) {
    if (step < acknowledged || step > acknowledged + 1) continue;
    if (isLog(region, log)) return step;
  }
  throw new Error(
    `node ${nodeId} of ${clusterId} has entries ${region.firstIndex()} to ${region.lastIndex()}, ` +
      `which is not the log of step ${acknowledged} or of the next`,
  );
}

function isLog(region: RaftStorage, { base, terms }: ScriptedLog): boolean {
  const [first, last] = [region.firstIndex(), region.lastIndex()];
  if (last !== base + terms.length - 1 || first - 1 < base) return false;
  if (region.term(first - 1) !== terms[first - 1 - base]) return false;
  const entries = first > last ? [] : region.entries(first, last + 1, Infinity);
  return entries.length === last - first + 1 && entries.every((entry, at) => {
    const expected = entryOf(first + at, terms[first + at - base]);
    return JSON.stringify(entry, bytesAsText) === JSON.stringify(expected, bytesAsText);
  });
}

function bytesAsText(_key: string, value: unknown): unknown {
  return value instanceof Uint8Array ? String(value) : value;
}

/** Returns the applied index. Throws if the store's contents are wrong for that index. */
function checkStore(store: KvStore, large: boolean): number {
  const appliedIndex = store.lastApplied();
  const everything = new Uint8Array([0]);
  const { pairs, revision } = store.as(MEMBER).range(
    rangeRequest({ key: everything, rangeEnd: everything }),
  );
  const found: Pair[] = pairs.map((pair) => [
    text.decode(pair.key),
    pair.createRevision,
    pair.modRevision,
    pair.version,
    valueText(pair.value),
  ]);
  const expected = storeAt(appliedIndex, large);
  if (JSON.stringify({ revision, pairs: found }) !== JSON.stringify(expected)) {
    throw new Error(`the store's contents do not match applied index ${appliedIndex}`);
  }
  return appliedIndex;
}
