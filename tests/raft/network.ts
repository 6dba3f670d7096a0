/**
 * A deterministic test network of `RawNode`s with memory storage. Tests control when queued
 * messages are delivered or dropped.
 */
import assert from "node:assert/strict";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type Config,
  type ConfState,
  createConfState,
  createMessage,
  decodeConfChange,
  type Message,
  type MessageType,
  type PeerId,
  type RaftError,
  type RaftLogEntry,
  RawNode,
  type ReadState,
  type Ready,
  type Snapshot,
} from "../../src/raft/mod.ts";
import { MemoryStorage } from "../../src/storage/mod.ts";

/** Options for a member, besides those the network fills in. */
export type MemberOptions = Partial<Omit<Config, "id" | "storage">>;

/** Returns a seeded generator of integers below a bound (mulberry32). */
export function seededRandom(seed: number): (bound: number) => number {
  let state = seed >>> 0;
  return (bound) => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return Math.floor((((mixed ^ (mixed >>> 14)) >>> 0) / 4294967296) * bound);
  };
}

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (data: Uint8Array): string => new TextDecoder().decode(data);

/** A storage whose log begins at index 1, or after the given snapshot. */
export function newStorage(
  id: PeerId,
  confState: ConfState,
  initial: { index: number; term: number } = { index: 0, term: 0 },
): MemoryStorage {
  return new MemoryStorage({ regionId: 1, peerId: id, initial: { ...initial, confState } });
}

/** Writes to storage and asserts success, because the core must never issue an invalid write. */
export function write(storage: MemoryStorage, parts: Parameters<MemoryStorage["append"]>[0]): void {
  storage.append(parts).catch(() => {});
  const entries = parts.entries ?? [];
  const last = entries[entries.length - 1]?.index ?? parts.snapshot?.metadata.index;
  if (last === undefined) return;
  assert.equal(storage.lastIndex(), last, "the storage rejected the write");
  if (entries.length > 0) assert.equal(storage.term(last), entries[entries.length - 1].term);
}

/** A test replica with its storage and a state machine that lists the applied entries. */
export class Member {
  readonly id: PeerId;
  readonly storage: MemoryStorage;
  readonly options: MemberOptions;
  node: RawNode;
  /** Every entry that was applied, in order, across restarts. A snapshot leaves a gap. */
  applied: RaftLogEntry[] = [];
  appliedIndex: number;
  /** Every configuration that was applied. */
  configurations: ConfState[] = [];
  readStates: ReadState[] = [];
  /** All outgoing messages, in order. */
  sent: Message[] = [];
  /** Rejections that `step` returned. */
  rejections: RaftError[] = [];
  /** With asynchronous writes: work that the storage threads have not done yet. */
  appendQueue: Message[] = [];
  applyQueue: Message[] = [];
  /** Whether the storage threads wait for `workAppend` and `workApply`. */
  holdStorage = false;
  /** Whether the member is down, so its Readys are not processed. */
  down = false;

  constructor(id: PeerId, storage: MemoryStorage, options: MemberOptions = {}) {
    this.id = id;
    this.storage = storage;
    this.options = options;
    this.appliedIndex = storage.firstIndex() - 1;
    this.node = this.#newNode();
  }

