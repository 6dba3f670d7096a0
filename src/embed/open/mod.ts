/**
 * Embedding API: `open` replicates a state machine, by default on SQLite and gRPC.
 *
 * @module
 */

export { initCluster, type InitOptions } from "./init.ts";
export {
  open,
  OPEN_OPTIONS,
  type OpenDurableOptions,
  openMultiRegion,
  type OpenMultiRegionOptions,
  type OpenNodeOptions,
  type OpenOptions,
} from "./open.ts";
export type { AdminPort, AdminTarget } from "./monitoring.ts";
export type { CommandOf, NodeOf, ResultOf } from "./node_of.ts";
export { NodeAssembly } from "./assembly.ts";
export { StoredIdentity } from "./stored_identity.ts";
export type { StorageProvider, TransportSettings } from "./providers.ts";
export { PredecessorWait } from "./predecessor.ts";
export { prepareDirectory } from "../../storage/sqlite/mod.ts";
