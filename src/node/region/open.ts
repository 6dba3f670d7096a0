/**
 * How a region of a node starts: it is recovered from the storage, or created, and gets a peer. Until the
 * cluster is founded, peers that do nothing stand in.
 *
 * @module
 */

import type { Logger, RaftError } from "../../raft/mod.ts";
import type { CheckedNodeOptions, CheckedRegion } from "./resolved_options.ts";
import type { Directory } from "../common/peer_directory.ts";
import { EPOCH_BOUND } from "../common/integers.ts";
import type { NodeOptions } from "../contract/options.ts";
import { Peer } from "../peer/peer.ts";
import { Random } from "../common/random.ts";
import { MemoryMachine } from "./memory_machine.ts";
import {
  bootstrapOf,
  finishInstallation,
  openRegion,
  recoverLastApplied,
  recoverMemory,
} from "./recovery.ts";
import { Region } from "./region.ts";
import { SessionMachine } from "../sessions/machine.ts";
import { KeptSnapshots } from "../snapshots/retention.ts";
import type { SnapshotStore } from "../snapshots/store.ts";
import { untouchedLog } from "./initial_log.ts";

/** What a region is opened with. */
interface RegionOpening {
  readonly options: NodeOptions;
  readonly checked: CheckedNodeOptions;
  readonly directory: Directory;
  readonly snapshots: SnapshotStore;
  readonly wake: () => void;
  readonly fail: (error: RaftError) => void;
}

/**
 * Opens a region with everything it needs to run: on the disk once the cluster is founded, and before
 * as what it will begin as.
 *
 * @throws RecoveryError, StateMachineError, SnapshotStoreError, StorageError as `recovery.ts` says;
 *   ConfigError when an option of the core is invalid.
 */
export async function hostRegion(
  region: CheckedRegion,
  isBootstrapped: boolean,
  opening: RegionOpening,
): Promise<Region> {
  const { options, checked, directory, snapshots, wake, fail } = opening;
  const { regionId, peerId, stateMachine, commands } = region;
  const storage = isBootstrapped
    ? await openRegion(options.storage, region)
    : options.storage.region(regionId) ?? untouchedLog(bootstrapOf(region));
  const logger: Logger = checked.logger;
  const memory = stateMachine instanceof MemoryMachine
    ? await recoverMemory(storage, stateMachine, snapshots, logger)
    : await finishInstallation(storage, stateMachine, snapshots, logger);
  const { resultCodec } = stateMachine;
  const sessions = resultCodec && new SessionMachine(stateMachine, {
    resultCodec,
    clockMs: options.sessionClockMs,
    limits: checked.sessionLimits,
  });
  const random = new Random((checked.seed + regionId) % Number.MAX_SAFE_INTEGER);
  const peer = new Peer({
    id: peerId,
    nodeId: checked.nodeId,
    regionId,
    storage,
    lastApplied: memory?.lastApplied ?? recoverLastApplied(storage, stateMachine),
    epoch: checked.entropy() % EPOCH_BOUND,
    random: (bound) => random.below(bound),
    electionTick: options.electionTick,
    heartbeatTick: options.heartbeatTick,
    servesSessions: sessions !== undefined,
    isWatched: () => stateMachine.isWatched?.() ?? false,
    limits: options.limits,
    nodeOf: (peer) => directory.nodeOf(regionId, peer),
    logger,
  });
  const { compaction, clock } = checked;
  const describe = (index: number) => peer.snapshotMetadata(index);
  const kept = memory &&
    new KeptSnapshots({
      regionId,
      store: snapshots,
      machine: stateMachine,
      describe,
      logger,
      ...memory,
    });
  return new Region({
    peer,
    storage,
    stateMachine,
    sessions,
    kept,
    commands,
    compaction,
    logger,
    clock,
    wake,
    fail,
  });
}
