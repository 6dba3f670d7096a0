/**
 * The options and state that all components of a peer share. Created in `peer.ts`.
 *
 * @module
 */

import type { PeerId, RawNode, Role } from "../../raft/mod.ts";
import type { MemberList, MemberRecord, Versions } from "../../base/members.ts";
import type { RequestError } from "../contract/errors.ts";
import type { PeerEffects, RejectedRequest } from "../contract/events.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { PeerOptions } from "../contract/peer_options.ts";
import type { PeerCounters } from "../contract/status.ts";
import type { AppendQueue } from "./append_queue.ts";
import type { Followers } from "./followers.ts";
import type { ReplicaState } from "./replica_state.ts";

/** The part of `Peer` that its components read. Each member is documented there. */
interface PeerView {
  readonly regionId: number;
  readonly members: MemberList;
  readonly confStateIndex: number;
  readonly agreedVersions: Versions;
  readonly awaitsVersion: boolean;
  readonly hasAppliedTerm: boolean;
  readonly hasCallers: boolean;
  readonly isSettled: boolean;
  readonly isSuperseded: boolean;
  readonly state: Role;
  readonly leader: PeerId;
  readonly activeLeader: PeerId;
  readonly term: number;
  readonly commitIndex: number;
  readonly lastApplied: number;
  readonly isChangingMembers: boolean;
  readonly leaderlessTicks: number;
  readonly successor: PeerId;
  recordOf(peerId: PeerId): MemberRecord | undefined;
  isRemoved(peerId: PeerId): boolean;
  hasLeft(peerId: PeerId): boolean;
  isAlive(peerId: PeerId): boolean;
}

/** Creates the error with which a pending request ends. */
export type ErrorOf = (operation: string, mayHaveTakenEffect: boolean) => RequestError;

/** The proposals, the reads or the membership changes that local callers wait for. */
export interface CallerQueue<Request = RejectedRequest["request"]> {
  /** Returns the pending requests. */
  pending(): Request[];
  /** Rejects those of `requests` that are still pending. */
  reject(requests: readonly Request[], errorOf: ErrorOf, effects: PeerEffects): void;
}

type Identity = "id" | "epoch" | "storage" | "nodeOf" | "linkTo";
type Settings = "electionTick" | "heartbeatTick" | "wallMs" | "logger" | "describe";

/** Shared dependencies. A component declares only the other components that it also needs. */
export interface PeerContext extends Required<Pick<PeerOptions, Identity | Settings>> {
  readonly peer: PeerView;
  readonly core: RawNode;
  readonly state: ReplicaState;
  readonly appends: AppendQueue;
  readonly followers: Followers;
  readonly limits: CheckedLimits;
  readonly counters: PeerCounters;
}
