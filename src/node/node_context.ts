/**
 * Dependencies that several components of a node share. Created in `assembly.ts`.
 *
 * @module
 */

import type { Logger, RaftError } from "../raft/mod.ts";
import type { Transport } from "../transport/contract.ts";
import type { Clock } from "./contract/clock.ts";
import type { PeerDirectory } from "./common/peer_directory.ts";
import type { Notifier } from "./common/notifier.ts";
import type { NodeCounters } from "./contract/status.ts";
import type { LeaderTransfers } from "./requests/leader_transfers.ts";

/** Shared dependencies. Each component picks those that it uses. */
export interface NodeContext {
  readonly nodeId: number;
  readonly directory: PeerDirectory;
  readonly transport: Transport;
  readonly transfers: LeaderTransfers;
  readonly notifier: Notifier;
  readonly counters: NodeCounters;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Stops the node with a fatal error. */
  readonly fail: (error: RaftError) => void;
}
