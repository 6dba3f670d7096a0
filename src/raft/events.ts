/**
 * Protocol events for validating traces against Raft's TLA+ specification. Names and fields follow
 * the state trace of etcd-io/raft. Events are only allocated when a sink is configured.
 *
 * @module
 */

import type { ConfChangeSingle, Message, MessageType, PeerId, Role } from "./types.ts";

/**
 * Protocol event type. Message types that the TLA+ specification does not model are reported as
 * `SendMessage` and `ReceiveMessage`.
 * @ignore
 */
export type EventName =
  | "InitState"
  | "BecomeFollower"
  | "BecomePreCandidate"
  | "BecomeCandidate"
  | "BecomeLeader"
  | "Commit"
  | "Replicate"
  | "ChangeConf"
  | "ApplyConfChange"
  | "Ready"
  | "SendAppendEntriesRequest"
  | "ReceiveAppendEntriesRequest"
  | "SendAppendEntriesResponse"
  | "ReceiveAppendEntriesResponse"
  | "SendRequestVoteRequest"
  | "ReceiveRequestVoteRequest"
  | "SendRequestVoteResponse"
  | "ReceiveRequestVoteResponse"
  | "SendMessage"
  | "ReceiveMessage";

/** A protocol event and the replica's state just after it (just before, for `Receive…` events). */
export interface RaftEvent {
  /** Event type. */
  readonly name: EventName;
  /** ID of the reporting replica. */
  readonly id: PeerId;
  /** Replica's role at the time of the event. */
  readonly role: Role;
  /** Replica's term at the time of the event. */
  readonly term: number;
  /** Vote cast in the current term, or 0. */
  readonly vote: PeerId;
  /** Commit index at the time of the event. */
  readonly commit: number;
  /** Last log index, including unstable entries. */
  readonly logLength: number;
  /** The voters of the incoming and of the outgoing configuration, ascending. */
  readonly configuration: readonly [incoming: readonly PeerId[], outgoing: readonly PeerId[]];
  /** The message, for `Send…` and `Receive…` events. */
  readonly message: Message | undefined;
  /** The proposed changes, for `ChangeConf` events. */
  readonly changes: readonly ConfChangeSingle[] | undefined;
}

/**
 * Synchronous callback for protocol events. Must not call back into the replica.
 * @ignore
 */
export type EventSink = (event: RaftEvent) => void;

/** Returns the event name for sending or receiving a message type. */
export function messageEventName(verb: "Send" | "Receive", type: MessageType): EventName {
  switch (type) {
    case "append":
    case "heartbeat":
    case "snapshot":
      return `${verb}AppendEntriesRequest`;
    case "append-response":
    case "heartbeat-response":
      return `${verb}AppendEntriesResponse`;
    case "vote":
      return `${verb}RequestVoteRequest`;
    case "vote-response":
      return `${verb}RequestVoteResponse`;
    default:
      return `${verb}Message`;
  }
}
