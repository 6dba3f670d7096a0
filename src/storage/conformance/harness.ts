/**
 * Fixtures and assertions for the storage conformance suite, independent of any test runner.
 *
 * @module
 */

import {
  type ConfState,
  createConfState,
  createEntry,
  type HardState,
  type RaftLogEntry,
  type Snapshot,
} from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import type {
  NodeIdentity,
  NodeStorage,
  RaftStorage,
  RegionInit,
  ReplicaFacts,
} from "../contract.ts";
import { StorageError } from "../errors.ts";
import type { SnapshotStore } from "../snapshot_store.ts";

/** An isolated, initially empty storage that the suite can open, close and reopen. */
export interface StorageUnderTest {
  /**
   * Opens the storage as `identity`. The suite also calls this while the storage is open, and with
   * a wrong identity, to check that such calls are rejected.
   */
  open(identity: NodeIdentity): Promise<NodeStorage>;
  /**
   * Makes the next write fail with a disk error. If faults cannot be injected, omit this method and
   * set `canBreakDisk: false` in {@linkcode ConformanceOptions}.
   */
  breakDisk?(): void;
  /** Deletes the data. Called once, after the storage is closed. */
  dispose(): Promise<void>;
}

/**
 * Factory that creates an empty storage for each conformance case.
 * @ignore
 */
export type StorageFactory = () => StorageUnderTest | Promise<StorageUnderTest>;

/** Capabilities of the storage under test. */
export interface ConformanceOptions {
  /**
   * Whether the storage implements `breakDisk`. If false, disk failure cases are skipped.
   *
   * @default {true}
   */
  readonly canBreakDisk?: boolean;
}

/** Body of a conformance case. Receives the empty region 1 of a new storage. */
export type Check = (region: RaftStorage, scenario: Scenario) => Promise<void>;

/** Conformance cases, keyed by test name. */
export type Cases = Readonly<Record<string, Check>>;

/** Thrown when a storage implementation violates the storage contract. */
export class ConformanceError extends Error {
  /** Error class name. */
  override readonly name = "ConformanceError";
}

/** Node identity that the suite opens each storage with. */
export const IDENTITY: NodeIdentity = { cluster: "conformance", id: 1 };

/** An open storage under test, with helpers to reopen it. */
export class Scenario {
  readonly subject: StorageUnderTest;
  /** The storage that was opened last. */
  node: NodeStorage;
  #snapshots: SnapshotStore | undefined;

  private constructor(subject: StorageUnderTest, node: NodeStorage) {
    this.subject = subject;
    this.node = node;
  }

  /** Runs a case on a new storage, then disposes of the storage. */
  static async run(make: StorageFactory, check: Check): Promise<void> {
    const subject = await make();
    try {
      const scenario = new Scenario(subject, await subject.open(IDENTITY));
      try {
        await check(await scenario.create(), scenario);
      } finally {
        await scenario.#close();
      }
    } finally {
      await subject.dispose();
    }
  }

  /** Makes the next write fail. */
  breakDisk(): void {
    if (this.subject.breakDisk !== undefined) return this.subject.breakDisk();
    throw new ConformanceError(
      "the storage under test has no breakDisk method: implement it, or pass " +
        "{ canBreakDisk: false } to skip this case",
    );
  }

  /** The snapshot store of `node`. */
  get snapshots(): SnapshotStore {
    return this.#snapshots ??= this.node.openSnapshots();
  }

  async #close(): Promise<void> {
    await this.#snapshots?.close();
    this.#snapshots = undefined;
    await this.node.close();
  }

  async reopen(): Promise<NodeStorage> {
    await this.#close();
    this.node = await this.subject.open(IDENTITY);
    return this.node;
  }

  /** Creates a region. The region and peer IDs default to 1. */
  create(init: Partial<RegionInit> = {}): Promise<RaftStorage> {
    return this.node.createRegion({ regionId: 1, peerId: 1, ...init });
  }

  /** Reopens the storage and returns the given region. */
  async reopenRegion(regionId = 1): Promise<RaftStorage> {
    const region = (await this.reopen()).region(regionId);
    expect(region !== undefined, `region ${regionId} exists after reopening`);
    return region as RaftStorage;
  }

  /** Checks a region's contents both before and after reopening the storage. */
  async expectDurable(
    region: RaftStorage,
    expected: Contents | ((region: RaftStorage) => void),
  ): Promise<void> {
    const check = typeof expected === "function"
      ? expected
      : (region: RaftStorage) => expectContents(region, expected);
    check(region);
    try {
      check(await this.reopenRegion(region.regionId));
    } catch (error) {
      if (error instanceof Error) error.message += " (after reopening)";
      throw error;
    }
  }
}

