/**
 * Compares one replica with the other members of its region. Each replica judges only itself, from
 * reports that `DivergenceMonitor` fetches. See `docs/internals/divergence.md`.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import type {
  ComparisonQuery,
  ComparisonReport,
  ReplicaVerdict,
} from "../../proto/generated/raft.ts";
import type { Logger, PeerId } from "../../raft/mod.ts";
import type { Clock } from "../contract/clock.ts";
import type { ApplyBatch, Digestible } from "../contract/state_machine.ts";
import type { Divergence } from "../contract/status.ts";
import type { Peer } from "../peer/peer.ts";
import { Digest } from "./digest.ts";
import { OutcomeLog } from "./outcome_log.ts";
import {
  compareDigests,
  compareOutcomes,
  type Difference,
  isMajority,
  type Voters,
} from "./verdict.ts";

/** Digests kept for members that finish theirs later. */
const DIGESTS_KEPT = 8;

/** Digests computed concurrently. Further checks are skipped. */
const DIGESTS_RUNNING_MAX = 2;

/** Rounds for which a lagging voter is awaited before a difference is reported as undecided. */
const PATIENCE_ROUNDS = 4;

/** The reports of the members that responded, by peer ID. */
export type Reports = ReadonlyMap<PeerId, ComparisonReport>;

/** Dependencies of a `Comparison`. */
export interface ComparisonDeps {
  readonly peer: Peer;
  readonly machine: Digestible;
  /** Only digests of the same format are compared. */
  readonly digestFormat: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Schedules a round of comparison. */
  readonly changed: (isUrgent: boolean) => void;
}

/** The comparison of a replica's state since it started or was last restored. */
export class Comparison {
  /** Consecutive rounds that left something undecided. */
  attempts = 0;
  /** Whether commands were applied after the last check entry. */
  hasNewCommands = false;
  /** Index of the last check entry that was applied. */
  checkIndex = 0;
  readonly #deps: ComparisonDeps;
  readonly #outcomes: OutcomeLog;
  /** Commit index at the start. Earlier check entries are replayed, and too old to compare. */
  readonly #startIndex: number;
  readonly #isRestored: boolean;
  /** The first index whose outcome has not been compared. */
  #nextIndex: number;
  #digests: Digest[] = [];
  /** The last index whose digest needs no further comparison. */
  #judgedIndex = 0;
  /** The last index at which a majority had this replica's digest. */
  #verifiedIndex = 0;
  /** A difference that no majority has decided. */
  #dispute: Difference | undefined;
  /** Members that received a snapshot of the disputed state, and so only repeat their leader. */
  readonly #copies = new Set<PeerId>();
  /** Voters whose outcomes no longer count, with the index at which they differed. */
  readonly #discredited = new Map<PeerId, number>();
  /** The differences that other members have reported about themselves. */
  readonly #others = new Map<PeerId, Divergence>();
  /** Whether some member may not know this replica's latest verdict. */
  #hasNews: boolean;

  /** @param rebuiltIndex Index of the snapshot that has just replaced the state, if one has. */
  constructor(deps: ComparisonDeps, rebuiltIndex?: number) {
    const { peer } = this.#deps = deps;
    const lastApplied = rebuiltIndex ?? peer.lastApplied;
    this.#outcomes = new OutcomeLog(lastApplied);
    this.#nextIndex = lastApplied + 1;
    this.#startIndex = Math.max(peer.commitIndex, lastApplied);
    this.#isRestored = rebuiltIndex !== undefined;
    this.#hasNews = peer.divergedIndex > 0;
  }

  get hasDigest(): boolean {
    const { machine } = this.#deps;
    return machine.digest !== undefined || machine.digestChunks !== undefined;
  }

  get isHashing(): boolean {
    return this.#digests.some((digest) => digest.isRunning);
  }

  /** Event loop time that the last digest took, in milliseconds. */
  get digestMs(): number {
    return this.#digests.at(-1)?.busyMs ?? 0;
  }

