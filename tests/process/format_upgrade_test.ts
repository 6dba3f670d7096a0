/**
 * Rolling upgrades of the server and of a SQL service to a trial next release: a copy of the sources
 * with a new library version, protocol version, envelope field and store command, added as
 * `docs/reference/formats.md` prescribes.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execPath, versions as runtime } from "node:process";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import { listBackup, restoreBackup } from "../../src/api/backup.ts";
import { selfCommand } from "../../src/server/cli/common/self_command.ts";
import { checksumsOf } from "../formats/checksums.ts";
import {
  allocateMembers,
  flaredbArguments,
  ProcessCluster,
  withClient,
} from "../harness/process_cluster.ts";
import { printed, type TestProcess } from "../harness/process.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withSandbox } from "./support.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const SERVICE = "tests/process/format_upgrade_service.ts";
const RUN = runtime.deno === undefined ? [] : ["run", "--quiet", "-A"];
const WAIT_MS = 120_000;

/** The trial release's changes: a file, a text and its replacement. */
const PATCHES: readonly (readonly [string, string, string])[] = [
  ["transport/grpc/options.ts", "{ min: 1, max: 1 }", "{ min: 1, max: 2 }"],
  ["base/library_version.ts", "LIBRARY_VERSION = 0", "LIBRARY_VERSION = 1"],
  [
    "proto/generated/raft.ts",
    'EntryFields": {"fields":{',
    'EntryFields": {"fields":{"trial":{"id":2,"type":"uint32"},',
  ],
  // With a small value, the field would have the same bytes as the end of a session's envelope.
  [
    "node/peer/proposals.ts",
    "asCheck(context) : context;",
    `asCheck(context) : this.#deps.peer.agreedVersions.libraryVersion >= 1
      ? Uint8Array.of(...context, 0x10, 0xff, 0xff, 0xff, 0x7f) : context;`,
  ],
  ["server/kv/model/command_codec.ts", "STORE_VERSION = 1", "STORE_VERSION = 2"],
  [
    "server/etcd/services/kv.ts",
    "node.propose(called, { timeoutMs, session })",
    `node.propose(Uint8Array.of(...called, 0x08, 2), { timeoutMs, session, requires: 2 })
      .catch((error) => {
        if (error.code !== "VERSION_UNSUPPORTED") throw error;
        return node.propose(called, { timeoutMs, session });
      })`,
  ],
];

function createTrial(root: string): void {
  for (const name of ["src", "mod.ts", "package.json", SERVICE]) {
    cpSync(join(ROOT, name), join(root, name), { recursive: true });
  }
  symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"), "junction");
  for (const [file, from, to] of PATCHES) {
    const path = join(root, "src", file);
    const parts = readFileSync(path, "utf8").split(from);
    assert.equal(parts.length, 2, `${file} must contain this once: ${from}`);
    writeFileSync(path, parts.join(to));
  }
}

/** Counts the entries with the trial's envelope field, and those with its command version. */
function trialEntries(data: string): number[] {
  const database = new DatabaseSync(join(data, "raft.db"), { readOnly: true });
  const sql =
    "SELECT total(length(context) > 33 AND substr(context, -5) = x'10ffffff7f') AS envelopes, " +
    "total(substr(command, -2) = x'0802') AS commands FROM raft_log WHERE type = 0";
  try {
    return Object.values(database.prepare(sql).get()!) as number[];
  } finally {
    database.close();
  }
}

fullTest(
  "a rolling upgrade to new formats under load can be rolled back until no member holds it",
  () =>
    withSandbox(async (sandbox) => {
      const trial = join(sandbox.directory, "trial/");
      createTrial(trial);
      const configs = await allocateMembers(sandbox.directory, 3);
      const launch = (args: readonly string[], root: string) => {
        const [program, rest] = selfCommand(args);
        return sandbox.spawn(program, rest.map((arg) => arg.replace(`${ROOT}src`, `${root}src`)));
      };
      const cluster = new ProcessCluster(
        configs,
        (member, [root = ROOT, ...flags]) =>
          launch([...flaredbArguments(member, configs), ...flags], root),
      );

      // One writer per member, so that each release proposes, forwards and applies.
      const acknowledged: string[][] = [[], [], []];
      let isWriting = true;
      const writers = configs.map(({ id, client: endpoint }) =>
        withClient([endpoint], async (client) => {
          for (let count = 0; isWriting; count++) {
            const key = `${id}/${count}`;
            await client.put(key, key).then(() => acknowledged[id - 1].push(key), () => {});
            await new Promise((resolve) => setTimeout(resolve, 10));
          }
        }, { timeoutMs: 2_000 })
      );
      const waitFor = (what: string, condition: () => boolean) =>
        until(() => `${what}\n${cluster.transcripts().slice(-6_000)}`, () => {
          cluster.checkRunning();
          return condition();
        }, WAIT_MS);
      const progress = () => {
        const before = acknowledged.map(({ length }) => length);
        return waitFor("writes", () => acknowledged.every((it, at) => it.length > before[at] + 30));
      };
      const deploy = async (
        id: number,
        root: string,
        signal: "SIGTERM" | "SIGKILL" = "SIGTERM",
      ) => {
        cluster.run(await cluster.kill(id, signal), [root]);
        await progress();
      };
      const status = async (...flags: string[]) =>
        (await sandbox.run(["status", "--endpoints", configs[0].client, ...flags])).stdout;

      try {
        await progress();
        for (const id of [1, 2]) await deploy(id, trial);
        await deploy(2, ROOT, "SIGKILL");
        await deploy(3, trial);
        cluster.run(await cluster.kill(2), [trial, "--hold-version"]);
        await progress();
        await until("the hold", async () =>
          /UPGRADE BLOCKERS[^]* is held/.test(await status()), WAIT_MS);
        await deploy(3, ROOT);
        await deploy(3, trial);
        for (const { data } of configs) {
          assert.deepEqual(trialEntries(data), [0, 0]);
        }

        await deploy(2, trial);
        await waitFor(
          "new formats",
          () =>
            configs.every(({ data }) =>
              trialEntries(data).every(Boolean)
            ),
        );
        assert.deepEqual(
          JSON.parse(await status("--json"))[0].rollbackLimit,
          { version: 2, libraryVersion: 1 },
        );

        const { data } = await cluster.kill(3);
        const before = checksumsOf(data);
        const old = launch(flaredbArguments(configs[2]), ROOT);
        assert.notEqual(await old.exitCode(), 0);
        assert.match(old.standardError, /library version 1, but this release supports only 0/);
        assert.deepEqual(checksumsOf(data), before);
        cluster.run(configs[2], [trial]);
        await progress();
      } finally {
        isWriting = false;
        await Promise.all(writers);
      }

      for (const { client: endpoint } of configs) {
        const { kvs } = await withClient([endpoint], (client) => client.get("", { prefix: true }));
        const keys = new Set(kvs.map(({ key }) => Buffer.from(key).toString()));
        assert.deepEqual(acknowledged.flat().filter((key) => !keys.has(key)), []);
      }
    }),
);

