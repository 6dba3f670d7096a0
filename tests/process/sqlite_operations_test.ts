/** Operates a service with SQLite tables and numeric IDs through the CLI, in real processes. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import type { TestProcess } from "../harness/process.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { RUN_FLAGS } from "../harness/runnable_example.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { type Sandbox, withSandbox } from "./support.ts";

const MAIN = join(PROJECT_ROOT, "tests/process/sqlite_service.ts");

/** Enough edits of this size to pass the default compaction threshold of 64 MiB. */
const [LARGE_EDITS, LARGE_BIO_LENGTH] = [72, 990_000];

interface User {
  id: number;
  name: string;
  bio: string;
  updatedMs?: number | null;
}

/** The service's processes, and the rows that they have acknowledged. */
class Service {
  readonly running = new Map<number, TestProcess>();
  users: User[] = [];
  readonly #sandbox: Sandbox;
  readonly #port: number;

  constructor(sandbox: Sandbox, port: number) {
    this.#sandbox = sandbox;
    this.#port = port;
  }

  path = (name: string): string => join(this.#sandbox.directory, name);
  peer = (id: number): string => `127.0.0.1:${this.#port + id}`;
  admin = (id: number): string => this.peer(id + 20);

  start(id: number, options: Record<string, string> = {}): void {
    const flags = Object.entries({ id, port: this.#port, data: this.path(`${id}`), ...options })
      .map(([name, value]) => `--${name}=${value}`);
    this.running.set(id, this.#sandbox.spawn(process.execPath, [...RUN_FLAGS, MAIN, ...flags]));
  }

  async stop(signal: "SIGKILL" | "SIGTERM", ...ids: number[]): Promise<void> {
    await Promise.all(ids.map(async (id) => {
      const member = this.running.get(id)!;
      member.checkRunning();
      this.running.delete(id);
      member.kill(signal);
      const code = await member.exitCode();
      if (signal === "SIGTERM") assert.equal(code, 0, member.transcript());
    }));
  }

  /** Runs the CLI, which must succeed, and returns its output. */
  async flaredb(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#sandbox.run(args);
    assert.equal(code, 0, `flaredb ${args.join(" ")}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Sends one request. Returns undefined if the member is not listening yet. */
  async request(id: number, call: string, args?: object) {
    for (const member of this.running.values()) member.checkRunning();
    const init = args && { method: "POST", body: JSON.stringify(args) };
    const response = await fetch(`http://${this.peer(id + 10)}/${call}`, init).catch(() => {});
    return response ? { status: response.status, body: await response.json() } : undefined;
  }

  /** Repeats a request until the cluster is available. */
  call(id: number, call: string, args?: object) {
    return until(`member ${id} to serve ${call}`, async () => {
      const response = await this.request(id, call, args);
      return response?.status !== 503 && response;
    });
  }

  /** Adds a user. A retry conflicts with an earlier attempt that took effect. */
  async add(id: number, name: string): Promise<void> {
    const { status, body } = await this.call(id, "add", { name, bio: `about ${name}` });
    if (status !== 200) assert.match(body.message, /UNIQUE constraint failed/);
    this.users.push({ id: this.users.length + 1, name, bio: `about ${name}` });
  }

  async edit(id: number, user: User, bio: string): Promise<void> {
    const response = await this.call(id, "edit", { name: user.name, bio });
    assert.deepEqual(response, { status: 200, body: { id: user.id } });
    user.bio = bio;
  }

  /** Asserts that all running members have the same rows: the acknowledged ones. Returns them. */
  async assertRows(step: string): Promise<User[]> {
    const [first, ...others]: User[][] = await Promise.all(
      [...this.running.keys()].map(async (id) => (await this.call(id, "users")).body),
    );
    for (const rows of others) assert.deepEqual(rows, first, step);
    assert.deepEqual(first.map(({ id, name, bio }) => ({ id, name, bio })), this.users, step);
    return first;
  }

  async metric(id: number, name: string): Promise<number> {
    const text = await (await fetch(`http://${this.admin(id)}/metrics`)).text();
    const [, value] = new RegExp(`^${name} (.+)$`, "m").exec(text) ?? assert.fail(text);
    return Number(value);
  }

  /** Adds a member through member `via`, and waits until it has received a snapshot and votes. */
  async join(id: number, via: number, options: Record<string, string> = {}): Promise<void> {
    const endpoints = ["--endpoints", this.admin(via), "--timeout-ms", "60000"];
    const added = await this.flaredb("member", "add", this.peer(id), ...endpoints);
    assert.match(added, new RegExp(`id: ${id},`));
    this.start(id, options);
    await this.assertRows(`member ${id} added`);
    assert.ok(await this.metric(id, "flaredb_transport_snapshot_received_bytes_total") > 0);
    await until(
      `member ${id} to vote`,
      async () => await this.metric(id, "etcd_server_is_learner") === 0,
    );
  }
}

fullTest(
  "rows stay equal through compaction, crashes, growth, recovery and restore",
  { timeout: 600_000 },
  () =>
    withSandbox(async (sandbox) => {
      const service = new Service(sandbox, (await reservePorts(25))[0] - 1);
      const initial = [1, 2, 3];
      for (const id of initial) service.start(id);
      for (const id of initial) await service.add(id, `user ${id}`);
      const duplicate = await service.call(2, "add", { name: "user 1" });
      assert.deepEqual([duplicate.status, duplicate.body.code], [409, "SQLITE_CONSTRAINT_UNIQUE"]);
      await service.assertRows("bootstrap");

      const [user] = service.users;
      for (let edit = 0; edit < LARGE_EDITS; edit++) {
        await service.edit(1, user, `${edit}`.padEnd(LARGE_BIO_LENGTH));
      }
      await service.edit(1, user, "short again");
      for (const id of initial) {
        await until(
          `member ${id} to compact its log`,
          async () => await service.metric(id, "flaredb_log_entries") < LARGE_EDITS,
        );
      }
      await service.assertRows("compaction");

      await service.stop("SIGKILL", 1);
      await service.add(2, "after one crash");
      await service.stop("SIGKILL", 2, 3);
      for (const id of initial) service.start(id);
      await service.assertRows("kill -9");

      await service.join(4, 1);

      const saved = await service.assertRows("growth");
      const backup = service.path("users.backup");
      await service.flaredb("snapshot", "save", backup, "--endpoints", service.admin(4));
      const backedUp = structuredClone(service.users);
      await service.add(4, "after the backup");
      const latest = await service.assertRows("backup");

      // The only survivor is the member that was added by snapshot.
      await service.stop("SIGKILL", ...initial);
      for (const id of initial) rmSync(service.path(`${id}`), { recursive: true });
      assert.equal((await service.request(4, "users"))?.status, 503);
      await service.stop("SIGTERM", 4);
      await service.flaredb("storage", "verify", service.path("4"));
      const diagnosis = await sandbox.run(["doctor", service.path("4")]);
      assert.doesNotMatch(diagnosis.stdout + diagnosis.stderr, /replace|corrupt/i);
      const recovered = service.path("recovered");
      await service.flaredb("recover", service.path("4"), "--data-dir", recovered, "--yes");
      service.start(4, { data: recovered });
      assert.deepEqual(await service.assertRows("recovery"), latest);
      await service.join(5, 4, { members: "4" });
      await service.add(5, "after the recovery");
      await service.assertRows("a write after recovery");
      await service.stop("SIGTERM", 4, 5);

      const members = initial.map((id) => `${id}=http://${service.peer(id)}`).join();
      for (const id of initial) {
        const target = [
          "--data-dir",
          service.path(`${id}`),
          `--name=${id}`,
          "--initial-cluster",
          members,
        ];
        await service.flaredb("snapshot", "restore", backup, ...target);
        service.start(id);
      }
      service.users = backedUp;
      assert.deepEqual(await service.assertRows("restore"), saved);
      await service.add(2, "after the restore");
      assert.ok((await service.assertRows("a write after restore")).at(-1)!.updatedMs! > 0);
      await service.stop("SIGTERM", ...initial);
    }),
);
