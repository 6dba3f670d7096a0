/**
 * Opens a node's regions at startup, and creates and destroys them while it runs. See
 * `docs/internals/regions.md` for crash safety.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { checkInteger, ConfigError, type PeerId, RaftError } from "../../raft/mod.ts";
import type { BootstrapCoordinator } from "../bootstrap/coordinator.ts";
import {
  RecoveryError,
  StateMachineError,
  StoppedError,
  StorageFailedError,
  UnknownRegionError,
} from "../contract/errors.ts";
import type { CreateRegionOptions, ReplicaId } from "../contract/options.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import { rejectEnded } from "../event_loop.ts";
import type { MemberMonitor } from "../membership/monitor.ts";
import type { Scheduler } from "../scheduling/scheduler.ts";
import type { SnapshotReceiver } from "../snapshots/receiver.ts";
import type { SnapshotSender } from "../snapshots/sender.ts";
import type { Calls } from "./calls.ts";
import type { LeaderTasks } from "./leader_tasks.ts";
import type { NodeContext } from "./node_context.ts";
import type { NodeMembers } from "./node_members.ts";
import { hostRegion, type HostRegionOptions } from "./open.ts";
import { regionInitOf } from "./recovery.ts";
import type { Region } from "./region.ts";
import {
  type CheckedRegion,
  checkMachine,
  checkPlacement,
  type Placement,
} from "./resolved_options.ts";

/** Regions opened concurrently at startup, so that they share transactions. */
const OPEN_BATCH = 500;

/** Dependencies of `RegionLifecycle`. */
export interface LifecycleDeps extends NodeContext, HostRegionOptions {
  readonly regions: Map<number, Region>;
  readonly members: NodeMembers;
  readonly bootstrap: BootstrapCoordinator;
  readonly calls: Calls;
  readonly monitor: MemberMonitor;
  readonly scheduler: Scheduler;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly tasks: LeaderTasks;
}

/** Owns the regions of a node and their state machines. */
export class RegionLifecycle {
  readonly #deps: LifecycleDeps;
  /** State machines that have not been closed, by region ID. */
  readonly #machines = new Map<number, DurableStateMachine>();
  /** The latest unfinished creation or destruction, by region ID. Never rejects. */
  readonly #changes = new Map<number, Promise<unknown>>();

  constructor(deps: LifecycleDeps) {
    this.#deps = deps;
    for (const { regionId, stateMachine } of deps.checked.regions) {
      this.#machines.set(regionId, stateMachine);
    }
  }

  /**
   * Opens the configured and the stored regions, and deletes what destroyed ones left behind. See
   * `hostRegion` for errors.
   */
  async openAll(isBootstrapped: boolean): Promise<void> {
    const { options: { storage, replicas }, regions, snapshots } = this.#deps;
    const configured = await this.#withoutDestroyed(this.#deps.checked.regions);
    const ids = new Set(configured.map(({ regionId }) => regionId));
    const stored = replicas === undefined ? [] : storage.regionIds().filter((id) => !ids.has(id));
    const sources = [...configured, ...stored];
    for (let start = 0; start < sources.length; start += OPEN_BATCH) {
      const opened = await Promise.allSettled(
        sources.slice(start, start + OPEN_BATCH).map(async (source) => {
          const checked = typeof source === "number"
            ? await this.#openMachine(this.#storedPlacement(source))
            : source;
          return await this.#open(checked, isBootstrapped);
        }),
      );
      for (const result of opened) {
        if (result.status === "rejected") throw result.reason;
        this.#host(result.value);
      }
    }
    // A stored region that the options omit needs its snapshots at a later start.
    const omitted = storage.regionIds().filter((id) => !regions.has(id));
    const listed = await Promise.all(omitted.map((id) => snapshots.list(id)));
    await snapshots.clean([
      ...[...regions.values()].flatMap(({ retention }) => retention?.newest ?? []),
      ...listed.flatMap(({ valid }) => valid),
    ]);
  }