fullTest(
  "a SQL service is upgraded to a new library version under load, and keeps every write",
  () =>
    withSandbox(async (sandbox) => {
      const trial = join(sandbox.directory, "trial/");
      createTrial(trial);
      const configs = await allocateMembers(sandbox.directory, 3);
      const members = Object.fromEntries(configs.map(({ id, peer }) => [id, peer]));
      const backup = join(sandbox.directory, "backup");
      const started: TestProcess[] = [];
      const launch = (
        { id, data }: typeof configs[number],
        [root = ROOT, hold]: readonly string[],
      ) => {
        const options = JSON.stringify({ id, data, members, backup, holdVersion: hold === "hold" });
        started.push(sandbox.spawn(execPath, [...RUN, join(root, SERVICE), options]));
        return started.at(-1)!;
      };
      const cluster = new ProcessCluster(configs, launch);
      const waitFor = (what: string, condition: () => boolean | Promise<boolean>) =>
        until(() => `${what}\n${cluster.transcripts().slice(-6_000)}`, () => {
          cluster.checkRunning();
          return condition();
        }, WAIT_MS);
      const writesOf = (process: TestProcess) =>
        printed(process, "acknowledged ").map((line) => JSON.parse(line));
      const progress = () => {
        const before = cluster.processes.map((it) => writesOf(it).length);
        return waitFor("writes", () =>
          cluster.processes.every((it, at) => writesOf(it).length > before[at] + 3));
      };
      const deploy = async (
        id: number,
        args: string[],
        signal: "SIGTERM" | "SIGKILL" = "SIGTERM",
      ) => {
        cluster.run(await cluster.kill(id, signal), args);
        await progress();
      };
      const latest = () =>
        cluster.processes.map((it) => writesOf(it).at(-1));
      const limits = () => latest().map(({ rollbackLimit }) => rollbackLimit.libraryVersion).join();
      const envelopes = () => configs.map(({ data }) => trialEntries(data)[0]);
      const backupEnd = async () => (await listBackup({ from: backup })).ranges.at(-1)?.toIndex;

      await progress();
      await deploy(1, [trial, "hold"]);
      for (const id of [2, 3]) await deploy(id, [trial]);
      await waitFor("the hold", () => /held/.test(JSON.stringify(latest())));
      await deploy(3, [ROOT], "SIGKILL");
      await deploy(3, [trial]);
      assert.deepEqual([limits(), envelopes()], ["0,0,0", [0, 0, 0]]);
      const heldIndex = await until("a backup", backupEnd, WAIT_MS);

      await deploy(1, [trial]);
      await waitFor("new formats", () => limits() === "1,1,1" && envelopes().every(Boolean));

      const { data } = await cluster.kill(3);
      const before = checksumsOf(data);
      const old = launch(configs[2], [ROOT]);
      assert.notEqual(await old.exitCode(), 0);
      assert.match(old.standardError, /library version 1, but this release supports only 0/);
      assert.deepEqual(checksumsOf(data), before);
      cluster.run(configs[2], [trial]);
      await progress();

      for (const response of ["idle", "state "]) {
        for (const process of cluster.processes) process.writeLine("");
        await waitFor(response, () =>
          cluster.processes.every((it) =>
            printed(it, response).length > 0
          ));
      }
      const states = cluster.processes.map((process) => printed(process, "state ")[0]);
      assert.equal(new Set(states).size, 1);
      const rows: { position: number; key: string }[] = JSON.parse(states[0]);
      const keys = new Set(rows.map(({ key }) => key));
      assert.deepEqual(started.flatMap(writesOf).filter(({ key }) => !keys.has(key)), []);
      // Each transaction committed once, and saw all earlier ones.
      assert.deepEqual(rows.map(({ position }) => position), [...Array(keys.size).keys()]);

      // This process runs the old release, which can restore only a point before the upgrade.
      let restores = 0;
      const restore = (toIndex?: number) => {
        const data = join(sandbox.directory, `restored-${restores++}`);
        return restoreBackup({ from: backup, data, id: 1, voters: [1], toIndex });
      };
      const refusal = await until("a refused restore", () =>
        restore().then(() =>
          undefined, String), WAIT_MS);
      assert.match(refusal, /library version 1; run the release that wrote it/);
      await restore(heldIndex);
    }),
);
