/** Tests the Kubernetes manifests and the systemd unit on the local machine. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { readSource } from "../../scripts/project_files.ts";
import type { Json } from "../harness/compat/kubernetes/api_server.ts";
import { withClient } from "../harness/process_cluster.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { hasProgram, type Sandbox, withSandbox } from "../process/support.ts";
import { StatefulSet } from "./stateful_set.ts";

/** The default, which the manifests keep. */
const ELECTION_TIMEOUT_MS = 1_000;

/** A manifest, and how to use its service. Each write gets a number that its cluster never repeats. */
interface Service {
  readonly manifest: string;
  readonly data: string;
  /** The port for `flaredb member`. */
  readonly admin: { readonly port: number; readonly ca?: string };
  write(set: StatefulSet, pod: number, key: string): Promise<number | undefined>;
  /** Reads all keys and their numbers linearizably. */
  read(set: StatefulSet, pod: number): Promise<[string, number][] | undefined>;
}

const SERVICES: readonly Service[] = [{
  manifest: "packaging/kubernetes.yaml",
  data: "/data/flaredb",
  admin: { port: 2379, ca: "/certs/ca.pem" },
  async write(set, pod, key) {
    const response = await set.call(pod, "/v3/kv/put", { key: btoa(key) });
    return response && Number(response.header.revision);
  },
  read: async (set, pod) =>
    (await set.call(pod, "/v3/kv/range", { key: btoa("\0"), range_end: btoa("\0") }))
      ?.kvs?.map(({ key, mod_revision }: Json) => [atob(key), Number(mod_revision)]),
}, {
  manifest: "examples/jobs/kubernetes.yaml",
  data: "/data/jobs",
  admin: { port: 9000 },
  write: async (set, pod, key) => (await set.call(pod, "/jobs", { key, payload: "" }))?.id,
  async read(set, pod) {
    for (const jobs: [string, number][] = [];;) {
      const page = await set.call(pod, `/jobs?after=${jobs.at(-1)?.[1] ?? 0}`);
      if (!page?.length) return page && jobs;
      jobs.push(...page.map(({ key, id }: Json) => [key, id]));
    }
  },
}];

/** Writes through every running pod until it is stopped. */
class Writers {
  readonly acknowledged = new Map<string, number>();
  readonly #write: (pod: number, key: string) => Promise<number | undefined>;
  #timer: ReturnType<typeof setInterval> | undefined;
  readonly #inFlight = new Map<number, Promise<unknown>>();
  readonly #set: StatefulSet;
  #attempts = 0;

  constructor(set: StatefulSet, service: Service) {
    this.#set = set;
    this.#write = (pod, key) => service.write(set, pod, key);
  }

  start(): void {
    this.#timer = setInterval(() => {
      for (const pod of this.#set.running.keys()) {
        if (this.#inFlight.has(pod)) continue;
        this.#inFlight.set(pod, this.write(pod).finally(() => this.#inFlight.delete(pod)));
      }
    }, 200);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight.values());
  }

  /** Writes a new key, and returns whether that was acknowledged. */
  async write(pod: number): Promise<boolean> {
    const key = `key-${++this.#attempts}`;
    const number = await this.#write(pod, key);
    if (number !== undefined) this.acknowledged.set(key, number);
    return number !== undefined;
  }
}

