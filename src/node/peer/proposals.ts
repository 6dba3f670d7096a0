/**
 * Tracks local proposals until this replica applies them. Proposals are queued while no leader is
 * known, and queued proposals are submitted to the core as one message.
 *
 * A proposal submitted in term T can be appended only in term T (see `forwarded_proposals.ts`).
 * Terms never decrease along the log, so if an entry of a later term is applied first, the proposal
 * was lost and is resubmitted. Until then its outcome is unknown and it is not retried, unless it
 * is known never to have been sent.
 *
 * A proposal whose caller gives up still occupies a full link. New ones wait until it has been
 * applied, or retries would grow the backlog until every proposal timed out.
 *
 * @module
 */

import { ChurnMap } from "../../base/churn_map.ts";
import type { RaftLogEntry } from "../../raft/mod.ts";
import {
  asCheck,
  CHECK_COMMAND,
  decodeProposalId,
  encodeProposalId,
  type ProposalId,
  setTime,
} from "../common/envelope.ts";
import { CommandTooLargeError, OverloadedError, VersionError } from "../contract/errors.ts";
import type { AppliedProposal, PeerEffects, ProposalRequest } from "../contract/events.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { CallerQueue, ErrorOf, PeerContext } from "./context.ts";

/** Election timeouts for which an abandoned proposal holds others back. It may have been lost. */
const ABANDONED_TIMEOUTS = 30;

/** The pending proposals of a replica. */
export class ProposalQueue implements CallerQueue<ProposalRequest> {
  readonly #deps: PeerContext;
  /** Proposals waiting to be submitted, in order, keyed by sequence number. */
  readonly #waiting = new ChurnMap<number, ProposalRequest>();
  /** Submitted proposals with unknown outcome, keyed by sequence number. */
  readonly #submitted = new ChurnMap<number, ProposalRequest>();
  #nextSequence = 1;
  #bytes = 0;
  /** The term of a leader that is unreachable, and gets no proposals until the next tick. */
  #pausedTerm = 0;
  /** Upper bound on the versions that waiting proposals require. */
  #requiresMax = 0;
  /** Whether a link that proposals take was full at the last tick. */
  #isLinkFull = false;
  /** The latest submitted proposal whose caller gave up on a full link, until it is applied. */
  #abandoned: { readonly sequence: number; readonly term: number; ticks: number } | undefined;

  constructor(deps: PeerContext) {
    this.#deps = deps;
  }

  /** Number of pending proposals. */
  get count(): number {
    return this.#waiting.size + this.#submitted.size;
  }

  /** Total size of pending commands. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether any proposal is waiting to be submitted. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Queues a proposal, or rejects it if a limit is exceeded. */
  add(proposal: ProposalRequest, effects: PeerEffects): void {
    const { limits, counters } = this.#deps;
    const error = this.#limitError(proposal, limits);
    if (error !== undefined) {
      effects.rejected.push({ request: proposal, error });
      return;
    }
    counters.proposals++;
    proposal.sequence = this.#nextSequence++;
    this.#requiresMax = Math.max(this.#requiresMax, proposal.requires);
    this.#bytes += proposal.command.length;
    this.#waiting.set(proposal.sequence, proposal);
  }

