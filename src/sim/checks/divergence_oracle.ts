/**
 * Tracks the copies of a region's state after an injected divergence, and checks its findings and
 * rebuilds against them.
 *
 * @module
 */

import { INITIAL_INDEX } from "../../node/mod.ts";
import type { Finding, Rebuild, Repairs } from "../../base/members.ts";
import type { ReplicatedState, SavedState } from "../cluster/replicated_state.ts";
import { violated } from "../errors.ts";
import type { Peer } from "../../node/simulation.ts";

/** The parts of a simulated replica that the oracle reads. */
interface Replica {
  readonly regionId: number;
  readonly peerId: number;
  readonly name: string;
  readonly peer: Peer | undefined;
  readonly state: ReplicatedState;
}

/** The ground truth about one injected divergence. */
export class DivergenceOracle {
  /** Whether the command throws, or silently corrupts the state. */
  readonly kind: "outcome" | "state";
  /** The replicas that corrupt their state whenever they apply the command at `index`. */
  readonly faulty: Set<Replica>;
  /** The first command that a faulty replica applied, or 0. */
  index = 0;
  /** Whether each kept state is corrupt, by file name without the checksum. */
  readonly kept = new Map<string, boolean>();
  readonly #members: () => Replica[];
  /** The findings and rebuilds after each configuration change, in log order. */
  readonly #history: (Partial<Repairs> & { index: number })[] = [];
  /** Each peer ID and index for which a wrong outcome or digest was computed. */
  readonly #evidence = new Set<string>();
  readonly #restores: { replica: Replica; index: number; takenBy: number }[] = [];
  /** Whether all members were wrong at some time, so that they may have confirmed each other. */
  #wasUnanimous = false;

  constructor(kind: "outcome" | "state", faulty: readonly Replica[], members: () => Replica[]) {
    this.kind = kind;
    this.faulty = new Set(faulty);
    this.#members = members;
  }

  /** The latest findings and rebuilds that any replica has applied. */
  get repairs(): Repairs {
    return { findings: [], rebuilds: [], ...this.#history.at(-1) };
  }

  findingOf({ peerId }: Replica): Finding | undefined {
    return this.repairs.findings.find((it) => it.peerId === peerId);
  }

  /** Returns whether a replica's state is correct, and stays so as it applies the log. */
  isCorrect(replica: Replica): boolean {
    const isAhead = this.index > 0 && replica.state.lastApplied() >= this.index;
    return !replica.state.isCorrupt && (isAhead || !this.faulty.has(replica));
  }

  /** Records that a replica has computed a wrong outcome or digest. */
  differs({ peerId }: Replica, index: number): void {
    this.#evidence.add(`${peerId}/${index}`);
  }

  /** Checks the findings and rebuilds after the configuration change at `index`. */
  configured(index: number, repairs: Repairs | undefined): void {
    if (index <= (this.#history.at(-1)?.index ?? 0)) return;
    this.#history.push({ ...repairs, index });
    const { findings, rebuilds } = this.repairs;
    if (rebuilds.filter(({ isRunning }) => isRunning).length > 1) {
      violated("equal-state", `several rebuilds run at index ${index}`);
    }
    for (const { peerId, index, isStopped, differsFrom } of findings) {
      if (!isStopped || this.#evidence.has(`${peerId}/${index}`) || this.#wasUnanimous) continue;
      violated("equal-state", `correct peer ${peerId} is stopped at ${index} by ${differsFrom}`);
    }
  }

  /** Checks that a snapshot which `takenBy` took has replaced no state that had to be kept. */
  restored(replica: Replica, before: Omit<SavedState, "rows" | "bytes">, takenBy: number): void {
    const { regionId, peerId, name, peer, state } = replica;
    const index = state.lastApplied();
    this.#restores.push({ replica, index, takenBy });
    const isUnanimous = !this.#members().some((it) => this.isCorrect(it));
    this.#wasUnanimous ||= isUnanimous;
    const isKept = this.kept.has(`region-${regionId}-peer-${peerId}-index-${before.index}`);
    if (isKept || before.index <= INITIAL_INDEX) return;
    if (peer?.divergedIndex) violated("durability", `the state of diverged ${name} is not kept`);
    // Nothing can protect a state from a difference that has yet to be detected.
    const { findings = [] } = this.#history.findLast((it) => it.index <= index) ?? {};
    const isLast = isUnanimous && !before.isCorrupt && ![...this.kept.values()].includes(false);
    if (isLast && findings.length > 0) violated("durability", `${name} had the last correct copy`);
  }

  /** Checks a rebuild that has succeeded. */
  rebuilt(replica: Replica, { index, source }: Pick<Rebuild, "index" | "source">): void {
    const restores = this.#restores.filter((it) => it.replica === replica && it.index >= index);
    if (restores.some(({ takenBy }) => takenBy === source)) return;
    violated("equal-state", `${replica.name} was not rebuilt from peer ${source} after ${index}`);
  }
}
