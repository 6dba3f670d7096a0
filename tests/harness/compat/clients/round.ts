/**
 * One round: all clients at a time on keys of their own, with faults or without, and then the comparison
 * of what each of them saw with the history of the store.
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
import { type Credentials, EtcdClient } from "../../../../src/etcd/mod.ts";
import { type Change, findProblems, type Journal } from "./history.ts";
import type { Program } from "./programs.ts";
import type { Target } from "./targets.ts";

/**
 * How long a client may take to come to its end, and leases to theirs: a new leader prolongs them. Once npm
 * `etcd3` found no member to log in to, it waits up to two minutes before it connects again.
 */
const ENDING_MS = 300_000;

/** What is run. */
export interface RoundOptions {
  readonly programs: ReadonlyMap<string, Program>;
  readonly target: Target;
  /** Holds what the clients printed. */
  readonly folder: string;
  /** Different for every round; all keys begin with it. */
  readonly name: string;
  /** Whether nothing is in the way of the clients. */
  readonly isCalm: boolean;
  /** Who reads the history, where users count; each client is then a user of its name. */
  readonly reader?: Credentials;
  /** What happens meanwhile. */
  readonly meanwhile: () => Promise<unknown>;
}

/** Runs it. Returns what is wrong, and a line for people about each client. */
export async function playRound(
  { programs, target, folder, name, isCalm, reader, meanwhile }: RoundOptions,
): Promise<{ problems: string[]; lines: string[] }> {
  const connect = (endpoints: readonly string[]): EtcdClient =>
    new EtcdClient({ endpoints, deadlineMs: 30_000, ...reader && { credentials: reader } });
  const client = connect(target.endpoints);
  try {
    const from = Number((await client.get("any")).header.revision) + 1;
    const live = readHistory(client, name, from);
    // It is awaited last: what fails before says more.
    live.catch(() => {});
    const running = [...programs].map(([program, how]) => ({
      program,
      child: new RunningClient(
        { ...how, environment: { ...how.environment, ETCD_USER: reader ? program : "" } },
        [`${name}/${program}/`, `${from}`, ...target.endpoints],
        join(folder, `${name}-${program}.jsonl`),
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
        ? findProblems(`${name}/${program}/`, history, journal, isCalm)
        : [problem];
      if (reader !== undefined && !journal.some(([what]) => what === "refused")) {
        own.push("it was not refused the key of others");
      }
      problems.push(...own.map((text) => `${program}: ${text}`));
      return describe(program, journal);
    });
    return { problems, lines };
  } finally {
    client.close();
  }
}

/** Every change below a prefix from a revision on, up to that of its key `~`. */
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
      if (Date.now() > end) throw new Error(`leases of ${program} do not end`);
      await pause(200);
    }
  }
}

/** Each member must tell the same history as the watch that went on during the faults. */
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
    return [`${endpoint} tells change ${at} as ${own[at]}, a watch that goes on as ${lines[at]}`];
  });
  return (await Promise.all(problems)).flat();
}

/** A client's process. */
class RunningClient {
  readonly #child: ChildProcess;
  readonly #journal: unknown[][] = [];
  readonly #ended: Promise<string | undefined>;
  #complaint = "";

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
    this.#child.stderr!.on("data", (chunk) => this.#complaint += chunk);
    this.#ended = new Promise((resolve) => {
      this.#child.once("error", (error) => resolve(error.message));
      this.#child.once(
        "close",
        (code) =>
          resolve(
            code === 0 ? undefined : `it ended with ${code}: ${this.#complaint.slice(-2_000)}`,
          ),
      );
    });
  }

  /** Asks it to end. Resolves with what it printed, and how it ended if that was not in order. */
  async finish(deadlineMs: number): Promise<{ journal: Journal; problem: string | undefined }> {
    this.#child.stdin!.end();
    let problem: string | undefined;
    const timer = setTimeout(() => {
      problem = "it does not come to its end";
      this.#child.kill();
    }, deadlineMs);
    const ended = await this.#ended;
    clearTimeout(timer);
    return { journal: this.#journal, problem: problem ?? ended };
  }
}

function describe(program: string, journal: Journal): string {
  const count = (what: string): number => journal.filter(([one]) => one === what).length;
  return `${program}: ${count("put") + count("deleted")} writes acknowledged, ${
    count("event")
  } events seen, ${count("error")} calls failed`;
}
