/**
 * Keeps a replica that has lost its past from voting or serving (thesis §11.7.2). Every message
 * passes through the guard on its way to and from the Raft core. `docs/contributing/lost-state.md`
 * states the rule.
 *
 * A message may be stale, so it never proves that its sender has lost anything. Only a replica
 * itself turns a mark into a refusal, by comparing it with its current log.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { Witness } from "../../proto/generated/raft.ts";
import { createMessage, type Message, NO_PEER, type PeerId, type RawNode } from "../../raft/mod.ts";
import type { ReplicaFacts } from "../../storage/contract.ts";
import { PeerMessageError } from "../contract/errors.ts";
import type { AppendWork, PeerEffects } from "../contract/events.ts";
import type { PeerOptions } from "../contract/peer_options.ts";
import { type Ballot, tally } from "./ballots.ts";
import { REJOIN_ADVICE } from "./claims.ts";
import {
  decodeWitness,
  endOf,
  isBefore,
  lacks,
  type Mark,
  markOf,
  mergeMarks,
  type WitnessedMessage,
} from "./marks.ts";

const BEHIND_ADVICE = "Start any voter that is down. If one is gone for good, accept the loss of " +
  "its last writes with `flaredb recover`";

const BEHIND_PROBLEM = "the replica has lost acknowledged log entries: its disk is an older copy " +
  "or has dropped writes. It catches up by itself once the intact voters, or all voters together, " +
  `elect a leader. ${BEHIND_ADVICE}`;

const SUPERSEDED_PROBLEM = "the replica is superseded: the other members know it with another " +
  "disk or history, so it neither votes nor serves. Its data is unchanged. Start the node with " +
  `its latest data if that exists. ${REJOIN_ADVICE}`;

type Settings = "id" | "disk" | "storage" | "logger" | "describe";

/** Dependencies of a `LostStateGuard`. */
interface GuardDeps extends Required<Pick<PeerOptions, Settings>> {
  /** See `LeadershipPolicy`. */
  readonly leadership: {
    leaveTerm(term: number): void;
    reelection(from: PeerId, term: number): Message;
  };
  readonly core: RawNode;
  readonly peer: {
    readonly activeLeader: PeerId;
    readonly confStateIndex: number;
    isRemoved(peerId: PeerId): boolean;
  };
  readonly appends: {
    saveFacts(facts: Partial<ReplicaFacts>): AppendWork;
    deferMarks(marks: readonly Mark[]): void;
  };
}

/** Records, exchanges and enforces the marks of one replica's region. */
export class LostStateGuard {
  readonly #deps: GuardDeps;
  #marks: readonly Mark[];
  /** `ReplicaFacts.lostTerm`, or 0 once the log has passed it. */
  #lostTerm: number;
  #isSuperseded: boolean;
  /** The disks that followers have reported to this leader, until they have a mark of its term. */
  #disks: Map<PeerId, number> | undefined;
  /** Followers that have yet to be sent some member's first mark of this term. */
  #uninformed: Set<PeerId> | undefined;
  /** The granted votes of the current campaign. */
  #ballots: readonly Ballot[] = [];
  /** The members that have said, since the last leader, that they are behind. */
  #membersBehind: Set<PeerId> | undefined;
  /** The configuration index at which this replica last led with other voters. */
  #sharedAt = -1;
  /** The encoded `#marks`, and the last witness from a leader. Each read round repeats them. */
  #encoded: Uint8Array | undefined;
  #repeated: Uint8Array | undefined;

