/**
 * Opens a node's regions at startup, and creates and destroys them while it runs. See
 * `docs/contributing/regions.md` for crash safety.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { checkInteger, ConfigError, type PeerId, RaftError } from "../../raft/mod.ts";
import { cancellable, throwIfCancelled } from "../common/cancellation.ts";
import { BackupError } from "../../storage/backup_error.ts";
import type { OpenBackup } from "../../storage/backup_format.ts";
import { finishSeeding, seedRegion } from "./seed.ts";
import { describeMachine, formatOf } from "../bootstrap/initial_state.ts";
import type { BootstrapCoordinator } from "../bootstrap/coordinator.ts";
import {
  RecoveryError,
  StateMachineError,
  StoppedError,
  storageFailure,
  UnknownRegionError,
} from "../contract/errors.ts";
import type { CreateRegionOptions, ReplicaId } from "../contract/options.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { DivergenceMonitor } from "../requests/divergence_monitor.ts";
import { rejectEnded } from "../event_loop.ts";
import type { Scheduler } from "../scheduling/scheduler.ts";
import type { SnapshotReceiver } from "../snapshots/receiver.ts";
import type { SnapshotSender } from "../snapshots/sender.ts";
import type { Calls } from "../requests/calls.ts";
import type { LeaderTasks } from "../requests/leader_tasks.ts";
import { hostRegion, type HostRegionOptions } from "./open.ts";
import { type Placement, regionInitOf } from "../region/recovery.ts";
import type { Region } from "../region/region.ts";
import {
  type CheckedMachine,
  type CheckedRegion,
  checkMachine,
  checkPlacement,
} from "../context/resolved_options.ts";
import type { NodeStorage } from "../../storage/contract.ts";

/** Regions opened concurrently at startup, so that they share transactions. */
const OPEN_BATCH = 500;

/** Dependencies of `RegionLifecycle`. */
export interface LifecycleDeps extends HostRegionOptions {
  readonly bootstrap: BootstrapCoordinator;
  readonly calls: Calls;
  readonly scheduler: Scheduler;
  readonly divergence: DivergenceMonitor;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly tasks: LeaderTasks;
}

/** Owns the regions of a node and their state machines. */
export class RegionLifecycle {
  /** Stored replicas that failed to open, with the error, by region ID. */
  readonly failures = new Map<number, Error>();
  readonly #deps: LifecycleDeps;
  /** State machines that have not been closed, by region ID. */
  readonly #machines = new Map<number, CheckedMachine>();
  /** The latest unfinished creation or destruction, by region ID. Never rejects. */
  readonly #changes = new Map<number, Promise<unknown>>();

  constructor(deps: LifecycleDeps) {
    this.#deps = deps;
    for (const region of deps.checked.regions) this.#machines.set(region.regionId, region);
  }

