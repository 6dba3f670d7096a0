/**
 * The client-observed history of a run.
 *
 * @module
 */

/** One operation of a client. */
export interface HistoryOperation<Input = unknown, Output = unknown> {
  /** ID of the client that issued the operation. */
  readonly client: number;
  /** Logical timestamp of the call, in the total order of all calls and returns. */
  readonly call: number;
  /** Logical timestamp of the return, or undefined if the outcome is unknown. */
  readonly return: number | undefined;
  /** The operation's request. */
  readonly input: Input;
  /** The operation's response, or undefined if the outcome is unknown. */
  readonly output: Output | undefined;
}
