/**
 * A node of the simulated cluster: the parts of a real one, over a virtual clock, disk and network. Each
 * start makes them anew, and its process may end at any moment, also in the middle of a turn.
 *
 * @module
 */

import {
  BootstrapError,
  type Clock,
  createPeerEffects,
  type NodeOptions,
  type PeerEffects,
  type PeerEvent,
  type ProposalRequest,
  type ReadRequest,
} from "../../node/mod.ts";
import {
  checkNodeOptions,
  createParts,
  endParts,
  type NodeParts,
  openRegions,
  startTicking,
} from "../../node/simulation.ts";
import type { PeerId, RaftError } from "../../raft/mod.ts";
import type { Chance } from "../world/random.ts";
import type { RareEvent } from "../world/coverage.ts";
import { Disk } from "./disk.ts";
import { InvariantViolation, violated } from "../errors.ts";
import { describeTurn, traceTurn } from "../world/fingerprint.ts";
import { HostClock } from "./host_clock.ts";
import { type DiskContents, HostSnapshots, HostStorage, type Write } from "./host_storage.ts";
import { HostTransport } from "./host_transport.ts";
import { inspect, type Replicas } from "../checks/effect_checks.ts";
import { createMachine } from "./machines.ts";
import type { Network } from "./network.ts";
import type { Replica } from "./replica.ts";
import type { World } from "../world/world.ts";

/** What a node asks of its world. */
export interface HostHandler {
  readonly network: Network;
  /** All nodes. */
  readonly hosts: ReadonlyMap<number, Host>;
  /** All replicas of a region there ever were. */
  replicasOf(regionId: number): Replicas;
  peerOn(regionId: number, nodeId: number): PeerId;
  /** The process ended; every caller is left without a response. */
  ended(host: Host): void;
  /** The process must not run: its disk is damaged, or another one than the cluster was founded with. */
  refused(host: Host): void;
  /** The process takes part in the cluster from now on. */
  began(host: Host): void;
}

/** Where in a turn a process ends. */
export type CrashPoint = "before-sending" | "while-sending" | "before-writing" | "after-writing";

/** Lets something happen to a process, when it is awake and if it still runs. */
type Enter = (action: () => void) => void;

/** One process and its disk. */
export class Host {
  readonly id: number;
  readonly disk: Disk;
  /** What the disk holds besides the logs. */
  readonly contents: DiskContents = { bootstrap: undefined, snapshots: new Set() };
  readonly clock: HostClock;
  readonly replicas = new Map<number, Replica>();
  /** The network as its process has it. */
  transport: HostTransport | undefined;
  /** Whether the process runs. */
  isRunning = false;
  /** Whether it takes part in the cluster as well. */
  isUp = false;
  /** Whether it never runs again: its disk is lost, or it was removed. */
  isLost = false;
  /** Whether its disk is damaged, so that it will be lost at the next start. */
  isCorrupted = false;
  /** Counts its processes. */
  incarnation = 0;
  /** The process ends at this point of its next turn. */
  crashPoint: CrashPoint | undefined;
  readonly #world: World;
  readonly #chance: Chance;
  readonly #handler: HostHandler;
  readonly #founders: readonly number[];
  #parts: NodeParts | undefined;
  /** Whether the process ends with the turn under way. */
  #isEnding = false;
  #pausedUntil = 0;
  #machineSlowUntil = 0;
  #backlog: (() => void)[] = [];

