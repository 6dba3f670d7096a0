/**
 * A simulated process: a `Node` on a virtual clock, disk and network, driven through its public
 * methods. The process can crash at any time, even within an event loop turn.
 *
 * @module
 */

import {
  BootstrapError,
  type Clock,
  createPeerEffects,
  type DurableStateMachine,
  findPlacement,
  holdsMember,
  type NamedReplica,
  Node,
  type NodeOptions,
  type NodeStatus,
  type PeerEffects,
  type PeerEvent,
  type Placement,
  type RegionOptions,
  type ReplicaFactory,
  RequestError,
  type RequestOptions,
  type StoredMember,
  storedPlacement,
  VersionError,
} from "../../node/mod.ts";
import { INTERNALS, type NodeInternals, Peer, type PeerOptions } from "../../node/simulation.ts";
import { type PeerId, type RaftError, SILENT_LOGGER } from "../../raft/mod.ts";
import type { RandomStream } from "../world/random.ts";
import type { RareEvent } from "../world/coverage.ts";
import { Disk } from "./disk.ts";
import { InvariantViolation, violated } from "../errors.ts";
import { describeTurn, traceTurn } from "../world/fingerprint.ts";
import { HostClock } from "./host_clock.ts";
import { type DiskContents, HostStorage, type Write } from "./host_storage.ts";
import { HostTransport } from "./host_transport.ts";
import { ChangeReader } from "../checks/changes.ts";
import { inspect, type Replicas } from "../checks/effect_checks.ts";
import type { MachineOptions } from "./machines.ts";
import type { Network } from "./network.ts";
import type { Replica } from "./replica.ts";
import { SnapshotFaults } from "./snapshot_faults.ts";
import type { World } from "../world/world.ts";

/** Callbacks of a simulated node whose membership is automatic. Implemented by `Pods`. */
export interface PodHandler {
  at(address: string, from: Host): HostTransport | undefined;
  joined(from: Host, placement: Placement): void;
  identified(host: Host, identity: string): void;
  inspect(replica: Replica, events: readonly PeerEvent[], effects: PeerEffects): void;
}

/** Cluster services and callbacks used by a simulated node. */
export interface HostHandler {
  readonly network: Network;
  /** Whether nodes quiesce, and create and destroy replicas while they run. */
  readonly isMultiRegion: boolean;
  /** Returns the leader priority of a node that is starting. */
  readonly leaderPriorityOf: (nodeId: number) => number;
  /** Set if membership is automatic. */
  readonly pods: PodHandler | undefined;
  /** All simulated nodes, by ID. */
  readonly hosts: ReadonlyMap<number, Host>;
  region(regionId: number): { readonly allReplicas: Replicas };
  peerOn(regionId: number, nodeId: number, isFirst: boolean): PeerId;
  /** Returns the state machine that a node gets for a replica. */
  hostedMachine(options: MachineOptions): DurableStateMachine;
  /** Called when the process stops. Its pending requests get no response. */
  stopped(host: Host): void;
  /**
   * Called when the node cannot start because its disk is corrupt or was replaced after bootstrap.
   */
  diskLost(host: Host): void;
  /** Called when the node starts participating in the cluster. */
  started(host: Host): void;
}

/** Point within an event loop turn at which a process crashes. */
export type CrashPoint = "before-sending" | "while-sending" | "before-writing" | "after-writing";

/** Runs an action in a simulated process: deferred while paused, dropped after a crash. */
type Enter = (action: () => void) => void;

/** Per-mille probability that a stored replica's state machine fails to open at a start. */
const OPEN_FAILURE_PER_MILLE = 100;

/** A call of a public method of `Node`. */
export interface NodeCall<Value> extends RequestOptions {
  /** Describes the call in violations. */
  readonly name: string;
  readonly run: (node: Node, options: RequestOptions) => Promise<Value>;
  readonly resolve?: (value: Value) => void;
  readonly reject?: (error: RequestError) => void;
}

/** The outcome of a call, filled in when the node responds. */
export interface Outcome<Value> {
  isSettled: boolean;
  value?: Value;
  error?: RequestError;
}

class InjectedOpenError extends Error {}