  #newNode(): RawNode {
    return new RawNode({
      random: () => 0,
      applied: this.appliedIndex,
      ...this.options,
      id: this.id,
      storage: this.storage,
    });
  }

  /** Restarts from storage, losing unwritten state. */
  restart(): void {
    this.appendQueue = [];
    this.applyQueue = [];
    this.sent = [];
    this.down = false;
    this.node = this.#newNode();
  }

  get role(): string {
    return this.node.basicStatus().softState.role;
  }

  get leader(): PeerId {
    return this.node.basicStatus().softState.leader;
  }

  get term(): number {
    return this.node.basicStatus().hardState.currentTerm;
  }

  get vote(): PeerId {
    return this.node.basicStatus().hardState.votedFor;
  }

  get commit(): number {
    return this.node.basicStatus().hardState.commitIndex;
  }

  get lastIndex(): number {
    return this.node.basicStatus().lastIndex;
  }

  /** The commands that were applied, empty ones left out. */
  commands(): string[] {
    return this.applied
      .filter((entry) => entry.type === "normal" && entry.command.length > 0)
      .map((entry) => text(entry.command));
  }

  /** The terms of the log as it is stored, from its first index. */
  storedTerms(): number[] {
    const { storage } = this;
    const terms: number[] = [];
    for (let i = storage.firstIndex(); i <= storage.lastIndex(); i++) terms.push(storage.term(i));
    return terms;
  }

  /** Processes all pending Readys and returns the messages for other members. */
  drive(): Message[] {
    const out: Message[] = [];
    if (this.down) return out;
    while (this.node.hasReady()) {
      const ready = this.node.ready();
      if (this.options.asyncStorageWrites === true) this.#carryOutAsync(ready, out);
      else this.#carryOut(ready, out);
    }
    this.sent.push(...out);
    return out;
  }

  #carryOut(ready: Ready, out: Message[]): void {
    out.push(...ready.messages);
    write(this.storage, {
      snapshot: ready.snapshot,
      entries: ready.entries,
      hardState: ready.hardState,
    });
    out.push(...ready.messagesAfterAppend);
    if (ready.snapshot !== undefined) this.#install(ready.snapshot);
    this.readStates.push(...ready.readStates);
    this.apply(ready.committedEntries);
    this.node.advance();
  }

  #carryOutAsync(ready: Ready, out: Message[]): void {
    this.readStates.push(...ready.readStates);
    for (const message of ready.messages) {
      if (message.to === APPEND_THREAD) this.appendQueue.push(message);
      else if (message.to === APPLY_THREAD) this.applyQueue.push(message);
      else out.push(message);
    }
    if (this.holdStorage) return;
    while (this.appendQueue.length > 0) out.push(...this.workAppend());
    while (this.applyQueue.length > 0) out.push(...this.workApply());
  }

  /** Completes the oldest queued write and returns its responses for other members. */
  workAppend(): Message[] {
    const message = this.appendQueue.shift();
    if (message === undefined) return [];
    const { entries, snapshot, term, vote, commit, responses } = message;
    const hasState = term !== 0 || vote !== 0 || commit !== 0;
    write(this.storage, {
      snapshot,
      entries,
      hardState: hasState ? { currentTerm: term, votedFor: vote, commitIndex: commit } : undefined,
    });
    if (snapshot !== undefined) this.#install(snapshot);
    return this.#deliver(responses ?? []);
  }

  /** Applies the oldest batch. */
  workApply(): Message[] {
    const message = this.applyQueue.shift();
    if (message === undefined) return [];
    this.apply(message.entries);
    return this.#deliver(message.responses ?? []);
  }

  #deliver(responses: readonly Message[]): Message[] {
    const out: Message[] = [];
    for (const response of responses) {
      if (response.to === this.id) this.step(response);
      else out.push(response);
    }
    return out;
  }

  #install(snapshot: Snapshot): void {
    this.appliedIndex = snapshot.metadata.index;
  }

  apply(entries: readonly RaftLogEntry[]): void {
    for (const entry of entries) {
      // Skip entries covered by a snapshot that was installed in the meantime.
      if (entry.index <= this.appliedIndex) continue;
      assert.equal(entry.index, this.appliedIndex + 1, "entries are applied in order");
      this.appliedIndex = entry.index;
      this.applied.push(entry);
      if (entry.type === "normal") continue;
      const confState = this.node.applyConfChange(decodeConfChange(entry.type, entry.command));
      this.configurations.push(confState);
      this.storage.saveConfState(confState, entry.index).catch(() => {});
    }
  }

  step(message: Message): RaftError | undefined {
    if (this.down) return undefined;
    const rejection = this.node.step(message);
    if (rejection !== undefined) this.rejections.push(rejection);
    return rejection;
  }
}

/** Replicas and the messages between them. */
export class Network {
  readonly members = new Map<PeerId, Member>();
  /** In-flight messages, oldest first. */
  wire: Message[] = [];
  /** Decides at send time whether to drop a message. */
  loses: (message: Message) => boolean = () => false;
  readonly #cut = new Set<string>();

  /** Members 1 to `count`, all voters, with the same options. */
  static of(count: number, options: MemberOptions = {}): Network {
    const ids = Array.from({ length: count }, (_, i) => i + 1);
    return Network.with({ voters: ids }, options);
  }

