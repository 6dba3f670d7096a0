/**
 * Typed commands: one handler per command type, from which the types of the commands and of their
 * results are inferred.
 *
 * Each inferred command type records its result type in an optional `~result` property, which never
 * exists at run time. The pairing therefore follows the `Command` type parameter everywhere.
 *
 * @module
 */

import { ConfigError } from "../../raft/mod.ts";
import type { Codec, LogCommand } from "./state_machine.ts";

/**
 * The union of the commands of `Handlers`, whose parameter number `At` is the command.
 * @ignore
 */
export type HandledCommand<Handlers, At extends number> = {
  [Type in keyof Handlers & string]: Handlers[Type] extends (...args: infer Args) => infer Result
    ? Flatten<
      & { readonly type: Type }
      & (`${At}` extends keyof Args ? NonNullable<Args[At]> : unknown)
      & { readonly "~result"?: [Result] }
    >
    : never;
}[keyof Handlers & string];

/**
 * An intersection as one object type, for readable compiler errors.
 * @ignore
 */
export type Flatten<Parts> = { [Key in keyof Parts]: Parts[Key] } & unknown;

/**
 * The union of the results of `Handlers`.
 * @ignore
 */
export type HandledResult<Handlers> = {
  [Type in keyof Handlers]: Handlers[Type] extends (...args: never) => infer Result ? Result
    : never;
}[keyof Handlers];

/**
 * Makes a handler that returns a promise a compiler error.
 * @ignore
 */
export type Synchronous<Handlers> = {
  [Type in keyof Handlers]: Handlers[Type] extends (...args: never) => infer Result
    ? [Extract<0 extends 1 & Result ? never : Result, PromiseLike<unknown>>] extends [never]
      ? unknown
    : "a handler must be synchronous"
    : unknown;
};

/**
 * The `type` values of commands that were inferred from handlers. `never` for other commands.
 * @ignore
 */
export type CommandType<Command> = Command extends { readonly type: infer Type }
  ? ("~result" extends keyof Command ? Type : never)
  : never;

/**
 * Selects the commands whose `type` is `Type`, or all commands if it is `never`.
 * @ignore
 */
export type OfType<Type> = [Type] extends [never] ? unknown : { readonly type: Type };

/**
 * The result of the commands whose `type` is `Type`, or `Result` if it is `never`.
 * @ignore
 */
export type ResultFor<Command, Result, Type> = [Type] extends [never] ? Result
  : Command extends { readonly type: Type; readonly "~result"?: [infer Own] } ? Own
  : never;

type Handler = (...args: never[]) => unknown;

/** The handlers of each function that `dispatcher` has returned. */
const TABLES = new WeakMap<object, ReadonlyMap<unknown, Handler>>();

/**
 * Builds the `apply` of an in-memory state machine from one handler per command type. For a
 * `SqliteMachine`, use `sqlHandlers`.
 *
 * A command is `{ type, ...fields }`: `type` is the handler's name, and the fields are those of its
 * first parameter. `propose`, sessions and `changes` then give each command its handler's return
 * type. Do not annotate the state machine's type, which would discard the inferred one; `NodeOf`
 * names the type of its node.
 *
 * Proposing a type that has no handler fails with `InvalidCommandError`. A member that finds one in
 * the log stops until it is upgraded, so propose a new type with `requires`. Fields are not validated
 * at run time.
 *
 * @throws ConfigError if a handler is not a function.
 *
 * @example
 * ```ts
 * import { mkdtempSync } from "node:fs";
 * import { tmpdir } from "node:os";
 * import { handlers, json, open } from "@flaredb/raft";
 *
 * let tasks: string[] = [];
 * const machine = {
 *   apply: handlers({
 *     add: ({ task }: { task: string }) => tasks.push(task),
 *     claim: () => tasks.shift(),
 *   }),
 *   snapshot: () => json().encode(tasks),
 *   restore: (state: Uint8Array) => tasks = json<string[]>().decode(state),
 * };
 * const data = mkdtempSync(`${tmpdir()}/raft-`);
 * const members = { 1: "127.0.0.1:17391" };
 * await using node = await open({ id: 1, cluster: "a", data, members, machine, commands: json() });
 * await node.propose({ type: "add", task: "mail" }); // result: number
 * const { result } = await node.propose({ type: "claim" }); // result: string | undefined
 * if (result?.toUpperCase() !== "MAIL") throw new Error(`found ${result}`);
 * ```
 */
export function handlers<
  // Parameters of a method are bivariant, so each handler may declare its own fields.
  Handlers extends Record<string, { run(command: object, entry: LogCommand): unknown }["run"]>,
>(
  byType: Handlers & NoInfer<Synchronous<Handlers>>,
): (command: HandledCommand<Handlers, 0>, entry: LogCommand) => HandledResult<Handlers> {
  return dispatcher(byType, 0);
}

/** Returns a function that calls the handler for the `type` of its argument number `at`. */
export function dispatcher<Result>(
  byType: Readonly<Record<string, Handler>>,
  at: number,
): (...args: unknown[]) => Result {
  const table = new Map<unknown, Handler>(Object.entries(byType));
  for (const [type, handler] of table) {
    if (typeof handler === "function") continue;
    throw new ConfigError(`handler ${type} must be a function: current value is ${handler}`);
  }
  const apply = (...args: unknown[]) => Reflect.apply(lookUp(table, args[at]), byType, args);
  TABLES.set(apply, table);
  return apply;
}

function lookUp(table: ReadonlyMap<unknown, Handler>, command: unknown): Handler {
  const { type } = Object(command);
  const handler = table.get(type);
  if (handler !== undefined) return handler;
  throw new TypeError(`no handler for the command type ${JSON.stringify(type)}`);
}

/**
 * Restricts a codec to the commands that `apply` has handlers for. Others are then rejected before
 * they are proposed, and stop a member that would otherwise diverge from upgraded ones.
 *
 * @param previous Functions of earlier releases, whose commands the log may still hold.
 */
export function handledOnly(codec: Codec, apply: object, previous: object[] = []): Codec {
  const table = TABLES.get(apply);
  if (table === undefined) return codec;
  return {
    encode: (command) => codec.encode(command),
    decode(bytes) {
      const command = codec.decode(bytes);
      const { type } = Object(command);
      if (!previous.some((older) => TABLES.get(older)?.has(type))) lookUp(table, command);
      return command;
    },
  };
}

/** Returns whether `apply` was built from handlers, of which none is for `command`. */
export function lacksHandler(apply: object, command: unknown): boolean {
  return TABLES.get(apply)?.has(Object(command).type) === false;
}
