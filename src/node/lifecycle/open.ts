/**
 * Recovers or creates a region and builds its peer. Until bootstrap completes, the peer is an
 * inactive placeholder.
 *
 * @module
 */

import { LIBRARY_VERSION } from "../../base/library_version.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { CheckedRegion } from "../context/resolved_options.ts";
import { frozenTimeProblem } from "../common/cluster_clock.ts";
import { EPOCH_BOUND } from "../common/integers.ts";
import type { NodeLiveness } from "../contract/peer_options.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import { Random } from "../common/random.ts";
import { fingerprintOf } from "../bootstrap/codec.ts";
import type { BootstrapRecord } from "../bootstrap/protocol.ts";
import { formatOf } from "../bootstrap/initial_state.ts";
import { diskNumber } from "../lost_state/marks.ts";
import { ApplyTrace } from "../region/apply_trace.ts";
import { ChangeFeed } from "../region/change_feed.ts";
import { agreedVersions, checkSupported } from "../common/versions.ts";
import { MemoryMachine } from "../region/memory_machine.ts";
import {
  finishInstallation,
  openRegion,
  recoverLastApplied,
  recoverMemory,
  regionInitOf,
} from "../region/recovery.ts";
import { PROBE_FEATURE } from "../peer/leadership/probe.ts";
import { Region } from "../region/region.ts";
import { SessionMachine } from "../sessions/machine.ts";
import { SnapshotFailures } from "../snapshots/failures.ts";
import { placeholderLog } from "./initial_log.ts";

/** Dependencies for opening a region. */
export interface HostRegionOptions extends NodeContext {
  readonly bootstrap: { readonly report: BootstrapRecord };
  readonly eventLoop: { readonly wake: (region: Region) => void };
  readonly scheduler: {
    readonly liveness: NodeLiveness | undefined;
    skipsHeartbeat(regionId: number, count: number): boolean;
    readonly trials: { isHeldBy(regionId: number): boolean };
  };
  readonly divergence: { readonly changed: (region: Region, isUrgent: boolean) => void };
}

/**
 * Opens a region on its storage or, before bootstrap, on a read-only placeholder log.
 *
 * @throws RecoveryError, StateMachineError, SnapshotStoreError or StorageError; see `recovery.ts`.
 * @throws VersionError if this node is too old for the region.
 * @throws ConfigError if a Raft option is invalid.
 */
