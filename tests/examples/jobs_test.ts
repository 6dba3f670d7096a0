/** Tests `examples/jobs`, and the upgrade that the embedding guide makes to it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createApi } from "../../examples/jobs/http.ts";
import { add, fire, settle } from "../../examples/jobs/queue.ts";
import { PROJECT_ROOT, readSource } from "../../scripts/project_files.ts";
import { drizzle, migrate } from "../../src/api/drizzle.ts";
import { sqlCluster } from "../embed/database/support.ts";
import { withResource } from "../harness/with_resource.ts";
import type { TestProcess } from "../harness/process.ts";
import { withClient } from "../harness/process_cluster.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { importByUrl, RUN_FLAGS, runnableExample } from "../harness/runnable_example.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { type Sandbox, withSandbox } from "../process/support.ts";

const GUIDE = readSource("docs/library/embedding.md");
const REPLICAS = [0, 1, 2];

/** The output of drizzle-kit 0.31 for the guide's change to the schema. */
const MIGRATION = "ALTER TABLE `jobs` ADD `firedAtMs` integer;";

/** Jobs that must be acknowledged between two faults. */
const JOBS_PER_STEP = 12;
/** Pause of each writer between two jobs, which leaves CPU time for a replica that starts. */
const PACE_MS = 100;
const DELAY_MS = 300;

type Job = { id: number; key: string; payload: string };
type JobEvent = { id: number; jobId: number; state: string };

/** Follows the guide's upgrade on a copy of the example, and returns its folder. */
function writeNextRelease(directory: string): string {
  const [example, next] = [join(PROJECT_ROOT, "examples/jobs"), join(directory, "next")];
  cpSync(example, next, { recursive: true });
  const edit = (name: string, change: (text: string) => string) =>
    writeFileSync(join(next, name), change(readFileSync(join(next, name), "utf8")));
  for (const hunk of /```diff\n([^]*?)```/.exec(GUIDE)![1].split(/^@@ /m).slice(1)) {
    const [name, ...lines] = hunk.trimEnd().split("\n");
    const [before, after] = ["+", "-"].map((omitted) =>
      lines.filter((line) => line[0] !== omitted).map((line) => line.slice(1)).join("\n")
    );
    edit(name, (text) => {
      assert.ok(text.includes(before), `${name} lacks ${before}`);
      return text.replace(before, after);
    });
  }
  writeFileSync(join(next, "drizzle/0001_fired.sql"), MIGRATION);
  edit("drizzle/meta/_journal.json", (text) => {
    const { entries } = JSON.parse(text);
    return JSON.stringify({
      entries: [...entries, { idx: 1, when: entries[0].when + 1, tag: "0001_fired" }],
    });
  });
  importByUrl(next);
  return next;
}

/** The replicas' processes. */
class Service {
  readonly running = new Map<number, TestProcess>();
  readonly #sandbox: Sandbox;
  readonly #ports: readonly number[];

  constructor(sandbox: Sandbox, ports: readonly number[]) {
    this.#sandbox = sandbox;
    this.#ports = ports;
  }