  #limitError(proposal: ProposalRequest, limits: CheckedLimits) {
    const bytes = proposal.command.length;
    if (bytes > limits.commandBytesMax) {
      return new CommandTooLargeError(limits.commandBytesMax, bytes);
    }
    if (this.count >= limits.pendingProposalsMax) {
      return new OverloadedError("proposals", limits.pendingProposalsMax, this.count);
    }
    if (this.#bytes > 0 && this.#bytes + bytes > limits.pendingProposalBytesMax) {
      return new OverloadedError(
        "bytes of proposals",
        limits.pendingProposalBytesMax,
        this.#bytes,
      );
    }
    return undefined;
  }

  /**
   * Submits all queued proposals to the leader of `term` in as few messages as the limits allow. If
   * the core throws, the batch was not appended and stays queued.
   */
  submit(term: number): void {
    const { core, counters, wallMs } = this.#deps;
    if (this.#abandoned?.term === term) return;
    while (this.#waiting.size > 0 && term !== this.#pausedTerm) {
      const batch = this.#nextBatch();
      const timeMs = wallMs();
      core.proposeBatch(batch.map((proposal) => ({
        command: proposal.command,
        context: this.#contextOf(proposal, term, timeMs),
      })));
      counters.proposalMessages++;
      counters.proposalEntries += batch.length;
      for (const proposal of batch) {
        proposal.term = term;
        this.#waiting.delete(proposal.sequence);
        this.#submitted.set(proposal.sequence, proposal);
      }
    }
  }

  /** Rejects the waiting proposals that require more than the cluster's `version`. */
  rejectUnsupported(version: number, effects: PeerEffects): void {
    if (this.#requiresMax <= version) return;
    this.#requiresMax = version;
    for (const proposal of this.#waiting.values()) {
      if (proposal.requires <= version) continue;
      const error = new VersionError(
        `the command requires version ${proposal.requires}, but the cluster is at ${version}: ` +
          "retry once all members are upgraded and running, and none sets holdVersion",
      );
      this.reject([proposal], () => error, effects);
    }
  }

  /** Requeues submitted proposals that the transport never sent. */
  requeue(entries: readonly RaftLogEntry[]): void {
    for (const { context } of entries) {
      const id = decodeProposalId(context);
      const proposal = this.#findSubmitted(id);
      // The report may be about an earlier term's attempt, and the retry may have been sent since.
      // Requeuing the proposal then could apply it twice.
      if (proposal === undefined || proposal.term !== id!.term) continue;
      this.#submitted.delete(proposal.sequence);
      this.#waiting.set(proposal.sequence, proposal);
      this.#pausedTerm = proposal.term;
    }
  }

  /** Returns the submitted local proposal with this ID, if it is still pending. */
  #findSubmitted(id: ProposalId | undefined): ProposalRequest | undefined {
    return this.#isLocal(id) ? this.#submitted.get(id.sequence) : undefined;
  }

  #isLocal(id: ProposalId | undefined): id is ProposalId {
    return id?.origin === this.#deps.id && id.epoch === this.#deps.epoch;
  }

  #contextOf({ command, session, sequence }: ProposalRequest, term: number, timeMs: number) {
    const { id, epoch } = this.#deps;
    const context = encodeProposalId(id, epoch, sequence, term, session);
    setTime(context, timeMs);
    return command === CHECK_COMMAND ? asCheck(context) : context;
  }

  #nextBatch(): ProposalRequest[] {
    const { proposalEntriesMax, appendBytesMax } = this.#deps.limits;
    const batch: ProposalRequest[] = [];
    let bytes = 0;
    for (const proposal of this.#waiting.values()) {
      bytes += proposal.command.length;
      if (batch.length === proposalEntriesMax) break;
      if (batch.length > 0 && bytes > appendBytesMax) break;
      batch.push(proposal);
    }
    return batch;
  }

  /** Completes the local proposal that produced `entry`, if any. */
  settleApplied(entry: RaftLogEntry, result: unknown): AppliedProposal | undefined {
    if (this.#submitted.size === 0 && this.#abandoned === undefined) return undefined;
    const id = decodeProposalId(entry.context);
    if (!this.#isLocal(id)) return undefined;
    if (id.sequence === this.#abandoned?.sequence) this.#abandoned = undefined;
    const proposal = this.#submitted.get(id.sequence);
    if (proposal === undefined) return undefined;
    this.#submitted.delete(proposal.sequence);
    this.#bytes -= proposal.command.length;
    return { proposal, index: entry.index, term: entry.term, result };
  }

  /** Requeues proposals submitted before `appliedTerm`, which can no longer commit. */
  settleLost(appliedTerm: number): void {
    for (const proposal of this.#submitted.values()) {
      if (proposal.term >= appliedTerm) continue;
      this.#submitted.delete(proposal.sequence);
      proposal.term = 0;
      this.#deps.counters.proposalsRetried++;
      this.#waiting.set(proposal.sequence, proposal);
    }
  }

  /**
   * Disables retries of submitted proposals after a snapshot install, because the snapshot may
   * already include them. They complete if their entry is applied, and otherwise time out.
   */
  disableRetries(): void {
    for (const proposal of this.#submitted.values()) proposal.term = Number.MAX_SAFE_INTEGER;
    this.suspectLoss();
  }

  /** Stops attributing the delay of the submitted proposals to a full link. */
  suspectLoss(): void {
    this.#abandoned = undefined;
    for (const proposal of this.#submitted.values()) proposal.deadlineMax = 0;
  }

  /** Applies the backpressure of a full link. Called on each tick, before deadlines are checked. */
  checkLinks(now: number): void {
    const { core, followers, linkTo, electionTick } = this.#deps;
    this.#isLinkFull = false;
    if (this.#submitted.size === 0 && this.#abandoned === undefined) return;
    const { role, leader } = core.basicStatus().softState;
    const peers = role === "leader" ? [...followers.keys()] : [leader];
    this.#isLinkFull = peers.some((peerId) => linkTo(peerId)?.isFull);
    const isOverdue = this.#abandoned &&
      ++this.#abandoned.ticks > ABANDONED_TIMEOUTS * electionTick;
    if (isOverdue || !this.#isLinkFull) this.#abandoned = undefined;
    if (!this.#isLinkFull) return;
    for (const proposal of this.#submitted.values()) {
      // A session's retry would queue another copy behind this one, and time out in turn.
      if (proposal.deadline <= now && now < proposal.deadlineMax) proposal.deadline = now + 1;
    }
  }

  /** Resumes submission. */
  tick(): void {
    this.#pausedTerm = 0;
  }

  pending(): ProposalRequest[] {
    return [...this.#waiting.values(), ...this.#submitted.values()];
  }

  reject(proposals: readonly ProposalRequest[], errorOf: ErrorOf, effects: PeerEffects): void {
    for (const proposal of proposals) {
      const isSubmitted = this.#submitted.delete(proposal.sequence);
      if (!isSubmitted && !this.#waiting.delete(proposal.sequence)) continue;
      this.#bytes -= proposal.command.length;
      if (isSubmitted && this.#isLinkFull) {
        this.#abandoned = { sequence: proposal.sequence, term: proposal.term, ticks: 0 };
      }
      effects.rejected.push({ request: proposal, error: errorOf("proposal", isSubmitted) });
    }
  }
}
