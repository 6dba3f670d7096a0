/** The queue of `examples/job_queue`: three processes that lose members, workers and answers. */
import assert from "node:assert/strict";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { JobClient } from "../../examples/job_queue/client.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { json, type LogCommand } from "../../mod.ts";
import { type Chance, simulate, simulated } from "../../src/sim/mod.ts";
import { type Command, JobQueue, type Result } from "../../examples/job_queue/queue.ts";
import { type TestProcess, until, withSandbox } from "../process/support.ts";
import { fullTest } from "../harness/tiers.ts";

/** Long enough for a call on a machine that does much else. */
const LIMIT_MS = 3_600_000;

fullTest(
  "jobs are done once while workers and members die, and one member takes another's place",
  () =>
    withSandbox(async (sandbox) => {
      const port = (await reservePorts(20))[0] - 1;
      const main = join(PROJECT_ROOT, "examples/job_queue/main.ts");
      const flags = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
      const start = (id: number): TestProcess => {
        const args = [id, port, join(sandbox.folder, `${id}`)].map(String);
        return sandbox.spawn(process.execPath, [...flags, main, ...args]);
      };
      const url = (id: number): string => `http://127.0.0.1:${port + 10 + id}`;
      const members = new Map([1, 2, 3].map((id) => [id, start(id)]));

      const client = new JobClient([1, 2, 3].map(url));
      const mail = await client.add("mail");
      const bill = await client.add("bill");
      const abandoned = await client.take(1);
      assert.equal(abandoned?.id, mail.id);
      await until("its time is over", () => Date.now() >= abandoned!.freeAtMs);
      const worker = new JobClient([2, 3, 1].map(url));
      const retried = await worker.take(LIMIT_MS);
      assert.deepEqual([retried?.id, retried?.attempt], [mail.id, 2]);
      assert.equal(await client.finish(abandoned!), null, "its worker was too slow");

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
        const answer = await response.json();
        assert.equal(response.status, 200, JSON.stringify(answer));
        return answer;
      };
      const session = { id: await post(rest[0], "session", {}), sequence: 1, acknowledged: 0 };
      const rent = await post(rest[0], "add", { task: "rent", session });
      const again = await post(rest[1], "add", { task: "rent", session });
      assert.deepEqual(again, rent, "a call that is repeated at another member adds nothing");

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

/** Adds, takes and finishes a few jobs; the simulator's clients draw these. */
const QUEUE = {
  commands: json<Command>(),
  next: (chance: Chance): Command =>
    chance.pick<() => Command>([
      () => ({ type: "add", task: `task ${chance.below(10)}` }),
      () => ({ type: "take", nowMs: chance.below(1_000), limitMs: chance.between(1, 100) }),
      () => ({ type: "finish", id: chance.below(50), attempt: chance.below(3) }),
    ])(),
};

fullTest("the members keep the queue in step whatever the simulator does to them", async () => {
  const queue = simulated({ ...QUEUE, machine: () => new JobQueue() });
  for (let seed = 0; seed < 10; seed++) {
    const { violation } = await simulate({ seed, steps: 1_000, ...queue });
    assert.equal(violation, undefined);
  }
});

/** Leaves out of its snapshots how often jobs were taken. */
class ForgetfulQueue extends JobQueue {
  override snapshot(): Uint8Array {
    const jobs = [...this.jobs.values()].map((job) => ({ ...job, attempt: 0 }));
    return new TextEncoder().encode(JSON.stringify(jobs));
  }
}

/** Reads a clock, as `apply` must not. */
class ClockQueue extends JobQueue {
  override apply(command: Command, entry: LogCommand): Result {
    const now = performance.now();
    return super.apply(command.type === "take" ? { ...command, nowMs: now } : command, entry);
  }
}

test("the simulator finds a queue that reads a clock, and one whose snapshots lack something", async () => {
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