  /** Whether another round is needed. */
  get isPending(): boolean {
    if (this.#hasNews) return true;
    if (this.#deps.peer.lacksState) return false;
    return this.#nextIndex <= this.#outcomes.lastIndex || this.#unjudged !== undefined;
  }

  /** The known differences of current members, including this one. */
  get divergences(): Divergence[] {
    const { peer } = this.#deps;
    const own = divergenceOf(this.verdict);
    const others = [...this.#others.values()].filter(({ peerId }) => !peer.isRemoved(peerId));
    return (own === undefined ? others : [own, ...others]).sort((a, b) => a.peerId - b.peerId);
  }

  /** Describes a difference that no majority has decided, if a member has one. */
  get problem(): string | undefined {
    if (this.#dispute === undefined && this.#others.size === 0) return undefined;
    const disputed = this.divergences.find(({ isStopped }) => !isStopped);
    return disputed && disputeProblem(disputed.index);
  }

  /** This replica's conclusions about itself. */
  get verdict(): ReplicaVerdict {
    const { peer } = this.#deps;
    const open = this.#digests.find((digest) => digest.isRunning || this.#isUnjudged(digest));
    const comparedIndex = Math.min(this.#nextIndex, open?.index ?? Infinity) - 1;
    return {
      peerId: peer.id,
      divergedIndex: peer.divergedIndex,
      disputedIndex: this.#dispute?.index ?? 0,
      restoredIndex: this.#isRestored ? this.#startIndex : 0,
      comparedIndex,
      verifiedIndex: this.hasDigest ? this.#verifiedIndex : comparedIndex,
    };
  }

  /** The newest complete digest, if it has yet to be compared. */
  get #unjudged(): Digest | undefined {
    return this.#digests.findLast((digest) => this.#isUnjudged(digest));
  }

  #isUnjudged({ index, value }: Digest): boolean {
    return value !== "" && index > this.#judgedIndex;
  }

  /** Records an applied batch. If it ends with a check entry, starts a digest of the state. */
  applied(batch: ApplyBatch, results: readonly unknown[], isCheck: boolean): void {
    this.#outcomes.add(batch, results);
    if (batch.commands.length > 0) this.hasNewCommands = true;
    if (isCheck && batch.lastApplied > this.#startIndex) this.#startDigest(batch.lastApplied);
    if (this.hasNewCommands || isCheck) this.#deps.changed(isCheck);
  }

  #startDigest(index: number): void {
    const { machine, clock, logger, changed } = this.#deps;
    this.hasNewCommands = false;
    this.checkIndex = index;
    const running = this.#digests.filter((digest) => digest.isRunning).length;
    if (!this.hasDigest || running >= DIGESTS_RUNNING_MAX) return;
    const digest = new Digest(index, clock, (error) => {
      if (error === undefined) return changed(true);
      logger.warn(`${this.#name} skipped the digest at index ${index}: ${errorMessage(error)}`);
    });
    this.#digests = [...this.#digests, digest]
      .filter((kept, at, all) => kept.isRunning || at >= all.length - DIGESTS_KEPT);
    digest.start(machine);
  }

  /** Cancels the running digests, before the state is replaced or closed. */
  cancel(): void {
    for (const digest of this.#digests) digest.cancel();
  }

  /** Schedules rounds until every member has this replica's verdict. */
  announce(): void {
    this.#hasNews = true;
    this.#deps.changed(true);
  }

  /** Returns the query for the next round. */
  query(): ComparisonQuery {
    const { firstIndex, lastIndex } = this.#outcomes.range(this.#nextIndex, Infinity);
    return {
      regionId: this.#deps.peer.regionId,
      verdict: this.verdict,
      firstIndex,
      lastIndex,
      digestIndex: this.#unjudged?.index ?? 0,
      urgent: false,
      rebuild: false,
    };
  }

  /** Responds to another member's query. A replica without valid state reports only its verdict. */
  report({ firstIndex, lastIndex, digestIndex }: ComparisonQuery): Partial<ComparisonReport> {
    const { peer, digestFormat } = this.#deps;
    const report = { regionId: peer.regionId, verdict: this.verdict };
    if (peer.lacksState) return report;
    const digest = this.#digests.find(({ index }) => index === digestIndex);
    return {
      ...report,
      ...this.#outcomes.range(firstIndex, lastIndex),
      lastApplied: this.#outcomes.lastIndex,
      hashing: digest?.isRunning,
      ...digest?.value && { digest: digest.value, digestFormat },
    };
  }

  /** Records what another member has concluded about itself. */
  heard(verdict: ReplicaVerdict): void {
    const { peerId, restoredIndex } = verdict;
    const divergence = divergenceOf(verdict);
    if (divergence?.isStopped && !this.#others.get(peerId)?.isStopped) {
      const text = `peer ${peerId} has diverged at index ${divergence.index}: rebuild it`;
      this.#deps.logger.warn(`${this.#name} ${text}`);
    }
    if (divergence === undefined) this.#others.delete(peerId);
    else this.#others.set(peerId, divergence);
    if (restoredIndex >= (this.#discredited.get(peerId) ?? Infinity)) {
      this.#discredited.delete(peerId);
    }
    const dispute = this.#dispute;
    if (restoredIndex >= (dispute?.index ?? Infinity)) this.#copies.add(peerId);
    if (dispute?.peerIds.includes(peerId) && restoredIndex >= dispute.index) {
      const peerIds = dispute.peerIds.filter((id) => id !== peerId);
      this.#setDispute(peerIds.length === 0 ? undefined : { ...dispute, peerIds });
    }
  }

  /**
   * Evaluates the responses to `query`.
   *
   * @param isComplete Whether all members responded.
   * @returns The index at which a majority has outvoted this replica, or 0.
   */
  judge(query: ComparisonQuery, reports: Reports, isComplete: boolean): number {
    const { peer } = this.#deps;
    const [sent, now] = [query.verdict!, this.verdict];
    const isTold = sent.divergedIndex === now.divergedIndex &&
      sent.disputedIndex === now.disputedIndex;
    if (isComplete && isTold) this.#hasNews = false;
    this.attempts++;
    if (peer.lacksState) return 0;
    const config = peer.status();
    if (!this.#dispute?.peerIds.some((id) => isVoter(config, id))) this.#copies.clear();
    const voters = new Map(
      [...reports].filter(([id, { lastApplied }]) =>
        lastApplied > 0 && isVoter(config, id) && !this.#copies.has(id)
      ),
    );
    const outvotedAt = this.#judgeOutcomes(query, config, voters) ||
      this.#judgeDigest(query, config, voters);
    const hasProgressed = this.#nextIndex > query.firstIndex ||
      [...voters.values()].some(({ hashing }) => hashing);
    if (hasProgressed || !this.isPending) this.attempts = 0;
    return outvotedAt;
  }

  #judgeOutcomes(query: ComparisonQuery, config: Voters, reports: Reports): number {
    const { id } = this.#deps.peer;
    const own = this.#outcomes.range(query.firstIndex, query.lastIndex);
    const credible = new Map([...reports].filter(([peerId]) => !this.#discredited.has(peerId)));
    const reached = (index: number) => idsOf(reports, ({ lastIndex }) => lastIndex >= index);
    // Members that apply the entries later compare them with this replica's outcomes.
    const ends = [own, ...reports.values()].map(({ lastIndex }) => lastIndex)
      .filter((end) => end <= own.lastIndex && isMajority(config, [id, ...reached(end)]));
    let nextIndex = Math.max(this.#nextIndex - 1, ...ends) + 1;
    for (const difference of compareOutcomes(config, id, own, credible)) {
      const { index, peerIds, majority } = difference;
      if (majority === "other") return index;
      if (majority === "own" && this.#dispute?.index === index) this.#setDispute(undefined);
      if (majority === "none" && !this.#isFinal(difference, config, reports, reached(index))) {
        nextIndex = Math.min(nextIndex, index);
      } else for (const peerId of peerIds) this.#discredited.set(peerId, index);
    }
    this.#nextIndex = nextIndex;
    const isTruncated = nextIndex > own.lastIndex && own.lastIndex < this.#outcomes.lastIndex &&
      own.failures.at(-1) === own.lastIndex;
    if (isTruncated) this.#deps.changed(true);
    return 0;
  }

  #judgeDigest({ digestIndex: index }: ComparisonQuery, config: Voters, reports: Reports): number {
    const { peer, digestFormat } = this.#deps;
    const own = this.#digests.find((digest) => digest.index === index)?.value;
    if (!own) return 0;
    const comparable = idsOf(reports, (it) => it.digest !== "" && it.digestFormat === digestFormat);
    const digests = new Map(comparable.map((id) => [id, reports.get(id)!.digest]));
    const difference = compareDigests(config, peer.id, index, own, digests);
    if (difference.majority === "other") return index;
    for (const [id, digest] of digests) if (digest === own) this.#discredited.delete(id);
    if (difference.majority === "own") {
      this.#verifiedIndex = index;
      if ((this.#dispute?.index ?? Infinity) <= index) this.#setDispute(undefined);
    } else {
      if (idsOf(reports, ({ hashing }) => hashing).length > 0) return 0;
      const reached = idsOf(reports, ({ lastApplied }) => lastApplied >= index);
      if (!this.#isFinal(difference, config, reports, reached)) return 0;
    }
    this.#judgedIndex = index;
    return 0;
  }

  /**
   * Handles a comparison without a majority, and returns whether every voter has had its say.
   *
   * @param reached The voters that have applied the entry in question.
   */
  #isFinal(difference: Difference, config: Voters, reports: Reports, reached: PeerId[]): boolean {
    const { id } = this.#deps.peer;
    const isAwaited = reached.length < reports.size && this.attempts <= PATIENCE_ROUNDS;
    if (difference.peerIds.length > 0 && !isAwaited && this.#dispute === undefined) {
      this.#deps.logger.error(`${this.#name} ${disputeProblem(difference.index)}`);
      this.#setDispute(difference);
    }
    return [...config.voters, ...config.votersOutgoing]
      .every((voter) => voter === id || reached.includes(voter) || this.#copies.has(voter));
  }

  #setDispute(dispute: Difference | undefined): void {
    this.#dispute = dispute;
    if (dispute === undefined) this.#copies.clear();
    this.announce();
  }

  get #name(): string {
    return `region ${this.#deps.peer.regionId} peer ${this.#deps.peer.id}:`;
  }
}

/** Returns the difference that a verdict states, if any. */
export function divergenceOf(verdict: ReplicaVerdict): Divergence | undefined {
  const { peerId, divergedIndex, disputedIndex } = verdict;
  const index = divergedIndex || disputedIndex;
  return index === 0 ? undefined : { peerId, index, isStopped: divergedIndex > 0 };
}

function disputeProblem(index: number): string {
  return `the replicas differ at index ${index}, and no majority of the voters agrees: all keep ` +
    "serving. Start any voter that is down, or choose the correct member and rebuild the others";
}

function isVoter({ voters, votersOutgoing }: Voters, id: PeerId): boolean {
  return voters.includes(id) || votersOutgoing.includes(id);
}

function idsOf(reports: Reports, matches: (report: ComparisonReport) => boolean): PeerId[] {
  return [...reports].filter(([, report]) => matches(report)).map(([id]) => id);
}
