/** Runs the operations of the embedding guide on `examples/users`, in real processes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { serve } from "../../examples/users/http.ts";
import { readSource } from "../../scripts/project_files.ts";
import type { TestProcess } from "../harness/process.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { runnableExample } from "../harness/runnable_example.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { type Sandbox, withSandbox } from "../process/support.ts";

const MAIN = "examples/users/main.ts";

/** Enough edits of this size to pass the default compaction threshold of 64 MiB. */
const [LARGE_EDITS, LARGE_BIO_LENGTH] = [72, 990_000];

interface User {
  id: number;
  name: string;
  bio: string;
  updatedMs?: number | null;
}

/** The example's processes, and the rows that they have acknowledged. */
class Service {
  readonly running = new Map<number, TestProcess>();
  users: User[] = [];
  readonly #sandbox: Sandbox;
  readonly #port: number;
  readonly #main: string;

  constructor(sandbox: Sandbox, port: number) {
    this.#sandbox = sandbox;
    this.#port = port;
    this.#main = runnableExample(MAIN, sandbox.directory);
  }

  path = (name: string): string => join(this.#sandbox.directory, name);
  peer = (id: number): string => `127.0.0.1:${this.#port + id}`;
  admin = (id: number): string => this.peer(id + 20);

  start(id: number, options: Record<string, string> = {}): void {
    const runtime = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
    const flags = Object.entries({ id, port: this.#port, data: this.path(`${id}`), ...options })
      .map(([name, value]) => `--${name}=${value}`);
    this.running.set(id, this.#sandbox.spawn(process.execPath, [...runtime, this.#main, ...flags]));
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

test("the SQLite example has at most 40 lines apart from its HTTP handler", () => {
  assert.ok(readSource(MAIN).trimEnd().split("\n").length <= 40);
});

/** Yields the server-sent events of a response as `[event, data]`. */
async function* eventsOf(response: Response): AsyncGenerator<[string, unknown], void> {
  let text = "";
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    const events = (text + chunk).split("\n\n");
    text = events.pop()!;
    for (const [event, data] of events.map((lines) => lines.split("\n"))) {
      yield [event.slice("event: ".length), JSON.parse(data.slice("data: ".length))];
    }
  }
}

fullTest(
  "every member pushes its rows and then each change as server-sent events",
  { timeout: 120_000 },
  () =>
    withSandbox(async (sandbox) => {
      const service = new Service(sandbox, (await reservePorts(25))[0] - 1);
      for (const id of [1, 2]) service.start(id, { members: "1,2" });
      await service.add(1, "ada");
      const rows = await service.assertRows("bootstrap");
      const [first, second] = await Promise.all([1, 2].map(async (id) => {
        const response = await fetch(`http://${service.peer(id + 10)}/changes`);
        assert.equal(response.headers.get("content-type"), "text/event-stream");
        return eventsOf(response);
      }));
      for (const events of [first, second]) {
        assert.deepEqual((await events.next()).value, ["users", rows]);
      }
      await first.return();
      assert.equal((await service.call(1, "add", { name: "ada" })).status, 409);
      // Larger than the response's buffer, so that the second change waits for it to drain.
      const bios = ["long".padEnd(LARGE_BIO_LENGTH), "short"];
      for (const bio of bios) await service.edit(1, service.users[0], bio);
      for (const bio of bios) {
        const change = { command: { type: "edit", name: "ada", bio }, result: { id: 1 } };
        assert.deepEqual((await second.next()).value, ["change", change]);
      }
      await second.return();
      await service.stop("SIGTERM", 1, 2);
    }),
);

test("the event stream pauses for a stalled client, and ends when it disconnects", async () => {
  const [port] = await reservePorts(1);
  const change = { type: "command", command: "".padEnd(LARGE_BIO_LENGTH) };
  const offered = 200;
  let [pulled, isReleased] = [0, false];
  const node = {
    async *changes() {
      try {
        while (pulled++ < offered) yield change;
      } finally {
        isReleased = true;
      }
    },
  };
  const server = serve(`127.0.0.1:${port}`, node as never, { db: { all: () => [] } } as never);
  await once(server, "listening");
  const client = connect(port, "127.0.0.1").pause();
  try {
    client.write("GET /changes HTTP/1.1\r\nhost: users\r\n\r\n");
    await until("the first change", () => pulled > 0);
    assert.equal(isReleased, false);
    client.destroy();
    await until("the reader to be released", () => isReleased);
    assert.ok(pulled < offered / 2, `${pulled} changes were read`);
  } finally {
    client.destroy();
    server.close();
  }
});

fullTest(
  "rows stay equal through compaction, crashes, growth, migration, recovery and restore",
  { timeout: 600_000 },
  () =>
    withSandbox(async (sandbox) => {
      const service = new Service(sandbox, (await reservePorts(25))[0] - 1);
      const initial = [1, 2, 3];
      for (const id of initial) service.start(id);
      for (const id of initial) await service.add(id, `user ${id}`);
      const duplicate = await service.call(2, "add", { name: "user 1" });
      assert.deepEqual([duplicate.status, duplicate.body.code], [409, "APPLY"]);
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

      assert.deepEqual((await service.call(4, "migrate", {})).body, { schemaVersion: 1 });
      await service.add(3, "after the migration");
      const migrated = await service.assertRows("migration");
      assert.ok(migrated[0].updatedMs! > 0, "a new cluster starts at the latest schema");
      assert.ok(migrated.at(-1)!.updatedMs! > 0);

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
      assert.deepEqual(await service.assertRows("restore"), migrated);
      await service.add(2, "after the restore");
      assert.ok((await service.assertRows("a write after restore")).at(-1)!.updatedMs! > 0);
      await service.stop("SIGTERM", ...initial);
    }),
);
