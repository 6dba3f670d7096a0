/**
 * The proposals of a replica's callers, from the moment they are taken until they are settled. They
 * wait while no leader is known; what waits together is handed to the core as one message; and each
 * is settled when this very replica applies its entry.
 *
 * A proposal handed out in term T may be appended in term T only (`forwarded_proposals.ts` holds every leader
 * to that). Terms never decrease along the log, so once an entry of a later term has been applied and
 * the proposal has not, it never will be: it is then proposed again. Before
 * that its outcome is unknown, and it is never repeated. One that never left this node waits again.
 *
 * @module
 */

import { ChurnMap } from "../../base/churn_map.ts";
import type { PeerId, RaftLogEntry } from "../../raft/mod.ts";
import { decodeProposalId, encodeProposalId, type ProposalId } from "../common/envelope.ts";
import {
  CancelledError,
  CommandTooLargeError,
  OverloadedError,
  StoppedError,
  TimedOutError,
} from "../contract/errors.ts";
import type { AppliedProposal, PeerEffects, ProposalRequest } from "../contract/events.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { PeerCounters } from "../contract/status.ts";

/** What a `ProposalQueue` is made of. */
export interface ProposalQueueOptions {
  readonly peerId: PeerId;
  /** This incarnation of the peer; see `../common/envelope.ts`. */
  readonly epoch: number;
  readonly limits: CheckedLimits;
  readonly counters: PeerCounters;
}

/** Takes the entries of one proposal message; throws when they were not taken. */
export type Propose = (entries: { command: Uint8Array; context: Uint8Array }[]) => void;

/** The proposals that are not settled. */
export class ProposalQueue {
  readonly #options: ProposalQueueOptions;
  /** Those that no leader has been asked to append, in order, by sequence. */
  readonly #waiting = new ChurnMap<number, ProposalRequest>();
  /** Those whose outcome is open, by sequence. */
  readonly #handedOut = new ChurnMap<number, ProposalRequest>();
  #nextSequence = 1;
  #bytes = 0;
  /** Whether the leader could not be reached since the last tick: nothing more is handed out until then. */
  #isPaused = false;
  /** At or before the deadline of all. */
  #earliestDeadline = Infinity;

  constructor(options: ProposalQueueOptions) {
    this.#options = options;
  }

  /** How many are not settled. */
  get count(): number {
    return this.#waiting.size + this.#handedOut.size;
  }

  /** Bytes of their commands. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Whether any waits to be handed out. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Takes a proposal, or rejects it when a limit is reached. */
  add(proposal: ProposalRequest, effects: PeerEffects): void {
    const { limits, counters } = this.#options;
    const error = this.#refusal(proposal, limits);
    if (error !== undefined) {
      effects.rejected.push({ request: proposal, error });
      return;
    }
    counters.proposals++;
    proposal.sequence = this.#nextSequence++;
    this.#bytes += proposal.command.length;
    this.#earliestDeadline = Math.min(this.#earliestDeadline, proposal.deadline);
    this.#waiting.set(proposal.sequence, proposal);
  }

  #refusal(proposal: ProposalRequest, limits: CheckedLimits) {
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
   * Hands everything that waits to the leader of `term`, in as few messages as the limits allow.
   * What `propose` throws on stays waiting, as it is certain not to have been appended.
   */
  handOut(term: number, propose: Propose): void {
    const { counters } = this.#options;
    while (this.#waiting.size > 0 && !this.#isPaused) {
      const batch = this.#nextBatch();
      propose(batch.map((proposal) => ({
        command: proposal.command,
        context: this.#contextOf(proposal, term),
      })));
      counters.proposalMessages++;
      counters.proposalEntries += batch.length;
      for (const proposal of batch) {
        proposal.term = term;
        this.#waiting.delete(proposal.sequence);
        this.#handedOut.set(proposal.sequence, proposal);
      }
    }
  }

  /** Entries that were handed out never left this node: they wait again. */
  takeBack(entries: readonly RaftLogEntry[]): void {
    for (const { context } of entries) {
      const id = decodeProposalId(context);
      const proposal = this.#ownOf(id);
      // Another attempt, in a later term, may have left.
      if (proposal === undefined || proposal.term !== id!.term) continue;
      this.#handedOut.delete(proposal.sequence);
      this.#waiting.set(proposal.sequence, proposal);
      this.#isPaused = true;
    }
  }

