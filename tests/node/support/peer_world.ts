/**
 * A small synchronous simulator for `Peer`. Messages, writes and applies are queued, and a seeded
 * PRNG picks the next step. It checks that replicas apply the same entries, no command is applied
 * twice, no acknowledged write is lost, reads are not stale, and the stored configuration is never
 * behind the state machine.
 *
 * @module
 */

import assert from "node:assert/strict";
import {
  type AppendWork,
  type ApplyWork,
  INITIAL_TERM,
  Peer,
  type PeerEffects,
  type PeerEvent,
  ProposalRequest,
  Random,
  ReadRequest,
  recoverLastApplied,
  RequestError,
} from "../../../src/node/mod.ts";
import {
  type ConfChange,
  createConfState,
  createEntry,
  createMessage,
  encodeConfChange,
  type Message,
} from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import { command, ListMachine, type ListState } from "./machines.ts";

/** Simulation options. Fault probabilities are per thousand. */
export interface WorldOptions {
  readonly seed: number;
  readonly peers?: number;
  readonly lose?: number;
  readonly repeat?: number;
  readonly crash?: number;
  readonly changeConfiguration?: boolean;
}

class Request extends ProposalRequest {
  readonly text: string;
  constructor(text: string, deadline: number) {
    super(command(text), deadline);
    this.text = text;
  }
}

class Read extends ReadRequest {
  /** The highest acknowledged index when the read began. */
  readonly acknowledged: number;
  constructor(deadline: number, acknowledged: number) {
    super(deadline);
    this.acknowledged = acknowledged;
  }
}

/** A replica, its disk and its state machine. */
interface Replica {
  readonly id: number;
  readonly storage: MemoryStorage;
  machine: ListMachine;
  peer: Peer | undefined;
  appends: AppendWork[];
  apply: ApplyWork | undefined;
}

function machineOf(bytes: Uint8Array): ListMachine {
  return new ListMachine(JSON.parse(new TextDecoder().decode(bytes)) as ListState);
}

/** Converts a message to its delivery event. Snapshots arrive together with their data. */
function arrivalOf(message: Message): PeerEvent {
  return message.type === "snapshot"
    ? { type: "snapshot-received", message }
    : { type: "messages", messages: [message] };
}

/** Simulated peers with their in-flight messages and disk operations. */
export class World {
  now = 0;
  readonly replicas: Replica[] = [];
  readonly acknowledged = new Map<string, number>();
  /** Commands that failed with `mayHaveTakenEffect` false. */
  readonly withoutEffect = new Set<string>();
  readonly counts: Record<string, number> = {};
  /** Hash of all peer effects, for checking determinism. */
  trace = 0;
  readonly #options: WorldOptions;
  readonly #random: Random;
  readonly #committed = new Map<number, string>();
  #network: Message[] = [];
  /** Delivered messages that may be duplicated much later. */
  readonly #old: Message[] = [];
  #cut = 0;
  #texts = 0;
  #acknowledgedIndex = 0;
  #open = 0;
  #storageErrors: unknown[] = [];

