import assert from "node:assert/strict";
import { runOfSeed } from "../harness/sim/arguments.ts";
import { emptySummary } from "../harness/sim/seeds.ts";
import { fullReport, missedEvents } from "../harness/sim/report.ts";
import { type ApplyBatch, json } from "../../src/node/mod.ts";
import { ConfigError } from "../../src/raft/mod.ts";
import {
  Coverage,
  type Environment,
  FAULT_KINDS,
  KvMachine,
  type Model,
  type Operation,
  RARE_EVENTS,
  type SimStateMachine,
  simulate,
  simulated,
  type Workload,
} from "../../src/sim/mod.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { shrink } from "../harness/sim/shrink.ts";

/** A counter that returns its new value for each increment. */
class CounterMachine implements SimStateMachine<number> {
  #value = 0;
  #lastApplied = 0;

  apply(batch: ApplyBatch): number[] {
    this.#lastApplied = batch.lastApplied;
    return batch.commands.map(() => ++this.#value);
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  get value(): number {
    return this.#value;
  }

  save(): Uint8Array {
    return new TextEncoder().encode(String(this.#value));
  }

  load(bytes: Uint8Array, lastApplied: number): void {
    this.#value = Number(new TextDecoder().decode(bytes));
    this.#lastApplied = lastApplied;
  }

  digest(): number {
    return this.#value;
  }
}

type Input = "increment" | "read";

const COUNTER: Model<Input, number, number> = {
  partition: () => "counter",
  initial: () => 0,
  step: (state, input) =>
    input === "read" ? { state, output: state } : { state: state + 1, output: state + 1 },
  equal: (observed, expected) => observed === expected,
  stateKey: (state) => state,
};

class CounterWorkload implements Workload<Input, number, number> {
  readonly model = COUNTER;

  next(random: { hits(perMille: number): boolean }): Operation<Input> {
    return random.hits(500)
      ? { kind: "read", input: "read" }
      : { kind: "write", input: "increment" };
  }

  encode(): Uint8Array {
    return new Uint8Array(1);
  }

  read(machine: SimStateMachine): number {
    return (machine as CounterMachine).value;
  }

  output(result: unknown): number {
    return result as number;
  }
}

const COUNTING = {
  machine: () => new CounterMachine(),
  workload: () => new CounterWorkload() as unknown as Workload,
};

fullTest("a custom state machine and workload can be simulated", async () => {
  let operations = 0;
  for (let seed = 0; seed < 20; seed++) {
    const { violation, histories } = await simulate({ seed, ...COUNTING });
    assert.equal(violation, undefined);
    operations += histories[0].length;
  }
  assert.ok(operations > 1000, `only ${operations} operations`);
});

/** A faulty counter that loses its value on restore. */
class ForgetfulMachine extends CounterMachine {
  override save(): Uint8Array {
    return new TextEncoder().encode("0");
  }
}

integrationTest("a state machine that loses its state is detected", async () => {
  const found = new Set<string | undefined>();
  for (let seed = 0; seed < 20; seed++) {
    const machine = (): SimStateMachine => new ForgetfulMachine();
    const { violation } = await simulate({ seed, ...COUNTING, machine });
    found.add(violation?.invariant);
  }
  assert.ok(found.has("equal-state"));
});

integrationTest(
  "`simulated` detects a nondeterministic apply and an incomplete snapshot",
  async () => {
    const sum = (fault?: "clock" | "snapshot") =>
      simulated({
        commands: json<number>(),
        next: (random) => random.between(1, 9),
        machine() {
          let total = 0;
          return {
            apply: (amount: number) => total += fault === "clock" ? performance.now() : amount,
            snapshot: () => json().encode(fault === "snapshot" ? total % 2 : total),
            restore: (state: Uint8Array) => total = json<number>().decode(state),
          };
        },
      });
    assert.equal((await simulate({ seed: 0, ...sum() })).violation, undefined);
    for (const fault of ["clock", "snapshot"] as const) {
      let isFound = false;
      for (let seed = 0; seed < 20 && !isFound; seed++) {
        isFound = (await simulate({ seed, ...sum(fault) })).violation?.invariant === "equal-state";
      }
      assert.ok(isFound, fault);
    }
  },
);

/** A faulty state machine whose results depend on batch sizes, which differ between replicas. */
class BatchDependentMachine extends KvMachine {
  #digest = 0;

  override apply(batch: ApplyBatch): ReturnType<KvMachine["apply"]> {
    if (batch.commands.length > 1) this.#digest++;
    return super.apply(batch);
  }

  override digest(): number {
    return super.digest() ^ this.#digest;
  }
}

integrationTest(
  "a failing run is shrunk to one that fails in the same way with fewer faults and steps",
  async () => {
    const machine = (): SimStateMachine => new BatchDependentMachine();
    let [seed, before] = [0, await simulate({ seed: 0, machine })];
    while (before.violation?.invariant !== "equal-state" || before.faults.length === 0) {
      before = await simulate({ seed: ++seed, machine });
      assert.ok(seed < 20);
    }
    const shrunk = await shrink({ seed, machine }, 100);
    assert.ok(shrunk !== undefined);
    assert.equal(shrunk.result.violation?.invariant, "equal-state");
    assert.ok(shrunk.result.steps <= before.steps);
    assert.ok(shrunk.result.faults.length <= before.faults.length);
    const again = await simulate(shrunk.options);
    assert.equal(again.traceHash, shrunk.result.traceHash);
  },
);

integrationTest("a run that does not fail cannot be shrunk", async () => {
  assert.equal(await shrink({ seed: 1, steps: 300 }), undefined);
});

integrationTest("omitting faults by number does not change the other faults", async () => {
  const { faults: all } = await simulate({ seed: 5 });
  const only = [all[1].number, all[3].number];
  const { faults: some } = await simulate({ seed: 5, faults: { only } });
  assert.deepEqual(some.slice(0, 2), [all[1], all[3]]);
});

integrationTest("weights decide which faults happen", async () => {
  const { faults } = await simulate({
    seed: 5,
    faults: { weights: { crash: 1 }, intervalUs: 20_000 },
  });
  assert.deepEqual([...new Set(faults.map(({ kind }) => kind))], ["crash"]);
});

integrationTest("without faults there are no losses, crashes or leader changes", async () => {
  const quiet = { intervalUs: Infinity, lossPerMille: 0, duplicatePerMille: 0 };
  for (let seed = 0; seed < 10; seed++) {
    const environment = { diskMaxUs: 1_000, delayMaxUs: 1_000, diskMinUs: 100, delayMinUs: 100 };
    const { violation, coverage, faults } = await simulate({ seed, faults: quiet, environment });
    assert.equal(violation, undefined);
    assert.deepEqual(faults, []);
    const counted = new Coverage();
    counted.addAll(coverage);
    assert.equal(counted.get("packets lost"), 0);
    assert.equal(counted.get("leaders stepped down"), 0);
    assert.ok(counted.get("writes acknowledged") > 0);
  }
});

integrationTest("options out of range are rejected", async () => {
  await assert.rejects(simulate({ seed: 1, nodes: 8 }), /nodes must be an integer from 1 to 7/);
  await assert.rejects(simulate({ seed: 1, steps: 0 }), /steps must be an integer/);
  await assert.rejects(simulate({ seed: -1 }), /seed must be an integer/);
  const faults = { only: [NaN] };
  await assert.rejects(simulate({ seed: 1, faults }), /faults\.only must be an integer/);
  const environment = { nosuch: 1 } as Partial<Environment>;
  await assert.rejects(simulate({ seed: 1, environment }), /environment has no setting "nosuch"/);
});

/** A read-only workload. */
class ReadingWorkload extends CounterWorkload {
  override next(): Operation<Input> {
    return { kind: "read", input: "read" };
  }
}

integrationTest("a workload that never writes is rejected", async () => {
  const workload = (): Workload => new ReadingWorkload() as unknown as Workload;
  await assert.rejects(
    simulate({ seed: 1, ...COUNTING, workload }),
    (error) => error instanceof ConfigError && /workload must generate writes/.test(error.message),
  );
});

integrationTest(
  "a report lists coverage gaps and the commands that reproduce failing seeds",
  () => {
    const summary = emptySummary();
    assert.deepEqual(missedEvents(summary), [...RARE_EVENTS]);
    summary.failed.push({ seed: 3, message: "broken", command: "deno task sim --seed 3" });
    assert.match(fullReport(summary), /FAILED broken\n {2}deno task sim --seed 3 --verbose/);
  },
);

fullTest("every kind of fault happens in some run", async () => {
  const kinds = new Set<string>();
  for (let seed = 0; seed < 400 && kinds.size < FAULT_KINDS.length; seed++) {
    const { faults } = await simulate(runOfSeed(seed, {}));
    for (const { kind } of faults) kinds.add(kind);
  }
  assert.deepEqual([...kinds].sort(), [...FAULT_KINDS].sort());
});
