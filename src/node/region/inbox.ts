/**
 * Buffers a region's input between event-loop ticks, so that the peer handles it as one batch.
 *
 * @module
 */

import type { Message } from "../../raft/mod.ts";
import { throwIfCancelled } from "../common/cancellation.ts";
import type {
  MemberChangeRequest,
  PeerEvent,
  ProposalRequest,
  ReadRequest,
  WaitingCaller,
} from "../contract/events.ts";

/** Maximum messages buffered per region. Further messages are dropped. */
export const INBOX_MESSAGES_MAX = 16_384;

/** The buffered events, messages and requests of one region. */
export class Inbox {
  readonly #wake: () => void;
  readonly #events: PeerEvent[] = [];
  readonly #messages: Message[] = [];
  readonly #proposals: ProposalRequest[] = [];
  readonly #reads: ReadRequest[] = [];

  /** `wake` is called when the inbox stops being empty, to schedule processing. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  get isEmpty(): boolean {
    return this.#events.length === 0 && this.#messages.length === 0 &&
      this.#proposals.length === 0 && this.#reads.length === 0;
  }

  push(event: PeerEvent): void {
    if (this.isEmpty) this.#wake();
    this.#events.push(event);
  }

  /** Buffers a message. Returns false if the inbox is full. */
  receive(message: Message): boolean {
    if (this.#messages.length >= INBOX_MESSAGES_MAX) return false;
    if (this.isEmpty) this.#wake();
    this.#messages.push(message);
    return true;
  }

  propose(proposal: ProposalRequest): void {
    if (this.isEmpty) this.#wake();
    this.#proposals.push(proposal);
  }

  read(read: ReadRequest): void {
    if (this.isEmpty) this.#wake();
    this.#reads.push(read);
  }

  /**
   * Returns the promise of the request that `submit` adds. Aborting `signal` cancels it.
   *
   * @throws CancelledError if `signal` is already aborted.
   */
  request<Value>(
    operation: string,
    signal: AbortSignal | undefined,
    submit: (caller: WaitingCaller<Value>) => ProposalRequest | ReadRequest | MemberChangeRequest,
  ): Promise<Value> {
    throwIfCancelled(operation, signal);
    return new Promise((resolve, reject) => {
      const caller: WaitingCaller<Value> = { resolve, reject };
      const request = submit(caller);
      if (signal === undefined) return;
      const cancel = (): void => this.push({ type: "cancel", request, reason: signal.reason });
      signal.addEventListener("abort", cancel, { once: true });
      caller.unwatch = () => signal.removeEventListener("abort", cancel);
    });
  }

  /**
   * Drains the inbox: completions and ticks, then messages, then requests. Cancellations come last
   * because they may refer to a request in the same batch.
   */
  take(): PeerEvent[] {
    const isCancel = ({ type }: PeerEvent): boolean => type === "cancel";
    const cancels = this.#events.filter(isCancel);
    const events = this.#events.splice(0).filter((event) => !isCancel(event));
    if (this.#messages.length > 0) {
      events.push({ type: "messages", messages: this.#messages.splice(0) });
    }
    if (this.#proposals.length > 0) {
      events.push({ type: "proposals", proposals: this.#proposals.splice(0) });
    }
    if (this.#reads.length > 0) events.push({ type: "reads", reads: this.#reads.splice(0) });
    return cancels.length === 0 ? events : [...events, ...cancels];
  }
}
