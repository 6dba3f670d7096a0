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
import {
  decodeBootstrapRecord,
  fingerprintOf,
  INITIAL_INDEX,
  type MachineDescriptor,
  recordedMachine,
} from "../../node/mod.ts";
import { verifyDatabase } from "../sqlite_machine/verify.ts";
import {
  type LogContents,
  type Problems,
  type RegionReport,
  type RegionRow,
  type StorageReport,
  type VerifyOptions,
  verifyStorage,
  withReadOnlyConnection,
} from "../../storage/sqlite/mod.ts";
import { newestStoredSnapshot } from "../../storage/directory/mod.ts";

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
  /** Distinguishes clusters of one name, such as a restored one; empty if unknown or skipped. */
  readonly fingerprint: string;
  /** Findings that do not prevent a start, and state that could not be verified. */
  readonly notes: readonly string[];
}

const OPTION_NAMES: OptionNames<DataDirectoryOptions> = { logOnly: true, scratchDirectory: true };

/**
 * Verifies the data directory of a stopped node without modifying its data. Corruption and a
 * locked directory are listed in the report's `problems`. Unless `logOnly` is set, so is state that
 * cannot be verified: a custom durable state machine, a database outside the directory, or the
 * key-value store, for which `flaredb/backup` has its own function.
 *
 * @throws StorageError if the directory contains no node data.
 */
export function verifyDataDirectory(
  directory: string,
  options: DataDirectoryOptions = {},
): DataDirectoryReport {
  return verifyWith(directory, options, undefined, "problem");
}

/**
 * Like {@linkcode verifyDataDirectory}, with the verifier of another format.
 *
 * @param unverifiedAs How to report state that cannot be verified. It must not prevent a recovery.
 */
