/**
 * The transport interface between nodes, and an in-memory implementation for tests and simulations.
 * The gRPC implementation is in `src/transport/grpc`.
 *
 * @module
 */

export * from "./contract.ts";
export { TransportCounters } from "./counters.ts";
export { NoResponseError } from "./contract.ts";
export { TransportError } from "./errors.ts";
export { MemoryNetwork, type MemoryNetworkOptions } from "./memory.ts";
