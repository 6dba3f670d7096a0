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
  readonly #byIndex: number[] = [];
  /** Virtual time at which the newest configuration was first applied. */
  #configuredUs = 0;

  /** Records an entry when it is first written. */
  write(entry: RaftLogEntry): void {
    this.written = Math.max(this.written, versionIn(entry) ?? 0);
  }

  /** Records the next committed entry, whose proposal may have required a version. */
  commit(entry: RaftLogEntry, requires = 0): void {
    const before = this.#byIndex[entry.index] = this.committed;
    this.committed = versionIn(entry) ?? before;
    if (this.committed >= before && requires <= before) return;
    violated("version", `entry ${entry.index} lowers version ${before} or requires a higher one`);
  }

  /** Checks the version with which a replica that supports `supported` applies a command. */
  checkCommand({ index, version }: LogCommand, supported: number): void {
    if (version === this.#byIndex[index] && version <= supported) return;
    violated(
      "version",
      `a replica of version ${supported} applies index ${index} at version ${version}: ` +
        `the log has ${this.#byIndex[index]}`,
    );
  }

  /**
   * Records a new configuration. If it raises the version to `version`, each member must have run
   * such a release since the previous one, and without holding unless the version is the first.
   */
  configured(
    nowUs: number,
    upgrade: { readonly version: number; readonly isFirst: boolean } | undefined,
    members: readonly { readonly name: string; readonly runs: readonly ReplicaRun[] }[],
  ): void {
    const sinceUs = this.#configuredUs;
    this.#configuredUs = nowUs;
    if (upgrade === undefined) return;
    const confirms = ({ version, isHeld, endUs }: ReplicaRun) =>
      endUs >= sinceUs && version >= upgrade.version && (upgrade.isFirst || !isHeld);
    const other = members.find(({ runs }) => !runs.some(confirms));
    if (other === undefined) return;
    violated("version", `the version rose to ${upgrade.version} without ${other.name}`);
  }
}

function versionIn({ type, command }: RaftLogEntry): number | undefined {
  if (type === "normal") return undefined;
  return decodeChangeContext(decodeConfChange(type, command).context)?.versions?.version;
}
