/**
 * The options and state that all components of a node share. Created in `assembly.ts`.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import type { PeerId, RaftError } from "../../raft/mod.ts";
import type { ApplyMarkers } from "../../storage/contract.ts";
import type { Transport } from "../../transport/contract.ts";
import type { AcceptedRequests } from "../common/accepted_requests.ts";
import type { ClusterClock } from "../common/cluster_clock.ts";
import type { Describe, MemberNames } from "../common/member_names.ts";
import type { PeerDirectory } from "../common/peer_directory.ts";
import type { Notifier } from "../common/notifier.ts";
import type { TimedCall, Waiters } from "../common/waiters.ts";
import type { BackupAgent } from "../contract/backup_agent.ts";
import type { NodeOptions } from "../contract/options.ts";
import type { NodeCounters } from "../contract/status.ts";
import type { NodeMembers } from "./node_members.ts";
import type { Region } from "../region/region.ts";
import type { CheckedNodeOptions } from "./resolved_options.ts";

/** A caller that waits until `to` is the region's leader. */
export interface Transfer extends TimedCall {
  readonly regionId: number;
  readonly to: PeerId;
  /** True during shutdown: any new leader completes the transfer, and so does an unreachable `to`. */
  readonly isHandover?: boolean;
}

/** Shared dependencies. A component declares only the other components that it also needs. */
export interface NodeContext extends Omit<CheckedNodeOptions, "regions"> {
  readonly options: NodeOptions;
  readonly checked: CheckedNodeOptions;
  /** Hosted regions by ID. */
  readonly regions: Map<number, Region>;
  readonly members: NodeMembers;
  readonly names: MemberNames;
  /** Formats members in messages about the whole node. Each `Peer` has that of its region. */
  readonly describe: Describe;
  readonly directory: PeerDirectory;
  readonly clusterClock: ClusterClock;
  readonly transport: Transport;
  /** Undefined without a data directory. */
  readonly markers: ApplyMarkers | undefined;
  readonly transfers: Waiters<Transfer>;
  readonly notifier: Notifier;
  readonly counters: NodeCounters;
  /** Seconds from a local proposal until its entry is applied here. */
  readonly proposalDurations: Histogram;
  readonly accepted: AcceptedRequests;
  /** The continuous backup of the only region, once it is attached. */
  readonly backup: { agent?: BackupAgent };
  /** Once shutdown has begun, the node sends, accepts and retries nothing. */
  readonly shutdown: { hasBegun: boolean; cause?: RaftError };
  /** Stops the node with a fatal error. */
  readonly fail: (error: RaftError) => void;
}
