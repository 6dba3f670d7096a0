/**
 * Adds peer activity to a run's trace hash, and formats it for the readable trace. Event times,
 * faults, client responses, entries and applied state are hashed where they occur.
 *
 * @module
 */

import type { PeerEffects, PeerEvent } from "../../node/mod.ts";
import type { Message, RaftLogEntry } from "../../raft/mod.ts";
import type { Replica } from "../cluster/replica.ts";
import { hashBytes, hashText, mix, type Trace } from "./trace.ts";

/** Hashes a peer's state and effects after it handled a batch of events. */
export function traceTurn(
  trace: Trace,
  replica: Replica,
  events: number,
  effects: PeerEffects,
): void {
  const { term, commitIndex, lastApplied } = replica.peer!;
  const { messages, snapshots, appends, messageErrors } = effects;
  trace.add(replica.peerId);
  trace.add(term);
  trace.add(commitIndex);
  trace.add(lastApplied);
  trace.add(mix(mix(events, appends.length), messageErrors.length));
  for (const message of messages) trace.add(hashMessage(message));
  for (const message of snapshots) trace.add(hashMessage(message));
}

/** Hashes a message. Entries contribute only their count, since they were hashed when written. */
function hashMessage(message: Message): number {
  let hash = hashText(message.type);
  hash = mix(hash, message.to);
  hash = mix(hash, message.term);
  hash = mix(hash, message.logTerm);
  hash = mix(hash, message.index);
  hash = mix(hash, message.commit);
  hash = mix(hash, message.entries.length);
  hash = mix(hash, message.reject ? 1 + message.rejectHint : 0);
  return message.context === undefined ? hash : hashBytes(message.context, hash);
}

/** Formats a peer's input events, resulting state and effects as one trace line. */
export function describeTurn(
  replica: Replica,
  events: readonly PeerEvent[],
  effects: PeerEffects,
): string {
  const peer = replica.peer!;
  const received = events.map((event) => describeEvent(event)).join(", ");
  const sent = [...effects.messages, ...effects.snapshots].map(describeMessage).join(", ");
  const wrote = effects.appends.map(({ write }) => {
    const { entries = [], hardState, snapshot } = write;
    const state = hardState && `term ${hardState.currentTerm} vote ${hardState.votedFor}`;
    return [snapshot && `snapshot ${snapshot.metadata.index}`, describeEntries(entries), state]
      .filter(Boolean).join(" ");
  }).join("; ");
  return `${replica.name} ${peer.state} t${peer.term} c${peer.commitIndex} a${peer.lastApplied} ` +
    `<- ${received}${sent && ` -> ${sent}`}${wrote && ` | writes ${wrote}`}`;
}

function describeEntries(entries: readonly RaftLogEntry[]): string {
  return entries.map(({ term, index }) => `${term}/${index}`).join(" ");
}

function describeEvent(event: PeerEvent): string {
  return event.type === "messages"
    ? event.messages.map((message) => `from ${message.from} ${describeMessage(message)}`).join(", ")
    : event.type;
}

function describeMessage(message: Message): string {
  const { type, to, term, index, logTerm, entries, commit, reject } = message;
  const range = entries.length === 0 ? "" : ` [${describeEntries(entries)}]`;
  return `${type} to ${to} t${term} ${logTerm}/${index}${range} c${commit}${reject ? " no" : ""}`;
}
