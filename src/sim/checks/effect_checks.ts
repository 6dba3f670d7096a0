/**
 * Checks a peer's effects before they are executed: messages against durable state, writes against
 * the log and the oracle, and commits against the quorum's durable logs.
 *
 * @module
 */

import { type ApplyWork, INITIAL_INDEX, type PeerEffects } from "../../node/mod.ts";
import { type Peer, timeOf } from "../../node/simulation.ts";
import type { ConfState, Message, PeerId, RaftLogEntry } from "../../raft/mod.ts";
import type { LogWrite } from "../../storage/contract.ts";
import type { RareEvent } from "../world/coverage.ts";
import { violated } from "../errors.ts";
import type { LogImage } from "../../storage/log_image.ts";
import { isQuorum } from "./quorums.ts";
import type { Replica } from "../cluster/replica.ts";
import { mix } from "../world/trace.ts";

/** All past and present replicas of a region, by peer ID. */
export type Replicas = ReadonlyMap<PeerId, Replica>;

/** Checks a peer's effects and records its writes in `replica.written`. */
export function inspect(replica: Replica, effects: PeerEffects, replicas: Replicas): void {
  const { failure } = effects;
  if (failure) violated("no-exception", `peer ${replica.name} failed: ${failure.message}`, failure);
  checkResponses(replica, effects);
  replica.confBefore = replica.confState;
  for (const message of effects.messages) inspectMessage(replica, message);
  for (const message of effects.snapshots) inspectMessage(replica, message);
  const leads = replica.peer!.state === "leader";
  if (leads) noteLeader(replica, replica.peer!.term);
  for (const { write } of effects.appends) {
    checkRefusal(replica, write);
    inspectWrite(replica, write, leads);
  }
  inspectPositions(replica, replicas);
  for (const { write } of effects.appends) checkMarks(replica, write, replicas);
  for (const { code } of effects.messageErrors) {
    if (code === "STALE_PROPOSAL") replica.world.coverage.add("forwarded proposals rejected");
    if (code === "VOTER_WITHOUT_LOG") {
      replica.world.coverage.add("messages rejected by wiped voters");
    }
  }
  if (effects.apply !== undefined) inspectApply(replica, effects.apply, replicas);
}

/** Checks that only a replica whose disk the operator has tampered with records a refusal. */
function checkRefusal(replica: Replica, { facts }: LogWrite): void {
  if (replica.isWiped || !(facts?.isSuperseded || facts?.lostTerm)) return;
  if (facts.isSuperseded) violated("lost-state", `${replica.name} is superseded on its own disk`);
  if (!replica.isBehind) violated("lost-state", `healthy ${replica.name} is refused as behind`);
  replica.world.coverage.add("older copies refused");
}

/** Checks that each mark is a committed entry that its member stored. Any other could refuse it. */
function checkMarks({ oracle, name }: Replica, { facts }: LogWrite, replicas: Replicas): void {
  for (const { peerId, term, index } of facts?.marks ?? []) {
    const member = replicas.get(peerId);
    // A leader that becomes the sole voter commits its log at once, but reports that an event later.
    const isCommitted = oracle.committedTerm(index) === term || leadsAlone(member, term);
    if (isCommitted && hasStored(member, term, index)) continue;
    violated("lost-state", `${name} has the unfounded mark ${term}/${index} for peer ${peerId}`);
  }
}

function leadsAlone(replica: Replica | undefined, term: number): boolean {
  if (replica?.peer?.state !== "leader" || replica.peer.term !== term) return false;
  const { voters, votersOutgoing } = replica.peer.status();
  return [...voters, ...votersOutgoing].every((id) => id === replica.peerId);
}

const answered = new WeakSet<object>();

/** Checks that no request gets a second response, which its promise would hide. */
function checkResponses({ name }: Replica, effects: PeerEffects): void {
  const answer = (request: object): void => {
    if (answered.has(request)) violated("exactly-once", `${name} answered a request twice`);
    answered.add(request);
  };
  for (const { proposal } of effects.applied) answer(proposal);
  for (const { read } of effects.readable) answer(read);
  for (const { request } of effects.changed) answer(request);
  for (const { request } of effects.rejected) answer(request);
}

function noteLeader(replica: Replica, term: number): void {
  const { oracle, peer, written, world: { coverage } } = replica;
  if (term > replica.ledTerm) replica.ledTerm = term;
  if (!oracle.leads(replica.peerId, term)) return;
  coverage.add("elections");
  if (peer!.lacksState) coverage.add("leaders without state");
  const nextTerm = written.termAt(peer!.commitIndex + 1);
  if (nextTerm > 0 && nextTerm < peer!.term) {
    coverage.add("leaders elected with old entries to commit");
  }
}

