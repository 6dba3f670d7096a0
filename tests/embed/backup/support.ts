/**
 * Embedded clusters on disk, with each kind of state machine storing a list of strings.
 *
 * @module
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { json, type Node, open, type OpenNodeOptions, type StateMachine } from "../../../mod.ts";
import { runCommandLine } from "../../../src/server/cli/mod.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { FakeTerminal } from "../../server/cli/fake_terminal.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

export const LONG = { timeoutMs: 60_000 };

/** A running member. */
export interface Member {
  readonly node: Node;
  readonly texts: () => string[];
}

/** Opens a member with one kind of state machine. */
export type Application = (options: OpenNodeOptions) => Promise<Member>;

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

/** A temporary directory and addresses for members 1 to 4. */
export interface Site {
  path(...names: string[]): string;
  address(id: number): string;
  /** Starts a member in the directory `<cluster>-<id>`, unless `options.data` is set. */
  start(
    application: Application,
    cluster: string,
    id: number,
    initial: number[],
    options?: Partial<OpenNodeOptions>,
  ): Promise<Member>;
}

/** Runs `work`, then stops all members and deletes their data. */
export function withSite(work: (site: Site) => Promise<void>): Promise<void> {
  return withDirectory(async (directory) => {
    const ports = await reservePorts(4);
    const running: Member[] = [];
    const address = (id: number) => `127.0.0.1:${ports[id - 1]}`;
    const path = (...names: string[]) => join(directory, ...names);
    const start: Site["start"] = async (application, cluster, id, initial, options) => {
      const member = await application({
        id,
        cluster,
        data: path(`${cluster}-${id}`),
        address: address(id),
        members: Object.fromEntries(initial.map((id) => [id, address(id)])),
        tickMs: 20,
        compaction: { entriesMax: 20, keepEntries: 5 },
        ...options,
      });
      running.push(member);
      return member;
    };
    try {
      await work({ path, address, start });
    } finally {
      await stop(...running);
    }
  });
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

/** Runs the CLI and returns its exit code and all output. */
export async function flaredb(...args: string[]): Promise<{ code: number; text: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, text: terminal.output + terminal.errors };
}
