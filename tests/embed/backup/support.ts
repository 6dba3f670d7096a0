/**
 * Members with each kind of state machine, storing a list of strings.
 *
 * @module
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { json, type Node, open, type OpenNodeOptions, type StateMachine } from "../../../mod.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import type { LoopbackCluster } from "../../harness/loopback_cluster.ts";

export const LONG = { timeoutMs: 60_000 };

/** A running member. */
export interface Member {
  readonly node: Node;
  readonly texts: () => string[];
}

/** Opens a member with one kind of state machine. */
export type Application = (options: OpenNodeOptions & { data: string }) => Promise<Member>;

/** An in-memory list that starts with `initial`. */
export function memory(initial: string[] = [], overrides: Partial<StateMachine> = {}): Application {
  return async (options) => {
    let texts = [...initial];
    const machine: StateMachine = {
      apply: (bytes) => texts.push(new TextDecoder().decode(bytes)),
      snapshot: () => json().encode(texts),
      restore: (state) => texts = json<string[]>().decode(state),
      ...overrides,
    };
    return { node: await open({ ...options, machine, results: json() }), texts: () => texts };
  };
}

/** A custom durable list, saved in a subdirectory of the data directory when the node stops. */
export const custom: Application = async (options) => {
  const path = join(options.data, "list", "state.json");
  mkdirSync(join(options.data, "list"), { recursive: true });
  const saved = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined;
  const machine = new ListMachine(saved);
  machine.close = () => writeFileSync(path, JSON.stringify(machine.state));
  return await durable(machine)(options);
};

/** A list in a SQLite table. `file` is relative to the data directory. */
export function sqlite(file = "app.db"): Application {
  return async (options) => {
    const machine = new SqliteMachine<Uint8Array>({
      path: join(options.data, file),
      schema: "CREATE TABLE list (id INTEGER PRIMARY KEY, text TEXT)",
      commands: { encode: (bytes) => bytes, decode: (bytes) => bytes },
      apply: (db, bytes) =>
        db.run("INSERT INTO list (text) VALUES (?)", new TextDecoder().decode(bytes)),
    });
    const rows = () => machine.db.all<{ text: string }>("SELECT text FROM list ORDER BY id");
    return {
      node: await open({ ...options, machine }),
      texts: () => rows().map(({ text }) => text),
    };
  };
}

/** Opens a member on the given durable state machine. */
export function durable(machine: ListMachine): Application {
  return async (options) => ({
    node: await open({ ...options, machine }),
    texts: () => machine.texts,
  });
}

/** Starts a member of the cluster `name`, in the directory `<name>-<id>` unless `data` is set. */
export async function start(
  cluster: LoopbackCluster,
  application: Application,
  name: string,
  id: number,
  initial: number[],
  options?: Partial<OpenNodeOptions>,
): Promise<Member> {
  const opening = application({
    ...cluster.placement(id, initial),
    cluster: name,
    data: cluster.path(`${name}-${id}`),
    compaction: { entriesMax: 20, keepEntries: 5 },
    ...options,
  });
  await cluster.adopt(opening.then(({ node }) => node));
  return await opening;
}

/** Stops members without transferring leadership. */
export async function stop(...members: Member[]): Promise<void> {
  await Promise.all(members.map(({ node }) => node.stop({ handoverMs: 0 })));
}

/** Appends `count` strings to the list. */
export async function write({ node }: Member, count: number): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, at) => node.propose(command(`${at}`), LONG)));
}

/** Returns the list after a linearizable read. */
export async function read({ node, texts }: Member): Promise<string[]> {
  await node.read(LONG);
  return [...texts()];
}