function noteOtherLeaders(replica: Replica, replicas: Replicas): void {
  for (const other of replicas.values()) {
    if (other === replica || other.peer?.state !== "leader") continue;
    replica.world.coverage.add("concurrent leaders");
  }
}

/** Checks that the term, vote or entries that a message vouches for are durable on the sender. */
function inspectMessage(replica: Replica, message: Message): void {
  const { lastIndex, state: { hardState } } = replica.durable;
  switch (message.type) {
    case "append":
    case "heartbeat":
    case "snapshot":
      if (hardState.currentTerm < message.term) {
        violated(
          "durability",
          `${replica.name} leads term ${message.term} but has stored term ${hardState.currentTerm}`,
        );
      }
      return noteLeader(replica, message.term);
    case "vote":
    case "vote-response": {
      const { currentTerm, votedFor } = hardState;
      // A vote request implies the candidate's vote for itself.
      const candidate = message.type === "vote" ? replica.peerId : message.to;
      if (message.reject || currentTerm > message.term) return;
      if (currentTerm === message.term && votedFor === candidate) return;
      return violated(
        "durability",
        `${replica.name} votes for ${candidate} in term ${message.term} but has stored a vote ` +
          `for ${votedFor} in term ${currentTerm}`,
      );
    }
    case "append-response": {
      if (message.reject) return;
      // Entries acknowledged in an earlier term may have been overwritten in the same transaction.
      if (hardState.currentTerm > message.term) return;
      if (message.index <= lastIndex && hardState.currentTerm === message.term) return;
      return violated(
        "durability",
        `${replica.name} acknowledges index ${message.index} in term ${message.term} but has ` +
          `stored up to ${lastIndex} in term ${hardState.currentTerm}`,
      );
    }
  }
}

/** Bound on what jumps and drift of the monotonic clocks can add to a command's time. */
const TIME_ERROR_MS_MAX = 600_000;

/** Checks the time that a leader has recorded. A sole voter has no other clock to compare with. */
function checkTime({ name, peer, world, oracle }: Replica, { term, context }: RaftLogEntry): void {
  const aheadMs = timeOf(context) - world.now / 1_000;
  if (aheadMs <= TIME_ERROR_MS_MAX || term !== peer!.term) return;
  const { voters, votersOutgoing } = peer!.status();
  if (voters.length === 1 || votersOutgoing.length === 1) {
    oracle.soleVoterAheadMs = Math.max(oracle.soleVoterAheadMs, aheadMs);
  }
  // Of two clocks that disagree, the one that continues the log's time wins, even if it is wrong.
  if (aheadMs <= oracle.soleVoterAheadMs + TIME_ERROR_MS_MAX) return;
  violated("command-time", `leader ${name} recorded a time that is ${aheadMs} ms ahead`);
}

function inspectWrite(replica: Replica, write: LogWrite, leads: boolean): void {
  const { oracle, written, peer } = replica;
  const { entries = [], snapshot } = write;
  if (snapshot !== undefined) {
    const { index, term, confState } = snapshot.metadata;
    if (oracle.committedTerm(index) !== term) {
      violated(
        "state-machine-safety",
        `snapshot ${term}/${index} does not match the committed log`,
      );
    }
    replica.confState = confState;
  }
  const [first] = entries;
  const wasAlreadyLeader = leads && written.state.hardState.currentTerm === peer!.term &&
    first?.term === peer!.term && replica.seenState === "leader";
  if (wasAlreadyLeader && first.index !== written.lastIndex + 1) {
    violated(
      "leader-append-only",
      `leader ${replica.name} writes index ${first.index} but its log ends at ${written.lastIndex}`,
    );
  }
  if (leads) { for (const entry of entries) checkTime(replica, entry); }
  const replacedBefore = written.entriesReplaced;
  written.append(write);
  if (written.entriesReplaced > replacedBefore) {
    replica.world.coverage.add("written entries replaced");
  }
  for (const entry of entries) {
    const hash = oracle.written(entry, written.termAt(entry.index - 1));
    replica.world.trace.add(mix(hash, entry.index));
    if (entry.type !== "normal" && leads && entry.term === peer!.term) {
      checkChangesApplied(replica, entry.index, `appends a change at ${entry.index}`);
    }
  }
}

