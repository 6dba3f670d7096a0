/**
 * Streams in both directions, as the handlers of watches and keep-alives see them: they know nothing of
 * what carries them.
 *
 * @module
 */

import type { StatusError } from "../../grpc/status.ts";
import type { Caller } from "../../kv/mod.ts";

/** A call whose two sides stream. */
export interface DuplexCall {
  /** Whether the client does not take what was sent, so that more would collect in memory. */
  readonly isFull: boolean;
  /** Whose it is. */
  readonly caller: Caller;
  /** What the client sent under this name before its first message. */
  metadata(name: string): string | undefined;
  /** Sends a message. Does nothing once the call has ended. */
  send(message: Uint8Array): void;
  /** Ends the call, with OK when no status is given. */
  end(status?: StatusError): void;
}

/** What a handler does with a call. */
export interface DuplexHandler {
  /** A message has arrived. What it throws ends the call. */
  message(bytes: Uint8Array): void;
  /** There is room again, after `isFull` was true. */
  drained(): void;
  /** The client sends no more; it may still listen. */
  halfClosed(): void;
  /** The call has ended, whoever ended it. Told once. */
  closed(): void;
}

/** Begins to serve a call. */
export type ServeDuplex = (call: DuplexCall) => DuplexHandler;
