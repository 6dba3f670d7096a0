/**
 * Tracks local proposals until this replica applies them. Proposals are queued while no leader is
 * known, and queued proposals are submitted to the core as one message.
 *
 * A proposal submitted in term T can be appended only in term T (see `forwarded_proposals.ts`).
 * Terms never decrease along the log, so if an entry of a later term is applied first, the proposal
 * was lost and is resubmitted. Until then its outcome is unknown and it is not retried, unless it
 * is known never to have been sent.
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
    if (id === undefined || id.origin !== this.#deps.id) return undefined;
    if (id.epoch !== this.#deps.epoch) return undefined;
    return this.#submitted.get(id.sequence);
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
    if (this.#submitted.size === 0) return undefined;
    const proposal = this.#findSubmitted(decodeProposalId(entry.context));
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
      effects.rejected.push({ request: proposal, error: errorOf("proposal", isSubmitted) });
    }
  }
}
