/**
 * A scripted log workload with every kind of write, across two regions. Running it on in-memory
 * storage gives the expected state after each step. After a fault, the disk must match one of these
 * states, no older than the last acknowledged step.
 *
 * @module
 */

import { createConfState, createEntry, type RaftLogEntry } from "../../../src/raft/mod.ts";
import {
  MemoryNodeStorage,
  type NodeIdentity,
  type NodeStorage,
  type RaftStorage,
} from "../../../src/storage/mod.ts";
import { SqliteNodeStorage, type SqliteStorageOptions } from "../../../src/storage/sqlite/mod.ts";

/** Cluster and node IDs of the workload's storage. */
export const IDENTITY: NodeIdentity = { cluster: "sweep", id: 1 };

/** Small limits, so that a short run has checkpoints and restarts of the write-ahead log. */
export const LIMITS: Omit<SqliteStorageOptions, "data"> = {
  ...IDENTITY,
  cacheBytesMax: 1024,
  checkpointBytes: 48 * 1024,
};

function entriesFrom(first: number, count: number, term: number, step: number): RaftLogEntry[] {
  const entries: RaftLogEntry[] = [];
  for (let index = first; index < first + count; index++) {
    // Some values are longer than a page.
    const bytes = step % 9 === 0 ? 6000 : step * 37 % 700;
    const command = new Uint8Array(bytes).fill(index + 3 * term);
    entries.push(createEntry({ index, term, command }));
  }
  return entries;
}

/** Runs one step (zero-based). Each step is a single transaction. */
export async function runStep(node: NodeStorage, step: number): Promise<void> {
  if (step === 0) return void await node.createRegion({ regionId: 1, peerId: 1 });
  if (step === 1) {
    const initial = { index: 5, term: 1, confState: createConfState({ voters: [4] }) };
    return void await node.createRegion({ regionId: 2, peerId: 4, initial });
  }
  const [one, two] = [1, 2].map((regionId) => node.region(regionId) as RaftStorage);
  const { currentTerm, votedFor, commitIndex } = one.initialState().hardState;
  const term = Math.max(currentTerm, 1 + Math.floor(step / 6));
  const last = one.lastIndex();
  switch (step % 8) {
    case 3:
      // Overwrite the uncommitted entries.
      return await one.append({ entries: entriesFrom(commitIndex + 1, 2, term, step) });
    case 4: {
      const entries = entriesFrom(two.lastIndex() + 1, 3, two.lastIndex() + step, step);
      const other = one.append({ entries: entriesFrom(last + 1, 2, term, step) });
      return void await Promise.all([other, two.append({ entries })]);
    }
    case 5:
      return await one.saveConfState(createConfState({ voters: [1, step] }), commitIndex);
    case 6:
      return await one.append({
        hardState: { currentTerm: term + 1, votedFor: step, commitIndex: last },
      });
    case 7: {
      if (step % 16 === 7) return await one.compact(Math.max(0, commitIndex - 2));
      const index = two.lastIndex() + 10;
      const confState = createConfState({ voters: [4, step] });
      const metadata = { index, term: index + step, confState };
      return await two.append({ snapshot: { metadata, data: new Uint8Array(900).fill(step) } });
    }
    default:
      return await one.append({
        entries: entriesFrom(last + 1, 1 + step % 4, term, step),
        hardState: {
          currentTerm: term,
          votedFor: term === currentTerm ? votedFor : 0,
          commitIndex: last,
        },
      });
  }
}

/** Serializes the full contents of a node's storage. */
export function stateOf(node: NodeStorage): string {
  const regions = node.regionIds().map((regionId) => {
    const region = node.region(regionId) as RaftStorage;
    const [first, last] = [region.firstIndex(), region.lastIndex()];
    const entries = first > last ? [] : region.entries(first, last + 1, Infinity);
    return {
      regionId,
      peerId: region.peerId,
      state: region.initialState(),
      confStateIndex: region.confStateIndex(),
      snapshot: region.snapshot(),
      before: [first - 1, region.term(first - 1)],
      entries,
    };
  });
  return JSON.stringify(
    regions,
    (_key, value) => value instanceof Uint8Array ? `${value.length} of ${value[0]}` : value,
  );
}

/** Returns the expected state initially and after each step. */
export async function expectedStates(steps: number): Promise<string[]> {
  const node = new MemoryNodeStorage(IDENTITY);
  const states = [stateOf(node)];
  for (let step = 0; step < steps; step++) {
    await runStep(node, step);
    states.push(stateOf(node));
  }
  return states;
}

/** Returns the workload step whose expected state is on disk. Throws if there is none. */
export async function stepOf(directory: string, states: readonly string[]): Promise<number> {
  const node = await SqliteNodeStorage.open({
    data: directory,
    ...LIMITS,
  });
  try {
    const step = states.lastIndexOf(stateOf(node));
    if (step < 0) throw new Error(`${directory} matches no expected state`);
    return step;
  } finally {
    await node.close();
  }
}
