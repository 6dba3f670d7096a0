/**
 * Transport-independent interface of bidirectional streams, used by the watch and lease keep-alive
 * handlers.
 *
 * @module
 */

import type { StatusError } from "../../grpc/status.ts";
import type { Caller } from "../../kv/mod.ts";

/** A bidirectional streaming call. */
export interface DuplexCall {
  /** Backpressure signal: true while further messages would accumulate in memory. */
  readonly isFull: boolean;
  /** The authenticated user of the stream. */
  readonly caller: Caller;
  /** Returns the value of a request metadata header. */
  metadata(name: string): string | undefined;
  /** Sends a message. Does nothing once the call has ended. */
  send(message: Uint8Array): void;
  /** Ends the call, with OK when no status is given. */
  end(status?: StatusError): void;
}

/** Callbacks for the events of a bidirectional stream. */
export interface DuplexHandler {
  /** Handles a request message. An exception ends the call. */
  message(bytes: Uint8Array): void;
  /** Called when backpressure ends, after `isFull` was true. */
  drained(): void;
  /** Called when the client has finished sending. It may still receive. */
  halfClosed(): void;
  /** Called once when either side ends the call. */
  closed(): void;
}

/** Creates the handler for a new bidirectional stream. */
export type ServeDuplex = (call: DuplexCall) => DuplexHandler;
