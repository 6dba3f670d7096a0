/**
 * What most parts of a node work with. `../assembly.ts` makes it.
 *
 * @module
 */

import type { Logger, RaftError } from "../../raft/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import type { Clock } from "../contract/clock.ts";
import type { Directory } from "../common/peer_directory.ts";
import type { Notifier } from "../common/notifier.ts";
import type { NodeCounters } from "../contract/status.ts";
import type { Transfers } from "./leader_transfers.ts";

/** What the parts of a node share. */
export interface SharedParts {
  readonly nodeId: number;
  readonly directory: Directory;
  readonly transport: Transport;
  readonly transfers: Transfers;
  readonly notifier: Notifier;
  readonly counters: NodeCounters;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Ends the node: a region failed, its disk did, or it must not take part. */
  readonly fail: (error: RaftError) => void;
}