  /** The members of a configuration. */
  static with(fields: Partial<ConfState>, options: MemberOptions = {}): Network {
    const network = new Network();
    const confState = createConfState(fields);
    const ids = new Set([
      ...confState.voters,
      ...confState.votersOutgoing,
      ...confState.learners,
    ]);
    for (const id of [...ids].sort((a, b) => a - b)) {
      network.add(new Member(id, newStorage(id, confState), options));
    }
    return network;
  }

  add(member: Member): Member {
    this.members.set(member.id, member);
    return member;
  }

  member(id: PeerId): Member {
    const member = this.members.get(id);
    assert.ok(member !== undefined, `no member ${id}`);
    return member;
  }

  node(id: PeerId): RawNode {
    return this.member(id).node;
  }

  /** Cuts the links between two groups, in both directions. */
  cut(some: readonly PeerId[], others: readonly PeerId[]): void {
    for (const a of some) {
      for (const b of others) {
        this.#cut.add(`${a}-${b}`);
        this.#cut.add(`${b}-${a}`);
      }
    }
  }

  isolate(id: PeerId): void {
    this.cut([id], [...this.members.keys()].filter((other) => other !== id));
  }

  heal(): void {
    this.#cut.clear();
    this.loses = () => false;
  }

  /** Drops all future messages of these types. */
  lose(...types: MessageType[]): void {
    this.loses = (message) => types.includes(message.type);
  }

  /** Processes a member's Readys and queues its messages. */
  drive(id: PeerId): void {
    this.send(this.member(id).drive());
  }

  driveAll(): void {
    for (const id of this.members.keys()) this.drive(id);
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.#cut.has(`${message.from}-${message.to}`) || this.loses(message)) continue;
      this.wire.push(message);
    }
  }

  /** Delivers messages in order until the network is idle. */
  settle(): void {
    this.driveAll();
    for (let steps = 0; this.wire.length > 0; steps++) {
      assert.ok(steps < 100_000, "the network did not become idle");
      this.deliverAt(0);
    }
  }

  /** Delivers the message at a queue position and processes the resulting Readys. */
  deliverAt(position: number): RaftError | undefined {
    const [message] = this.wire.splice(position, 1);
    const receiver = this.members.get(message.to);
    if (receiver === undefined) return undefined;
    const rejection = receiver.step(message);
    this.drive(receiver.id);
    return rejection;
  }

  tick(id: PeerId, count = 1): void {
    for (let i = 0; i < count; i++) {
      this.node(id).tick();
      this.drive(id);
    }
  }

  /** Elects `id` and runs until the network is idle. */
  elect(id: PeerId): Member {
    this.node(id).campaign();
    this.settle();
    assert.equal(this.member(id).role, "leader", `node ${id} did not win the election`);
    return this.member(id);
  }

  propose(id: PeerId, ...commands: string[]): void {
    for (const command of commands) this.node(id).propose(bytes(command));
    this.settle();
  }

  leaders(): PeerId[] {
    return [...this.members.values()].filter((m) => m.role === "leader").map((m) => m.id);
  }
}

/** Builds a message for tests that step a single replica directly. */
export function message(type: MessageType, fields: Partial<Message> = {}): Message {
  return createMessage({ type, to: 1, from: 2, ...fields });
}

/** One replica on its own, member 1 of `fields` (voters 1, 2 and 3 by default). */
export function single(
  options: MemberOptions = {},
  fields: Partial<ConfState> = { voters: [1, 2, 3] },
): Member {
  return new Member(1, newStorage(1, createConfState(fields)), options);
}

/** Elects a standalone member by faking the other votes. Discards its messages. */
export function makeLeader(member: Member): Member {
  member.node.campaign();
  member.drive();
  const { voters, votersOutgoing } = member.node.status().confState;
  const others = [...voters, ...votersOutgoing].filter((id) => id !== member.id);
  for (const id of others) {
    if (member.role === "precandidate") {
      const term = member.term + 1;
      member.step(message("pre-vote-response", { from: id, term }));
      member.drive();
    }
  }
  for (const id of others) {
    if (member.role === "leader") break;
    member.step(message("vote-response", { from: id, term: member.term }));
    member.drive();
  }
  assert.equal(member.role, "leader");
  member.sent = [];
  return member;
}

/** Returns a replica's observable state, for before-and-after comparisons. */
export function visibleState(node: RawNode): unknown {
  return structuredClone({ status: node.status(), hasReady: node.hasReady() });
}