/** One process and its disk. */
export class Host {
  readonly id: number;
  readonly disk: Disk;
  /** Durable state other than the Raft logs. */
  readonly contents: DiskContents = {
    bootstrap: undefined,
    snapshots: new Set(),
    tombstones: new Map(),
  };
  readonly clock: HostClock;
  readonly snapshotFaults: SnapshotFaults;
  readonly replicas = new Map<number, Replica>();
  /** Calls that the running process has not answered yet. */
  readonly calls = new Set<Pick<NodeCall<unknown>, "name" | "timeoutMs" | "signal">>();
  /** The node's name and addresses, if membership is automatic. */
  pod: NamedReplica | undefined;
  /** Transport of the running process. */
  transport: HostTransport | undefined;
  /** Whether the node's process is running. */
  isRunning = false;
  /** Whether the node is running and has completed bootstrap. */
  isUp = false;
  /** Whether the node is permanently down after disk loss or removal. */
  isLost = false;
  /** Whether the disk is corrupt. The node will be marked lost at its next start. */
  isCorrupted = false;
  /** Whether the node has ever been restarted with an empty disk. */
  isWiped = false;
  /** Process generation, incremented on each start and crash. */
  incarnation = 0;
  /** The application release that the next process runs. */
  release = { version: 0, holdVersion: false };
  /** If set, the process crashes at this point of its next event loop turn. */
  crashPoint: CrashPoint | undefined;
  readonly #world: World;
  readonly #random: RandomStream;
  readonly #handler: HostHandler;
  readonly #initialMembers: readonly number[];
  #node: Node | undefined;
  /** Regions whose replica this process is creating or destroying on request. */
  readonly #changing = new Set<number>();
  /** Whether the process crashes at the end of the current event loop turn. */
  #isCrashing = false;
  /** Whether the leader assigned this ID to the pod. */
  #wasAssigned = false;
  /** The application version of the running process. */
  #version = 0;
  #pausedUntil = 0;
  #machineSlowUntil = 0;
  #backlog: (() => void)[] = [];