  /** @param founders the nodes that found the cluster; none: this one joins it. */
  constructor(
    id: number,
    world: World,
    chance: Chance,
    handler: HostHandler,
    founders: readonly number[],
  ) {
    this.id = id;
    this.#world = world;
    this.#chance = chance;
    this.#handler = handler;
    this.#founders = founders;
    this.clock = new HostClock(world, chance.below(100_000));
    this.disk = new Disk(world, chance, (error) => this.#diskFailed(error));
  }

  /** Whether its process runs and is not paused. */
  get isAwake(): boolean {
    return this.isUp && this.#world.now >= this.#pausedUntil;
  }

  /** Whether its disk says that the cluster is founded. */
  get hasBootstrapped(): boolean {
    const { bootstrap } = this.contents;
    return bootstrap !== undefined && JSON.parse(bootstrap).isBootstrapped === true;
  }

  /** Starts the process, which takes part once the cluster is founded. */
  start(): void {
    if (this.isRunning || this.isLost) return;
    this.isRunning = true;
    this.incarnation++;
    this.crashPoint = undefined;
    this.#isEnding = false;
    this.#pausedUntil = 0;
    if (this.#world.trace.verbose) this.#world.line(`node ${this.id} starts`);
    for (const replica of this.replicas.values()) {
      if (!replica.recover()) return this.#refuse("damaged disks refused");
    }
    const { incarnation } = this;
    const enter: Enter = (action) => {
      if (this.incarnation === incarnation) this.#enter(action);
    };
    this.#world.stir();
    void this.#open(enter).catch((error) => enter(() => this.#failed(error)));
  }

  /** Does what `Node.open` does. */
  async #open(enter: Enter): Promise<void> {
    const { incarnation } = this;
    const options = this.#options(enter);
    const begin = async (): Promise<void> => {
      await openRegions(parts, true);
      this.#begin(parts);
    };
    const write = this.#writer(enter);
    const parts = createParts(
      options,
      {
        ...checkNodeOptions(options),
        entropy: () => this.#chance.epoch(),
        sessionLimits: this.#world.environment.sessionLimits ?? undefined,
        snapshots: new HostSnapshots(this.contents, write),
      },
      begin,
      (error) => enter(() => this.#failed(error)),
    );
    this.#parts = parts;
    await parts.bootstrap.open();
    if (parts.bootstrap.isComplete) await begin();
    else await openRegions(parts, false);
    if (this.incarnation === incarnation) await startTicking(parts);
  }

  #options(enter: Enter): NodeOptions {
    const { environment } = this.#world;
    const { hosts, network, peerOn } = this.#handler;
    const isFounder = this.#founders.length > 0;
    // Who comes back is told who the members are now: all that it knew may have been replaced.
    const founds = isFounder &&
      !(this.hasBootstrapped && [...this.replicas.values()].every(({ isCreated }) => isCreated));
    const others = founds ? this.#founders : [...hosts.keys()].filter((id) => id !== this.id);
    const write = this.#writer(enter);
    this.transport = new HostTransport({
      nodeId: this.id,
      world: this.#world,
      network,
      transportOf: (nodeId) => hosts.get(nodeId)?.transport,
      enter,
      identified: (identity) => this.#identified(identity),
    });
    return {
      ...environment,
      nodeId: this.id,
      storage: new HostStorage(this.id, this.contents, this.replicas, write),
      transport: this.transport,
      regions: [...this.replicas.values()].map((replica) => ({
        regionId: replica.regionId,
        peerId: replica.peerId,
        join: !isFounder,
        members: others.map((nodeId) => ({ peerId: peerOn(replica.regionId, nodeId), nodeId })),
        stateMachine: createMachine({ replica, write, idle: () => this.#idle(enter) }),
      })),
      tickMs: environment.tickUs / 1_000,
      observer: { removed: ({ regionId }) => this.replicas.get(regionId)!.isRetired = true },
      seed: this.#chance.epoch(),
      clock: this.#clockOf(enter),
    };
  }

  #clockOf(enter: Enter): Clock {
    const world = this.#world;
    return {
      now: () => this.clock.nowMs,
      every: (intervalMs, run) => {
        let isOver = false;
        const wait = (delayUs: number): void =>
          world.schedule(delayUs, () =>
            enter(() => {
              if (isOver) return;
              run();
              wait(Math.max(1, Math.round(intervalMs * 1_000 / this.clock.rate)));
            }));
        wait(this.#chance.below(intervalMs * 1_000));
        return () => isOver = true;
      },
      after: (delayMs, run) => {
        let isOver = false;
        const act = (): void =>
          enter(() => {
            if (isOver) return;
            run();
            if (this.#isEnding) this.crash(this.#chance.hits(500));
          });
        const { turnMaxUs } = world.environment;
        const isPrompt = turnMaxUs === 0 || this.#chance.hits(300);
        if (delayMs > 0) world.schedule(delayMs * 1_000 / this.clock.rate, act);
        else if (isPrompt) world.soon(act);
        else world.schedule(this.#chance.below(turnMaxUs), act);
        return () => isOver = true;
      },
    };
  }

  #writer(enter: Enter): Write {
    const { incarnation } = this;
    return (commit) =>
      new Promise((resolve) => {
        // What a process says after its end reaches no disk.
        if (this.incarnation !== incarnation) return;
        this.disk.submit({ commit, done: () => this.#settle(enter, resolve) });
      });
  }

  /** Its state machine gets to the next batch. */
  #idle(enter: Enter): Promise<void> {
    const { now, environment } = this.#world;
    const slow = Math.max(0, this.#machineSlowUntil - now);
    const delay = slow + this.#chance.below(environment.applyMaxUs);
    return new Promise((resolve) =>
      this.#world.schedule(delay, () => this.#settle(enter, resolve))
    );
  }

  #identified(identity: string): void {
    for (const other of this.#handler.hosts.values()) {
      const another = other.isRunning ? other.transport?.identity : undefined;
      if (!another || another === identity) continue;
      const text =
        `node ${this.id} is of the cluster ${identity}, and node ${other.id} of ${another}`;
      violated("one-bootstrap", text);
    }
  }

  /** Its peers take part: from now on each of their turns is inspected. */
  #begin(parts: NodeParts): void {
    for (const replica of this.replicas.values()) {
      const { peer } = parts.regions.get(replica.regionId)!;
      const handle = peer.handle.bind(peer);
      replica.begin(peer);
      peer.handle = (events, now) => this.#inspected(replica, events, () => handle(events, now));
    }
    this.isUp = true;
    this.#handler.began(this);
  }

  #inspected(
    replica: Replica,
    events: readonly PeerEvent[],
    handle: () => PeerEffects,
  ): PeerEffects {
    if (this.#isEnding) return createPeerEffects();
    try {
      const effects = handle();
      const { trace } = this.#world;
      traceTurn(trace, replica, events.length, effects);
      if (trace.verbose) this.#world.line(describeTurn(replica, events, effects));
      inspect(replica, effects, this.#handler.replicasOf(replica.regionId));
      return this.crashPoint === undefined ? effects : this.#cutShort(effects, this.crashPoint);
    } catch (error) {
      this.#world.fail(error);
      throw error;
    }
  }

  /** What is still done of a turn in which the process ends. */
  #cutShort({ messages, snapshots, appends }: PeerEffects, point: CrashPoint): PeerEffects {
    this.#world.coverage.add("crashes in a turn");
    this.crashPoint = undefined;
    this.#isEnding = true;
    const rest = createPeerEffects();
    if (point === "before-sending") return rest;
    if (point === "while-sending") {
      return { ...rest, messages: messages.slice(0, this.#chance.below(messages.length + 1)) };
    }
    if (point === "before-writing") return { ...rest, messages, snapshots };
    return { ...rest, messages, snapshots, appends };
  }

  /** The node would end by itself. */
  #failed(error: RaftError): void {
    const violation = violationIn(error);
    if (violation !== undefined) return this.#world.fail(violation);
    if (!(error instanceof BootstrapError)) return this.#world.fail(error);
    if (error.code === "DISK_LOST") return this.#refuse("lost disks refused");
    if (error.code !== "REMOVED") return this.#world.fail(error);
    for (const { oracle, peerId, name } of this.replicas.values()) {
      const { voters, votersOutgoing } = oracle.configuration;
      if (![...voters, ...votersOutgoing].includes(peerId)) continue;
      return this.#world.fail(new InvariantViolation("convergence", `voter ${name} ends`));
    }
    this.#world.coverage.add("members that ended after their removal");
    this.crash(false);
    this.isLost = true;
  }

  #refuse(event: RareEvent): void {
    this.#world.coverage.add(event);
    this.crash(false);
    this.isLost = true;
    this.#handler.refused(this);
  }

  /** Ends the process; `writesSurvive` when the machine goes on. */
  crash(writesSurvive: boolean): void {
    if (!this.isRunning) return;
    if (this.#world.trace.verbose) this.#world.line(`node ${this.id} crashes`);
    this.isRunning = false;
    this.isUp = false;
    this.incarnation++;
    this.transport = undefined;
    this.#parts?.eventLoop.stop();
    this.#parts = undefined;
    this.#backlog = [];
    for (const replica of this.replicas.values()) replica.crash(writesSurvive);
    this.disk.crash();
    this.#handler.ended(this);
  }

  /** Suspends the process. Time goes on without it. */
  pause(durationUs: number): void {
    if (!this.isUp) return;
    const isPaused = !this.isAwake;
    this.#pausedUntil = Math.max(this.#pausedUntil, this.#world.now + durationUs);
    if (!isPaused) this.#resumeLater();
  }

  /** Its state machines finish nothing for a while. */
  slowMachines(durationUs: number): void {
    this.#machineSlowUntil = this.#world.now + durationUs;
  }

  /** The peers of a region of which its process knows where they live. */
  peersKnown(regionId: number): PeerId[] {
    return this.#parts?.directory.peers(regionId) ?? [];
  }

  /** Something happened for a peer. */
  push(regionId: number, event: PeerEvent): void {
    if (!this.isUp || this.replicas.get(regionId)!.isRetired) return;
    this.#enter(() => {
      const { regions, directory } = this.#parts!;
      if (event.type === "change-members" && event.request.change.kind === "add-learner") {
        const { peerId, nodeId } = event.request.change.member;
        directory.learn(regionId, peerId, nodeId);
      }
      regions.get(regionId)!.inbox.push(event);
    });
  }

  /** A caller wants something replicated. */
  propose(regionId: number, proposal: ProposalRequest): void {
    if (this.isUp) this.#enter(() => this.#parts!.regions.get(regionId)!.inbox.propose(proposal));
  }

  /** A caller wants to read linearizably. */
  read(regionId: number, read: ReadRequest): void {
    if (this.isUp) this.#enter(() => this.#parts!.regions.get(regionId)!.inbox.read(read));
  }

  #enter(action: () => void): void {
    if (this.#world.now < this.#pausedUntil) return void this.#backlog.push(action);
    action();
  }

  /** Resolves a promise of its process. */
  #settle(enter: Enter, resolve: () => void): void {
    enter(() => {
      this.#world.stir();
      resolve();
    });
  }

  #resumeLater(): void {
    const { incarnation } = this;
    this.#world.schedule(this.#pausedUntil - this.#world.now, () => {
      if (this.incarnation !== incarnation) return;
      if (!this.isAwake) return this.#resumeLater();
      const backlog = this.#backlog;
      this.#backlog = [];
      for (const action of backlog) {
        if (this.incarnation === incarnation) this.#enter(action);
      }
    });
  }

  #diskFailed(error: RaftError): void {
    if (this.#parts !== undefined) void endParts(this.#parts, error);
    this.crash(true);
  }
}

function violationIn(error: unknown): InvariantViolation | undefined {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof InvariantViolation) return cause;
  }
}
