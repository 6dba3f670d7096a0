/**
 * The Raft runtime. `Node` replicates an application's `StateMachine` over any storage and
 * transport. `Peer` is one replica of one region (Raft group), for custom drivers.
 *
 * @example A single-node counter with in-memory storage and transport
 * ```ts
 * import { Node } from "@flaredb/raft/node";
 * import { MemoryNodeStorage } from "@flaredb/raft/storage";
 * import { MemoryNetwork } from "@flaredb/raft/transport";
 *
 * let value = 0;
 * const machine = {
 *   apply: (command: Uint8Array) => value += command[0],
 *   snapshot: () => Uint8Array.of(value),
 *   restore: (state: Uint8Array) => void (value = state[0]),
 * };
 * const node = await Node.open({
 *   id: 1,
 *   storage: new MemoryNodeStorage({ id: 1, cluster: "example" }),
 *   transport: new MemoryNetwork().transport(1),
 *   regions: [{ machine, members: [{ peerId: 1 }] }],
 *   tickMs: 10,
 * });
 * const { result } = await node.propose<number>(Uint8Array.of(5));
 * if (result !== 5) throw new Error(`found ${result}`);
 * await node.stop();
 * ```
 *
 * @module
 */

export * from "./backup/errors.ts";
export * from "./contract/clock.ts";
export type { CompactionOptions } from "./log_compaction/policy.ts";
export * from "./contract/errors.ts";
export * from "./contract/events.ts";
export type * from "./contract/leader_task.ts";
export { codecWithErrors, decodeCommand, toApplyError } from "./common/apply_errors.ts";
export { EPOCH_BOUND } from "./common/integers.ts";
export * from "./bootstrap/protocol.ts";
export { recordedMachine, soleBootstrap, wasBootstrappedAlone } from "./bootstrap/codec.ts";
export { type CheckedLimits, checkLimits, type PeerLimits } from "./contract/limits.ts";
export { PROMOTION_LAG_MAX } from "./peer/member_changes.ts";
export { type MemberRole, requestMemberRole } from "./membership/request_codec.ts";
export { MemoryMachine } from "./region/memory_machine.ts";
export { Node } from "./node.ts";
export * from "./contract/observer.ts";
export * from "./contract/options.ts";
export { Peer } from "./peer/peer.ts";
export type { NodeLiveness, NodeState, PeerOptions, PeerStorage } from "./contract/peer_options.ts";
export { Random, unpredictableSeed } from "./common/random.ts";
export {
  INITIAL_INDEX,
  INITIAL_TERM,
  openRegion,
  recoverLastApplied,
  type RegionRecovery,
} from "./region/recovery.ts";
export { ClientSession } from "./sessions/client_session.ts";
export * from "./sessions/limits.ts";
export * from "./sessions/machine.ts";
export {
  encodeSessionOperation,
  formatSessionId,
  parseSessionId,
  type SessionCommand,
  type SessionKey,
  type SessionOperation,
} from "./sessions/operation.ts";
export { SequenceNumbers } from "./sessions/sequence_numbers.ts";
export { checkStoredSnapshot, newestStoredSnapshot } from "./snapshots/store_check.ts";
export * from "./contract/state_machine.ts";
export {
  type IncomingSnapshotStatus,
  NodeCounters,
  type NodeStatus,
  type NodeSummary,
  type OutgoingSnapshotStatus,
  PeerCounters,
  type PeerStatus,
  SessionCounters,
  type SessionStatus,
} from "./contract/status.ts";
export { NAME_LENGTH_MAX } from "./common/member_list.ts";
