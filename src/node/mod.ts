/**
 * The Raft runtime. `Node` replicates an application's `StateMachine` over any storage and
 * transport.
 *
 * The parts, from the top down. Each imports only those below it, which the import check enforces.
 *
 * | Part | Purpose |
 * |---|---|
 * | `node.ts` | The public methods |
 * | `assembly.ts` | Creates, ticks and stops the components |
 * | `lifecycle/` | Opens, creates and destroys regions |
 * | `routing.ts` | Dispatches what the transport receives |
 * | `event_loop.ts` | Steps the regions in batches and executes their effects |
 * | `join/` | Discovery and admission of named members |
 * | `requests/` | Proposals, reads, sessions, backups, replica checks and leader tasks |
 * | `scheduling/` | Ticks, quiescence and election pacing |
 * | `membership/` | Forwards and monitors membership changes and upgrades |
 * | `bootstrap/` | Agreement of the initial members |
 * | `context/` | The options and state that all components share |
 * | `region/` | One replica with its storage and state machine |
 * | `divergence/` | Compares and rebuilds a replica's state |
 * | `log_compaction/` | When and how far to compact |
 * | `snapshots/` | Sends, receives and retains snapshots |
 * | `peer/` | Drives the Raft core, without I/O |
 * | `lost_state/` | Recognizes wiped and outdated disks |
 * | `sessions/` | The replicated session table |
 * | `common/` | Shared encodings and helpers |
 * | `contract/` | Options, events, errors and status |
 *
 * The public entry point, `src/api/node.ts`, documents its use.
 *
 * @module
 */

export * from "../storage/backup_error.ts";
export type { Change, ChangesOptions } from "./contract/changes.ts";
export * from "./contract/clock.ts";
export * from "./contract/errors.ts";
export * from "./contract/events.ts";
export type * from "./contract/leader_task.ts";
export { CodecWithErrors, decodeCommand, toApplyError } from "./common/apply_errors.ts";
export { timeOf } from "./common/envelope.ts";
export { checkApplicationVersion } from "./common/versions.ts";
export { carriesCommand } from "./peer/apply_queue.ts";
export { EPOCH_BOUND } from "./common/integers.ts";
export * from "./bootstrap/protocol.ts";
export {
  decodeBootstrapRecord,
  fingerprintOf,
  IMPORT_ORIGIN,
  recordedMachine,
  recordedNodes,
  soleBootstrap,
  withLostNodes,
} from "./bootstrap/codec.ts";
export { checkLimits, type CompactionOptions, type PeerLimits } from "./contract/limits.ts";
export { PROMOTION_LAG_MAX } from "./peer/member_changes.ts";
export { MemoryMachine } from "./region/memory_machine.ts";
export { Node } from "./node.ts";
export * from "./contract/observer.ts";
export * from "./contract/options.ts";
export { Random, unpredictableSeed } from "./common/random.ts";
export { ClientSession } from "./requests/client_session.ts";
export * from "./sessions/limits.ts";
export * from "./sessions/machine.ts";
export type { SessionCommand, SessionKey } from "./sessions/operation.ts";
export { SequenceNumbers } from "./sessions/sequence_numbers.ts";
export * from "./contract/handlers.ts";
export { json } from "./contract/json.ts";
export * from "./contract/state_machine.ts";
export {
  type Divergence,
  type NodeStatus,
  type NodeSummary,
  PeerCounters,
  type PeerStatus,
  type ReplicaCheck,
  type SessionStatus,
  type UpgradeBlocker,
} from "./contract/status.ts";
export { throwIfCancelled } from "./common/cancellation.ts";
export { afterChange } from "./common/member_list.ts";
export { requestInit } from "./join/init.ts";
export {
  findPlacement,
  holdsMember,
  holdsSuperseded,
  initialPlacement,
  isStoredAs,
  type NamedReplica,
  type Placement,
  type PlacementOptions,
  type StoredMember,
  storedPlacement,
} from "./join/placement.ts";
export { namedMembers } from "./join/named_members.ts";
export { checkMemberAddresses } from "./context/resolved_options.ts";
export { isName, NAME_LENGTH_MAX } from "../base/member_name.ts";
export { SnapshotStoreError } from "../storage/snapshot_store.ts";
export { INITIAL_INDEX, INITIAL_TERM } from "./common/initial_position.ts";
export { inRootContext } from "./common/async_context.ts";
export type { LocalReplica } from "./requests/local_replica.ts";
export { PartialFailure } from "./divergence/outcome_log.ts";
export { replayOffline } from "./region/offline_replay.ts";
export type { BackupAgent, BackupStatus, CommittedLog, LogHold } from "./contract/backup_agent.ts";
