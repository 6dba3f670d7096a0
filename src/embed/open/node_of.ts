/**
 * Types derived from a state machine's type.
 *
 * @module
 */

import type { Codec, DurableStateMachine, Node } from "../../node/mod.ts";

/**
 * The command type of a state machine.
 * @ignore
 */
export type CommandOf<Machine> = Machine extends { durableIndex(): number }
  ? (Machine extends { commandCodec: Codec<infer Command> } ? Command : Uint8Array)
  : Machine extends { apply(command: infer Command, entry: never): unknown } ? Command
  : never;

/**
 * The result type of a state machine.
 * @ignore
 */
export type ResultOf<Machine> = Machine extends DurableStateMachine<unknown, infer Result> ? Result
  : Machine extends { apply(command: never, entry: never): infer Result } ? Result
  : never;

/**
 * The node that `open` returns for a state machine, as in `NodeOf<typeof machine>`. Use it for the
 * parameters of request handlers and leader tasks.
 */
export type NodeOf<Machine> = Node<CommandOf<Machine>, ResultOf<Machine>>;