  /** Implements `Node.createRegion`. */
  async create(options: CreateRegionOptions): Promise<void> {
    const { nodeId, options: { replicas, localOnly }, calls, bootstrap, members } = this.#deps;
    if (replicas === undefined) {
      throw new ConfigError("createRegion needs a state machine factory: set the replicas option");
    }
    checkInteger("regionId", options.regionId, 1);
    const placement = checkPlacement(options, nodeId, localOnly);
    if (placement.join && placement.members.every((member) => member.nodeId === nodeId)) {
      throw new ConfigError(`members must list a current member of region ${placement.regionId}`);
    }
    const deadline = calls.deadline(options);
    if (!bootstrap.isComplete && !calls.isStopped) {
      await bootstrap.wait("region creation", deadline, options.signal);
    }
    const addressed = placement.members.map((member) => members.withAddress(member));
    await this.#change(
      placement.regionId,
      () => this.#create({ ...placement, members: addressed }),
    );
  }

  /** Implements `Node.destroyRegion`. If `peerId` is set, destroys only that replica. */
  async destroy(regionId: number, peerId?: PeerId): Promise<void> {
    const { regions, bootstrap, calls, options: { storage } } = this.#deps;
    checkInteger("regionId", regionId, 1);
    if (!bootstrap.isComplete && !calls.isStopped) {
      await bootstrap.wait("region destruction", calls.deadline({}), undefined);
    }
    await this.#change(regionId, async () => {
      const stored = storage.region(regionId)?.peerId;
      if (stored === undefined || stored !== (peerId ?? stored)) return;
      const region = regions.get(regionId);
      if (region !== undefined) return await this.#destroy(region);
      // The replica failed to open, or the options omit it.
      await this.#write(storage.destroyRegion(regionId));
      await this.#purge(regionId);
    });
  }

  /** Waits for unfinished changes, and returns the state machines that remain to be closed. */
  async drain(): Promise<DurableStateMachine[]> {
    await Promise.all(this.#changes.values());
    return [...this.#machines.values()];
  }

  /** Serializes the creation and destruction of a region's replicas. */
  #change(regionId: number, run: () => Promise<void>): Promise<void> {
    const done = Promise.resolve(this.#changes.get(regionId)).then(() => {
      this.#throwIfStopped(false);
      return run();
    });
    const settled = done.catch(() => {}).then(() => {
      if (this.#changes.get(regionId) === settled) this.#changes.delete(regionId);
    });
    this.#changes.set(regionId, settled);
    return done;
  }

  async #create(placement: Placement): Promise<void> {
    const { regions, options: { storage }, members } = this.#deps;
    const { regionId, peerId, join } = placement;
    const existing = storage.region(regionId)?.peerId;
    if (existing !== undefined && existing !== peerId) {
      throw new ConfigError(
        `this node already hosts peer ${existing} of region ${regionId}: destroy it before ` +
          `creating peer ${peerId}`,
      );
    }
    if (regions.has(regionId)) return members.learn(regions.get(regionId)!.peer, placement.members);
    if (this.#isDestroyed(placement)) {
      const destroyed = storage.tombstones().get(regionId);
      throw new ConfigError(
        `peer ${destroyed} of region ${regionId} was destroyed on this node: peerId must be ` +
          `unused and above ${destroyed}: current value is ${peerId}`,
      );
    }
    const init = regionInitOf(placement, true);
    if (existing === undefined) await this.#purge(regionId);
    const checked = await this.#openMachine(placement);
    let region: Region;
    try {
      if (existing === undefined) {
        checkEmpty(checked);
        this.#throwIfStopped(false);
        await this.#write(storage.createRegion(init));
      }
      region = await this.#open(checked, true);
      this.#throwIfStopped(true);
    } catch (error) {
      members.release(regionId);
      await this.#closeMachine(regionId);
      throw error;
    }
    // One member campaigns immediately. Rotating by region ID spreads the leaders over the nodes.
    const voters = init.initial!.confState.voters;
    const campaigns = !join && voters[regionId % voters.length] === peerId;
    if (this.#host(region) && campaigns) region.inbox.push({ type: "campaign" });
  }

  async #destroy(region: Region): Promise<void> {
    const { regionId, peerId } = region;
    this.#release(region);
    await region.idle;
    await this.#write(this.#deps.options.storage.destroyRegion(regionId));
    this.#deps.logger.info(`region ${regionId} peer ${peerId}: was destroyed`);
    await region.removeSnapshots();
    await this.#closeMachine(regionId);
    await this.#deleteData({ regionId, peerId });
  }

  /** Stops a region and removes it from all components. */
  #release(region: Region): void {
    const { regions, directory, members, scheduler, calls } = this.#deps;
    const { regionId, peer } = region;
    const mayHaveLed = peer.state === "leader" || peer.leader === 0;
    if (mayHaveLed && !peer.isRemoved(peer.id)) {
      for (const to of directory.peers(regionId)) {
        scheduler.wakeRemote(region, to, directory.nodeOf(regionId, to));
      }
    }
    regions.delete(regionId);
    scheduler.remove(region);
    rejectEnded(region.destroy(calls.now()));
    const { tasks, transfers, sender, receiver, monitor, notifier } = this.#deps;
    transfers.cancel(regionId, new UnknownRegionError(regionId, true));
    for (const component of [tasks, sender, receiver, monitor, notifier, members]) {
      component.release(regionId);
    }
  }

  /** Skips configured replicas that were destroyed, and completes interrupted destructions. */
  async #withoutDestroyed(configured: readonly CheckedRegion[]): Promise<CheckedRegion[]> {
    const { options: { storage }, notifier } = this.#deps;
    for (const { regionId, peerId } of configured.filter((region) => this.#isDestroyed(region))) {
      const text = `peer ${peerId} of region ${regionId} was destroyed: remove it from the options`;
      notifier.warnOnce(`destroyed ${regionId}`, text);
      await this.#closeMachine(regionId);
    }
    for (const [regionId, peerId] of storage.tombstones()) {
      if (storage.region(regionId) === undefined) await this.#deleteData({ regionId, peerId });
    }
    return configured.filter((region) => !this.#isDestroyed(region));
  }

  #isDestroyed({ regionId, peerId }: ReplicaId): boolean {
    return peerId <= (this.#deps.options.storage.tombstones().get(regionId) ?? 0);
  }

  /** Describes a stored region. The addresses in the node's options override the stored ones. */
  #storedPlacement(regionId: number): Placement {
    const { options: { storage }, members } = this.#deps;
    const log = storage.region(regionId)!;
    const known = log.members().records
      .map(({ peerId, nodeId }) => members.withAddress({ peerId, nodeId }));
    return { regionId, peerId: log.peerId, members: known, join: true };
  }

  async #openMachine(placement: Placement): Promise<CheckedRegion> {
    const { regionId, peerId } = placement;
    const machine = checkMachine(await this.#deps.options.replicas!.open({ regionId, peerId }));
    this.#machines.set(regionId, machine.stateMachine);
    return { ...placement, ...machine };
  }

  #open(checked: CheckedRegion, isBootstrapped: boolean): Promise<Region> {
    this.#deps.members.configure(checked.regionId, checked.members);
    return hostRegion(checked, isBootstrapped, this.#deps);
  }

  /** Adds a region, replacing its placeholder. Returns the result of `Scheduler.add`. */
  #host(region: Region): boolean {
    const { regions, members, scheduler } = this.#deps;
    const placeholder = regions.get(region.regionId);
    if (placeholder !== undefined) scheduler.remove(placeholder);
    regions.set(region.regionId, region);
    members.refresh(region.peer);
    return scheduler.add(region);
  }

  async #closeMachine(regionId: number): Promise<void> {
    const machine = this.#machines.get(regionId);
    this.#machines.delete(regionId);
    try {
      await machine?.close?.();
    } catch (error) {
      this.#deps.logger.warn(`failed to close the state machine of region ${regionId}: ${error}`);
    }
  }

  /** Deletes what a destroyed replica left behind, which a successor could mistake for its own. */
  async #purge(regionId: number): Promise<void> {
    const peerId = this.#deps.options.storage.tombstones().get(regionId);
    if (peerId === undefined) return;
    await this.#deps.snapshots.purge(regionId);
    await this.#deleteData({ regionId, peerId });
  }

  async #deleteData(replica: ReplicaId): Promise<void> {
    try {
      await this.#deps.options.replicas?.destroy?.(replica);
    } catch (cause) {
      throw new StateMachineError(
        `cannot delete the data of destroyed region ${replica.regionId}: ${errorMessage(cause)}; ` +
          "the next start will retry",
        { cause },
      );
    }
  }

  /** Waits for a storage write, and stops the node if the disk failed. */
  async #write(write: Promise<unknown>): Promise<void> {
    try {
      await write;
    } catch (cause) {
      const error = cause instanceof RaftError
        ? cause
        : new StorageFailedError(`the storage failed: ${errorMessage(cause)}`, { cause });
      if (error.code !== "STORAGE_LIMIT" && error.code !== "STORAGE_OPTION") this.#deps.fail(error);
      throw error;
    }
  }

  #throwIfStopped(mayHaveTakenEffect: boolean): void {
    if (this.#deps.calls.isStopped) throw new StoppedError(mayHaveTakenEffect);
  }
}

/** Throws unless the state machine of a new replica is empty. */
function checkEmpty({ regionId, stateMachine }: CheckedRegion): void {
  const lastApplied = stateMachine.lastApplied();
  if (lastApplied === 0) return;
  throw new RecoveryError(
    `the state machine of new region ${regionId} must be empty, but it has applied index ` +
      `${lastApplied}: delete the data of earlier replicas in \`replicas.destroy\``,
  );
}