  /** @param initialMembers Node IDs that bootstrap the cluster. Empty for a joining node. */
  constructor(
    id: number,
    world: World,
    random: RandomStream,
    handler: HostHandler,
    initialMembers: readonly number[],
  ) {
    this.id = id;
    this.#world = world;
    this.#random = random;
    this.#handler = handler;
    this.#initialMembers = initialMembers;
    this.clock = new HostClock(world, random.below(100_000));
    this.snapshotFaults = new SnapshotFaults(this, world);
    this.disk = new Disk(world, random, () => this.#diskFailed());
  }

  /** Whether the node is up and not paused. */
  get isAwake(): boolean {
    return this.isUp && this.#world.now >= this.#pausedUntil;
  }

  /** Whether no pause or state machine stall is in progress. */
  get isCalm(): boolean {
    return this.#world.now >= Math.max(this.#pausedUntil, this.#machineSlowUntil);
  }

  /** Whether the node's disk records a completed bootstrap. */
  get hasBootstrapped(): boolean {
    const { bootstrap } = this.contents;
    return bootstrap !== undefined && JSON.parse(bootstrap).isBootstrapped === true;
  }

  /** Whether the node's disk holds the state of a member. */
  get holdsMember(): boolean {
    return holdsMember(this.#stored);
  }

  get #stored(): StoredMember {
    const regions = [...this.replicas.values()].flatMap((replica) =>
      replica.isCreated ? replica.durable : []
    );
    return {
      identity: { cluster: "simulated", id: this.id },
      bootstrap: this.contents.bootstrap,
      regions,
    };
  }

  /**
   * Starts the process. The node participates once the cluster is bootstrapped.
   *
   * @param assigned The placement that this pod has just obtained.
   */
  start(assigned?: Placement): void {
    if (this.isRunning || this.isLost) return;
    this.isRunning = true;
    this.incarnation++;
    this.crashPoint = undefined;
    this.#isCrashing = false;
    this.#pausedUntil = 0;
    this.#version = this.release.version;
    this.#world.log?.(`node ${this.id} starts`);
    for (const replica of this.replicas.values()) {
      if (!replica.recover()) return this.#failStart("corrupt disks detected at startup");
    }
    const { incarnation } = this;
    const enter: Enter = (action) => {
      if (this.incarnation === incarnation) this.#enter(action);
    };
    this.#world.requestFlush();
    this.#wasAssigned ||= assigned !== undefined;
    if (this.pod === undefined || assigned !== undefined) return this.#open(enter, assigned);
    if (this.holdsMember) return this.#open(enter, storedPlacement(this.#stored, this.pod));
    this.#findPlacement(enter, this.pod);
  }

  /** Runs the search of a pod without data, as `open` does. */
  #findPlacement(enter: Enter, pod: NamedReplica): void {
    const { environment: { electionTick, tickUs }, coverage } = this.#world;
    if (this.#initialMembers.length === 0) {
      if (this.#wasAssigned && !this.isWiped) coverage.add("assigned IDs abandoned");
      this.#handler.diskLost(this);
    }
    const clock = this.#clockOf((action) => this.#settle(enter, action));
    findPlacement({
      ...pod,
      isAutomatic: true,
      version: this.#version,
      stored: this.#stored,
      transport: this.#connect(enter),
      tickMs: tickUs / 1_000,
      electionTick,
      clock,
      entropy: () => this.#random.epoch(),
    }).then((placement) =>
      this.#settle(enter, () => {
        if (!placement.join && placement.nodeId === this.id) this.#open(enter, placement);
        else this.#handler.pods!.joined(this, placement);
      })
    ).catch((error) => enter(() => this.#failed(error)));
  }

  #open(enter: Enter, placement: Placement | undefined): void {
    Node.open(this.#options(enter, placement)).then((node) =>
      enter(() => {
        this.#node = node;
        this.#begin();
      }), (error) => enter(() => this.#failed(error)));
  }

  #options(
    enter: Enter,
    placement: Placement | undefined,
  ): NodeOptions & { [INTERNALS]: NodeInternals } {
    const { incarnation } = this;
    const { environment } = this.#world;
    const { hosts, isMultiRegion } = this.#handler;
    const others = [...hosts.keys()].filter((id) => id !== this.id);
    const write = this.#writer(enter);
    const machineOf = (replica: Replica) => ({
      machine: this.#handler.hostedMachine({
        replica,
        clock: this.#clockOf(enter),
        write,
        idle: () => this.#idle(enter),
        snapshotting: () => this.snapshotFaults.taking(replica),
      }),
    });
    const replicas: ReplicaFactory = {
      open: ({ regionId }) => {
        const mayFail = !this.isUp && this.#world.hasFaults;
        if (mayFail && this.#random.hits(OPEN_FAILURE_PER_MILLE)) throw new InjectedOpenError();
        return machineOf(this.replicas.get(regionId)!);
      },
    };
    const { electionTick, heartbeatTick, requestTimeoutMs, sessionClockMs } = environment;
    return {
      electionTick,
      heartbeatTick,
      requestTimeoutMs,
      sessionClockMs,
      checkIntervalMs: environment.checkIntervalMs,
      snapshotSendsMax: 1,
      ...this.release,
      leaderPriority: this.#handler.leaderPriorityOf(this.id),
      limits: environment.limits,
      compaction: environment.compaction,
      id: this.id,
      storage: new HostStorage(this.id, this.contents, this.replicas, write, this.snapshotFaults),
      transport: this.#connect(enter),
      autoJoin: this.pod,
      regions: [...this.replicas.values()].filter(({ isConfigured }) => isConfigured)
        .map((replica) => ({
          ...this.#placementOf(replica),
          ...placement && { members: placement.members, join: placement.join },
          ...machineOf(replica),
        })),
      ...isMultiRegion && {
        replicas,
        initialNodes: this.#initialMembers.length > 0 ? this.#initialMembers : others,
      },
      tickMs: environment.tickUs / 1_000,
      logger: {
        ...SILENT_LOGGER,
        error: (text) => {
          const found = /^(?:region (\d+): )?the replicas differ/.exec(text);
          if (found === null) return;
          const replica = found[1]
            ? this.replicas.get(Number(found[1]))
            : [...this.replicas.values()][0];
          if (replica === undefined || replica.oracle.divergence !== undefined) return;
          this.#world.fail(new InvariantViolation("equal-state", `false alarm: ${text}`));
        },
      },
      observer: {
        removed: ({ regionId }) => this.replicas.get(regionId)!.isRetired = true,
        stopped: (_, error) => error && enter(() => this.#failed(error)),
      },
      seed: this.#random.epoch(),
      clock: this.#clockOf(enter),
      [INTERNALS]: {
        electionsMax: 1,
        entropy: () => this.#random.epoch(),
        sessionLimits: environment.sessionLimits ?? undefined,
        // Until bootstrap completes, the node hosts inactive placeholders.
        createPeer: (options) =>
          this.incarnation === incarnation && this.hasBootstrapped
            ? this.#observedPeer(options)
            : new Peer(options),
      },
    };
  }

  #connect(enter: Enter): HostTransport {
    const { incarnation } = this;
    const { hosts, network, pods } = this.#handler;
    return this.transport = new HostTransport({
      nodeId: this.id,
      process: `process ${incarnation}`,
      world: this.#world,
      network,
      transportOf: (nodeId) => hosts.get(nodeId)?.transport,
      transportAt: pods && ((address) => pods.at(address, this)),
      enter,
      isRunning: () => this.incarnation === incarnation,
      identified: (identity) => this.#identified(identity),
    });
  }

