/**
 * Compares one replica with the other members of its region. Each replica judges only itself, from
 * reports that `DivergenceMonitor` fetches. It judges a difference again in every round until the
 * log has recorded the finding. See `docs/contributing/divergence.md`.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import type { ComparisonQuery, ComparisonReport } from "../../proto/generated/raft.ts";
import type { Logger, PeerId } from "../../raft/mod.ts";
import { findingOf, runningRebuild } from "../common/repairs.ts";
import type { Clock } from "../contract/clock.ts";
import type { ApplyBatch, Digestible } from "../contract/state_machine.ts";
import type { Peer } from "../peer/peer.ts";
import { Digest } from "./digest.ts";
import { OutcomeLog } from "./outcome_log.ts";
import type { Provenance } from "./provenance.ts";
import {
  compareDigests,
  compareOutcomes,
  type Difference,
  type Electorate,
  votesOf,
} from "./verdict.ts";
import { isMajority } from "../common/quorum.ts";
import type { RepairRequest } from "../contract/events.ts";

/** Digests kept for members that finish theirs later. */
const DIGESTS_KEPT = 8;

/** Digests computed concurrently. Further checks are skipped. */
const DIGESTS_RUNNING_MAX = 2;

/** Rounds for which a lagging member is awaited before a comparison ends without it. */
const PATIENCE_ROUNDS = 4;

/** The reports of the members that responded, by peer ID. */
export type Reports = ReadonlyMap<PeerId, ComparisonReport>;

/** Dependencies of a `Comparison`. */
export interface ComparisonDeps {
  readonly peer: Peer;
  readonly machine: Digestible;
  readonly provenance: Provenance;
  /** Only digests of the same format are compared. */
  readonly digestFormat: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Schedules a round of comparison. */
  readonly changed: (isUrgent: boolean) => void;
  readonly storageFailed: (error: unknown) => void;
}

/** The responses to one query. */
interface Round {
  readonly query: ComparisonQuery;
  readonly electorate: Electorate;
  /** All other members, whether or not they responded. */
  readonly peerIds: readonly PeerId[];
  /** The reports of the members in service. */
  readonly reports: Reports;
  /** The part of `reports` that is from voters. */
  readonly votes: Reports;
}

