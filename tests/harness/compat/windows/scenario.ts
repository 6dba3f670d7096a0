/**
 * Runs three members as processes, once with an in-memory machine and once with a SQLite machine.
 * Prints each step that passes. Runs on Node on any platform.
 *
 *     node scenario.ts PORT PORT PORT PORT PORT PORT
 *
 * @module
 */

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import process from "node:process";
import { text } from "node:stream/consumers";
import type { NodeStatus } from "../../../../mod.ts";
import {
  exportDatabase,
  importDatabase,
  listBackup,
  restoreBackup,
} from "../../../../src/api/backup.ts";
import { withDirectory } from "../../temporary_directory.ts";
import { until } from "../../wait.ts";

const IDS = [1, 2, 3];
const HTTP_PORTS = process.argv.slice(2, 5);
const PEER_PORTS = process.argv.slice(5, 8);
/** Makes the logs and snapshots span many pages. */
const PADDING = "x".repeat(8_000);

type Status = Pick<NodeStatus, "role" | "firstIndex" | "lastIndex">;

/** One run of `member.ts`. Its output goes to a file. */
class Member {
  readonly #id: number;
  readonly #logFile: string;
  readonly #child: ChildProcess;
  #lastError: unknown;

  constructor(kind: string, id: number, data: string, logFile: string) {
    this.#id = id;
    this.#logFile = logFile;
    const log = openSync(logFile, "w");
    const main = join(import.meta.dirname!, "member.ts");
    const args = ["--no-warnings", main, kind, `${id}`, data, HTTP_PORTS[id - 1], ...PEER_PORTS];
    this.#child = spawn(process.execPath, args, { stdio: ["ignore", log, log] });
    closeSync(log);
  }

  get log(): string {
    return readFileSync(this.#logFile, "utf8");
  }

  get #isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Sends a request until it succeeds. */
  call<T>(name: string, argument = ""): Promise<T> {
    return until(() => `${name} at member ${this.#id}: ${this.#lastError}\n${this.log}`, () => {
      if (!this.#isRunning) throw new Error(`member ${this.#id} exited:\n${this.log}`);
      return this.#send<T>(name, argument);
    });
  }

  async #send<T>(name: string, argument = ""): Promise<T | undefined> {
    try {
      const path = `/${name}/${encodeURIComponent(argument)}`;
      const port = HTTP_PORTS[this.#id - 1];
      // Node's fetch cannot connect under Wine 8.
      const [response] = await once(
        get({ host: "127.0.0.1", port, path, agent: false }),
        "response",
      );
      const body = await text(response);
      if (response.statusCode === 200) return JSON.parse(body);
      this.#lastError = body;
    } catch (error) {
      this.#lastError = error;
    }
  }

  async exitCode(): Promise<number | null> {
    await until(() => `the exit of member ${this.#id}\n${this.log}`, () => !this.#isRunning);
    return this.#child.exitCode;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.exitCode();
  }

  async stop(): Promise<void> {
    await this.#send("stop");
    assert.equal(await this.exitCode(), 0, this.log);
  }
}

async function scenario(kind: string, directory: string, started: Member[]): Promise<void> {
  const data = (id: number) => join(directory, `data-${id}`);
  const start = (id: number) => {
    started.push(new Member(kind, id, data(id), join(directory, `${started.length}.log`)));
    return started.at(-1)!;
  };
  const members = new Map(IDS.map((id) => [id, start(id)]));
  const onAll = <T>(action: (member: Member) => Promise<T>) =>
    Promise.all([...members.values()].map(action));
  const statuses = () => onAll((member) => member.call<Status>("status"));
  const acknowledged: string[] = [];
  let writes = 0;
  const write = (count: number) =>
    onAll(async (member) => {
      for (let done = 0; done < count; done++) {
        const item = `${++writes}:`;
        await member.call("add", item + PADDING);
        acknowledged.push(item);
      }
    });
  /** Checks that the members have equal lists with every acknowledged write. */
  const check = async (step: string) => {
    const lists = await onAll((member) => member.call<string[]>("list"));
    const [first, ...others] = lists.map((list) => list.map((item) => item.replace(PADDING, "")));
    for (const list of others) assert.deepEqual(list, first);
    assert.deepEqual(acknowledged.filter((item) => !first.includes(item)), []);
    console.log(`ok: ${kind}: ${step} (${acknowledged.length} writes)`);
  };

  await write(20);
  await check("three members replicate writes");

  const second = start(1);
  assert.equal(await second.exitCode(), 1);
  assert.match(second.log, /open already|locked/);
  await check("a second process cannot open a data directory");

  const leader = await until("a leader", async () => {
    return IDS[(await statuses()).findIndex(({ role }) => role === "leader")];
  });
  const { lastIndex } = await members.get(leader)!.call<Status>("status");
  await members.get(leader)!.kill();
  members.delete(leader);
  await until("the compaction of entries that the killed member lacks", async () => {
    await write(10);
    return (await statuses()).every(({ firstIndex }) => firstIndex > lastIndex + 10);
  });
  await check("writes continue after the leader is killed");

  members.set(leader, start(leader));
  await write(5);
  assert.match(members.get(leader)!.log, /restored snapshot/);
  await check("the killed member restarts and installs a snapshot");

  await onAll((member) => member.kill());
  for (const id of IDS) members.set(id, start(id));
  await write(5);
  await check("all members are killed and restart");

  /** Stops all members, and starts each on a new data directory that `create` fills. */
  const recreate = async (
    create: (target: { data: string; id: number; voters: number[] }) => Promise<unknown>,
  ) => {
    await onAll((member) => member.stop());
    for (const id of IDS) {
      rmSync(data(id), { recursive: true });
      await create({ data: data(id), id, voters: IDS });
    }
    for (const id of IDS) members.set(id, start(id));
    await write(5);
  };

  const continuous = join(directory, "continuous");
  const written = Math.max(...(await statuses()).map(({ lastIndex }) => lastIndex));
  await until(
    () => `the continuous backup\n${[...members.values()].map(({ log }) => log).join("\n")}`,
    async () =>
      (await listBackup({ from: continuous })).ranges.some(({ toIndex }) => toIndex >= written),
  );
  await recreate((target) => restoreBackup({ from: continuous, ...target }));
  await check("all members stop and are restored from a continuous backup");

  const file = join(directory, "backup");
  // The second backup replaces the first.
  for (const id of [1, 2]) await members.get(id)!.call("backup", file);
  await recreate((target) => restoreBackup({ from: file, ...target }));
  await check("all members stop and are restored from a backup");
  if (kind !== "sqlite") return;

  const exported = join(directory, "exported.db");
  await members.get(1)!.call("backup", file);
  await exportDatabase({ from: file, file: exported });
  await recreate((target) => importDatabase({ from: exported, cluster: "windows", ...target }));
  await check("the database is exported and imported");
}

console.log(`Node ${process.version} on ${process.platform}`);
for (const kind of ["sqlite", "memory"]) {
  await withDirectory(async (directory) => {
    const started: Member[] = [];
    await scenario(kind, directory, started)
      .finally(() => Promise.all(started.map((member) => member.kill())));
  });
}