  /**
   * Opens the configured and the stored regions, and deletes what destroyed ones left behind. A
   * stored region that fails to open is added to `failures`. See `hostRegion` for other errors.
   */
  async openAll(isBootstrapped: boolean): Promise<void> {
    const { options: { storage, replicas }, regions, snapshots } = this.#deps;
    const configured = await this.#withoutDestroyed(this.#deps.checked.regions);
    const ids = new Set(configured.map(({ regionId }) => regionId));
    const stored = replicas === undefined
      ? []
      : storage.regionIds().filter((id) => !ids.has(id) && !this.failures.has(id));
    const sources = [...configured, ...stored];
    for (let start = 0; start < sources.length; start += OPEN_BATCH) {
      const batch = sources.slice(start, start + OPEN_BATCH);
      const opened = await Promise.allSettled(
        batch.map(async (source) =>
          typeof source === "number"
            ? await this.#openStored(this.#storedPlacement(source), isBootstrapped)
            : await this.#open(source, isBootstrapped)
        ),
      );
      for (const [position, result] of opened.entries()) {
        const source = batch[position];
        if (result.status === "fulfilled") this.#host(result.value);
        else if (typeof source !== "number" || !this.failures.has(source)) throw result.reason;
      }
    }
    // A replica that is not open, or could not restore its state, names no snapshot to keep.
    // Cleaning its region could delete the only copy of its state.
    await snapshots.clean(
      [...regions.values()].flatMap(({ retention }) => retention?.newest ?? []),
      new Set(storage.regionIds().filter((id) => regions.get(id)?.peer.lacksState ?? true)),
    );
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
    // Initial members cannot compare their backups, and different ones would diverge silently.
    if (options.backup !== undefined && (placement.join || placement.members.length !== 1)) {
      throw new ConfigError(
        `members must list only this node to restore region ${placement.regionId}: ` +
          "add the other replicas afterwards, with join and addLearner",
      );
    }
    const deadline = calls.deadline(options);
    if (!bootstrap.isComplete && !this.#deps.shutdown.hasBegun) {
      await bootstrap.wait("region creation", deadline, options.signal);
    }
    const addressed = placement.members.map((member) => members.withAddress(member));
    let hasBegun = false;
    const created = this.#change(placement.regionId, () => {
      throwIfCancelled("region creation", options.signal);
      hasBegun = true;
      return this.#create({ ...placement, members: addressed }, options.backup);
    });
    await cancellable("region creation", created, options.signal, () => hasBegun);
  }

  /** Implements `Node.destroyRegion`. If `peerId` is set, destroys only that replica. */
  async destroy(regionId: number, peerId?: PeerId): Promise<void> {
    const { regions, bootstrap, calls, options: { storage } } = this.#deps;
    checkInteger("regionId", regionId, 1);
    if (!bootstrap.isComplete && !this.#deps.shutdown.hasBegun) {
      await bootstrap.wait("region destruction", calls.deadline({}), undefined);
    }
    await this.#change(regionId, async () => {
      const stored = storage.region(regionId)?.peerId;
      if (peerId !== undefined && peerId !== stored) return;
      const region = regions.get(regionId);
      if (region !== undefined) return await this.#destroy(region);
      // The replica failed to open, the options omit it, or an earlier call left data behind.
      if (stored !== undefined) await this.#write(storage.destroyRegion(regionId));
      this.failures.delete(regionId);
      await this.#purge(regionId);
    });
  }

  /** Waits for unfinished changes, and returns the state machines that remain to be closed. */
  async drain(): Promise<DurableStateMachine[]> {
    await Promise.all(this.#changes.values());
    return [...this.#machines.values()].map(({ stateMachine }) => stateMachine);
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

  async #create(placement: Placement, backup: string | undefined): Promise<void> {
    const { regions, options: { storage }, members } = this.#deps;
    const { regionId, peerId, join } = placement;
    const existing = storage.region(regionId)?.peerId;
    if (existing === undefined) {
      const seed = backup === undefined ? undefined : await openBackup(storage, backup);
      await this.#store(placement, seed);
      const region = await this.#openWhileRunning(placement);
      if (this.#host(region) && !join) region.considerCampaign({ kind: "created" });
      return;
    }
    if (backup !== undefined) {
      throw new ConfigError(
        `cannot restore region ${regionId}, because this node hosts its peer ${existing}: ` +
          "destroy the region on all members first, or restore under another regionId",
      );
    }
    const peer = regions.get(regionId)?.peer;
    if (peer?.isRemoved(existing)) {
      throw new ConfigError(
        `peer ${existing} of region ${regionId} was removed, and this node is about to destroy ` +
          `it: retry afterwards, with an unused peerId above ${existing}`,
      );
    }
    if (existing !== peerId) {
      throw new ConfigError(
        `this node already hosts peer ${existing} of region ${regionId}: destroy it before ` +
          `creating peer ${peerId}`,
      );
    }
    if (peer !== undefined) members.learn(peer, placement.members);
    else this.#host(await this.#openWhileRunning(this.#storedPlacement(regionId)));
  }

  /** Opens the state machine of a new replica, and stores the replica. */
  async #store(placement: Placement, backup: OpenBackup | undefined): Promise<void> {
    const { options: { storage }, snapshots } = this.#deps;
    const { regionId, peerId } = placement;
    if (this.#isDestroyed(placement)) {
      const destroyed = storage.tombstones().get(regionId);
      throw new ConfigError(
        `peer ${destroyed} of region ${regionId} was destroyed on this node: peerId must be ` +
          `unused and above ${destroyed}: current value is ${peerId}`,
      );
    }
    const init = regionInitOf(placement, true);
    await this.#purge(regionId);
    try {
      const checked = await this.#openMachine(placement);
      checkEmpty(checked);
      if (backup !== undefined) checkRestorable(checked, backup);
      this.#throwIfStopped(false);
      if (backup === undefined) await this.#write(storage.createRegion(init));
      else await seedRegion({ storage, snapshots }, init, backup, (write) => this.#write(write));
    } catch (error) {
      await this.#closeMachine(regionId);
      throw error;
    }
  }

  /** Opens a stored replica on a running node, and stops the node if the disk fails. */
  async #openWhileRunning(placement: Placement): Promise<Region> {
    const { regionId } = placement;
    this.failures.delete(regionId);
    const region = await this.#openStored(placement, true).catch((error) => {
      if (!this.failures.has(regionId)) this.#deps.fail(error);
      throw error;
    });
    this.#throwIfStopped(true);
    return region;
  }

  /** Opens a stored replica. Any error except that of the shared storage is added to `failures`. */
  async #openStored(placement: Placement, isBootstrapped: boolean): Promise<Region> {
    const { regionId } = placement;
    let checked: CheckedRegion | undefined;
    try {
      checked = await this.#openMachine(placement);
      const log = this.#deps.options.storage.region(regionId)!;
      await finishSeeding(log, checked.stateMachine.resultCodec !== undefined);
      return await this.#open(checked, isBootstrapped);
    } catch (error) {
      const isStorageError = error instanceof RaftError && error.code.startsWith("STORAGE_");
      if (checked !== undefined && isStorageError) throw error;
      const failure = error instanceof Error ? error : new Error(errorMessage(error));
      this.failures.set(regionId, failure);
      this.#deps.names.logger(regionId).error(
        `failed to open, and keeps its data: ` +
          `${failure.message}; to retry, repeat createRegion or restart the node`,
      );
      this.#deps.regions.get(regionId)?.feed.stop(new UnknownRegionError(regionId));
      this.#remove(regionId);
      this.#deps.members.release(regionId);
      await this.#closeMachine(regionId);
      throw error;
    }
  }

  async #destroy(region: Region): Promise<void> {
    const { regionId, peerId } = region;
    this.#release(region);
    await region.idle;
    await this.#write(this.#deps.options.storage.destroyRegion(regionId));
    this.#deps.names.logger(regionId).info(`${region.peer.describe("peer", peerId)} was destroyed`);
    await region.removeSnapshots();
    await this.#closeMachine(regionId);
    await this.#deleteData({ regionId, peerId });
  }

  /** Stops a region and removes it from all components. */
  #release(region: Region): void {
    const { directory, members, scheduler } = this.#deps;
    const { regionId, peer } = region;
    const mayHaveLed = peer.state === "leader" || peer.leader === 0;
    if (mayHaveLed && !peer.isRemoved(peer.id)) {
      for (const to of directory.peers(regionId)) {
        scheduler.wakeRemote(region, to, directory.nodeOf(regionId, to));
      }
    }
    this.#remove(regionId);
    region.feed.stop(new UnknownRegionError(region.regionId));
    const { tasks, transfers, sender, receiver, notifier } = this.#deps;
    const destroyed = () => new UnknownRegionError(regionId, true);
    transfers.settle((call) => call.regionId === regionId, destroyed);
    for (const component of [tasks, sender, receiver, notifier, members]) {
      component.release(regionId);
    }
  }

  /** Skips configured replicas that were destroyed, and completes interrupted destructions. */
  async #withoutDestroyed(configured: readonly CheckedRegion[]): Promise<CheckedRegion[]> {
    const { options: { storage }, notifier, logger } = this.#deps;
    for (const { regionId, peerId } of configured.filter((region) => this.#isDestroyed(region))) {
      const text = `${this.#deps.describe("peer", peerId)}${this.#deps.names.ofRegion(regionId)} ` +
        "was destroyed: remove it from the options";
      notifier.warnOnce(`destroyed ${regionId}`, text);
      await this.#closeMachine(regionId);
    }
    for (const [regionId, peerId] of storage.tombstones()) {
      if (storage.region(regionId) !== undefined) continue;
      await this.#deleteData({ regionId, peerId }).catch((error) => logger.error(error.message));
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

  /** Opens a replica's state machine, unless it is open already. */
  async #openMachine(placement: Placement): Promise<CheckedRegion> {
    const { regionId, peerId } = placement;
    if (!this.#machines.has(regionId)) {
      const opened = await this.#deps.options.replicas!.open({ regionId, peerId });
      try {
        this.#machines.set(regionId, checkMachine(opened));
      } catch (error) {
        await Promise.allSettled([Promise.resolve().then(() => opened.machine.close?.())]);
        throw error;
      }
    }
    const { stateMachine, commands } = this.#machines.get(regionId)!;
    return { ...placement, stateMachine, commands };
  }

  async #open(checked: CheckedRegion, isBootstrapped: boolean): Promise<Region> {
    this.#deps.members.configure(checked.regionId, checked.members);
    const region = await hostRegion(checked, isBootstrapped, this.#deps);
    this.#recordMachine(checked);
    return region;
  }

  /** Records a replica's state machine for offline verification, which nothing waits for. */
  #recordMachine(checked: CheckedRegion): void {
    const { options: { storage, replicas }, checked: { regions } } = this.#deps;
    const directory = storage.directory?.path;
    // The bootstrap record describes the state machine of a single-region node.
    if (directory === undefined || (replicas === undefined && regions.length === 1)) return;
    const log = storage.region(checked.regionId);
    const machine = describeMachine([checked], directory, false);
    if (log === undefined || JSON.stringify(log.facts().machine) === JSON.stringify(machine)) {
      return;
    }
    // `#write` stops the node if it fails. Nothing awaits the promise, so its rejection would
    // otherwise be unhandled.
    this.#write(log.append({ facts: { machine } })).catch(() => {});
  }

  /** Adds a region, replacing its placeholder. Returns the result of `Scheduler.add`. */
  #host(region: Region): boolean {
    const { regions, members, scheduler } = this.#deps;
    this.#remove(region.regionId);
    regions.set(region.regionId, region);
    members.refresh(region.peer);
    this.#deps.divergence.changed(region, false);
    return scheduler.add(region);
  }

  /** Stops and removes a region, or the placeholder that stood in until bootstrap, if there is one. */
  #remove(regionId: number): void {
    const { regions, scheduler, divergence, clock } = this.#deps;
    const region = regions.get(regionId);
    if (region === undefined) return;
    regions.delete(regionId);
    scheduler.remove(region);
    divergence.release(region);
    // Stop the region too, or an event in its inbox would schedule it again after its removal.
    rejectEnded(region.destroy(clock.now()));
  }

  async #closeMachine(regionId: number): Promise<void> {
    const machine = this.#machines.get(regionId);
    this.#machines.delete(regionId);
    try {
      await machine?.stateMachine.close?.();
    } catch (error) {
      this.#deps.logger.warn(
        `failed to close the state machine${this.#deps.names.ofRegion(regionId)}: ${String(error)}`,
      );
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
          "the next start will retry, as will destroyRegion",
        { cause },
      );
    }
  }

  /** Waits for a storage write, and stops the node if the disk failed. */
  async #write(write: Promise<unknown>): Promise<void> {
    try {
      await write;
    } catch (cause) {
      const error = storageFailure(cause);
      if (error.code !== "STORAGE_LIMIT" && error.code !== "STORAGE_OPTION") this.#deps.fail(error);
      throw error;
    }
  }

  #throwIfStopped(mayHaveTakenEffect: boolean): void {
    if (this.#deps.shutdown.hasBegun) throw new StoppedError(mayHaveTakenEffect);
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

/** Throws unless a state machine can load a backup. */
function checkRestorable({ regionId, stateMachine }: CheckedRegion, backup: OpenBackup): void {
  const format = formatOf(stateMachine);
  const problem = format !== backup.format
    ? `the backup has format "${backup.format}", but the state machine has format "${format}"`
    : backup.hasSessions && stateMachine.resultCodec === undefined
    ? "the backup has client sessions, but the state machine has no result codec"
    : undefined;
  if (problem === undefined) return;
  throw new BackupError("BACKUP", `cannot restore region ${regionId}: ${problem}`);
}

function openBackup({ directory }: NodeStorage, file: string): Promise<OpenBackup> {
  if (directory !== undefined) return directory.openBackup(file);
  throw new ConfigError(`cannot restore ${file} without a data directory: set storage.directory`);
}
