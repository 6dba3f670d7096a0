/**
 * A three-replica cluster of `RawNode`s with in-memory storage and a simulated network that delays
 * and drops messages. Independent of the DOM.
 *
 * @module
 */

import {
  createConfState,
  type Message,
  type PeerId,
  type RaftLogEntry,
  RawNode,
  type Role,
} from "@flaredb/raft/raft";
import { MemoryStorage } from "@flaredb/raft/storage";

/** Peer IDs of the replicas. */
export const IDS: readonly PeerId[] = [1, 2, 3];

// Slowed down for animation: an election takes 1 to 3 seconds and a message about 0.3 seconds.
const TICK_MS = 60;
const ELECTION_TICKS = 20;
const HEARTBEAT_TICKS = 8;
const FLIGHT_MS_MIN = 260;
const FLIGHT_MS_MAX = 420;

const EVENTS_MAX = 60;

/** An in-flight message. */
export interface Flight {
  readonly message: Message;
  readonly sentAtMs: number;
  readonly arrivesAtMs: number;
  /** Whether the message is dropped because its sender or receiver is disconnected or stopped. */
  lost: boolean;
}

/** An item in the displayed event list. */
export interface ClusterEvent {
  readonly atMs: number;
  readonly text: string;
}

/** A log entry prepared for display. */
export interface EntryView {
  readonly index: number;
  readonly term: number;
  /** The command; empty for the first entry of a leader. */
  readonly text: string;
  readonly committed: boolean;
}

/** A replica's state prepared for display. */
export interface ReplicaView {
  readonly id: PeerId;
  readonly running: boolean;
  readonly cutOff: boolean;
  /** Current role, or the last role of a stopped replica. */
  readonly role: Role;
  readonly term: number;
  readonly votedFor: PeerId;
  readonly leader: PeerId;
  readonly commitIndex: number;
  readonly log: readonly EntryView[];
  readonly applied: readonly string[];
}

/** A replica's core and storage. The storage survives restarts. */
interface Replica {
  readonly id: PeerId;
  readonly storage: MemoryStorage;
  core: RawNode | undefined;
  cutOff: boolean;
  applied: string[];
  lastRole: string;
}

/** The replicas and their network, running on a virtual clock. */
export class Cluster {
  /** Virtual time, updated only by `advance`. */
  nowMs = 0;
  /** In-flight messages in send order. */
  readonly flights: Flight[] = [];
  /** Recent events, oldest first. */
  readonly events: ClusterEvent[] = [];
  readonly #replicas: readonly Replica[];
  readonly #random: (bound: number) => number;
  #nextTickMs = TICK_MS;