/**
 * Checks that all configuration changes below `end` are applied before the replica performs
 * `action`.
 */
function checkChangesApplied(replica: Replica, end: number, action: string): void {
  const { written, peer } = replica;
  // A replica without state applies only configuration changes, and does not repeat them afterwards.
  const applied = peer!.lacksState
    ? peer!.confStateIndex
    : Math.max(peer!.lastApplied, replica.durable.state.confStateIndex);
  for (let index = applied + 1; index < end; index++) {
    const entry = written.entries[index - written.truncatedIndex - 1];
    if (entry === undefined || entry.type === "normal") continue;
    const text = `${replica.name} ${action} before applying the conf change at ${index}`;
    violated("one-configuration-change", text);
  }
}

/**
 * Checks that the term, commit index and applied index never decrease, and that applied <=
 * committed <= last index.
 */
function inspectPositions(replica: Replica, replicas: Replicas): void {
  const peer = replica.peer!;
  const { term, commitIndex, lastApplied } = peer;
  if (peer.lacksState && replica.hasReadDamage) replica.seenApplied = 0;
  if (
    term < replica.seenTerm || commitIndex < replica.seenCommit || lastApplied < replica.seenApplied
  ) {
    violated(
      "monotonicity",
      `${replica.name} regressed from term ${replica.seenTerm}, commit ${replica.seenCommit}, applied ` +
        `${replica.seenApplied} to ${term}, ${commitIndex}, ${lastApplied}`,
    );
  }
  if (lastApplied > commitIndex || commitIndex > replica.written.lastIndex) {
    violated(
      "index-order",
      `${replica.name} has applied ${lastApplied}, committed ${commitIndex} and written ` +
        `${replica.written.lastIndex}`,
    );
  }
  if (isCandidate(peer.state) && !isCandidate(replica.seenState)) {
    checkChangesApplied(replica, replica.seenCommit + 1, "campaigns");
  }
  if (commitIndex > replica.seenCommit) inspectCommit(replica, commitIndex, replicas);
  const leads = peer.state === "leader";
  if (leads && !(replica.seenState === "leader" && replica.seenTerm === term)) {
    replica.oracle.checkComplete(replica.peerId, term, replica.written);
    noteOtherLeaders(replica, replicas);
  }
  if (replica.seenState === "leader" && !leads) replica.world.coverage.add("leaders stepped down");
  replica.seenTerm = term;
  replica.seenCommit = commitIndex;
  replica.seenApplied = lastApplied;
  replica.seenState = peer.state;
}

function isCandidate(state: Peer["state"]): boolean {
  return state === "candidate" || state === "precandidate";
}

function inspectCommit(replica: Replica, commitIndex: number, replicas: Replicas): void {
  const { oracle, written } = replica;
  let isNewCommit = false;
  const first = Math.max(replica.seenCommit, written.truncatedIndex) + 1;
  for (let index = first; index <= commitIndex; index++) {
    if (oracle.commits(index, written.termAt(index))) isNewCommit = true;
  }
  if (!isNewCommit) return;
  if (replica.ledTerm === 0) {
    violated(
      "durability",
      `${replica.name} is first to commit ${commitIndex} but was never leader`,
    );
  }
  oracle.committedBy(replica.ledTerm, commitIndex);
  checkQuorum(replica, commitIndex, replicas);
  for (const other of replicas.values()) {
    if (other.peer?.state === "leader" && other.peer.term > replica.ledTerm) {
      oracle.checkComplete(other.peerId, other.peer.term, other.written);
    }
  }
}

/**
 * Checks that a newly committed entry is from the leader's term and was durable on a quorum. Disks
 * lost since then still count.
 */
function checkQuorum(replica: Replica, index: number, replicas: Replicas): void {
  const term = replica.written.termAt(index);
  const has = (id: PeerId): boolean => hasStored(replicas.get(id), term, index);
  if (!isQuorum(replica.confBefore, has)) {
    const holders = [...replicas.keys()].filter(has);
    violated(
      "durability",
      `${replica.name} commits ${term}/${index}, which is durable on ${holders} of voters ` +
        `${replica.confBefore.voters}|${replica.confBefore.votersOutgoing}`,
    );
  }
  if (term !== replica.ledTerm) {
    violated(
      "leader-completeness",
      `leader ${replica.name} of term ${replica.ledTerm} directly commits old entry ${term}/${index}`,
    );
  }
}

