/**
 * Adds peer activity and histories to a run's trace hash, and formats peer activity for the readable
 * trace. Event times, faults, client responses, entries and applied state are hashed where they
 * occur.
 *
 * @module
 */

import type { PeerEffects, PeerEvent } from "../../node/mod.ts";
import type { Message } from "../../raft/mod.ts";
import type { InvariantViolation } from "../errors.ts";
import type { HistoryOperation } from "../checks/history.ts";
import type { Replica } from "../cluster/replica.ts";
import { hashBytes, hashText, hashValue, mix, type Trace } from "./trace.ts";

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

/** Hashes the run's client histories, coverage counts and any violated invariant. */
export function traceEnd(
  trace: Trace,
  histories: readonly (readonly HistoryOperation[])[],
  coverage: readonly number[],
  violation: InvariantViolation | undefined,
): void {
  for (const history of histories) {
    trace.add(history.length);
    for (const { client, call, return: returned, input, output } of history) {
      trace.add(client);
      trace.add(call);
      trace.add(returned ?? -1);
      trace.add(hashValue(input));
      trace.add(hashValue(output));
    }
  }
  for (const count of coverage) trace.add(count);
  if (violation !== undefined) trace.add(hashText(violation.invariant));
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
  const sent = [...effects.messages, ...effects.snapshots].map((message) =>
    describeMessage(message)
  ).join(", ");
  const wrote = effects.appends.map(({ write }) => {
    const { entries = [], hardState, snapshot } = write;
    const range = entries.map((entry) => `${entry.term}/${entry.index}`).join(" ");
    const state = hardState && `term ${hardState.currentTerm} vote ${hardState.votedFor}`;
    return [snapshot && `snapshot ${snapshot.metadata.index}`, range, state]
      .filter(Boolean).join(" ");
  }).join("; ");
  return `${replica.name} ${peer.state} t${peer.term} c${peer.commitIndex} a${peer.lastApplied} ` +
    `<- ${received}${sent && ` -> ${sent}`}${wrote && ` | writes ${wrote}`}`;
}

function describeEvent(event: PeerEvent): string {
  return event.type === "messages"
    ? event.messages.map((message) => `from ${message.from} ${describeMessage(message)}`).join(", ")
    : event.type;
}

function describeMessage(message: Message): string {
  const { type, to, term, index, logTerm, entries, commit, reject } = message;
  const range = entries.length === 0
    ? ""
    : ` [${entries.map((entry) => `${entry.term}/${entry.index}`).join(" ")}]`;
  return `${type} to ${to} t${term} ${logTerm}/${index}${range} c${commit}${reject ? " no" : ""}`;
}
