/** Tests `examples/job_queue` under member failures, expired claims and retries. */
import assert from "node:assert/strict";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { JobClient } from "../../examples/job_queue/client.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { json, type LogCommand } from "../../mod.ts";
import { type RandomStream, simulate, simulated } from "../../src/sim/mod.ts";
import { type Command, JobQueue, type Result } from "../../examples/job_queue/queue.ts";
import { withSandbox } from "../process/support.ts";
import { fullTest } from "../harness/tiers.ts";
import type { TestProcess } from "../harness/process.ts";
import { until } from "../harness/wait.ts";

/** Claim duration that cannot expire during the test. */
const LIMIT_MS = 3_600_000;

fullTest(
  "jobs complete exactly once despite worker failure, leader failure and member replacement",
  () =>
    withSandbox(async (sandbox) => {
      const port = (await reservePorts(20))[0] - 1;
      const main = join(PROJECT_ROOT, "examples/job_queue/main.ts");
      const flags = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
      const start = (id: number): TestProcess => {
        const args = [id, port, join(sandbox.directory, `${id}`)].map(String);
        return sandbox.spawn(process.execPath, [...flags, main, ...args]);
      };
      const url = (id: number): string => `http://127.0.0.1:${port + 10 + id}`;
      const members = new Map([1, 2, 3].map((id) => [id, start(id)]));

      const client = new JobClient([1, 2, 3].map(url));
      const mail = await client.add("mail");
      const bill = await client.add("bill");
      const abandoned = await client.take(1);
      assert.equal(abandoned?.id, mail.id);
      await until("the claim to expire", () => Date.now() >= abandoned!.freeAtMs);
      const worker = new JobClient([2, 3, 1].map(url));
      const retried = await worker.take(LIMIT_MS);
      assert.deepEqual([retried?.id, retried?.attempt], [mail.id, 2]);
      assert.equal(await client.finish(abandoned!), null, "a superseded claim must be rejected");

      const known = await (await fetch(`${url(1)}/members`)).json() as {
        nodeId: number;
        leader: boolean;
      }[];
      const leader = known.find((member) => member.leader)!.nodeId;
      members.get(leader)!.kill("SIGKILL");
      assert.equal((await worker.finish(retried!))?.task, "mail");

      const rest = [1, 2, 3].filter((id) => id !== leader);
      const post = async (id: number, call: string, args: object): Promise<unknown> => {
        const body = JSON.stringify(args);
        const response = await fetch(`${url(id)}/${call}`, { method: "POST", body });
        const result = await response.json();
        assert.equal(response.status, 200, JSON.stringify(result));
        return result;
      };
      const session = { id: await post(rest[0], "session", {}), sequence: 1, acknowledged: 0 };
      const rent = await post(rest[0], "add", { task: "rent", session });
      const again = await post(rest[1], "add", { task: "rent", session });
      assert.deepEqual(again, rent, "a retry on another member must not add a second job");

      const newcomer = { peerId: 4, address: `127.0.0.1:${port + 4}`, replaces: leader };
      await post(rest[0], "members", newcomer);
      members.set(4, start(4));
      assert.equal((await new JobClient([url(4)]).take(LIMIT_MS))?.id, bill.id);

      for (const id of [...rest, 4]) members.get(id)!.kill("SIGTERM");
      for (const id of [...rest, 4]) {
        assert.equal(await members.get(id)!.exitCode(), 0, members.get(id)!.transcript());
      }
    }),
);

/** Codec and random command generator for the simulator. */
const QUEUE = {
  commands: json<Command>(),
  next: (random: RandomStream): Command =>
    random.pick<() => Command>([
      () => ({ type: "add", task: `task ${random.below(10)}` }),
      () => ({ type: "take", nowMs: random.below(1_000), limitMs: random.between(1, 100) }),
      () => ({ type: "finish", id: random.below(50), attempt: random.below(3) }),
    ])(),
};

fullTest("queue replicas stay consistent under simulated faults", async () => {
  const queue = simulated({ ...QUEUE, machine: () => new JobQueue() });
  for (let seed = 0; seed < 10; seed++) {
    const { violation } = await simulate({ seed, steps: 1_000, ...queue });
    assert.equal(violation, undefined);
  }
});

/** Faulty queue whose snapshots omit the attempt counts. */
class ForgetfulQueue extends JobQueue {
  override snapshot(): Uint8Array {
    const jobs = [...this.jobs.values()].map((job) => ({ ...job, attempt: 0 }));
    return new TextEncoder().encode(JSON.stringify(jobs));
  }
}

/** Faulty queue whose `apply` reads the clock. */
class ClockQueue extends JobQueue {
  override apply(command: Command, entry: LogCommand): Result {
    const now = performance.now();
    return super.apply(command.type === "take" ? { ...command, nowMs: now } : command, entry);
  }
}

test("the simulator detects a nondeterministic apply and an incomplete snapshot", async () => {
  for (const Queue of [ClockQueue, ForgetfulQueue]) {
    const queue = simulated({ ...QUEUE, machine: () => new Queue() });
    let isFound = false;
    for (let seed = 0; seed < 20 && !isFound; seed++) {
      const { violation } = await simulate({ seed, ...queue });
      isFound = violation?.invariant === "equal-state";
    }
    assert.ok(isFound, Queue.name);
  }
});