  #placementOf(
    replica: Replica,
  ): Required<Pick<RegionOptions, "regionId" | "peerId" | "join" | "members">> {
    const { regionId, peerId, joins } = replica;
    // The options never change once the replica exists, however stale they become.
    if (!replica.isCreated) {
      const others = [...this.#handler.hosts.keys()].filter((id) => id !== this.id);
      replica.members = (joins ? others : this.#initialMembers)
        .map((nodeId) => ({ peerId: this.#handler.peerOn(regionId, nodeId, !joins), nodeId }));
    }
    return { regionId, peerId, join: joins, members: replica.members };
  }

  /** Creates or reopens this node's replicas, and destroys those marked for destruction. */
  reconcile(): void {
    if (!this.isAwake) return;
    const node = this.#node!;
    // A new node learns the cluster identity only from a node on which the operator has added it.
    for (const { id, isRunning, hasBootstrapped } of this.#handler.hosts.values()) {
      if (isRunning && !hasBootstrapped) node.addNode(id, `node-${id}:1`);
    }
    const [{ failures }, hosted] = [node.summary(), node.regionIds()];
    for (const replica of this.replicas.values()) {
      const { regionId, isDoomed, isDestroyed } = replica;
      const isHosted = hosted.includes(regionId);
      const isDue = failures.has(regionId) ||
        (isDoomed ? isHosted : !isHosted && !replica.isCreated);
      if (!isDue || isDestroyed || this.#changing.has(regionId)) continue;
      const { incarnation } = this;
      this.#changing.add(regionId);
      this.#world.requestFlush();
      this.#world.log?.(`operator ${isDoomed ? "destroys" : "creates"} ${replica.name}`);
      const change = isDoomed
        ? node.destroyRegion(regionId)
        : node.createRegion(this.#placementOf(replica));
      change.then(() => this.#changing.delete(regionId), (error) => {
        // A node whose disk has failed stops just before its process ends.
        if (this.incarnation === incarnation && error.code !== "STOPPED") this.#world.fail(error);
      });
    }
  }

  /** Whether a replica is being created or destroyed on request. */
  get isChanging(): boolean {
    return this.#changing.size > 0;
  }

  /** Returns the status of a region's replica, or undefined if it is not running. */
  status(regionId: number): NodeStatus | undefined {
    const isOpen = this.isUp && this.replicas.get(regionId)?.peer !== undefined;
    return isOpen ? this.#node!.status(regionId) : undefined;
  }

  #clockOf(enter: Enter): Clock {
    const world = this.#world;
    return {
      now: () => this.clock.nowMs,
      wallMs: () => world.now / 1000 + this.clock.wallErrorMs,
      every: (intervalMs, run) => {
        let isCanceled = false;
        const wait = (delayUs: number): void =>
          world.schedule(delayUs, () =>
            enter(() => {
              if (isCanceled) return;
              run();
              wait(Math.max(1, Math.round(intervalMs * 1_000 / this.clock.rate)));
            }));
        wait(this.#random.below(intervalMs * 1_000));
        return () => isCanceled = true;
      },
      after: (delayMs, run) => {
        let isCanceled = false;
        const act = (): void =>
          enter(() => {
            if (isCanceled) return;
            run();
            if (this.#isCrashing) this.crash(this.#random.hits(500));
          });
        const { turnMaxUs } = world.environment;
        const isPrompt = turnMaxUs === 0 || this.#random.hits(300);
        if (delayMs > 0) world.schedule(delayMs * 1_000 / this.clock.rate, act);
        else if (isPrompt) world.soon(act);
        else world.schedule(this.#random.below(turnMaxUs), act);
        return () => isCanceled = true;
      },
    };
  }

  #writer(enter: Enter): Write {
    const { incarnation } = this;
    return (commit) =>
      new Promise((resolve) => {
        // Discard writes issued by a process that has already crashed.
        if (this.incarnation !== incarnation) return;
        this.disk.submit({ commit, done: () => this.#settle(enter, resolve) });
      });
  }

  /** Simulates the state machine's delay before it applies the next batch. */
  #idle(enter: Enter): Promise<void> {
    const { now, environment } = this.#world;
    const slow = Math.max(0, this.#machineSlowUntil - now);
    const delay = slow + this.#random.below(environment.applyMaxUs);
    return new Promise((resolve) =>
      this.#world.schedule(delay, () => this.#settle(enter, resolve))
    );
  }

  #identified(identity: string): void {
    for (const other of this.#handler.hosts.values()) {
      const otherIdentity = other.isRunning ? other.transport?.identity : undefined;
      if (!otherIdentity || otherIdentity === identity) continue;
      const text =
        `node ${this.id} belongs to cluster ${identity}, but node ${other.id} to ${otherIdentity}`;
      this.#world.fail(new InvariantViolation("one-bootstrap", text));
    }
    this.#handler.pods?.identified(this, identity);
    this.#begin();
  }

  /** Marks the node as up once it is open and bootstrapped. */
  #begin(): void {
    if (this.#node === undefined || this.transport!.identity === "") return;
    for (const error of this.#node.summary().failures.values()) {
      if (error instanceof VersionError) return this.#upgrade();
      if (!(error instanceof InjectedOpenError)) this.#world.fail(error);
      this.#world.coverage.add("replicas that failed to open");
    }
    this.isUp = true;
    this.#followChanges(this.#node);
    this.#handler.started(this);
  }

  /** Adds readers in every third process only, because they make a follower learn commits sooner. */
  #followChanges(node: Node): void {
    if ((this.id + this.incarnation) % 3 !== 0) return;
    for (const replica of this.replicas.values()) {
      const { regionId, peer } = replica;
      if (peer?.divergedIndex !== 0 || !node.regionIds().includes(regionId)) continue;
      replica.reader = new ChangeReader(replica, node.changes({ regionId }));
    }
  }

  /** Creates a peer whose effects are all checked. */
  #observedPeer(options: PeerOptions): Peer {
    const { coverage } = this.#world;
    const replica = this.replicas.get(options.regionId)!;
    const peer = new Peer(options);
    peer.handle = (events, now) => {
      const handle = () => Peer.prototype.handle.call(peer, events, now);
      if (replica.peer !== peer) return handle();
      if (events[0]?.type !== "stop") return this.#inspected(replica, events, handle);
      // Report an unexpected error now: the process may crash before the node has stopped.
      const { cause } = events[0];
      const isExpected = cause instanceof BootstrapError || cause instanceof VersionError;
      if (cause !== undefined && !isExpected) this.#failed(cause);
      replica.crash(false);
      this.#world.requestFlush();
      return handle();
    };
    if (this.isUp) coverage.add("replicas created on running nodes");
    if (this.isUp && this.contents.tombstones.has(replica.regionId)) {
      coverage.add("replicas created over a tombstone");
    }
    replica.begin(peer);
    return peer;
  }

  #inspected(
    replica: Replica,
    events: readonly PeerEvent[],
    handle: () => PeerEffects,
  ): PeerEffects {
    if (this.#isCrashing) return createPeerEffects();
    try {
      const { isQuiesced, quiescedLeader } = replica.peer!;
      const effects = handle();
      if (effects.failure instanceof VersionError) return effects;
      const { trace, coverage } = this.#world;
      if (isQuiesced !== replica.peer!.isQuiesced) {
        coverage.add(isQuiesced ? "quiesced replicas woken" : "replicas quiesced");
      }
      if (quiescedLeader !== 0 && replica.peer!.leader === 0) coverage.add("quiesced leaders lost");
      traceTurn(trace, replica, events.length, effects);
      this.#world.log?.(describeTurn(replica, events, effects));
      replica.checkDiverged(effects);
      inspect(replica, effects, this.#handler.region(replica.regionId).allReplicas);
      this.#handler.pods?.inspect(replica, events, effects);
      const { applied, readable, changed, rejected } = effects;
      if (applied.length + readable.length + changed.length + rejected.length > 0) {
        this.#world.requestFlush();
      }
      return this.crashPoint === undefined
        ? effects
        : this.#effectsBeforeCrash(effects, this.crashPoint);
    } catch (error) {
      this.#world.fail(error);
      throw error;
    }
  }

  /** Returns the effects that are executed before the process crashes at `point`. */
  #effectsBeforeCrash(
    { messages, snapshots, appends }: PeerEffects,
    point: CrashPoint,
  ): PeerEffects {
    this.#world.coverage.add("crashes during event processing");
    this.crashPoint = undefined;
    this.#isCrashing = true;
    const rest = createPeerEffects();
    if (point === "before-sending") return rest;
    if (point === "while-sending") {
      return { ...rest, messages: messages.slice(0, this.#random.below(messages.length + 1)) };
    }
    if (point === "before-writing") return { ...rest, messages, snapshots };
    return { ...rest, messages, snapshots, appends };
  }

  /** Handles a fatal node error. Only disk loss, removal and an old version are expected. */
  #failed(error: RaftError): void {
    const violation = violationIn(error);
    if (violation !== undefined) return this.#world.fail(violation);
    if (error instanceof VersionError) return this.#upgrade();
    if (!(error instanceof BootstrapError)) return this.#world.fail(error);
    if (this.pod !== undefined && !this.holdsMember) {
      this.crash(false);
      return this.#world.schedule(1_000, () => this.start());
    }
    if (error.code === "DISK_LOST") {
      if (this.isWiped) return this.#failStart("lost disks detected at startup");
      const text = `healthy node ${this.id} is refused: ${error.message}`;
      return this.#world.fail(new InvariantViolation("lost-state", text));
    }
    if (error.code !== "REMOVED") return this.#world.fail(error);
    for (const { oracle, peerId, name } of this.replicas.values()) {
      const { voters, votersOutgoing } = oracle.configuration;
      if (![...voters, ...votersOutgoing].includes(peerId)) continue;
      return this.#world.fail(
        new InvariantViolation("convergence", `voter ${name} stopped as if removed`),
      );
    }
    this.#world.coverage.add("members stopped after removal");
    this.crash(false);
    this.isLost = true;
  }

  /** Restarts a node that stopped as too old with a release that is new enough. */
  #upgrade(): void {
    const replicas = [...this.replicas.values()];
    const version = Math.max(...replicas.map(({ oracle }) => oracle.versions.written));
    const mayStop = replicas.some(({ oracle, allowedRelease }) =>
      oracle.versions.written > this.#version &&
      (allowedRelease !== this.release || oracle.versions.first > this.#version)
    );
    if (!mayStop) {
      const text = `node ${this.id} stopped as too old at version ${this.#version}`;
      return this.#world.fail(new InvariantViolation("version", text));
    }
    this.#world.coverage.add("members stopped as too old");
    this.crash(true);
    this.release = { version, holdVersion: false };
    this.#world.schedule(1_000, () => this.start());
  }

  #failStart(event: RareEvent): void {
    this.#world.coverage.add(event);
    this.crash(false);
    this.isLost = true;
    this.#handler.diskLost(this);
  }

  /**
   * Crashes the process. `writesSurvive` keeps unsynced state machine writes, as when the OS stays
   * up.
   */
  crash(writesSurvive: boolean): void {
    if (!this.isRunning) return;
    this.#world.log?.(`node ${this.id} crashes`);
    this.isRunning = false;
    this.isUp = false;
    this.incarnation++;
    this.transport = undefined;
    this.#node = undefined;
    this.calls.clear();
    this.#backlog = [];
    if (this.isChanging) {
      this.#world.coverage.add("crashes while a replica is created or destroyed");
    }
    this.#changing.clear();
    for (const replica of this.replicas.values()) replica.crash(writesSurvive);
    this.disk.crash();
    this.#handler.stopped(this);
  }

  /** Suspends the process while virtual time continues. */
  pause(durationUs: number): void {
    if (!this.isUp) return;
    const isPaused = !this.isAwake;
    this.#pausedUntil = Math.max(this.#pausedUntil, this.#world.now + durationUs);
    if (!isPaused) this.#resumeLater();
  }

  /** Stalls the node's state machines for `durationUs`. */
  slowMachines(durationUs: number): void {
    this.#machineSlowUntil = this.#world.now + durationUs;
  }

  /** Calls a method of the node, after any pause. A call gets no response if the process crashes. */
  call<Value>(call: NodeCall<Value>): Outcome<Value> {
    const outcome: Outcome<Value> = { isSettled: false };
    if (!this.isUp) return outcome;
    const { incarnation } = this;
    const { regionId, timeoutMs, signal } = call;
    const world = this.#world;
    const respond = (action: () => void): void => {
      if (this.incarnation !== incarnation) return;
      this.calls.delete(call);
      outcome.isSettled = true;
      try {
        action();
      } catch (error) {
        world.fail(error);
      }
    };
    this.calls.add(call);
    this.#enter(() => {
      world.requestFlush();
      const wasAborted = signal?.aborted === true;
      const checkAborted = (mayHaveTakenEffect: boolean): void => {
        if (!wasAborted) return;
        world.coverage.add("calls aborted before they began");
        if (mayHaveTakenEffect) violated("exactly-once", `${call.name} ignored its aborted signal`);
      };
      call.run(this.#node!, { regionId, timeoutMs, signal }).then(
        (value) =>
          respond(() => {
            checkAborted(true);
            outcome.value = value;
            call.resolve?.(value);
          }),
        (error) =>
          respond(() => {
            if (!(error instanceof RequestError)) throw error;
            checkAborted(error.mayHaveTakenEffect);
            if (error.code === "CANCELLED" && !wasAborted) {
              world.coverage.add("calls aborted in flight");
            }
            outcome.error = error;
            call.reject?.(error);
          }),
      );
    });
    return outcome;
  }

  /** Returns a signal that this process aborts after `delayUs`. */
  abortAfter(delayUs: number): AbortSignal {
    const { incarnation } = this;
    const controller = new AbortController();
    const abort = (): void => controller.abort("aborted by the simulator");
    if (delayUs === 0) abort();
    this.#world.schedule(delayUs, () => {
      if (this.incarnation === incarnation) this.#settle((action) => this.#enter(action), abort);
    });
    return controller.signal;
  }

  #enter(action: () => void): void {
    if (this.#world.now < this.#pausedUntil) return void this.#backlog.push(action);
    action();
  }

  /** Resolves a promise in the simulated process, respecting pauses and crashes. */
  #settle(enter: Enter, resolve: () => void): void {
    enter(() => {
      this.#world.requestFlush();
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

  /** Stops the node, so that it rejects its pending calls, and ends the process. */
  #diskFailed(): void {
    const { incarnation } = this;
    void this.#node?.stop({ handoverMs: 0 });
    this.#world.requestFlush();
    this.#world.soon(() => {
      if (this.incarnation === incarnation) this.crash(true);
    });
  }
}

function violationIn(error: unknown): InvariantViolation | undefined {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof InvariantViolation) return cause;
  }
}