  peer = (replica: number): string => `127.0.0.1:${this.#ports[replica]}`;
  http = (replica: number): string => this.peer(replica + 3);
  admin = (replica: number): string => this.peer(replica + 6);
  data = (replica: number): string => join(this.#sandbox.directory, `jobs-${replica}`);

  start(replica: number, main: string): void {
    const flags = Object.entries({
      name: `jobs-${replica}`,
      data: this.data(replica),
      peers: REPLICAS.map((it) => `jobs-${it}=${this.peer(it)}`),
      http: this.http(replica),
      admin: this.admin(replica),
      webhook: `http://127.0.0.1:${this.#ports[9]}`,
    }).map(([name, value]) => `--${name}=${value}`);
    const args = [...RUN_FLAGS, main, "--insecure", ...flags];
    this.running.set(replica, this.#sandbox.spawn(process.execPath, args));
  }

  async stop(replica: number, signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const child = this.running.get(replica)!;
    this.running.delete(replica);
    child.kill(signal);
    const code = await child.exitCode();
    if (signal === "SIGTERM") assert.equal(code, 0, child.transcript());
  }

  /** Polls a condition, and fails with the logs. No replica may exit meanwhile. */
  until<T>(description: string, condition: Parameters<typeof until<T>>[1]): Promise<T> {
    const children = () => [...this.running.values()];
    const describe = () => [description, ...children().map((it) => it.transcript())].join("\n");
    const poll = () => (children().forEach((child) => child.checkRunning()), condition());
    return until(describe, poll, undefined, 50);
  }

  /** Repeats a request on each of `replicas` in turn until one is available. */
  call(replicas: readonly number[], path: string, body?: object) {
    const init = body && { method: "POST", body: JSON.stringify(body) };
    let attempt = 0;
    return this.until(`a response to ${path}`, async () => {
      try {
        const address = this.http(replicas[attempt++ % replicas.length]);
        const response = await fetch(`http://${address}${path}`, init);
        const result = { status: response.status, body: await response.json() };
        return result.status !== 503 && result;
      } catch {
        return false; // The replica is down.
      }
    });
  }

  leader(): Promise<number> {
    return this.until("a leader", async () => {
      for (const replica of this.running.keys()) {
        const status = await withClient([this.admin(replica)], (client) => client.status())
          .catch(() => undefined);
        if (status && status.leader === status.header.memberId) return replica;
      }
    });
  }
}

/** Appends the server-sent events to `events`. Resumes on the next replica after every five. */
async function follow(service: Service, events: JobEvent[], signal: AbortSignal): Promise<void> {
  for (let turn = 0; !signal.aborted;) {
    const response = await service.until(
      "an event stream",
      () =>
        signal.aborted ? null : fetch(`http://${service.http(turn++ % 3)}/events`, {
          headers: { "last-event-id": `${events.at(-1)?.id ?? 0}` },
          signal,
        }).catch(() => undefined),
    );
    if (response === null) return;
    assert.equal(response.headers.get("content-type"), "text/event-stream");
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    const wanted = events.length + 5;
    for (let pending = ""; events.length < wanted;) {
      const chunk = await reader.read().catch(() => undefined);
      if (chunk?.value === undefined) break;
      const messages = (pending + chunk.value).split("\n\n");
      pending = messages.pop()!;
      for (const message of messages) {
        const [, id, data] = /^id: (\d+)\ndata: (.+)$/.exec(message)!;
        events.push({ id: Number(id), ...JSON.parse(data) });
      }
    }
    await reader.cancel().catch(() => {});
  }
}

/** Keeps adding jobs, each twice, while the leader is killed and replicas are upgraded and rolled back. */
async function addJobsDuringFaults(
  service: Service,
  next: string,
  restart: (replica: number) => void,
  deliveries: ReadonlyMap<string, unknown>,
) {
  const acknowledged = new Map<string, { id: number; earliestMs: number }>();
  const add = async (key: string, first: number, delayMs = 0): Promise<void> => {
    const earliestMs = Date.now() + delayMs;
    const replicas = REPLICAS.map((it) => (first + it) % 3);
    const { status, body } = await service.call(replicas, "/jobs", { key, payload: key, delayMs });
    assert.equal(status, 200, JSON.stringify(body));
    assert.equal(body.id, acknowledged.get(key)?.id ?? body.id, `a retry of ${key}`);
    if (!acknowledged.has(key)) acknowledged.set(key, { id: body.id, earliestMs });
  };
  let isDone = false;
  const writers = REPLICAS.map(async (replica) => {
    for (let count = 0; !isDone; count++) {
      const key = `${count === 1 ? "refused" : "job"}-${replica}-${count}`;
      for (const first of [replica, replica + 1]) await add(key, first, count % 2 * DELAY_MS);
      await sleep(PACE_MS);
    }
  });
  const progress = (step: string) => {
    const wanted = acknowledged.size + JOBS_PER_STEP;
    return service.until(`jobs ${step}`, () => acknowledged.size >= wanted);
  };
  const faults = async (): Promise<void> => {
    await progress("at the start");
    await add("held", 0);
    await service.until("a delivery in flight", () => deliveries.has("held"));
    const leader = await service.leader();
    await service.stop(leader, "SIGKILL");
    await progress("after the leader was killed");
    restart(leader);
    await service.call([leader], "/readyz");
    // The first replica migrates, and is rolled back once.
    for (const [step, replica] of [0, 0, ...REPLICAS].entries()) {
      await service.stop(replica, "SIGTERM");
      if (step === 1) restart(replica);
      else service.start(replica, join(next, "main.ts"));
      await service.call([replica], "/readyz");
      await progress(`after the upgrade of jobs-${replica}`);
    }
    await service.until("the migration", () => "firedAtMs" in storedJobs(service, 0)[0]);
    await progress("after the migration");
    await add("last", 0);
  };
  await Promise.all([...writers, faults()].map((task) => task.finally(() => isDone = true)));
  return acknowledged;
}

function storedJobs(service: Service, replica: number) {
  const db = new DatabaseSync(join(service.data(replica), "app.db"), { readOnly: true });
  try {
    db.exec("PRAGMA busy_timeout = 60000");
    return db.prepare("SELECT * FROM jobs ORDER BY id").all();
  } finally {
    db.close();
  }
}

async function listJobs(service: Service, replica: number): Promise<(Job & { state: string })[]> {
  for (const jobs = [];;) {
    const { body } = await service.call([replica], `/jobs?after=${jobs.length}`);
    if (body.length === 0) return jobs;
    jobs.push(...body);
  }
}

fullTest(
  "every acknowledged job is stored once and delivered, despite a leader kill and an upgrade",
  { timeout: 600_000 },
  (context) =>
    withSandbox(async (sandbox) => {
      const ports = await reservePorts(10);
      const service = new Service(sandbox, ports);
      // The first delivery of `held` gets no response, and that of a `refused` job an error.
      const deliveries = new Map<string, (Job & { atMs: number })[]>();
      const webhook = createServer(async (request, response) => {
        const body = await text(request).catch(() => "");
        if (body === "") return; // The sender was killed.
        const job: Job = JSON.parse(body);
        const earlier = deliveries.get(job.key) ?? [];
        deliveries.set(job.key, [...earlier, { ...job, atMs: Date.now() }]);
        if (earlier.length === 0 && job.key === "held") return;
        response.writeHead(earlier.length === 0 && /^refused/.test(job.key) ? 500 : 204).end();
      }).listen(ports[9], "127.0.0.1");
      const events: JobEvent[] = [];
      const following = new AbortController();
      let follower: Promise<void> | undefined;
      try {
        const main = runnableExample("examples/jobs/main.ts", sandbox.directory);
        const start = (replica: number) => service.start(replica, main);
        REPLICAS.forEach(start);
        const init = await sandbox.run(["init", `http://${service.peer(0)}`]);
        assert.equal(init.code, 0, init.stderr);
        follower = follow(service, events, following.signal);
        const next = writeNextRelease(sandbox.directory);
        const acknowledged = await addJobsDuringFaults(service, next, start, deliveries);

        const statusOf = async (job: object) => (await service.call(REPLICAS, "/jobs", job)).status;
        assert.equal(await statusOf({ key: "held", payload: "another" }), 409);
        assert.equal(await statusOf({ key: "no payload" }), 400);

        const count = acknowledged.size;
        await service.until("all events", () => events.length >= 3 * count);
        assert.deepEqual(events.map(({ id }) => id), events.map((_, at) => at + 1));
        const expected = [...acknowledged].sort(([, a], [, b]) => a.id - b.id)
          .map(([key, { id }]) => ({ id, key, payload: key, state: "delivered" }));
        for (const replica of REPLICAS) {
          assert.deepEqual(await listJobs(service, replica), expected);
        }
        for (const [key, { id, earliestMs }] of acknowledged) {
          const states = events.filter(({ jobId }) => jobId === id).map(({ state }) => state);
          assert.deepEqual(states, ["scheduled", "fired", "delivered"], key);
          const attempts = deliveries.get(key) ?? [];
          assert.ok(attempts.length >= (/^(held|refused)/.test(key) ? 2 : 1), key);
          assert.ok(attempts.every((it) => it.id === id && it.atMs >= earliestMs), key);
        }
        assert.equal(deliveries.size, count);

        const [rows, ...others] = REPLICAS.map((replica) => storedJobs(service, replica));
        for (const other of others) assert.deepEqual(other, rows);
        assert.equal(rows.find(({ key }) => key === "held")!.firedAtMs, null);
        assert.ok(Number(rows.find(({ key }) => key === "last")!.firedAtMs) > 0);
        // The event stream is still open, and must not delay the shutdown.
        await Promise.all(REPLICAS.map((replica) => service.stop(replica, "SIGTERM")));
        context.diagnostic(`${count} jobs were acknowledged`);
      } finally {
        following.abort();
        webhook.closeAllConnections();
        webhook.close();
        await follower;
      }
    }),
);

fullTest(
  "a job changes state once, although all replicas work on it",
  async () =>
    await withResource(await sqlCluster(), async ({ all, column }) => {
      await Promise.all(
        all().map(async (db) => {
          const orm = drizzle(db);
          await migrate(orm, { migrationsFolder: join(PROJECT_ROOT, "examples/jobs/drizzle") });
          const { id } = await add(orm, { key: "a", payload: "mail", delayMs: 0 });
          await fire(orm);
          await settle(orm, id, true);
        }),
      );
      assert.deepEqual(await column("SELECT state FROM events"), [
        "scheduled",
        "fired",
        "delivered",
      ]);
    }),
);

test("the event stream pauses for a stalled client, and ends when it disconnects", async () => {
  const [port] = await reservePorts(1);
  const [offered, state] = [200, "".padEnd(1_000_000)];
  let pulled = 0;
  let following: AbortSignal | undefined;
  const db = {
    migrate() {},
    with: (
      { signal }: { signal: AbortSignal },
    ) => (following = signal, { changes: () => [].keys() }),
    run: () => Promise.resolve({ values: pulled < offered ? [[++pulled, 1, state]] : [] }),
  };
  const server = createApi(drizzle(db as never), Promise.resolve()).listen(port, "127.0.0.1");
  await once(server, "listening");
  const client = connect(port, "127.0.0.1").pause();
  try {
    client.write("GET /events HTTP/1.1\r\nhost: jobs\r\n\r\n");
    await until("the first event", () => pulled > 0);
    assert.equal(following?.aborted, false);
    client.destroy();
    await until("the reader to be released", () => following?.aborted);
    assert.ok(pulled < offered / 2, `${pulled} events were read`);
  } finally {
    client.destroy();
    server.close();
  }
});