/** A finding for the log, or `pending` if a later round must decide, or undefined once settled. */
type Verdict = RepairRequest["report"] | "pending";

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
  /** The first index whose outcome has not been compared. */
  #nextIndex: number;
  #digests: Digest[] = [];
  /** The last index whose digest needs no further comparison. */
  #judgedIndex = 0;
  /** The last index at which a majority had this replica's digest. */
  #verifiedIndex = 0;
  /** Index of the difference whose cause the next query asks for, or 0. */
  #detailIndex = 0;

  /** @param lastApplied The index of the state. */
  constructor(deps: ComparisonDeps, lastApplied: number) {
    this.#deps = deps;
    this.#outcomes = new OutcomeLog(lastApplied);
    this.#nextIndex = lastApplied + 1;
    this.#startIndex = Math.max(deps.peer.commitIndex, lastApplied);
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
    if (this.#deps.peer.lacksState) return false;
    return this.#nextIndex <= this.#outcomes.lastIndex || this.#unjudged !== undefined;
  }

  /**
   * The newest complete digest that has yet to be compared. A comparison takes several rounds, so
   * one that has begun goes first: otherwise frequent checks would keep any from finishing.
   */
  get #unjudged(): Digest | undefined {
    const open = this.#digests.filter((digest) => this.#isUnjudged(digest));
    return open.find(({ rounds }) => rounds > 0 && rounds <= PATIENCE_ROUNDS) ?? open.at(-1);
  }

  #isUnjudged({ index, value }: Digest): boolean {
    return value !== "" && index > this.#judgedIndex;
  }

  #digestAt(index: number): Digest | undefined {
    return this.#digests.find((digest) => digest.index === index);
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
      logger.warn(`skipped the digest at index ${index}: ${errorMessage(error)}`);
    });
    this.#digests = [...this.#digests, digest]
      .filter((kept, at, all) => kept.isRunning || at >= all.length - DIGESTS_KEPT);
    digest.start(machine);
  }

  /** Cancels the running digests, before the state is replaced or closed. */
  cancel(): void {
    for (const digest of this.#digests) digest.cancel();
  }

  /** Returns the query for the next round. */
  query(): ComparisonQuery {
    const { regionId, id: peerId } = this.#deps.peer;
    const { firstIndex, lastIndex } = this.#outcomes.range(this.#nextIndex, Infinity);
    const [digestIndex, detailIndex] = [this.#unjudged?.index ?? 0, this.#detailIndex];
    return { regionId, peerId, firstIndex, lastIndex, digestIndex, detailIndex, urgent: false };
  }

  /** Responds to another member's query. A replica that is out of service reports no state. */
  report(query: ComparisonQuery): Partial<ComparisonReport> {
    const { peer, provenance: { sources }, digestFormat } = this.#deps;
    const { regionId, id: peerId, confStateIndex } = peer;
    if (peer.lacksState) {
      // A stopped replica applies nothing, so a later state is from a snapshot. Report that, or an
      // operator could choose it as a rebuild's source for a state that it no longer has.
      const { isStopped, recordedAt = 0 } = findingOf(peer.members, peerId) ?? {};
      const isReplaced = isStopped && this.#outcomes.lastIndex >= recordedAt;
      return { regionId, peerId, confStateIndex, isReplaced };
    }
    const open = this.#digests.find((digest) => digest.isRunning || this.#isUnjudged(digest));
    const comparedIndex = Math.min(this.#nextIndex, open?.index ?? Infinity) - 1;
    const digest = this.#digestAt(query.digestIndex);
    return {
      ...{ regionId, peerId, confStateIndex, sources, comparedIndex },
      ...this.#outcomes.range(query.firstIndex, query.lastIndex),
      ...digest?.value && { digest: digest.value, digestFormat },
      lastApplied: this.#outcomes.lastIndex,
      hashing: digest?.isRunning,
      verifiedIndex: this.hasDigest ? this.#verifiedIndex : comparedIndex,
      exception: this.#outcomes.exceptionAt(query.detailIndex),
      tables: this.#digestAt(query.detailIndex)?.tables,
    };
  }

  /** Evaluates the responses of `peerIds` to `query`. Returns a finding that the log lacks, if any. */
  judge(query: ComparisonQuery, peerIds: readonly PeerId[], all: Reports): RepairRequest["report"] {
    const { peer, provenance } = this.#deps;
    this.attempts++;
    if (peer.lacksState) return undefined;
    const { voters, votersOutgoing } = peer.status();
    const reports = new Map([...all].filter(([, { lastApplied }]) => lastApplied > 0));
    const votes = new Map(
      [...reports].filter(([id]) => [...voters, ...votersOutgoing].includes(id)),
    );
    const sourcesOf = (id: PeerId) => id === peer.id ? provenance.sources : all.get(id)!.sources;
    const { findings = [] } = peer.members.repairs ?? {};
    const electorate = { voters, votersOutgoing, sourcesOf, findings };
    const round = { query, electorate, peerIds, reports, votes };
    let finding = this.#judgeOutcomes(round);
    // A query asks for the details of only one index. If a differing outcome has just claimed the
    // next query, a differing digest would overwrite that claim, and the finding would not name the
    // command that caused the difference.
    if (this.#detailIndex === query.detailIndex) finding ??= this.#judgeDigest(round);
    const hasProgressed = this.#nextIndex > query.firstIndex ||
      [...reports.values()].some(({ hashing }) => hashing);
    if (hasProgressed || !this.isPending) this.attempts = 0;
    return finding;
  }

  #judgeOutcomes(round: Round): RepairRequest["report"] {
    const { query, electorate, votes } = round;
    const { id } = this.#deps.peer;
    const own = this.#outcomes.range(query.firstIndex, query.lastIndex);
    const reached = (index: number) => idsOf(votes, ({ lastIndex }) => lastIndex >= index);
    // Waiting for all voters would stall the comparison while one is down, so a majority is enough.
    // Members that apply the entries later compare them with this replica's outcomes.
    const ends = [own, ...votes.values()].map(({ lastIndex }) => lastIndex)
      .filter((end) => end <= own.lastIndex && isMajority(electorate, [id, ...reached(end)]));
    const difference = compareOutcomes(electorate, id, own, votes);
    const verdict = difference && this.#verdictOn(difference, round, reached(difference.index));
    const nextIndex = Math.max(this.#nextIndex - 1, ...ends) + 1;
    this.#nextIndex = verdict === undefined ? nextIndex : Math.min(nextIndex, difference!.index);
    const isTruncated = this.#nextIndex > own.lastIndex &&
      own.lastIndex < this.#outcomes.lastIndex && own.failures.at(-1) === own.lastIndex;
    if (isTruncated) this.#deps.changed(true);
    return verdict === "pending" ? undefined : verdict;
  }

  #judgeDigest(round: Round): RepairRequest["report"] {
    const { query: { digestIndex: index }, electorate, reports, votes } = round;
    const { peer, digestFormat } = this.#deps;
    const digest = this.#digestAt(index);
    if (!digest?.value) return undefined;
    digest.rounds++;
    const own = digest.value;
    const comparable = idsOf(votes, (it) => it.digest !== "" && it.digestFormat === digestFormat);
    const digests = new Map(comparable.map((id) => [id, votes.get(id)!.digest]));
    const equal = idsOf(reports, (it) => it.digest === own && it.digestFormat === digestFormat);
    const reached = idsOf(votes, ({ lastApplied, hashing }) => lastApplied >= index && !hashing);
    const difference = compareDigests(electorate, peer.id, index, own, digests);
    const verdict = difference === undefined
      ? this.#confirm(round, equal, reached)
      : this.#verdictOn(difference, round, reached);
    if (verdict === undefined) this.#judgedIndex = index;
    return verdict === "pending" ? undefined : verdict;
  }

  /**
   * Handles a digest that is not disputed: it confirms the state's sources, and may end a dispute.
   *
   * @param equal The members that have the same digest.
   * @param reached The voters that have applied the check entry, and are not hashing.
   */
  #confirm(round: Round, equal: PeerId[], reached: PeerId[]): Verdict {
    const { query: { digestIndex: index }, electorate, peerIds, reports } = round;
    const { peer, provenance, storageFailed } = this.#deps;
    // Normally an independent voter must agree. If all members have copied one state, there is
    // none, and it would never be confirmed. Unanimity then suffices: no other state exists.
    const isConfirmed = equal.length === peerIds.length ||
      equal.some((id) => votesOf(electorate, [peer.id, id]) === 2);
    if (isConfirmed) provenance.confirm(index)?.catch(storageFailed);
    const dispute = findingOf(peer.members, peer.id);
    if (dispute && dispute.index < index && dispute.differsFrom.every((id) => equal.includes(id))) {
      return { peerId: peer.id, index, isStopped: false, differsFrom: [], cause: "" };
    }
    if (!isMajority(electorate, [peer.id, ...equal])) {
      return hasHeardAll(electorate, [peer.id, ...reached]) ? undefined : "pending";
    }
    this.#verifiedIndex = index;
    const needsMore = dispute !== undefined || (!isConfirmed && provenance.sources.length > 0);
    const late = idsOf(reports, ({ lastApplied, hashing }) => lastApplied < index || hashing);
    return needsMore && late.length > 0 && this.attempts <= PATIENCE_ROUNDS ? "pending" : undefined;
  }

  /**
   * Handles a difference in which this replica has no majority.
   *
   * @param reached The voters that have a say about the entry in question.
   */
  #verdictOn({ index, peerIds, majority }: Difference, round: Round, reached: PeerId[]): Verdict {
    const { peer, changed } = this.#deps;
    const isStopped = majority === "other" && runningRebuild(peer.members)?.source !== peer.id;
    const isAwaited = reached.length < round.votes.size && this.attempts <= PATIENCE_ROUNDS;
    if (!isStopped && isAwaited) return "pending";
    const { differsFrom = [] } = findingOf(peer.members, peer.id) ?? {};
    if (!isStopped && peerIds.every((id) => differsFrom.includes(id))) {
      // The dispute is already recorded, but a voter that has yet to respond may complete a
      // majority. Moving past this index now would leave the dispute undecided.
      return hasHeardAll(round.electorate, [peer.id, ...reached]) ? undefined : "pending";
    }
    if (round.query.detailIndex === index) {
      const cause = this.#causeOf(index, peerIds.map((id) => round.reports.get(id)!));
      return { peerId: peer.id, index, isStopped, differsFrom: peerIds, cause };
    }
    this.#detailIndex = index;
    changed(true);
    return "pending";
  }

  /** Describes the difference at `index` from the details in the opponents' reports. */
  #causeOf(index: number, opponents: readonly ComparisonReport[]): string {
    const digest = this.#digestAt(index);
    if (digest !== undefined) {
      const names = opponents.flatMap(({ tables }) => digest.differingTables(tables));
      if (names.length === 0) return "the digests differ";
      return `the rows differ in ${[...new Set(names)].map((it) => `table "${it}"`).join(", ")}`;
    }
    const hasThrown = this.#outcomes.range(index, index).failures.length > 0;
    const { peerId, exception } = hasThrown
      ? { peerId: this.#deps.peer.id, exception: this.#outcomes.exceptionAt(index) }
      : opponents[0];
    return `the command threw on ${this.#deps.peer.describe("peer", peerId)}, but not on all ` +
      "members" +
      (exception ? `: ${exception}` : "");
  }
}

function hasHeardAll({ voters, votersOutgoing }: Electorate, heard: readonly PeerId[]): boolean {
  return [...voters, ...votersOutgoing].every((voter) => heard.includes(voter));
}

function idsOf(reports: Reports, matches: (report: ComparisonReport) => boolean): PeerId[] {
  return [...reports].filter(([, report]) => matches(report)).map(([id]) => id);
}