  constructor(deps: GuardDeps) {
    this.#deps = deps;
    const { marks, lostTerm, isSuperseded } = deps.storage.facts();
    this.#marks = marks;
    this.#lostTerm = lostTerm;
    this.#isSuperseded = isSuperseded;
    if (this.problem !== undefined) deps.logger.error(this.problem);
    // A crash may have come between the writes of the refusal and of the term.
    if (this.#isBehind) deps.leadership.leaveTerm(lostTerm);
  }

  /** If this replica is refused, the reason and the fix. */
  get problem(): string | undefined {
    return this.#isSuperseded ? SUPERSEDED_PROBLEM : this.#isBehind ? BEHIND_PROBLEM : undefined;
  }

  /** If there is no leader and the votes of other members are withheld, the reason and the fix. */
  get electionProblem(): string | undefined {
    const { core, peer, describe } = this.#deps;
    if (!this.#membersBehind?.size || peer.activeLeader !== NO_PEER) return undefined;
    const behind = core.status().confState.voters.filter((id) => this.#membersBehind!.has(id));
    if (behind.length === 0) return undefined;
    return `there is no leader, and the vote of ${
      describe("peer", ...behind)
    } counts only if all ` +
      `voters take part, because of lost log entries. ${BEHIND_ADVICE}`;
  }

  /** Whether this replica must never take part again. */
  get isSuperseded(): boolean {
    return this.#isSuperseded;
  }

  /** False if this replica may have forgotten a vote, and so could confirm a deposed leader's read. */
  get confirmsReads(): boolean {
    return this.problem === undefined && this.#deps.storage.lastIndex() > 0;
  }

  /** An entry from a later term ends the condition, because all committed entries precede it. */
  get #isBehind(): boolean {
    if (this.#lostTerm > 0 && endOf(this.#deps.storage).term > this.#lostTerm) this.#lostTerm = 0;
    return this.#lostTerm > 0;
  }

  /**
   * Returns an error if this replica must not take a vote request or a snapshot. New members start
   * as learners, so a voter without a log has lost its data, even if it has no mark.
   */
  rejectionOf({ type, snapshot }: Message): PeerMessageError | undefined {
    const { id, storage, describe } = this.#deps;
    if (!isVoteRequest(type) && snapshot === undefined) return undefined;
    if (this.#isSuperseded) return new PeerMessageError("VOTER_WITHOUT_LOG", SUPERSEDED_PROBLEM);
    if (storage.lastIndex() > 0) return undefined;
    const voter = describe("peer", id);
    if (snapshot === undefined) return lostVoterError(voter, "it received a vote request");
    const { voters, votersOutgoing } = snapshot.metadata.confState;
    const votes = voters.includes(id) || votersOutgoing.includes(id);
    return votes ? lostVoterError(voter, "a snapshot lists it as a voter") : undefined;
  }

  /** Learns from a member's message, and returns the messages that the core may process now. */
  receive(received: WitnessedMessage, effects: PeerEffects): readonly Message[] {
    const { type, from, term, reject } = received;
    const witness = this.#witnessOf(received);
    if (witness !== undefined && this.#isOutdatedSoleVoter(from, witness)) {
      // Its term would depose the real leader, and its entries would stop this replica with a
      // conflict. The response carries the marks, and has no effect on a leader that is healthy.
      const route = { from: received.to, to: from, term };
      effects.messages.push(createMessage({ type: "pre-vote-response", ...route, reject: true }));
      return [];
    }
    if (witness !== undefined) this.#learn(received, witness, effects);
    if (this.#isSuperseded) return [];
    const message = received.witness === undefined ? received : createMessage(received);
    // The response to a pre-vote tells a wiped replica its mark, and commits the voter to nothing.
    const disk = witness?.disk && markOf(this.#marks, from)?.disk;
    if (disk && disk !== witness!.disk && type !== "pre-vote") return [];
    if (witness?.isBehind) (this.#membersBehind ??= new Set()).add(from);
    else if (witness !== undefined) this.#membersBehind?.delete(from);
    switch (type) {
      case "append":
      case "heartbeat":
        this.#membersBehind = undefined;
        // The mark may be stale, so only an entry of this leader's own term may end the refusal.
        if (this.#isBehind) this.fallBehind(term - 1, effects);
        return type === "append" || this.confirmsReads
          ? [message]
          : [createMessage({ ...message, context: undefined })];
      case "append-response":
      case "heartbeat-response":
        if (reject) this.#receiveRejection(message);
        return witness === undefined ? [message] : this.#receiveReport(message, witness);
      case "vote":
      case "pre-vote":
        // A candidate that sends no witness would count this vote like any other.
        return this.#isBehind && witness === undefined ? [] : [message];
      case "vote-response":
      case "pre-vote-response":
        if (this.#deps.core.status().confState.learners.includes(from)) return [];
        return reject ? [message] : this.#count({ message, witness });
      case "timeout-now":
        return this.#isBehind ? [] : [message];
      default:
        return [message];
    }
  }

  /**
   * Checks a sole voter against another leader or candidate. A wiped replica, or a copy from before
   * the region grew, elects itself without asking anyone, and need not know that rival.
   */
  checkSoleVoter({ type, from, witness }: WitnessedMessage, effects: PeerEffects): void {
    const { id, disk, storage, peer } = this.#deps;
    if (!isFromRival(type) || witness === undefined || peer.isRemoved(from)) return;
    if (!this.#isSoleVoter(id)) return;
    const own = markOf(decodeWitness(witness)?.marks ?? [], id);
    if (own !== undefined && (own.disk !== disk || lacks(storage, own))) this.#supersede(effects);
  }

  #isSoleVoter(peerId: PeerId): boolean {
    const { voters, votersOutgoing } = this.#deps.core.status().confState;
    return voters.length === 1 && voters[0] === peerId && votersOutgoing.length === 0;
  }

  /** Whether a leader takes itself for the only voter, although a later configuration has others. */
  #isOutdatedSoleVoter(leader: PeerId, { soleVoterIndex }: Witness): boolean {
    return soleVoterIndex > 0 && soleVoterIndex < this.#deps.peer.confStateIndex &&
      !this.#isSoleVoter(leader);
  }

  /** Returns this leader's `Witness.soleVoterIndex`. */
  #soleVoterIndex(): number {
    const { id, peer: { confStateIndex } } = this.#deps;
    // Every append asks, and the core's status copies the progress of all members.
    if (this.#sharedAt !== confStateIndex && this.#isSoleVoter(id)) return confStateIndex;
    this.#sharedAt = confStateIndex;
    return 0;
  }

  /** Refuses this replica, which has lost entries that it acknowledged in or before `term`. */
  fallBehind(term: number, effects: PeerEffects): void {
    const { leadership, appends, logger } = this.#deps;
    if (term <= this.#lostTerm) return;
    if (!this.#isBehind) logger.error(BEHIND_PROBLEM);
    this.#lostTerm = term;
    effects.appends.push(appends.saveFacts({ lostTerm: term }));
    // The leader of that term counts on the lost entries, and would never send them again.
    leadership.leaveTerm(term);
  }

  /** On a leader, raises the marks to what the members have acknowledged. */
  updateMarks(): void {
    const { id, core, storage } = this.#deps;
    if (core.basicStatus().softState.role !== "leader") return void (this.#disks = undefined);
    this.#membersBehind = undefined;
    const { progress, hardState: { currentTerm: term, commitIndex } } = core.status();
    for (const peerId of this.#disks?.keys() ?? []) {
      if (!progress!.has(peerId)) this.#disks!.delete(peerId);
    }
    const raised: Mark[] = [];
    for (const [peerId, { matchIndex }] of progress!) {
      const old = markOf(this.#marks, peerId);
      const disk = peerId === id ? this.#deps.disk : old?.disk ?? this.#disks?.get(peerId);
      // An uncommitted entry may rightly be truncated, and a leader may commit an entry before its
      // own write is durable. A mark beyond either index could refuse a healthy replica.
      const index = Math.min(matchIndex, commitIndex, storage.lastIndex());
      if (!disk || (old !== undefined && !isBefore(old, { term, index }))) continue;
      if (index < storage.firstIndex() - 1 || storage.term(index) !== term) continue;
      raised.push({ peerId, disk, term, index });
      if (old?.term === term) continue;
      this.#uninformed = new Set(progress!.keys());
      this.#disks?.delete(peerId);
    }
    this.#merge(raised);
  }

  /** Adds witnesses to the outgoing messages. A superseded replica sends none. */
  send({ messages }: PeerEffects): void {
    if (this.#isSuperseded) messages.length = 0;
    if (this.#disks?.size) this.updateMarks();
    const preVote = messages.find(({ type }) => type === "pre-vote");
    if (preVote !== undefined) messages.push(...this.#copiesForLearners(preVote));
    for (let position = 0; position < messages.length; position++) {
      const message = messages[position];
      if (isVoteRequest(message.type)) this.#ballots = [];
      const witness = this.#deps.disk === 0 ? undefined : this.#witnessFor(message);
      if (witness !== undefined) messages[position] = { ...message, witness } as WitnessedMessage;
    }
  }

  /** A learner's vote does not count, but it may be the only live member with the latest marks. */
  #copiesForLearners(preVote: Message): Message[] {
    // A learner without a mark may have no log yet, and would take itself for a wiped voter.
    return this.#deps.core.status().confState.learners
      .filter((to) => markOf(this.#marks, to) !== undefined)
      .map((to) => createMessage({ ...preVote, to }));
  }

  #witnessFor({ type, to, term }: Message): Uint8Array | undefined {
    const { id, disk, storage } = this.#deps;
    const marks = this.#marks;
    switch (type) {
      case "append":
      case "heartbeat": {
        const hasMarks = this.#uninformed?.delete(to) || type === "heartbeat";
        const soleVoterIndex = this.#soleVoterIndex();
        if (soleVoterIndex > 0) {
          return Witness.encode({ disk, marks: hasMarks ? marks : [], soleVoterIndex });
        }
        return hasMarks ? this.#encoded ??= Witness.encode({ disk, marks }) : undefined;
      }
      case "append-response":
      case "heartbeat-response":
        // A mark of this term shows that the leader knows this disk.
        if (markOf(marks, id)?.term === term && !this.#isBehind) return undefined;
        return Witness.encode({ disk, isBehind: this.#isBehind });
      case "vote":
      case "pre-vote":
      case "vote-response":
      case "pre-vote-response": {
        const { term: lastTerm, index: lastIndex } = endOf(storage);
        return Witness.encode({ disk, marks, lastTerm, lastIndex, isBehind: this.#isBehind });
      }
      default:
        return undefined;
    }
  }

  /** Decodes a message's witness, unless it only repeats the leader's last one. */
  #witnessOf({ type, witness: bytes }: WitnessedMessage): Witness | undefined {
    if (bytes === undefined || this.#isSuperseded) return undefined;
    const isRepeated = isFromLeader(type) && this.#repeated !== undefined &&
      Buffer.compare(bytes, this.#repeated) === 0;
    return isRepeated ? undefined : decodeWitness(bytes);
  }

  /** Takes the marks of a message, and checks this replica against its own. */
  #learn(message: WitnessedMessage, witness: Witness, effects: PeerEffects): void {
    const { id, disk, core, storage, peer } = this.#deps;
    const { type, term } = message;
    if (witness.marks.length === 0) return;
    this.checkSoleVoter(message, effects);
    if (this.#isSuperseded) return;
    // A member whose history was abandoned has marks that the others can never satisfy. They must
    // not stop a majority that has a leader.
    const { softState, hardState } = core.basicStatus();
    const isLed = softState.leader !== NO_PEER && peer.activeLeader !== NO_PEER;
    if (isLed && !(isFromLeader(type) && term >= hardState.currentTerm)) return;
    this.#merge(witness.marks);
    const own = markOf(this.#marks, id);
    if (own !== undefined && own.disk !== disk) this.#supersede(effects);
    else if (own !== undefined && isBefore(endOf(storage), own)) {
      // The entry may have arrived again in this batch, and not have reached the storage yet.
      const [entry] = core.logEntries(own.index, 0);
      if (entry?.term !== own.term) this.fallBehind(own.term, effects);
    }
    const isKnown = isFromLeader(type) && witness.soleVoterIndex === 0 &&
      markOf(this.#marks, message.from)?.disk === witness.disk;
    // A copy, because the bytes are a view that would retain their whole frame.
    this.#repeated = isKnown ? new Uint8Array(message.witness!) : undefined;
  }

  #merge(given: readonly Mark[]): void {
    const { peer, appends } = this.#deps;
    const marks = mergeMarks(this.#marks, given, (peerId) => peer.isRemoved(peerId));
    if (marks === this.#marks) return;
    this.#marks = marks;
    this.#encoded = undefined;
    appends.deferMarks(marks);
  }

  #supersede(effects: PeerEffects): void {
    const { core, leadership, appends, logger } = this.#deps;
    if (this.#isSuperseded) return;
    this.#isSuperseded = true;
    logger.error(SUPERSEDED_PROBLEM);
    effects.appends.push(appends.saveFacts({ isSuperseded: true }));
    // A sole voter needs no messages to commit, so it must also step down.
    leadership.leaveTerm(core.basicStatus().hardState.currentTerm);
  }

  /**
   * No mark covers an uncommitted entry. The core would ignore the rejections of a follower that has
   * lost one as stale, and never send it again.
   */
  #receiveRejection({ from, term, index, requestSnapshot }: Message): void {
    const { core } = this.#deps;
    const isCurrent = term === core.basicStatus().hardState.currentTerm;
    if (isCurrent && requestSnapshot === 0) core.reportRejected(from, index);
  }

  /** Handles what a follower says about itself in a response. */
  #receiveReport(message: Message, { disk, isBehind }: Witness): readonly Message[] {
    const { from, term, type } = message;
    const { softState, hardState } = this.#deps.core.basicStatus();
    if (softState.role !== "leader") return [message];
    if (isBehind && term > hardState.currentTerm) {
      // The response deposes this leader. The other followers still honor its lease, so only the
      // campaign of a leadership transfer avoids an election timeout without a leader.
      return [message, this.#deps.leadership.reelection(from, term)];
    }
    const isFirst = type === "append-response" && term === hardState.currentTerm &&
      !message.reject && markOf(this.#marks, from)?.term !== term;
    if (isFirst) (this.#disks ??= new Map()).set(from, disk);
    return [message];
  }

  /** Withholds a granted vote until the election is won. */
  #count(ballot: Ballot): readonly Message[] {
    const { id, core, logger, describe } = this.#deps;
    const { type, term, from } = ballot.message;
    const { softState: { role }, hardState: { currentTerm }, confState } = core.status();
    const isCounted = type === "vote-response"
      ? role === "candidate" && term === currentTerm
      : role === "precandidate" && term >= currentTerm;
    if (!isCounted) return [ballot.message];
    const others = this.#ballots.filter(({ message }) =>
      message.type === type && message.term >= currentTerm && message.from !== from
    );
    this.#ballots = [...others, ballot];
    const victory = tally({ id, isBehind: this.#isBehind }, this.#ballots, this.#marks, confState);
    if (victory === undefined) return [];
    if (victory.behind.length > 0 && type === "vote-response") {
      logger.warn(
        "was elected by all voters as the most up-to-date log, although " +
          `${describe("peer", ...victory.behind)} lost acknowledged entries. Writes after index ` +
          `${core.basicStatus().lastIndex}, if there were any, are lost`,
      );
    }
    return victory.votes;
  }
}

/** Returns whether a message has the marks of a peer that leads, campaigns or refuses to follow. */
export function isFromRival(type: Message["type"]): boolean {
  return type === "heartbeat" || type === "pre-vote-response" || isVoteRequest(type);
}

function isFromLeader(type: Message["type"]): boolean {
  return type === "append" || type === "heartbeat";
}

function isVoteRequest(type: Message["type"]): boolean {
  return type === "vote" || type === "pre-vote";
}

/** Creates the error for a voter without a log. `evidence` says how the loss was detected. */
export function lostVoterError(voter: string, evidence: string): PeerMessageError {
  const text = `${voter} has no log, but ${evidence}: it was a voter and has lost its data; ` +
    "remove it from its region and add a new member with an unused ID";
  return new PeerMessageError("VOTER_WITHOUT_LOG", text);
}
