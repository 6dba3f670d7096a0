/**
 * One test round: runs all clients concurrently on separate key prefixes, with or without faults,
 * then checks each client's results against the store's history.
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { clearTimeout, setTimeout } from "node:timers";
import { setTimeout as pause } from "node:timers/promises";
import { type Credentials, EtcdClient } from "../../../../src/server/etcd/mod.ts";
import { type Change, findProblems, type Journal } from "./history.ts";
import type { Program } from "./programs.ts";
import type { Target } from "./targets.ts";

/**
 * Timeout for clients to exit and leases to expire. It is long because a leader change extends
 * leases, and npm's `etcd3` waits up to two minutes to reconnect after a failed login.
 */
const ENDING_MS = 300_000;

/** Configuration of a test round. */
export interface RoundOptions {
  readonly programs: ReadonlyMap<string, Program>;
  readonly target: Target;
  /** Directory for the clients' output. */
  readonly directory: string;
  /** Unique name of the round, used as the prefix of all its keys. */
  readonly name: string;
  /** Whether the round runs without fault injection. */
  readonly isFaultFree: boolean;
  /** Credentials for reading the history. If set, each client logs in under its own name. */
  readonly reader?: Credentials;
  /** Runs concurrently with the clients, which are stopped when it resolves. */
  readonly meanwhile: () => Promise<unknown>;
}

/** Runs a round. Returns the violations found and a summary line for each client. */
export async function runRound(
  { programs, target, directory, name, isFaultFree, reader, meanwhile }: RoundOptions,
): Promise<{ problems: string[]; lines: string[] }> {
  const connect = (endpoints: readonly string[]): EtcdClient =>
    new EtcdClient({ endpoints, timeoutMs: 30_000, ...reader && { credentials: reader } });
  const client = connect(target.endpoints);
  try {
    const from = Number((await client.get("any")).header.revision) + 1;
    const live = readHistory(client, name, from);
    // Await the history last, because earlier failures are more informative.
    live.catch(() => {});
    const running = [...programs].map(([program, installed]) => ({
      program,
      child: new RunningClient(
        {
          ...installed,
          environment: { ...installed.environment, ETCD_USER: reader ? program : "" },
        },
        [`${name}/${program}/`, `${from}`, ...target.endpoints],
        join(directory, `${name}-${program}.jsonl`),
      ),
    }));
    await meanwhile();
    const journals = await Promise.all(running.map(({ child }) => child.finish(ENDING_MS)));
    target.check();
    await untilLeasesEnd(client, name, running.map(({ program }) => program));
    await client.put(`${name}/~`, "");
    const history = await live;
    const problems = await compareMembers(target, connect, name, from, history);
    const lines = running.map(({ program }, at) => {
      const { journal, problem } = journals[at];
      const own = problem === undefined
        ? findProblems(`${name}/${program}/`, history, journal, isFaultFree)
        : [problem];
      if (reader !== undefined && !journal.some(([what]) => what === "denied")) {
        own.push("no write outside the client's key range was denied");
      }
      problems.push(...own.map((text) => `${program}: ${text}`));
      return describe(program, journal);
    });
    return { problems, lines };
  } finally {
    client.close();
  }
}

/** Collects the changes under a prefix, from revision `from` until the marker key `~`. */
async function readHistory(client: EtcdClient, name: string, from: number): Promise<Change[]> {
  const decoder = new TextDecoder();
  const history: Change[] = [];
  for await (
    const { type, kv } of client.watch(`${name}/`, { prefix: true, startRevision: from })
  ) {
    const [key, value] = [kv.key, kv.value].map((bytes) => decoder.decode(bytes));
    if (key === `${name}/~`) break;
    history.push({
      type: type === "put" ? "PUT" : "DELETE",
      key,
      value,
      revision: Number(kv.modRevision),
      seenMs: Date.now(),
    });
  }
  return history;
}

async function untilLeasesEnd(client: EtcdClient, name: string, programs: string[]): Promise<void> {
  const end = Date.now() + ENDING_MS;
  for (const program of programs) {
    while ((await client.get(`${name}/${program}/left/`, { prefix: true })).kvs.length > 0) {
      if (Date.now() > end) throw new Error(`the leases of ${program} did not expire`);
      await pause(200);
    }
  }
}

/** Checks that each member's history matches the watch that ran during the faults. */
async function compareMembers(
  { endpoints }: Target,
  connect: (endpoints: readonly string[]) => EtcdClient,
  name: string,
  from: number,
  expected: readonly Change[],
): Promise<string[]> {
  const asText = (history: readonly Change[]): string[] =>
    history.map(({ type, key, value, revision }) => JSON.stringify([type, key, value, revision]));
  const lines = asText(expected);
  const problems = endpoints.map(async (endpoint) => {
    const client = connect([endpoint]);
    const own = asText(await readHistory(client, name, from));
    client.close();
    const at = lines.findIndex((line, at) => line !== own[at]);
    if (at < 0 && own.length === lines.length) return [];
    return [`change ${at} is ${own[at]} on ${endpoint}, but ${lines[at]} in the live watch`];
  });
  return (await Promise.all(problems)).flat();
}

/** A client's process. */
class RunningClient {
  readonly #child: ChildProcess;
  readonly #journal: unknown[][] = [];
  readonly #ended: Promise<string | undefined>;
  #stderr = "";

  constructor({ command, environment }: Program, args: string[], journal: string) {
    const [program, ...first] = command;
    const env = { ...process.env, ...environment };
    this.#child = spawn(program, [...first, ...args], { env, stdio: ["pipe", "pipe", "pipe"] });
    this.#child.stdin!.on("error", () => {});
    const kill = () => this.#child.kill();
    process.once("exit", kill);
    this.#child.once("close", () => process.off("exit", kill));
    const file = createWriteStream(journal);
    createInterface({ input: this.#child.stdout! }).on("line", (line) => {
      file.write(`${line}\n`);
      this.#journal.push(JSON.parse(line));
    }).on("close", () => file.end());
    this.#child.stderr!.on("data", (chunk) => this.#stderr += chunk);
    this.#ended = new Promise((resolve) => {
      this.#child.once("error", (error) => resolve(error.message));
      this.#child.once(
        "close",
        (code) =>
          resolve(
            code === 0
              ? undefined
              : `the client exited with code ${code}: ${this.#stderr.slice(-2_000)}`,
          ),
      );
    });
  }

  /** Stops the client. Resolves with its journal and, if it did not exit cleanly, the reason. */
  async finish(timeoutMs: number): Promise<{ journal: Journal; problem: string | undefined }> {
    this.#child.stdin!.end();
    let problem: string | undefined;
    const timer = setTimeout(() => {
      problem = "the client did not exit in time";
      this.#child.kill();
    }, timeoutMs);
    const ended = await this.#ended;
    clearTimeout(timer);
    return { journal: this.#journal, problem: problem ?? ended };
  }
}

function describe(program: string, journal: Journal): string {
  const count = (what: string): number => journal.filter(([kind]) => kind === what).length;
  return `${program}: ${count("put") + count("deleted")} writes acknowledged, ${
    count("event")
  } events seen, ${count("error")} calls failed`;
}