const CONTENTS = {
  /** The log as `index:term` pairs starting at `firstIndex() - 1`, such as `"2:1 3:1 4:2"`. */
  log: (region: RaftStorage): string => {
    const terms: string[] = [];
    for (let index = region.firstIndex() - 1; index <= region.lastIndex(); index++) {
      terms.push(`${index}:${region.term(index)}`);
    }
    return terms.join(" ");
  },
  entries: (region: RaftStorage): RaftLogEntry[] => {
    const [first, last] = [region.firstIndex(), region.lastIndex()];
    return first > last ? [] : region.entries(first, last + 1, Infinity);
  },
  hardState: (region: RaftStorage): HardState => region.initialState().hardState,
  confState: (region: RaftStorage): ConfState => region.initialState().confState,
  confStateIndex: (region: RaftStorage): number => region.confStateIndex(),
  members: (region: RaftStorage): MemberList => region.members(),
  snapshot: (region: RaftStorage): Snapshot => region.snapshot(),
  facts: (region: RaftStorage): ReplicaFacts => region.facts(),
};

/** Expected contents of a region. Omitted fields are not checked. */
export type Contents = {
  readonly [Name in keyof typeof CONTENTS]?: ReturnType<(typeof CONTENTS)[Name]>;
};

/** Asserts that the region exists and has the given contents. */
export function expectContents(region: RaftStorage | undefined, contents: Contents): void {
  expect(region !== undefined, "the region exists");
  for (const [name, expected] of Object.entries(contents)) {
    expectEqual(CONTENTS[name as keyof Contents](region!), expected, `the region's ${name}`);
  }
}

/** Creates an entry whose command encodes its index and term. */
export function entry(index: number, term: number): RaftLogEntry {
  return createEntry({ index, term, command: new TextEncoder().encode(`${index}/${term}`) });
}

/** Creates entries `low` to `high` (inclusive), all with the same term. */
export function entriesOf(low: number, high: number, term: number): RaftLogEntry[] {
  const entries: RaftLogEntry[] = [];
  for (let index = low; index <= high; index++) entries.push(entry(index, term));
  return entries;
}

/** Creates a `HardState`. */
export function hardState(currentTerm: number, votedFor: number, commitIndex: number): HardState {
  return { currentTerm, votedFor, commitIndex };
}

/** Creates a configuration with the given voters. */
export function voters(...ids: number[]): ConfState {
  return createConfState({ voters: ids });
}

/** Creates a snapshot with non-empty data. */
export function snapshotOf(index: number, term: number, confState: ConfState): Snapshot {
  const data = new TextEncoder().encode(`snapshot ${index}/${term}`);
  return { metadata: { index, term, confState }, data };
}

/** Throws a `ConformanceError` if `condition` is false. */
export function expect(condition: boolean, description: string): void {
  if (!condition) throw new ConformanceError(`expected that ${description}`);
}

/** Throws a `ConformanceError` unless the values are deeply equal. */
export function expectEqual(actual: unknown, expected: unknown, description: string): void {
  const [found, wanted] = [canonicalJson(actual), canonicalJson(expected)];
  if (found !== wanted) {
    throw new ConformanceError(`${description}: expected ${wanted}, found ${found}`);
  }
}

/** Asserts that `call` throws an error with the given code. */
export function expectThrows(call: () => unknown, code: string, description: string): void {
  let result: unknown;
  try {
    result = call();
  } catch (error) {
    return expectEqual((error as { code?: unknown }).code, code, description);
  }
  throw new ConformanceError(`${description}: expected ${code}, found ${canonicalJson(result)}`);
}

/**
 * Asserts that `promise` rejects with a `StorageError` of the given code, and returns the error.
 */
export async function expectRejects(
  promise: Promise<unknown>,
  code: string,
  description: string,
): Promise<StorageError> {
  let result: unknown;
  try {
    result = await promise;
  } catch (error) {
    expectEqual((error as { code?: unknown }).code, code, description);
    expect(error instanceof StorageError, `${description}: the error is a StorageError`);
    return error as StorageError;
  }
  throw new ConformanceError(`${description}: expected ${code}, found ${canonicalJson(result)}`);
}

/** Serializes a value so that two values give the same string only if deeply equal. */
function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, part) => {
    if (part instanceof Uint8Array) return `bytes ${Array.from(part).join(",")}`;
    if (part === undefined) return "undefined";
    if (typeof part !== "object" || part === null || Array.isArray(part)) return part;
    return Object.fromEntries(Object.entries(part).sort(([a], [b]) => a < b ? -1 : 1));
  });
}
