/**
 * Compile-time tests of typed commands. Nothing here runs. The project's type check compiles this
 * file against the sources, and the package check against the published declarations.
 *
 * @module
 */

import {
  type DurableStateMachine,
  handlers,
  json,
  type Node,
  type NodeOf,
  open,
  openMultiRegion,
  type OpenNodeOptions,
} from "@flaredb/raft";
import { Database, type SqliteMachine } from "@flaredb/raft/sqlite";
import { TestCluster } from "@flaredb/raft/testing";

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true
  : false;

/** `typeOf(value).is<T>(true)` compiles only if the value's type is exactly `T`. */
declare function typeOf<Actual>(value: Actual): { is<Wanted>(proof: Equal<Actual, Wanted>): void };
declare const options: Pick<OpenNodeOptions, "cluster" | "data" | "members"> & { id: number };

type Job = { id: number; task: string };

const memory = {
  apply: handlers({
    add: (_: { task: string; runAt?: Date }, { index }) => index,
    claim: (): Job | undefined => undefined,
    sweep(_, { timeMs }) {
      return timeMs > 0;
    },
  }),
  snapshot: () => new Uint8Array(),
  restore() {},
};

export async function resultsFollowFromCommands(): Promise<void> {
  const cluster = await TestCluster.open({ machine: () => memory, commands: json() });
  const nodes = [
    await open({ ...options, machine: memory, commands: json(), results: json() }),
    await openMultiRegion({ ...options, machine: () => memory, commands: json() }),
    cluster.member(1).node,
  ] as const;
  const claim = { type: "claim" } as const;
  typeOf((await nodes[0].propose(claim)).result).is<Job | undefined>(true);
  typeOf((await nodes[1].propose(claim)).result).is<Job | undefined>(true);
  typeOf((await nodes[2].propose(claim)).result).is<Job | undefined>(true);
  await callers(nodes[0]);
}

export async function everyNodeCanHaveADatabase(machine: SqliteMachine): Promise<void> {
  Database.of(await openMultiRegion({ ...options, machine: () => machine }), 7);
  Database.of((await TestCluster.open({ machine: () => machine })).member(1).node);
  const db = Database.of(await open({ ...options, machine }));
  typeOf(await db.transaction((tx) => tx.get<Job>(""))).is<Job | undefined>(true);
}

async function callers(node: NodeOf<typeof memory>): Promise<void> {
  typeOf((await node.propose({ type: "add", task: "a" })).result).is<number>(true);
  const either = options.id > 1 ? { type: "sweep" as const } : { type: "claim" as const };
  typeOf((await node.propose(either)).result).is<boolean | Job | undefined>(true);
  const session = await node.openSession();
  typeOf((await session.propose({ type: "claim" })).result).is<Job | undefined>(true);
  node.whileLeader(async ({ signal }) => {
    typeOf((await node.propose({ type: "sweep" }, { signal })).result).is<boolean>(true);
  });
  for await (const change of node.changes()) {
    if (change.commandType === "add") typeOf(change.command.task).is<string>(true);
    if (change.commandType === "add") typeOf(change.result).is<number>(true);
    if (change.commandType === "claim") typeOf(change.result).is<Job | undefined>(true);
    if (change.type === "command") {
      typeOf(change.result).is<number | boolean | Job | undefined>(true);
    }
    // @ts-expect-error: no such command
    if (change.commandType === "clam") break;
  }
  // @ts-expect-error: no such command
  await node.propose({ type: "clam" });
  // @ts-expect-error: missing field
  await node.propose({ type: "add" });
  // @ts-expect-error: wrong field type
  await session.propose({ type: "add", task: 1 });
  // @ts-expect-error: misspelled optional field
  await node.propose({ type: "add", task: "a", runat: new Date() });
  // @ts-expect-error: field of another command
  await node.propose({ type: "claim", task: "a" });
  // @ts-expect-error: the caller cannot choose the result type
  await node.propose<string>({ type: "claim" });
  // @ts-expect-error: nor that of another command
  await session.propose<"sweep">({ type: "claim" });
}

export function handlersAreChecked(): void {
  // @ts-expect-error: asynchronous
  handlers({ add: () => Promise.resolve(1) });
  // @ts-expect-error: undeclared field
  handlers({ add: ({ task }) => task });
  // @ts-expect-error: a command is an object
  handlers({ add: (task: string) => task });
  // @ts-expect-error: not a function
  handlers({ add: 1 });
  handlers({
    parse: () => JSON.parse(""),
    fail() {
      throw new Error();
    },
  });
}

export async function plainMachines(durable: DurableStateMachine<string, number>): Promise<void> {
  const { snapshot, restore } = memory;
  const bytes = await open({ ...options, machine: { apply: (it) => it[0], snapshot, restore } });
  typeOf((await bytes.propose(Uint8Array.of(1))).result).is<number>(true);
  // @ts-expect-error: the caller cannot choose the result type
  await bytes.propose<string>(Uint8Array.of(1));

  const ignoring = { apply: () => 1, snapshot, restore };
  const untyped = await open({ ...options, machine: ignoring, commands: json() });
  typeOf(untyped).is<Node<unknown, number>>(true);
  await open({
    ...options,
    commands: json<string>(),
    machine: { apply: (it) => typeOf(it).is<string>(true), snapshot, restore },
  });
  // @ts-expect-error: the codec is for other commands
  await open({ ...options, machine: memory, commands: json<string>() });

  const apply = (command: { type: "a" } | { type: "b" }) => command.type.length;
  const machine = { apply, snapshot, restore };
  const union = await open<{ type: "a" } | { type: "b" }, number>({ ...options, machine });
  typeOf((await union.propose({ type: "a" })).result).is<number>(true);
  typeOf(await open({ ...options, machine: durable })).is<Node<string, number>>(true);
}

export async function generic<Command, Result>(
  node: Node<Command, Result>,
  command: Command,
): Promise<Result> {
  return (await node.propose(command)).result;
}
