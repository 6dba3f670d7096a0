/**
 * Offline verification of a data directory: the Raft log, the state machine, and their
 * consistency with each other.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { errorMessage } from "../../base/error_message.ts";
import { INITIAL_INDEX, type MachineDescriptor, recordedMachine } from "../../node/mod.ts";
import { verifyDatabase } from "../sqlite_machine/verify.ts";
import {
  type RegionReport,
  type StorageReport,
  type VerifyOptions,
  verifyStorage,
  withReadOnlyConnection,
} from "../../storage/sqlite/mod.ts";
import { checkStoredSnapshot, newestStoredSnapshot } from "../../storage/directory/mod.ts";

/** Verifies a durable state machine whose format the library does not know. */
export interface MachineVerifier {
  /** The state machine. It is also assumed if the bootstrap record is missing or unreadable. */
  readonly machine: MachineDescriptor;
  /** Reports each problem in `file`, and returns the applied index. */
  verify(file: string, report: (problem: string) => void): number | undefined;
}

/** Options for {@linkcode verifyDataDirectory}. */
export interface DataDirectoryOptions {
  /**
   * Skips the state machine.
   *
   * @default {false}
   */
  readonly logOnly?: boolean;
  /**
   * Directory for temporary database copies.
   *
   * @default the system's temporary directory
   */
  readonly scratchDirectory?: string;
}

/** Verification result for a data directory. */
export interface DataDirectoryReport extends StorageReport {
  /** The state machine that the node last ran; undefined if it is unknown or skipped. */
  readonly machine: MachineDescriptor | undefined;
  /** Findings that do not prevent a start, and state that could not be verified. */
  readonly notes: readonly string[];
}

const OPTION_NAMES: OptionNames<DataDirectoryOptions> = { logOnly: true, scratchDirectory: true };

/**
 * Verifies the data directory of a stopped node without modifying its data. Corruption and a
 * locked directory are listed in the report's `problems`.
 *
 * @throws StorageError if the directory contains no node data.
 */
export function verifyDataDirectory(
  directory: string,
  options: DataDirectoryOptions = {},
): DataDirectoryReport {
  return verifyWith(directory, options);
}

/** Like {@linkcode verifyDataDirectory}, with the verifier of another format. */
export function verifyWith(
  directory: string,
  options: DataDirectoryOptions,
  verifier?: MachineVerifier,
): DataDirectoryReport {
  checkOptionNames(options, OPTION_NAMES);
  const check = new MachineCheck(directory, options, verifier);
  const report = verifyStorage(check.storageOptions());
  const all = [...report.regions.flatMap(divergenceNotes), ...check.notes];
  const notes = all.slice(0, NOTES_MAX);
  if (all.length > NOTES_MAX) notes.push(`${all.length - NOTES_MAX} more notes omitted`);
  return { ...report, machine: check.machine, notes };
}

/** Describes the replica's own finding, which a recovery from it would discard. */
function divergenceNotes({ regionId, peerId, members }: RegionReport): string[] {
  return (members.repairs?.findings ?? []).filter((it) => it.peerId === peerId).map((finding) =>
    `the state of region ${regionId} ${finding.isStopped ? "has diverged" : "differs"} from that ` +
    `of peers ${finding.differsFrom.join(", ")} at index ${finding.index} (${finding.cause}): ` +
    "recover from this member only if you know that its state is correct"
  );
}

/** Returns the options that make `dumpStorage` check the state machine too. */
export function storageChecks(
  directory: string,
  options: DataDirectoryOptions,
  verifier?: MachineVerifier,
): VerifyOptions {
  return new MachineCheck(directory, options, verifier).storageOptions();
}

/** Maximum number of notes in a report. */
const NOTES_MAX = 20;

type LogBounds = Pick<RegionReport, "firstIndex" | "lastIndex" | "lastTerm">;