export async function hostRegion(
  region: CheckedRegion,
  isBootstrapped: boolean,
  deps: HostRegionOptions,
): Promise<Region> {
  const { options, checked, directory, snapshots, markers, eventLoop: { wake }, fail } = deps;
  const { regionId, peerId, stateMachine, commands } = region;
  const storage = isBootstrapped
    ? await openRegion(options.storage, region)
    : options.storage.region(regionId) ?? placeholderLog(regionInitOf(region));
  const logger = deps.names.logger(regionId);
  const appliedBefore = stateMachine.lastApplied();
  const types = stateMachine instanceof MemoryMachine && stateMachine.types;
  const versions = {
    version: options.version ?? 0,
    libraryVersion: LIBRARY_VERSION,
    build: stateMachine.release?.build ?? "",
    compatibleBuilds: stateMachine.release?.compatibleBuilds ?? [],
    isHeld: options.holdVersion ?? false,
    ...(types && { handlers: { types: [...types] } }),
  };
  // Check before recovery, or the state machine could misread a snapshot that a newer version
  // wrote.
  checkSupported(versions, storage.members());
  const memory = stateMachine instanceof MemoryMachine
    ? await recoverMemory(storage, stateMachine, snapshots, logger)
    : undefined;
  const lastApplied = memory?.lastApplied ??
    (await finishInstallation(storage, stateMachine, snapshots, logger)
      ? recoverLastApplied(storage, stateMachine)
      : 0);
  const failures = new SnapshotFailures(checked.clock, "take a snapshot");
  const receiveFailures = new SnapshotFailures(checked.clock, "install a snapshot");
  const sessions = stateMachine.resultCodec &&
    new SessionMachine(stateMachine, options.sessionClockMs, checked.sessionLimits);
  // Readers may have opened the placeholder's feed before bootstrap. With a new feed, they would
  // never see a change.
  const feed = deps.regions.get(regionId)?.feed ?? new ChangeFeed(stateMachine, commands);
  if (stateMachine.lastApplied() !== appliedBefore) feed.restored();
  if (stateMachine instanceof MemoryMachine) {
    stateMachine.feed = feed;
    stateMachine.agreedAt = (index) => agreedVersions(peer.members, index);
  }
  const machine: DurableStateMachine = stateMachine;
  const trace = markers && new ApplyTrace({ markers, storage, machine, logger });
  const random = new Random((checked.seed + regionId) % Number.MAX_SAFE_INTEGER);
  const voterNodes = (): number[] => {
    const { voters, votersOutgoing } = peer.status();
    return [...voters, ...votersOutgoing].map((id) => directory.routeTo(regionId, id));
  };
  const wallMs = (): number => {
    const lastTimeMs = peer.lacksState ? 0 : stateMachine.lastTimeMs?.() ?? 0;
    const timeMs = deps.clusterClock.timeMs(voterNodes, lastTimeMs);
    const problem = peer.establishedTerm !== 0 && frozenTimeProblem(lastTimeMs, timeMs);
    if (problem) deps.notifier.warnOnce(`time ${regionId}`, problem, regionId);
    return timeMs;
  };
  const peer = checked.createPeer({
    id: peerId,
    nodeId: checked.nodeId,
    regionId,
    storage,
    lastApplied,
    versions,
    disk: diskNumber(deps.bootstrap.report.disk),
    epoch: checked.entropy() % EPOCH_BOUND,
    random: (bound) => random.below(bound),
    electionTick: options.electionTick,
    heartbeatTick: options.heartbeatTick,
    tickMs: checked.tickMs,
    leaderPriority: options.leaderPriority,
    isStopping: () => deps.accepted.isDraining,
    hasTrialSlot: () => deps.scheduler.trials.isHeldBy(regionId),
    skipsHeartbeat: (count) => deps.scheduler.skipsHeartbeat(regionId, count),
    relaysProbes: (peer) =>
      deps.transport.featuresOf(directory.routeTo(regionId, peer))?.includes(PROBE_FEATURE) ??
        false,
    servesSessions: sessions !== undefined,
    appliesAlone: (bytes, index) =>
      trace?.isSuspect(index) || (bytes.length > 0 && (machine.appliesAlone?.(bytes) ?? false)),
    isWatched: () => feed.hasReaders || (stateMachine.isWatched?.() ?? false),
    isSnapshotFailing: () => failures.isBackingOff || receiveFailures.isBackingOff,
    wallMs,
    limits: options.limits,
    nodeOf: (peer) => directory.routeTo(regionId, peer),
    linkTo: (peer) => deps.transport.linkStatus?.(directory.routeTo(regionId, peer)),
    liveness: deps.scheduler.liveness,
    describe: deps.names.describer(regionId),
    logger,
  });
  const { compaction, clock } = checked;
  return new Region({
    peer,
    storage,
    stateMachine,
    sessions,
    feed,
    trace,
    memory,
    electionTimeoutMs: checked.electionTick * checked.tickMs,
    snapshots,
    snapshotFailures: failures,
    receiveFailures,
    commands,
    compaction,
    logger,
    clock,
    describeBackup: () => ({
      clusterId: options.storage.identity.cluster,
      format: formatOf(stateMachine),
      hasSessions: sessions?.wasUsed ?? false,
      fingerprint: fingerprintOf(deps.bootstrap.report),
      removedNames: peer.members.removedNames,
    }),
    digestFormat: stateMachine.digestFormat ?? `version ${options.version ?? 0}`,
    compare: deps.divergence.changed,
    wake,
    fail,
  });
}
