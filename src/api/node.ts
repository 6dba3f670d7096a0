/**
 * The Raft runtime. `Node` replicates an application's `StateMachine` over any storage and
 * transport.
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
 * const { result } = await node.propose(Uint8Array.of(5));
 * if (result !== 5) throw new Error(`found ${result}`);
 * await node.stop();
 * ```
 *
 * @module
 */

export {
  ApplyError,
  BootstrapError,
  CancelledError,
  CommandTooLargeError,
  DivergedError,
  handlers,
  json,
  MembershipError,
  Node,
  OverloadedError,
  RequestError,
  SequenceNumbers,
  SessionError,
  StateMachineError,
  StoppedError,
  TimedOutError,
  UnknownRegionError,
  VersionError,
} from "../node/mod.ts";

export type * from "./types/node.ts";
export type { RaftError } from "../raft/mod.ts";