  constructor(options: WorldOptions) {
    this.#options = options;
    this.#random = new Random(options.seed);
    const ids = Array.from({ length: options.peers ?? 3 }, (_, at) => at + 1);
    const initial = { index: 1, term: 1, confState: createConfState({ voters: ids }) };
    for (const id of ids) {
      const storage = new MemoryStorage({ regionId: 1, peerId: id, initial });
      const hardState = { currentTerm: INITIAL_TERM, votedFor: 0, commitIndex: 1 };
      storage.append({ hardState }).catch((error) => this.#storageErrors.push(error));
      const machine = new ListMachine();
      this.replicas.push({ id, storage, machine, peer: undefined, appends: [], apply: undefined });
      this.start(this.replicas[id - 1]);
    }
  }

  /** Starts a replica from its stored log and state. */
  start(replica: Replica): void {
    const { storage } = replica;
    if (replica.machine.lastApplied() < storage.firstIndex() - 1 && storage.firstIndex() > 2) {
      replica.machine = machineOf(storage.snapshot().data);
    }
    replica.peer = new Peer({
      id: replica.id,
      nodeId: replica.id,
      regionId: 1,
      storage: replica.storage,
      lastApplied: recoverLastApplied(replica.storage, replica.machine),
      epoch: this.#random.below(2 ** 32),
      random: (bound) => this.#random.below(bound),
    });
  }

  /** Crashes a replica, losing its in-flight writes. */
  crash(replica: Replica): void {
    const effects = replica.peer!.handle([{ type: "stop" }], this.now);
    this.#settle(effects);
    replica.peer = undefined;
    replica.appends = [];
    replica.apply = undefined;
    if (this.#random.below(2) === 0) replica.machine = new ListMachine();
  }

  /** Runs one random step. */
  step(): void {
    const { lose = 0, repeat = 0, crash = 0 } = this.#options;
    const replica = this.#pick(this.replicas);
    const roll = this.#random.below(1000);
    if (replica.peer === undefined) {
      if (roll < 60) this.start(replica);
    } else if (roll < crash) {
      this.#count("crashes");
      this.crash(replica);
    } else if (roll < 60) {
      this.tickAll();
    } else if (roll < 90) {
      this.propose(replica);
    } else if (roll < 110) {
      this.#read(replica);
    } else if (roll < 112) {
      this.#cut = this.#random.below(this.replicas.length + 1);
    } else if (roll < 113 && this.#options.changeConfiguration) {
      this.#changeConfiguration(replica);
    } else if (roll < 116) {
      this.#handle(replica, [{ type: "campaign" }]);
    } else if (roll < 119) {
      this.#handle(replica, [{ type: "transfer-leader", to: this.#pick(this.replicas).id }]);
    } else if (roll < 350) {
      this.completeAppend(replica);
    } else if (roll < 500) {
      this.completeApply(replica);
    } else {
      this.#deliver(lose, repeat);
    }
  }

  /** Ticks every replica once. */
  tickAll(): void {
    this.now += 100;
    for (const replica of this.replicas) this.#handle(replica, [{ type: "tick" }]);
  }

  /** Proposes one to three unique commands. */
  propose(replica: Replica): void {
    const proposals = Array.from(
      { length: 1 + this.#random.below(3) },
      () => new Request(`${++this.#texts}`, this.now + 3_000),
    );
    this.#open += proposals.length;
    this.#handle(replica, [{ type: "proposals", proposals }]);
  }

  #read(replica: Replica): void {
    this.#open++;
    const read = new Read(this.now + 3_000, this.#acknowledgedIndex);
    this.#handle(replica, [{ type: "reads", reads: [read] }]);
  }

  /** Proposes to demote or promote the last replica. */
  #changeConfiguration(replica: Replica): void {
    const peerId = this.replicas.length;
    const type = this.#random.below(2) === 0 ? "add-learner" : "add-node";
    const change: ConfChange = { type, peerId, context: undefined };
    const entries = [createEntry({ type: "conf-change", command: encodeConfChange(change) })];
    const message = createMessage({ type: "propose", to: replica.id, entries });
    this.#handle(replica, [{ type: "messages", messages: [message] }]);
  }

  completeAppend(replica: Replica): void {
    const work = replica.appends.shift();
    if (work === undefined) return;
    const { snapshot } = work.write;
    // The in-flight batch must complete before the snapshot replaces the state.
    if (snapshot !== undefined) this.completeApply(replica);
    replica.storage.append(work.write).catch((error) => this.#storageErrors.push(error));
    if (snapshot !== undefined) {
      this.#count("snapshots");
      replica.machine = machineOf(snapshot.data);
    }
    this.#handle(replica, [{ type: "appended", id: work.id }]);
  }

  completeApply(replica: Replica): void {
    const work = replica.apply;
    if (work === undefined) return;
    replica.apply = undefined;
    if (work.type === "configuration") {
      this.#count("configurations");
      replica.storage.saveConfState(work.confState, work.index, work.members)
        .catch((error) => this.#storageErrors.push(error));
      return this.#handle(replica, [{ type: "configuration-saved" }]);
    }
    const from = replica.machine.lastApplied() + 1;
    const results = replica.machine.apply(work.batch) as number[];
    for (const { index, text } of replica.machine.state.applied) {
      if (index < from) continue;
      assert.equal(this.#committed.get(index) ?? text, text, `index ${index} differs`);
      this.#committed.set(index, text);
    }
    this.#checkConfiguration(replica, Math.max(from, replica.storage.firstIndex()));
    this.#handle(replica, [{ type: "applied", results }]);
  }

  #checkConfiguration(replica: Replica, from: number): void {
    const { storage, machine } = replica;
    for (const { index, type } of storage.entries(from, machine.lastApplied() + 1, Infinity)) {
      if (type !== "normal") assert.ok(storage.confStateIndex() >= index);
    }
  }

  #deliver(lose: number, repeat: number): void {
    if (this.#network.length === 0) return;
    const at = this.#random.below(Math.min(this.#network.length, 8));
    const message = this.#network[at];
    const roll = this.#random.below(1000);
    if (roll < repeat) this.#repeatLater(message);
    this.#network.splice(at, 1);
    const cut = this.#cut !== 0 && (message.to === this.#cut) !== (message.from === this.#cut);
    if (cut || roll > 1000 - lose) return this.#count("lost");
    this.#handle(this.replicas[message.to - 1], [arrivalOf(message)]);
  }

  /** Sends a snapshot of the current state and reports an outcome to the core immediately. */
  #sendSnapshot(replica: Replica, request: Message): void {
    const metadata = replica.peer!.snapshotMetadata(replica.machine.lastApplied());
    if (metadata !== undefined) {
      const data = command(JSON.stringify(replica.machine.state));
      this.#network.push(createMessage({ ...request, snapshot: { metadata, data } }));
    }
    const ok = metadata !== undefined && this.#random.below(2) === 0;
    this.#handle(replica, [{ type: "snapshot-sent", peerId: request.to, ok }]);
  }

  #repeatLater(message: Message): void {
    this.#count("repeated");
    this.#network.push(message);
    this.#old.push(message);
    this.#network.push(this.#pick(this.#old));
  }

  #handle(replica: Replica, events: PeerEvent[]): void {
    if (replica.peer === undefined) {
      for (const event of events) {
        if (event.type === "proposals") this.#open -= event.proposals.length;
        if (event.type === "reads") this.#open--;
      }
      return;
    }
    const effects = replica.peer.handle(events, this.now);
    if (effects.failure !== undefined) throw effects.failure;
    for (const { index } of effects.readable) assert.ok(replica.machine.lastApplied() >= index);
    this.#record(replica, effects);
    this.#network.push(...effects.messages);
    for (const request of effects.snapshots) this.#sendSnapshot(replica, request);
    replica.appends.push(...effects.appends);
    if (effects.apply !== undefined) {
      assert.equal(replica.apply, undefined);
      replica.apply = effects.apply;
    }
    this.#settle(effects);
    assert.ok(replica.peer.lastApplied <= replica.peer.commitIndex);
  }

  #settle(effects: PeerEffects): void {
    this.#open -= effects.applied.length + effects.readable.length + effects.rejected.length;
    for (const { proposal, index } of effects.applied) {
      const { text } = proposal as Request;
      assert.equal(this.#committed.get(index), text);
      this.acknowledged.set(text, index);
      this.#acknowledgedIndex = Math.max(this.#acknowledgedIndex, index);
    }
    for (const { read, index } of effects.readable) {
      this.#count("reads");
      assert.ok(index >= (read as Read).acknowledged, "a stale read");
    }
    for (const { request, error } of effects.rejected) {
      this.#count(error.code);
      assert.ok(error instanceof RequestError);
      if (request instanceof Request && !error.mayHaveTakenEffect) {
        this.withoutEffect.add(request.text);
      }
    }
    for (const error of effects.messageErrors) this.#count(error.code);
  }

  /** Heals all faults, runs until idle, and checks the final state. */
  async finish(): Promise<void> {
    this.#cut = 0;
    for (const replica of this.replicas) if (replica.peer === undefined) this.start(replica);
    for (let tick = 0; tick < 200 && !(tick > 60 && this.#atRest()); tick++) {
      this.tickAll();
      for (let pass = 0; pass < 12; pass++) this.#drain();
    }
    await Promise.resolve();
    assert.deepEqual(this.#storageErrors, []);
    assert.equal(this.#open, 0, "every request is settled");
    const [first, ...others] = this.replicas.map(({ machine }) => machine.texts);
    for (const texts of others) assert.deepEqual(texts, first);
    assert.equal(new Set(first).size, first.length, "a command was applied twice");
    for (const text of this.acknowledged.keys()) assert.ok(first.includes(text));
    for (const text of this.withoutEffect) assert.ok(!first.includes(text), `${text} took effect`);
    this.counts.repeatedProposals = this.replicas
      .reduce((sum, { peer }) => sum + peer!.counters.proposalsRetried, 0);
  }

  #atRest(): boolean {
    const applied = this.replicas.map(({ peer }) => peer!.lastApplied);
    return this.#open === 0 && applied.every((index) => index === applied[0]);
  }

  #drain(): void {
    for (const message of this.#network.splice(0)) {
      this.#handle(this.replicas[message.to - 1], [arrivalOf(message)]);
    }
    for (const replica of this.replicas) {
      while (replica.appends.length > 0) this.completeAppend(replica);
      while (replica.apply !== undefined) this.completeApply(replica);
    }
  }

  #record(replica: Replica, effects: PeerEffects): void {
    const { messages, appends, apply, applied, readable, rejected, leaderState } = effects;
    const summary = [
      replica.id,
      messages.map(({ type, to, term, index, commit }) => [type, to, term, index, commit]),
      appends.map(({ id, write }) => [id, write.hardState, write.entries?.length]),
      apply?.type,
      applied.map(({ index, term, result }) => [index, term, result]),
      readable.map(({ index }) => index),
      rejected.map(({ error }) => error.code),
      leaderState,
    ];
    for (const char of JSON.stringify(summary)) {
      this.trace = Math.imul(this.trace ^ char.charCodeAt(0), 0x01000193) >>> 0;
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)];
  }

  #count(event: string): void {
    this.counts[event] = (this.counts[event] ?? 0) + 1;
  }
}