/** Whether an entry is on a replica's disk, or on one that it has lost. */
function hasStored(replica: Replica | undefined, term: number, index: number): boolean {
  if (replica === undefined) return false;
  return holds(replica.durable, term, index) ||
    replica.forgotten.some((log) => holds(log, term, index));
}

function holds(log: LogImage, term: number, index: number): boolean {
  return log.truncatedIndex >= index || log.termAt(index) === term;
}

function inspectApply(replica: Replica, work: ApplyWork, replicas: Replicas): void {
  const { coverage } = replica.world;
  if (work.type === "batch") {
    const { lastApplied, commands } = work.batch;
    for (const command of commands) {
      replica.oracle.versions.checkCommand(command, replica.peer!.versions.version);
    }
    const term = replica.oracle.committedTerm(lastApplied);
    if (term !== undefined && !holds(replica.durable, term, lastApplied)) {
      violated("durability", `${replica.name} applies ${lastApplied} before it is durable`);
    }
    if (replica.durable.state.confStateIndex < replica.confIndex) {
      const text = `${replica.name} applies ${lastApplied} before the configuration at index ` +
        `${replica.confIndex} is durable`;
      violated("durability", text);
    }
    return;
  }
  const before = replica.confState;
  replica.confState = work.confState;
  replica.confIndex = work.index;
  if (!replica.oracle.configured(work.index, work.confState)) return;
  if (work.index === replica.oracle.configurationIndex) {
    replica.oracle.roles?.configured(work.confState, work.members.records);
  }
  const { upgrades = [] } = work.members;
  const version = upgrades.find(({ index }) => index === work.index)?.versions.version;
  if (version !== undefined) coverage.add("version upgrades");
  const isPartial = replica.oracle.versions.configured(
    replica.world.now,
    version === undefined ? undefined : { version, index: work.index },
    [...work.confState.voters, ...work.confState.learners].map((id) =>
      // The runs of a replica that lost its disk are unknown.
      replicas.get(id) ??
        { name: `peer ${id}`, runs: [{ version: Infinity, isHeld: false, endUs: Infinity }] }
    ),
    work.confState.voters.length,
  );
  if (isPartial) coverage.add("first versions recorded without a member");
  for (const event of membershipEvents(before, work.confState)) coverage.add(event);
  const leads = replica.peer!.state === "leader";
  if (leads && !work.confState.voters.includes(replica.peerId)) coverage.add("leaders removed");
  // A first version precedes all commands, and is not announced.
  if (!version || replica.oracle.versions.isFirst(work.index)) return;
  for (const id of [...work.confState.voters, ...work.confState.learners]) {
    const status = replicas.get(id)?.peer?.status();
    if (status && status.rollbackLimit.version < Math.min(version, status.version)) {
      violated("version", `the version rose to ${version} while peer ${id} allowed a rollback`);
    }
  }
}

/**
 * Checks a linearizable read served at `index`. A new region's empty state machine counts as being
 * at the initial index.
 *
 * @param floor The commit index when the read was issued.
 */
export function inspectRead(replica: Replica, index: number, floor: number): void {
  const state = Math.max(replica.state.lastApplied(), INITIAL_INDEX);
  if (index >= floor && state >= index) return;
  violated(
    "linearizability",
    `stale read on ${replica.name}: read index ${index}, applied ${state}, but ${floor} was ` +
      "committed when the read was issued",
  );
}

/** Returns the coverage events for a transition between two configurations. */
function membershipEvents(before: ConfState, after: ConfState): RareEvent[] {
  const events: RareEvent[] = [];
  const wasJoint = before.votersOutgoing.length > 0;
  const isJoint = after.votersOutgoing.length > 0;
  if (isJoint && !wasJoint) events.push("joint configurations entered");
  if (wasJoint && !isJoint) events.push("joint configurations left");
  const isIn = (list: readonly PeerId[]) => (id: PeerId): boolean => list.includes(id);
  const wasMember = isIn([...before.voters, ...before.learners, ...before.votersOutgoing]);
  const isMember = isIn([...after.voters, ...after.learners, ...after.votersOutgoing]);
  const wasVoter = isIn([...before.voters, ...before.votersOutgoing]);
  if (after.learners.some((id) => !wasMember(id))) events.push("learners added");
  if (after.voters.some(isIn(before.learners))) events.push("learners promoted");
  if (after.learners.some(wasVoter)) events.push("voters demoted");
  const removed = [...before.voters, ...before.votersOutgoing].filter((id) => !isMember(id));
  if (removed.length > 0) events.push("voters removed");
  return events;
}