async function operate(
  context: TestContext,
  sandbox: Sandbox,
  service: Service,
  set: StatefulSet,
  writers: Writers,
): Promise<void> {
  const { port, ca } = service.admin;
  const endpoint = (pod: number) => `127.0.0.1:${set.port(pod, port)}`;
  const membersAt = (pod: number) =>
    withClient([endpoint(pod)], async (client) => {
      const { members } = await client.memberList();
      const { leader } = await client.status();
      return members.map((member) => ({ ...member, isLeader: member.id === leader }));
    }, { tls: ca ? { ca: readFileSync(set.path(pod, ca)) } : undefined }).catch(() => []);
  const logged = (pod: number, pattern: RegExp) =>
    set.until(`${pattern}`, () => pattern.test(set.running.get(pod)!.transcript()));

  /** Waits until exactly the running pods are voters, and checks that they are one cluster. */
  const settle = async (step: string): Promise<void> => {
    const pods = [...set.running.keys()].sort();
    for (const pod of pods) {
      await set.until(`${step}: the voters at pod ${pod}`, async () => {
        const names = (await membersAt(pod)).map(({ name, isLearner }) => isLearner || name);
        return `${names.sort()}` === `${pods.map((pod) => set.name(pod))}`;
      });
      for (const probe of ["startup", "liveness", "readiness"] as const) {
        await set.until(`${step}: ${probe} of pod ${pod}`, () => set.passes(pod, probe));
      }
      await set.until(`${step}: a write at pod ${pod}`, () => writers.write(pod));
    }
    // A second cluster, even a short-lived one, would lack the writes of the first, and vice versa.
    const expected = [...writers.acknowledged];
    for (const pod of pods) {
      const found = new Map(await set.until(`${step}: a read`, () => service.read(set, pod)));
      const lost = expected.filter(([key, number]) => found.get(key) !== number);
      assert.deepEqual(lost, [], `${step}: writes that pod ${pod} lacks`);
    }
  };

  const order = Array.from({ length: set.replicas }, (_, pod) => ({ pod, rank: Math.random() }))
    .sort((a, b) => a.rank - b.rank).map(({ pod }) => pod);
  for (const pod of order) {
    set.start(pod);
    await logged(pod, /no cluster was found.*flaredb init/);
    assert.equal(await set.passes(pod, "readiness"), false);
  }
  assert.equal(writers.acknowledged.size, 0);
  const created = await set.init();
  assert.equal(created.code, 0, created.stderr);
  await settle(`bootstrap in the order ${order}`);
  assert.match((await set.init()).stderr, /knows that the cluster exists/);

  for (const pod of [3, 4]) set.start(pod);
  await settle("3 to 5");

  const flags = ["--endpoints", endpoint(0), ...ca ? ["--cacert", set.path(0, ca)] : []];
  const remove = async (pod: number): Promise<void> => {
    const removed = set.running.get(pod)!;
    set.running.delete(pod);
    // The command is refused until the voters have been connected for some time.
    await set.until(`the removal of pod ${pod}`, async () => {
      const { code, stderr } = await sandbox.run(["member", "remove", set.name(pod), ...flags]);
      return code === 0 || /not found: the members are/.test(stderr);
    });
    await removed.stop("SIGTERM");
    rmSync(set.path(pod, "/data"), { recursive: true });
  };
  for (const pod of [4, 3]) await remove(pod);
  await settle("5 to 3");
  const returning = set.start(3);
  await logged(3, /was removed from the cluster/);
  const [address] = /(?<=flaredb member add )[^`]+/.exec(returning.transcript())!;
  await set.until("the addition of pod 3", async () => {
    const { code, stderr } = await sandbox.run(["member", "add", address, ...flags]);
    return code === 0 || /already/.test(stderr);
  });
  await settle("3 to 4, with a removed name");
  await remove(3);
  await settle("4 to 3");

  for (const role of ["follower", "leader"]) {
    const former = await set.until(`a ${role}`, async () => {
      const members = await membersAt(0);
      return members.some(({ isLeader }) => isLeader) &&
        members.find(({ isLeader }) => isLeader === (role === "leader"));
    });
    const pod = Number(former.name.at(-1));
    await set.wipe(pod);
    const startMs = performance.now();
    set.start(pod);
    await set.until(`the wiped ${role} to vote`, async () =>
      (await membersAt((pod + 1) % 3))
        .some(({ name, id, isLearner }) => name === former.name && id !== former.id && !isLearner));
    const timeouts = ((performance.now() - startMs) / ELECTION_TIMEOUT_MS).toFixed(1);
    context.diagnostic(`a wiped ${role} voted ${timeouts} election timeouts after it was spawned`);
    await settle(`wiped ${role}`);
  }

  await set.stop("SIGKILL", 0, 1, 2);
  for (const pod of [0, 1, 2]) set.start(pod);
  await settle("all restarted");

  // Recovery keeps only the writes that reached the survivor, so let it catch up.
  await writers.stop();
  await settle("before the loss of quorum");
  const [survivor, ...wiped] = order;
  await set.wipe(...wiped);
  const count = writers.acknowledged.size;
  writers.start();
  for (const pod of wiped) set.start(pod);
  for (const pod of wiped) await logged(pod, /is waiting: .*flaredb recover/);
  assert.match((await set.init()).stderr, /knows that the cluster exists/);
  for (const pod of order) assert.equal(await set.passes(pod, "readiness"), false);
  assert.ok(await set.passes(survivor, "liveness"));
  assert.equal(writers.acknowledged.size, count);
  await set.stop("SIGTERM", ...order);
  const [data, old] = [service.data, "/data/old"].map((path) => set.path(survivor, path));
  renameSync(data, old);
  const { code, stderr } = await sandbox.run(["recover", old, "--data-dir", data, "--yes"]);
  assert.equal(code, 0, stderr);
  for (const pod of order) set.start(pod);
  await settle("two of three wiped, and recovered");

  await writers.stop();
  const backup = set.path(survivor, "/data/backup.db");
  const source = ["--endpoints", endpoint(survivor), ...flags.slice(2)];
  assert.equal((await sandbox.run(["snapshot", "save", backup, ...source])).code, 0);
  await settle("after the backup");
  // A member stores its commit index within a tick, long before it misses the others.
  await set.stop("SIGTERM", ...wiped);
  await set.until("the loss of quorum", async () => !await set.passes(survivor, "readiness"));
  await set.stop("SIGTERM", survivor);
  rmSync(old, { recursive: true });
  renameSync(data, old);
  const target = ["--name", set.name(survivor), "--data-dir", data, old];
  const restore = ["snapshot", "restore", backup, ...target];
  let restored = await sandbox.run(restore);
  // A leader task may have proposed after the loss of quorum. The error then names the last commit.
  const [committed] = /(?<=known to be committed up to index )\d+/.exec(restored.stderr) ?? [];
  if (committed !== undefined) restored = await sandbox.run([...restore, "--to-index", committed]);
  assert.equal(restored.code, 0, restored.stderr);
  for (const pod of wiped) rmSync(set.path(pod, "/data"), { recursive: true });
  for (const pod of order) set.start(pod);
  await settle("one restored with its log, and the others joined");

  await set.stop("SIGTERM", ...order);
  context.diagnostic(`${writers.acknowledged.size} writes were acknowledged`);
}

for (const service of SERVICES) {
  fullTest(
    `the pods of ${service.manifest} bootstrap, scale and heal without losing a write`,
    { timeout: 900_000, skip: hasProgram("bash") ? false : "bash is not installed" },
    (context) =>
      withSandbox(async (sandbox) => {
        const set = await StatefulSet.install(sandbox, service.manifest);
        const writers = new Writers(set, service);
        writers.start();
        await operate(context, sandbox, service, set, writers).finally(() => writers.stop());
      }),
  );
}

integrationTest("systemd-analyze accepts the unit file", {
  skip: hasProgram("systemd-analyze") ? false : "systemd-analyze is not installed",
}, () =>
  withSandbox(async (sandbox) => {
    const unit = readSource("packaging/flaredb.service");
    const command = /^ExecStart=(\S+) start /m.exec(unit)![1]!;
    const path = join(sandbox.directory, "flaredb.service");
    writeFileSync(path, unit.replace(command, process.execPath));
    const { code, stderr } = await sandbox.runProgram("systemd-analyze", ["verify", path]);
    assert.deepEqual([code, stderr], [0, ""]);
  }));
