/**
 * Embedding API: `open` replicates a state machine using the built-in storage and transport.
 *
 * @module
 */

export { initCluster, type InitOptions } from "./init.ts";
export { placeByName } from "./names.ts";
export {
  open,
  OPEN_OPTIONS,
  type OpenDurableOptions,
  openMultiRegion,
  type OpenMultiRegionOptions,
  type OpenNodeOptions,
  type OpenOptions,
  openWith,
} from "./open.ts";
export type { AdminPort, AdminTarget } from "./monitoring.ts";
export type { CommandOf, NodeOf, ResultOf } from "./node_of.ts";
