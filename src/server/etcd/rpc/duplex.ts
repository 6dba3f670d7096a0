/**
 * Transport-independent interface of bidirectional streams, used by the watch and lease keep-alive
 * handlers.
 *
 * @module
 */

import type { StatusError, StreamCall } from "../../client_port/mod.ts";
import type { Caller } from "../../kv/mod.ts";

/** A bidirectional streaming call. */
export interface DuplexCall {
  /** Backpressure signal: true while further messages would accumulate in memory. */
  readonly isFull: boolean;
  /** The authenticated user of the stream. */
  readonly caller: Caller;
  /** Sends a message. Does nothing once the call has ended. */
  send(message: Uint8Array): void;
  /** Whether there is memory for a message of `bytes`. If not, `isFull` is true until there is. */
  admit(bytes: number): boolean;
  /**
   * Gives `task` exclusive use of the stream, which must not be under backpressure. Until the task
   * ends, `isFull` is true and other messages are queued. A rejection ends the call.
   */
  sendExclusively(task: (call: StreamCall<unknown, Uint8Array>) => Promise<void>): void;
  /** See `StreamCall.retain`. */
  retain(bytes: number): boolean;
  /** Ends the call, with OK when no status is given. */
  end(status?: StatusError): void;
}

/** Callbacks for the events of a bidirectional stream. */
export interface DuplexHandler {
  /**
   * Handles a request message. An exception ends the call. If a promise is returned, the next
   * message waits for it.
   */
  message(bytes: Uint8Array): void | Promise<void>;
  /** Called when backpressure ends, after `isFull` was true. */
  drained?(): void;
  /** Called when the client has finished sending. It may still receive. */
  halfClosed?(): void;
  /** Called once when either side ends the call. */
  closed?(): void;
}

/** Creates the handler for a new bidirectional stream. */
export type ServeDuplex = (call: DuplexCall) => DuplexHandler;
