/**
 * The options and state that all components of a peer share. Created in `peer.ts`.
 *
 * @module
 */

import type { RawNode } from "../../raft/mod.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { PeerOptions } from "../contract/peer_options.ts";
import type { PeerCounters } from "../contract/status.ts";
import type { AppendQueue } from "./append_queue.ts";
import type { Peer } from "./peer.ts";
import type { ReplicaState } from "./replica_state.ts";

type Identity = "id" | "epoch" | "storage" | "nodeOf";
type Settings = "electionTick" | "heartbeatTick" | "wallMs" | "logger";

/** Shared dependencies. A component declares only the other components that it also needs. */
export interface PeerContext extends Required<Pick<PeerOptions, Identity | Settings>> {
  readonly peer: Peer;
  /** Prefix for log lines. */
  readonly name: string;
  readonly core: RawNode;
  readonly state: ReplicaState;
  readonly appends: AppendQueue;
  readonly limits: CheckedLimits;
  readonly counters: PeerCounters;
}
