/**
 * Counters, Prometheus metrics and host warnings, shared by the server and embedded nodes.
 *
 * @module
 */

export * from "./counters.ts";
export * from "./disk_space.ts";
export * from "./metrics.ts";
export * from "./registry.ts";
export * from "./warnings.ts";
