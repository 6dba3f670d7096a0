/**
 * Checks a region's agreed application version against the releases that its members really ran.
 *
 * @module
 */

import type { LogCommand } from "../../node/mod.ts";
import { decodeChangeContext } from "../../node/simulation.ts";
import { decodeConfChange, type RaftLogEntry } from "../../raft/mod.ts";
import { violated } from "../errors.ts";

/** One process lifetime of a replica. */
export interface ReplicaRun {
  readonly version: number;
  readonly isHeld: boolean;
  /** Virtual time at which it ended, or `Infinity`. */
  endUs: number;
}

/** The versions that a region's log implies. */
export class VersionOracle {
  /** The version after the last committed entry. */
  committed = 0;
  /** The highest version in any written entry. */
  written = 0;
  /** The versions that replicas have run, and a first one that other regions may have set. */
  readonly known: Set<number> = new Set();
  readonly #byIndex: number[] = [];
  /** Virtual time at which the newest configuration was first applied. */
  #configuredUs = 0;
  /** Index of the first committed command or upgrade. */
  #firstIndex = Infinity;

  /** Records an entry when it is first written. */
  write(entry: RaftLogEntry): void {
    this.written = Math.max(this.written, versionIn(entry) ?? 0);
  }

  /** Records the next committed entry, whose proposal may have required a version. */
  commit(entry: RaftLogEntry, requires = 0): void {
    const before = this.#byIndex[entry.index] = this.committed;
    const version = versionIn(entry);
    this.committed = version ?? before;
    if (version !== undefined || (entry.type === "normal" && entry.command.length > 0)) {
      this.#firstIndex = Math.min(this.#firstIndex, entry.index);
    }
    if (this.committed >= before && requires <= before) return;
    violated("version", `entry ${entry.index} lowers version ${before} or requires a higher one`);
  }

  /** The version that preceded all commands, or 0. It is recorded without an announcement. */
  get first(): number {
    return this.#byIndex[this.#firstIndex + 1] ?? this.committed;
  }

  /** Returns whether no command or upgrade was committed before `index`. */
  isFirst(index: number): boolean {
    return index === this.#firstIndex;
  }

  /** Checks the version with which a replica that supports `supported` applies a command. */
  checkCommand({ index, version }: LogCommand, supported: number): void {
    if (!this.known.has(version)) {
      violated("version", `index ${index} is applied at version ${version}, which no member ran`);
    }
    if (version === this.#byIndex[index] && version <= supported) return;
    violated(
      "version",
      `a replica of version ${supported} applies index ${index} at version ${version}: ` +
        `the log has ${this.#byIndex[index]}`,
    );
  }

  /**
   * Records a new configuration. If it raises the version to `version`, each member must have run
   * such a release since the previous one, without holding. For the first version of a new region,
   * a majority is enough and may hold.
   *
   * @returns Whether a member was left out.
   */
  configured(
    nowUs: number,
    upgrade: { readonly version: number; readonly index: number } | undefined,
    members: readonly { readonly name: string; readonly runs: readonly ReplicaRun[] }[],
    voters: number,
  ): boolean {
    const sinceUs = this.#configuredUs;
    this.#configuredUs = nowUs;
    if (upgrade === undefined) return false;
    const isFirst = this.isFirst(upgrade.index);
    if (isFirst && upgrade.version > 0) this.known.add(upgrade.version);
    const confirms = ({ version, isHeld, endUs }: ReplicaRun) =>
      endUs >= sinceUs && version >= upgrade.version && (isFirst || !isHeld);
    const others = members.filter(({ runs }) => !runs.some(confirms));
    if (others.length === 0) return false;
    if (isFirst && others.length < members.length - voters / 2) return true;
    violated("version", `the version rose to ${upgrade.version} without ${others[0].name}`);
  }
}

function versionIn({ type, command }: RaftLogEntry): number | undefined {
  if (type === "normal") return undefined;
  const context = decodeChangeContext(decodeConfChange(type, command).context);
  return context?.isFinal ? context.versions?.version : undefined;
}
