/**
 * The node's own signals, which `RegionMessage` names on the wire so that `eraftpb.Message` keeps
 * its standard meaning. In memory, each is a `Message` with a field that its type leaves unused, so
 * that the core, the inboxes and the transports handle a single type:
 *
 * | `RegionMessage` field | In memory |
 * | --- | --- |
 * | `no_waiters` | An `append-response` with a `context` |
 * | `wake_up` | A `heartbeat-response` with `reject` |
 * | `write_ticks` | The `index` of a `heartbeat-response` |
 * | `leader_priority`, `healthy_ms` | The `priority` and `rejectHint` of a `heartbeat-response` |
 * | `probe_hop`, `probe_member` | The `logTerm`, if not 0, and `rejectHint` of a `heartbeat-response` |
 * | `is_requested` | A `timeout-now` with `reject` |
 * | `quiesce_incarnation` | The `index` of a `heartbeat` |
 * | `node_heartbeat` | The `index` and `commit` of a `heartbeat` in `NODE_REGION_ID` |
 *
 * @module
 */

import type * as pb from "../../proto/generated/raft.ts";
import type { Init } from "../../proto/mod.ts";
import { createMessage, type Message } from "../../raft/mod.ts";
import { decodeMessage, messageToProto } from "./message.ts";

/** A message and the region it belongs to. */
export interface RegionMessage {
  /** ID of the region (Raft group). At least 1. */
  readonly regionId: number;
  /** The Raft message. Must not have a local-only or storage type. */
  readonly message: Message;
  /** The sender's wall clock in Unix milliseconds, if it sends one. */
  readonly wallMs?: number;
  /** Opaque bytes by which members recognize a lost or outdated disk. Must arrive with the message. */
  readonly witness?: Uint8Array;
}

/** The reserved region ID of node heartbeats. */
export const NODE_REGION_ID: number = Number.MAX_SAFE_INTEGER;

/** The `context` of an append response whose sender has no caller waiting for a commit. */
export const NO_WAITERS: Uint8Array = Uint8Array.of(1);

/** New messages are changed in place, because a copy would slow down every append response. */
type Writable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };

/** Converts a message for encoding, and moves any signal to its named field. */
export function withNamedSignal(
  { regionId, message, wallMs, witness }: RegionMessage,
): Init<pb.RegionMessage> {
  const { type, index, commit } = message;
  if (regionId === NODE_REGION_ID) {
    return { nodeHeartbeat: { incarnation: index, outages: commit }, wallMs };
  }
  const proto: Writable<Init<pb.Message>> = messageToProto(message);
  const noWaiters = type === "append-response" && (message.context?.length ?? 0) > 0;
  const wakeUp = type === "heartbeat-response" && message.reject;
  const quiesceIncarnation = type === "heartbeat" ? index : 0;
  const writeTicks = type === "heartbeat-response" ? index : 0;
  const isRequested = type === "timeout-now" && message.reject;
  let [leaderPriority, healthyMs, probeHop, probeMember] = [0, 0, 0, 0];
  if (type === "heartbeat-response") {
    leaderPriority = message.priority;
    probeHop = message.logTerm;
    if (probeHop === 0) healthyMs = message.rejectHint;
    else probeMember = message.rejectHint;
    proto.priority =
      proto.deprecatedPriority =
      proto.logTerm =
      proto.rejectHint =
        0;
  }
  if (noWaiters) proto.context = undefined;
  if (wakeUp || isRequested) proto.reject = false;
  if (quiesceIncarnation !== 0 || writeTicks !== 0) proto.index = 0;
  return {
    regionId,
    message: proto,
    wallMs,
    witness,
    noWaiters,
    wakeUp,
    quiesceIncarnation,
    writeTicks,
    isRequested,
    leaderPriority,
    healthyMs,
    probeHop,
    probeMember,
  };
}

/** Decodes a Raft message with the signals of `named`. It cannot carry a signal by itself. */
export function decodeWithSignal(bytes: Uint8Array, named: pb.RegionMessage): Message {
  const message: Writable<Message> = decodeMessage(bytes);
  const { type } = message;
  if (type === "append-response") message.context = named.noWaiters ? NO_WAITERS : undefined;
  else if (type === "timeout-now") message.reject = named.isRequested;
  else if (type === "heartbeat-response") {
    message.reject = named.wakeUp;
    message.index = named.writeTicks;
    message.priority = named.leaderPriority;
    message.logTerm = named.probeHop;
    message.rejectHint = named.probeHop === 0 ? named.healthyMs : named.probeMember;
  } else if (type === "heartbeat") message.index = named.quiesceIncarnation;
  return message;
}

/** Creates the in-memory form of a node heartbeat. */
export function nodeHeartbeat({ incarnation, outages }: pb.NodeHeartbeat): RegionMessage {
  const message = createMessage({ type: "heartbeat", index: incarnation, commit: outages });
  return { regionId: NODE_REGION_ID, message };
}
