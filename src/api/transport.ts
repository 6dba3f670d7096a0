/**
 * The transport interface between nodes, and an in-memory implementation for tests and simulations.
 * The gRPC implementation is in `@flaredb/raft/transport/grpc`.
 *
 * @module
 */

export {
  MemoryNetwork,
  NoResponseError,
  TransportCounters,
  TransportError,
} from "../transport/mod.ts";

export type * from "./types/transport.ts";
export type { RaftError } from "../raft/mod.ts";
export type { MemoryNetworkOptions } from "../transport/mod.ts";
