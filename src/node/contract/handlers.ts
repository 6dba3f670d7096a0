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
import type { LogCommand } from "./state_machine.ts";

/**
 * The union of the commands of `Handlers`.
 * @ignore
 */
export type HandledCommand<Handlers> = {
  [Type in keyof Handlers & string]: Handlers[Type] extends (...args: infer Args) => infer Result
    ? Flatten<
      & { readonly type: Type }
      & ("0" extends keyof Args ? NonNullable<Args[0]> : unknown)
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

/** Registered, so that a node recognizes the handlers of another copy of the library. */
const TYPES = Symbol.for("@flaredb/raft/handlers");

/**
 * Builds the `apply` of an in-memory state machine from one handler per command type.
 *
 * A command is `{ type, ...fields }`: `type` is the handler's name, and the fields are those of its
 * first parameter. `propose`, sessions and `changes` then give each command its handler's return
 * type. Do not annotate the state machine's type, which would discard the inferred one; `NodeOf`
 * names the type of its node.
 *
 * Proposing a type that has no handler fails with `InvalidCommandError`. While another member
 * lacks the handler, it fails with `VersionError`. Both need the returned function itself as `apply`.
 * Fields are not validated at run time.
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
): (command: HandledCommand<Handlers>, entry: LogCommand) => HandledResult<Handlers> {
  const table = new Map<unknown, Handlers[string]>(Object.entries(byType) as []);
  for (const [type, handler] of table) {
    if (typeof handler === "function") continue;
    throw new ConfigError(`handler ${type} must be a function: current value is ${handler}`);
  }
  const apply = (command: unknown, entry: LogCommand) => {
    const handler = table.get(typeOf(command));
    if (handler === undefined) throw noHandlerError(command);
    return Reflect.apply(handler, byType, [command, entry]);
  };
  return Object.assign(apply, { [TYPES]: new Set(Object.keys(byType).sort()) });
}

/** Returns the sorted command types of an `apply` that `handlers` has built. */
export function handledTypes(apply: object): ReadonlySet<string> | undefined {
  return Reflect.get(apply, TYPES);
}

/** Returns the `type` of a command, or the empty string if it has none. */
export function typeOf(command: unknown): string {
  const { type } = Object(command);
  return typeof type === "string" ? type : "";
}

/** Returns the error for a command that this process has no handler for. */
export function noHandlerError(command: unknown): TypeError {
  return new TypeError(`no handler for the command type ${JSON.stringify(typeOf(command))}`);
}