  /** The proposal that was handed out with this id, when it is one of this queue and open. */
  #ownOf(id: ProposalId | undefined): ProposalRequest | undefined {
    if (id === undefined || id.origin !== this.#options.peerId) return undefined;
    if (id.epoch !== this.#options.epoch) return undefined;
    return this.#handedOut.get(id.sequence);
  }

  #contextOf({ session, sequence }: ProposalRequest, term: number): Uint8Array {
    const { peerId, epoch } = this.#options;
    return encodeProposalId(peerId, epoch, sequence, term, session);
  }

  #nextBatch(): ProposalRequest[] {
    const { proposalEntriesMax, proposalBytesMax } = this.#options.limits;
    const batch: ProposalRequest[] = [];
    let bytes = 0;
    for (const proposal of this.#waiting.values()) {
      bytes += proposal.command.length;
      if (batch.length === proposalEntriesMax) break;
      if (batch.length > 0 && bytes > proposalBytesMax) break;
      batch.push(proposal);
    }
    return batch;
  }

  /** Settles the proposal that `entry` came from, when it is one of this queue. */
  settleApplied(entry: RaftLogEntry, result: unknown): AppliedProposal | undefined {
    if (this.#handedOut.size === 0) return undefined;
    const proposal = this.#ownOf(decodeProposalId(entry.context));
    if (proposal === undefined) return undefined;
    this.#handedOut.delete(proposal.sequence);
    this.#bytes -= proposal.command.length;
    return { proposal, index: entry.index, term: entry.term, result };
  }

  /** An entry of `appliedTerm` has been applied: what was handed out in an earlier term is lost, and waits again. */
  settleLost(appliedTerm: number): void {
    for (const proposal of this.#handedOut.values()) {
      if (proposal.term >= appliedTerm) continue;
      this.#handedOut.delete(proposal.sequence);
      proposal.term = 0;
      this.#options.counters.proposalsRepeated++;
      this.#waiting.set(proposal.sequence, proposal);
    }
  }

  /**
   * A snapshot stands in for entries this replica never sees, which may include those of what has
   * been handed out: from now on only their deadline, or their entry, settles them.
   */
  forgetCertainty(): void {
    for (const proposal of this.#handedOut.values()) proposal.term = Number.MAX_SAFE_INTEGER;
  }

  /** A tick has passed: rejects what has reached its deadline. */
  expire(now: number, effects: PeerEffects): void {
    this.#isPaused = false;
    if (now < this.#earliestDeadline) return;
    let earliest = Infinity;
    for (const map of [this.#waiting, this.#handedOut]) {
      for (const proposal of map.values()) {
        if (proposal.deadline > now) {
          earliest = Math.min(earliest, proposal.deadline);
          continue;
        }
        map.delete(proposal.sequence);
        this.#bytes -= proposal.command.length;
        const error = new TimedOutError("proposal", map === this.#handedOut);
        effects.rejected.push({ request: proposal, error });
      }
    }
    this.#earliestDeadline = earliest;
  }

  /** Rejects one whose caller no longer waits. Nothing happens when it is settled. */
  cancel(proposal: ProposalRequest, reason: unknown, effects: PeerEffects): void {
    const handedOut = this.#handedOut.delete(proposal.sequence);
    if (!handedOut && !this.#waiting.delete(proposal.sequence)) return;
    this.#bytes -= proposal.command.length;
    const error = new CancelledError("proposal", handedOut, { cause: reason });
    effects.rejected.push({ request: proposal, error });
  }

  /** Rejects everything. */
  stop(cause: unknown, effects: PeerEffects): void {
    for (const map of [this.#waiting, this.#handedOut]) {
      for (const proposal of map.values()) {
        const error = new StoppedError(map === this.#handedOut, { cause });
        effects.rejected.push({ request: proposal, error });
      }
      map.clear();
    }
    this.#bytes = 0;
  }
}