export function verifyWith(
  directory: string,
  options: DataDirectoryOptions,
  verifier?: MachineVerifier,
  unverifiedAs: "note" | "problem" = "note",
): DataDirectoryReport {
  checkOptionNames(options, OPTION_NAMES);
  const check = new MachineCheck(directory, options, verifier);
  const report = verifyStorage(check.storageOptions());
  const all = [...report.regions.flatMap(divergenceNotes), ...check.unverified, ...check.notes];
  const notes = all.slice(0, NOTES_MAX);
  if (all.length > NOTES_MAX) notes.push(`${all.length - NOTES_MAX} more notes omitted`);
  const regions = report.regions.map((it) =>
    check.isClaimed ? { ...it, hasLostEntries: true } : it
  );
  const result = {
    ...report,
    regions,
    machine: check.machine,
    fingerprint: check.fingerprint,
    notes,
  };
  const [unverified] = check.unverified;
  if (unverifiedAs === "note" || unverified === undefined || !report.valid) return result;
  return { ...result, valid: false, problems: [`${unverified}; set logOnly to skip the state`] };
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

/** Verifies the state machines that a directory's bootstrap record or replicas describe. */
class MachineCheck {
  machine: MachineDescriptor | undefined;
  fingerprint = "";
  isClaimed = false;
  readonly notes = new Set<string>();
  /** Describes the state that could not be verified. */
  readonly unverified = new Set<string>();
  readonly #directory: string;
  readonly #options: DataDirectoryOptions;
  readonly #verifier: MachineVerifier | undefined;

  constructor(directory: string, options: DataDirectoryOptions, verifier?: MachineVerifier) {
    this.#directory = directory;
    this.#options = options;
    this.#verifier = verifier;
  }

  storageOptions(): VerifyOptions {
    const { logOnly, scratchDirectory } = this.#options;
    const checkMachines = logOnly ? undefined : this.#check.bind(this);
    return { directory: this.#directory, scratchDirectory, checkMachines };
  }

  #check({ bootstrap, regions }: LogContents, problems: Problems): (number | undefined)[] {
    problems.attempt(() => {
      this.machine = recordedMachine(bootstrap);
      if (!bootstrap) return;
      const record = decodeBootstrapRecord(bootstrap);
      this.fingerprint = fingerprintOf(record);
      this.isClaimed = record.isClaimed ?? false;
    });
    const durableIndex = this.#verifyDurable(this.machine ?? this.#verifier?.machine, problems);
    if (regions?.length === 0 && (durableIndex ?? 0) > INITIAL_INDEX) {
      problems.add(`the state machine has applied index ${durableIndex}, but has no log`);
    }
    const isMultiRegion = this.machine?.format === "multi-region";
    return (regions ?? []).map((region) =>
      problems.attempt(() => {
        const machine = isMultiRegion ? region.state.facts.machine : this.machine;
        if (isMultiRegion && machine === undefined) {
          this.unverified.add(
            `only the log of region ${region.regionId} was verified: its format is unknown`,
          );
          return undefined;
        }
        if (machine?.format === "memory") {
          return checkApplied(region, this.#verifyMemory(region, problems), problems, () => false);
        }
        const applied = isMultiRegion ? this.#verifyDurable(machine, problems) : durableIndex;
        return checkApplied(region, applied, problems, () => this.#hasReceived(region, problems));
      })
    );
  }

  /** Returns the index of the snapshot that the next start will restore, or 0. */
  #verifyMemory({ regionId, state }: RegionRow, problems: Problems): number {
    const { truncatedIndex, lastIndex, lastTerm } = state;
    const corrupt: string[] = [];
    const newest = newestStoredSnapshot(
      this.#directory,
      regionId,
      ({ index, term }) => index >= truncatedIndex && index <= lastIndex && term <= lastTerm,
      (text) => corrupt.push(text),
    );
    for (const text of corrupt) {
      if (newest === 0 && truncatedIndex > INITIAL_INDEX) problems.add(text);
      else this.notes.add(`${text}: the log can rebuild its state`);
    }
    return newest;
  }

  /** Whether the next start can finish an installation of a snapshot that a crash interrupted. */
  #hasReceived({ regionId, state }: RegionRow, problems: Problems): boolean {
    return newestStoredSnapshot(
      this.#directory,
      regionId,
      ({ index, term }) => index === state.truncatedIndex && term === state.truncatedTerm,
      (text, index) => index === state.truncatedIndex && problems.add(text),
    ) > 0;
  }

  /** Returns a durable state machine's applied index: 0 if it has no data, undefined if unknown. */
  #verifyDurable(machine: MachineDescriptor | undefined, problems: Problems): number | undefined {
    if (machine === undefined) return 0;
    const { format, path } = machine;
    if (format === "memory" || format === "multi-region") return undefined;
    if (path !== undefined && isAbsolute(path)) {
      this.unverified.add(
        `the state in ${path} is outside the data directory: it is neither verified nor copied`,
      );
      return undefined;
    }
    const file = path === undefined ? undefined : join(this.#directory, path);
    if (file !== undefined && !existsSync(file)) return 0;
    const verifier = this.#verifier?.machine.format === format ? this.#verifier : undefined;
    if (verifier === undefined && format !== "sqlite") {
      this.unverified.add(`only the log was verified: the state machine has format "${format}"`);
      return undefined;
    }
    // A restored node records its path at its first start.
    if (file === undefined) return 0;
    const report = (found: string): void => problems.add(`in ${file}, ${found}`);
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

/** Checks that the log continues a state machine at index `applied`, and returns that index. */
function checkApplied(
  { regionId, state: { truncatedIndex, lastIndex } }: RegionRow,
  applied: number | undefined,
  problems: Problems,
  hasReceivedSnapshot: () => boolean,
): number | undefined {
  if (applied === undefined) return undefined;
  const found = `the state machine of region ${regionId} has applied index ${applied}, but its log`;
  if (applied > lastIndex) problems.add(`${found} ends at ${lastIndex}`);
  // A new replica starts at index 1, before its state machine has applied anything.
  if (applied < truncatedIndex && truncatedIndex > INITIAL_INDEX && !hasReceivedSnapshot()) {
    problems.add(`${found} begins at ${truncatedIndex + 1}: the entries in between are missing`);
  }
  return applied;
}