/** Verifies the state machines that a directory's bootstrap record or replicas describe. */
class MachineCheck {
  machine: MachineDescriptor | undefined;
  readonly notes = new Set<string>();
  readonly #problems: string[] = [];
  readonly #directory: string;
  readonly #options: DataDirectoryOptions;
  readonly #verifier: MachineVerifier | undefined;

  constructor(directory: string, options: DataDirectoryOptions, verifier?: MachineVerifier) {
    this.#directory = directory;
    this.#options = options;
    this.#verifier = verifier;
  }

  storageOptions(): VerifyOptions {
    const directory = this.#directory;
    const { logOnly, scratchDirectory } = this.#options;
    if (logOnly) return { directory, scratchDirectory };
    let durable: { index: number | undefined } | undefined;
    const durableIndex = () =>
      (durable ??= { index: this.#verifyDurable(this.machine ?? this.#verifier?.machine) }).index;
    const inMemory = new Set<number>();
    return {
      directory,
      scratchDirectory,
      onBootstrapRecord: (record) => void (this.machine = recordedMachine(record)),
      appliedIndex: (regionId, log, facts) => {
        const isMultiRegion = this.machine?.format === "multi-region";
        const machine = isMultiRegion ? facts.machine : this.machine;
        if (isMultiRegion && machine === undefined) {
          this.notes.add(`Only the log of region ${regionId} was verified: its format is unknown`);
          return undefined;
        }
        if (machine?.format === "memory") {
          inMemory.add(regionId);
          return this.#verifyMemory(regionId, log);
        }
        return isMultiRegion ? this.#verifyDurable(machine) : durableIndex();
      },
      hasReceivedSnapshot: (regionId, index, term) =>
        !inMemory.has(regionId) &&
        checkStoredSnapshot(directory, regionId, index, term),
      checkOtherFiles: (report, regions) => {
        const applied = durableIndex() ?? 0;
        for (const problem of this.#problems) report(problem);
        if (regions?.length !== 0 || applied <= INITIAL_INDEX) return;
        report(`the state machine has applied index ${applied}, but has no log`);
      },
    };
  }

  /** Returns the index of the snapshot that the next start will restore, or 0. */
  #verifyMemory(regionId: number, log: LogBounds): number {
    const corrupt: string[] = [];
    const index = newestStoredSnapshot(
      this.#directory,
      regionId,
      log,
      (text) => corrupt.push(text),
    );
    if (index === 0 && log.firstIndex - 1 > INITIAL_INDEX) this.#problems.push(...corrupt);
    else for (const text of corrupt) this.notes.add(`${text}: the log can rebuild its state`);
    return index;
  }

  /** Returns a durable state machine's applied index: 0 if it has no data, undefined if unknown. */
  #verifyDurable(machine: MachineDescriptor | undefined): number | undefined {
    if (machine === undefined) return 0;
    const { format, path } = machine;
    if (format === "memory" || format === "multi-region") return undefined;
    if (path !== undefined && isAbsolute(path)) {
      this.notes.add(
        `The state in ${path} is outside the data directory: it is neither verified nor copied`,
      );
      return undefined;
    }
    const file = path === undefined ? undefined : join(this.#directory, path);
    if (file !== undefined && !existsSync(file)) return 0;
    const verifier = this.#verifier?.machine.format === format ? this.#verifier : undefined;
    if (verifier === undefined && format !== "sqlite") {
      this.notes.add(`Only the log was verified: the state machine has format "${format}"`);
      return undefined;
    }
    // A restored node records its path at its first start.
    if (file === undefined) return 0;
    const report = (found: string): void => void this.#problems.push(`in ${file}, ${found}`);
    const { scratchDirectory } = this.#options;
    try {
      if (verifier !== undefined) return verifier.verify(file, report);
      return withReadOnlyConnection(file, (db) => verifyDatabase(db, report), scratchDirectory);
    } catch (error) {
      report(errorMessage(error));
      return undefined;
    }
  }
}
