/**
 * Members with each kind of state machine, storing a list of strings.
 *
 * @module
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { json, type Node, open, type OpenNodeOptions, type StateMachine } from "../../../mod.ts";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";
import type { LoopbackCluster } from "../../harness/loopback_cluster.ts";
import { sqlEntry } from "../../harness/sql_entry.ts";

export const LONG = { timeoutMs: 60_000 };

/** A running member. */
export interface Member {
  readonly node: Node<unknown, unknown>;
  /** Returns the command that appends a string, or a promise of it. */
  readonly command: (text: string) => unknown;
  readonly texts: () => string[] | Promise<string[]>;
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
    const node = await open({ ...options, machine, results: json() });
    return { node: node as Member["node"], command, texts: () => texts };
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
    const machine = new SqliteMachine({ path: join(options.data, file) });
    const node = await open({ ...options, machine });
    const rows = () => Database.of(node).all<{ text: string }>("SELECT text FROM list ORDER BY id");
    const schema = "CREATE TABLE list (id INTEGER PRIMARY KEY, text TEXT)";
    let migrated: Promise<unknown> | undefined;
    return {
      node,
      async command(text) {
        await (migrated ??= Database.of(node).migrate([schema]));
        return [sqlEntry(["INSERT INTO list (text) VALUES (?)", text])];
      },
      texts: async () => (await rows()).map(({ text }) => text),
    };
  };
}

/** Opens a member on the given durable state machine. */
export function durable(machine: ListMachine): Application {
  return async (options) => ({
    node: await open({ ...options, machine }),
    command,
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
export async function write({ node, command }: Member, count: number): Promise<void> {
  await Promise.all(
    Array.from({ length: count }, async (_, at) => node.propose(await command(`${at}`), LONG)),
  );
}

/** Returns the list after a linearizable read. */
export async function read({ node, texts }: Member): Promise<string[]> {
  await node.read(LONG);
  return [...await texts()];
}
