/** The state machines of the fixtures. Each is a list of the words that were proposed. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { json, type Node, open, type OpenNodeOptions } from "../../mod.ts";
import { Database, SqliteMachine } from "../../src/api/sqlite.ts";
import { startEtcd } from "../../src/server/api/server.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { sqlEntry } from "../harness/sql_entry.ts";

/** The directory with one subdirectory per release. */
export const FIXTURES: string = fileURLToPath(new URL("./fixtures", import.meta.url));

/** The words in each backup. */
export const SAVED: string[] = Array.from({ length: 12 }, (_, at) => `word ${at + 10}`);

/** The words that only the log of each data directory has. The first was sent in a session. */
export const TAIL: string[] = ["word 30", "word 31 ✓"];

/** The values that a test needs to open the fixtures of a release. */
export interface Manifest {
  readonly sqliteBuild: string;
  /** ID of the session of each embedded machine. */
  readonly sessions: Record<string, string>;
}

/** A recorded gRPC call, with messages in hexadecimal. */
export interface RecordedCall {
  readonly path: string;
  readonly sent: string[];
  readonly received: string[];
}

/** A running node. */
export interface Opened extends AsyncDisposable {
  readonly node: Node<unknown, unknown>;
  readonly build?: string;
  /** Applies the pending migrations, and returns their names. */
  migrate?(): Promise<string[]>;
  /** Returns the command that appends a word. In memory, its result is the length of the list. */
  command(word: string): unknown;
  words(): Promise<string[]>;
}

const MIGRATIONS = [
  "CREATE TABLE words (id INTEGER PRIMARY KEY, word TEXT)",
  "CREATE INDEX by_word ON words (word)",
];

type Options = Partial<OpenNodeOptions> & { readonly compatibleBuilds?: string[] };

/** Reads a JSON file of a release. */
export function readFixture<Content>(release: string, name: string): Content {
  return JSON.parse(readFileSync(join(FIXTURES, release, name), "utf8"));
}

/** Copies a file or directory of a release into `directory`, and returns the copy's path. */
export function copyFixture(release: string, name: string, directory: string): string {
  cpSync(join(FIXTURES, release, name), join(directory, name), { recursive: true });
  return join(directory, name);
}

async function nodeOptions(data: string, { compatibleBuilds: _, ...options }: Options) {
  const [port] = await reservePorts(1);
  const members = { 1: `127.0.0.1:${port}` };
  return { id: 1, cluster: "words", data, members, tickMs: 20, version: 1, ...options };
}

/** Opens a node with the in-memory machine. */
export async function openMemory(data: string, options: Options = {}): Promise<Opened> {
  let words: string[] = [];
  const node = await open({
    ...await nodeOptions(data, options),
    commands: json<string>(),
    results: json<number>(),
    machine: {
      apply: (word: string) => words.push(word),
      snapshot: () => json().encode(words),
      restore: (state: Uint8Array) => void (words = json<string[]>().decode(state)),
    },
  });
  return {
    node: node as Opened["node"],
    command: (word) => word,
    words: () => Promise.resolve(words),
    [Symbol.asyncDispose]: () => node.stop(),
  };
}

/** Opens a node with the SQLite machine. */
export async function openSqlite(data: string, options: Options = {}): Promise<Opened> {
  const { compatibleBuilds } = options;
  const machine = new SqliteMachine({ path: join(data, "app.db"), compatibleBuilds });
  const node = await open({ ...await nodeOptions(data, options), machine });
  const rows = () => Database.of(node).all("SELECT word FROM words ORDER BY id");
  return {
    node,
    build: machine.build,
    migrate: () => Database.of(node).migrate(MIGRATIONS),
    command: (word) => [sqlEntry(["INSERT INTO words (word) VALUES (?)", word])],
    words: async () => (await rows()).map(({ word }) => `${word}`),
    [Symbol.asyncDispose]: () => node.stop(),
  };
}

/** The embedded machines by fixture name. */
export const EMBEDDED = { memory: openMemory, sqlite: openSqlite };

/** Starts a server on free ports. */
export function openStore(data: string, compaction?: OpenNodeOptions["compaction"]) {
  const listen = "127.0.0.1:0";
  return startEtcd({ data, peerListen: listen, clientListen: listen, tickMs: 20, compaction });
}