  /** @param random Returns a random integer in `[0, bound)`. */
  constructor(random: (bound: number) => number) {
    this.#random = random;
    const initial = { index: 1, term: 1, confState: createConfState({ voters: IDS }) };
    this.#replicas = IDS.map((id) => ({
      id,
      storage: new MemoryStorage({ regionId: 1, peerId: id, initial }),
      core: undefined,
      cutOff: false,
      applied: [],
      lastRole: "",
    }));
    for (const replica of this.#replicas) this.#start(replica);
  }

  /** Advances the clock, running ticks and message deliveries in time order. */
  advance(ms: number): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      const arrivesAtMs = Math.min(...this.flights.map((flight) => flight.arrivesAtMs));
      const nextMs = Math.min(this.#nextTickMs, arrivesAtMs);
      if (nextMs > endMs) break;
      this.nowMs = nextMs;
      if (arrivesAtMs <= this.#nextTickMs) this.#deliver(arrivesAtMs);
      else this.#tick();
    }
    this.nowMs = endMs;
  }

  /**
   * Proposes a command on the leader with the highest term, or else on a replica that knows a
   * leader. Returns false if there is neither. A partitioned leader accepts proposals until it
   * steps down.
   */
  propose(text: string): boolean {
    const stateOf = ({ core }: Replica) => core!.basicStatus();
    const available = this.#replicas.filter((replica) =>
      replica.core !== undefined && stateOf(replica).softState.leader !== 0
    );
    const leaders = available.filter((replica) => stateOf(replica).softState.role === "leader");
    const termOf = (replica: Replica) => stateOf(replica).hardState.currentTerm;
    const replica = leaders.sort((a, b) => termOf(b) - termOf(a))[0] ?? available[0];
    if (replica === undefined) {
      this.#record(`“${text}” is rejected: no leader`);
      return false;
    }
    replica.core!.propose(new TextEncoder().encode(text));
    this.#processReady(replica);
    return true;
  }

  /** Crashes a replica, keeping its storage. */
  stop(id: PeerId): void {
    const replica = this.#replica(id);
    if (replica.core === undefined) return;
    replica.core = undefined;
    this.#lose(id);
    this.#record(`${id} is stopped`);
  }

  /** Restarts a stopped replica from its storage. */
  restart(id: PeerId): void {
    const replica = this.#replica(id);
    if (replica.core !== undefined) return;
    this.#record(`${id} restarts from its storage`);
    this.#start(replica);
  }

  /** Disconnects a replica from the network without stopping it. */
  cutOff(id: PeerId): void {
    this.#replica(id).cutOff = true;
    this.#lose(id);
    this.#record(`${id} is cut off from the others`);
  }

  /** Puts a replica back on the network. */
  reconnect(id: PeerId): void {
    this.#replica(id).cutOff = false;
    this.#record(`${id} is connected again`);
  }

  /** Returns the display state of every replica. */
  view(): ReplicaView[] {
    return this.#replicas.map((replica) => viewOf(replica));
  }

  #replica(id: PeerId): Replica {
    const found = this.#replicas.find((replica) => replica.id === id);
    if (found === undefined) throw new Error(`no such replica: ${id}`);
    return found;
  }

  #start(replica: Replica): void {
    replica.applied = [];
    replica.lastRole = "follower";
    replica.core = new RawNode({
      id: replica.id,
      storage: replica.storage,
      random: this.#random,
      electionTick: ELECTION_TICKS,
      heartbeatTick: HEARTBEAT_TICKS,
      checkQuorum: true,
      preVote: true,
    });
    this.#processReady(replica);
  }

  #tick(): void {
    this.#nextTickMs += TICK_MS;
    for (const replica of this.#replicas) {
      replica.core?.tick();
      this.#processReady(replica);
    }
  }

  #deliver(atMs: number): void {
    const at = this.flights.findIndex((flight) => flight.arrivesAtMs === atMs);
    const [{ message, lost }] = this.flights.splice(at, 1);
    const to = this.#replica(message.to);
    if (lost || to.core === undefined) return;
    to.core.step(message);
    this.#processReady(to);
  }

  /** Processes a replica's pending Readys in the order that Raft requires. */
  #processReady(replica: Replica): void {
    const { core, storage, applied } = replica;
    while (core?.hasReady()) {
      const ready = core.ready();
      this.#send(replica, ready.messages);
      void storage.append(ready); // MemoryStorage writes synchronously
      this.#send(replica, ready.messagesAfterAppend);
      for (const entry of ready.committedEntries) {
        if (entry.command.length > 0) applied.push(textOf(entry));
      }
      core.advance();
    }
    this.#recordRoleChange(replica);
  }

  #send(from: Replica, messages: readonly Message[]): void {
    for (const message of messages) {
      const flightMs = FLIGHT_MS_MIN + this.#random(FLIGHT_MS_MAX - FLIGHT_MS_MIN);
      const to = this.#replica(message.to);
      this.flights.push({
        message,
        sentAtMs: this.nowMs,
        arrivesAtMs: this.nowMs + flightMs,
        lost: from.cutOff || to.cutOff || to.core === undefined,
      });
    }
  }

  #lose(id: PeerId): void {
    for (const flight of this.flights) {
      if (flight.message.from === id || flight.message.to === id) flight.lost = true;
    }
  }

  #recordRoleChange(replica: Replica): void {
    if (replica.core === undefined) return;
    const { softState, hardState } = replica.core.basicStatus();
    if (softState.role === replica.lastRole) return;
    const previousRole = replica.lastRole;
    replica.lastRole = softState.role;
    if (softState.role === "leader") {
      this.#record(`${replica.id} becomes leader in term ${hardState.currentTerm}`);
    } else if (softState.role === "candidate") {
      this.#record(`${replica.id} starts an election in term ${hardState.currentTerm}`);
    } else if (previousRole === "leader") {
      this.#record(`${replica.id} steps down`);
    }
  }

  #record(text: string): void {
    this.events.push({ atMs: this.nowMs, text });
    if (this.events.length > EVENTS_MAX) this.events.shift();
  }
}

function viewOf({ id, storage, core, cutOff, applied, lastRole }: Replica): ReplicaView {
  const { hardState } = storage.initialState();
  const status = core?.basicStatus();
  const { commitIndex, currentTerm, votedFor } = status?.hardState ?? hardState;
  const first = storage.firstIndex();
  const entries = storage.entries(first, storage.lastIndex() + 1, Number.MAX_SAFE_INTEGER);
  return {
    id,
    running: core !== undefined,
    cutOff,
    role: status?.softState.role ?? (lastRole as Role),
    term: currentTerm,
    votedFor,
    leader: status?.softState.leader ?? 0,
    commitIndex,
    log: entries.map((entry) => ({
      index: entry.index,
      term: entry.term,
      text: textOf(entry),
      committed: entry.index <= commitIndex,
    })),
    applied,
  };
}

function textOf(entry: RaftLogEntry): string {
  return new TextDecoder().decode(entry.command);
}
