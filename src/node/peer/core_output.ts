/**
 * Converts each `Ready` of the Raft core to effects. Messages are sent or wait for the write they
 * depend on, writes and committed entries are queued, and completions go back to the core.
 *
 * @module
 */

import { createMessage, type Message } from "../../raft/mod.ts";
import type { ApplyQueue } from "./apply_queue.ts";
import type { PeerContext } from "./context.ts";
import type { CoreInput } from "./core_input.ts";
import type { LeadershipPolicy } from "./leadership/policy.ts";
import type { PeerEffects } from "../contract/events.ts";
import type { CommittedHistory } from "../lost_state/history.ts";
import type { ReadQueue } from "./reads.ts";

/** Dependencies of a `CoreOutput`. */
interface CoreOutputDeps extends PeerContext {
  readonly applies: ApplyQueue;
  readonly reads: ReadQueue;
  readonly history: CommittedHistory;
  readonly leadership: LeadershipPolicy;
  readonly input: CoreInput;
}

/** Converts the Raft core's output to effects. */
export class CoreOutput {
  readonly #deps: CoreOutputDeps;
  /** The index of the snapshot being installed, and the ID of its write. */
  #snapshot: { readonly appendId: number; readonly index: number } | undefined;

  constructor(deps: CoreOutputDeps) {
    this.#deps = deps;
  }

  /** Processes a `Ready`, and repeats while it yields responses that need not wait for a write. */
  takeReady(effects: PeerEffects): void {
    const { core, applies, reads, leadership } = this.#deps;
    while (core.hasReady()) {
      const ready = core.ready();
      let responses: readonly Message[] = [];
      for (const message of waitForTerm(ready.messages)) {
        if (message.type === "storage-append") {
          responses = this.#append(message, effects);
        } else if (message.type === "storage-apply") {
          applies.push(message);
        } else if (message.type !== "heartbeat" || !leadership.isHandingOver) {
          this.#send(message, effects);
        }
      }
      for (const state of ready.readStates) reads.confirm(state, effects);
      if (responses.length === 0) return;
      this.deliver(responses, effects);
    }
  }

  /** Delivers responses that were waiting for storage, to the local core or to other peers. */
  deliver(messages: readonly Message[], effects: PeerEffects): void {
    const { id, input } = this.#deps;
    for (const message of messages) {
      if (message.to === id) input.step(message, effects);
      else this.#send(message, effects);
    }
  }

  /**
   * Completes a durable write and delivers its responses. If the write installed a snapshot, calls
   * `restored` first.
   */
  appended(id: number, restored: (index: number) => void, effects: PeerEffects): void {
    const { appends, applies } = this.#deps;
    const responses = appends.complete(id);
    let superseded: readonly Message[] = [];
    if (this.#snapshot?.appendId === id) {
      const { index } = this.#snapshot;
      superseded = applies.restored(index);
      restored(index);
      this.#snapshot = undefined;
    }
    this.deliver(responses, effects);
    this.deliver(superseded, effects);
  }

  #append(message: Message, effects: PeerEffects): readonly Message[] {
    const { appends, applies, state } = this.#deps;
    const responses = appends.push(message, effects.appends);
    if (message.snapshot !== undefined) {
      const work = effects.appends[effects.appends.length - 1];
      this.#snapshot = { appendId: work.id, index: message.snapshot.metadata.index };
      applies.supersede(message.snapshot.metadata);
      state.replacing();
    }
    return responses;
  }

  #send(message: Message, effects: PeerEffects): void {
    const { history, storage, appends } = this.#deps;
    if (message.type === "snapshot") effects.snapshots.push(message);
    else if (message.type === "heartbeat-response" && appends.slowestTicks > 0) {
      effects.messages.push(createMessage({ ...message, index: appends.slowestTicks }));
    } else if (message.requestSnapshot === 0) effects.messages.push(history.withChecksum(message));
    else {
      // The core asks for a snapshot at its last index, for which the leader might have to take a
      // new one. Any snapshot that the log continues is enough.
      const requestSnapshot = Math.max(1, storage.firstIndex() - 1);
      effects.messages.push(createMessage({ ...message, requestSnapshot }));
    }
  }
}

/**
 * Delays vote requests until the candidate's term and own vote are durable (thesis §3.8); the core
 * emits them before that write. Otherwise a candidate could win, append, crash, and win the same
 * term again, producing different entries with the same index and term.
 */
function waitForTerm(messages: readonly Message[]): readonly Message[] {
  if (messages.length === 0 || !messages.some(({ type }) => type === "vote")) return messages;
  const requests = messages.filter(({ type }) => type === "vote");
  const rest = messages.filter(({ type }) => type !== "vote" && type !== "storage-append");
  const write = messages.find(({ type }) => type === "storage-append") ??
    createMessage({ type: "storage-append" });
  const responses = [...requests, ...(write.responses ?? [])];
  return [...rest, createMessage({ ...write, responses })];
}
