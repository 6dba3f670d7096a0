/** Tests the simulation of application state machines that persist their own state. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import type { ApplyBatch, DurableStateMachine } from "../../src/node/mod.ts";
import { RARE_EVENTS, type RareEvent, simulate, simulatedDurable } from "../../src/sim/mod.ts";
import { GROUP_CODEC } from "../../src/embed/sqlite_machine/entries.ts";
import { SqliteMachine } from "../../src/embed/sqlite_machine/mod.ts";
import { entryOf, schemaEntry } from "../harness/sim/sql/entries.ts";
import { fullTest } from "../harness/tiers.ts";
import { FileNames, MemoryNames } from "../embed/testing/machines.ts";

type Open = (replica: { readonly data: string }) => DurableStateMachine<string, unknown>;

const names = (machine: Open) =>
  simulatedDurable({ machine, next: (random) => `name ${random.below(40)}` });

/** Returns the first violation in 20 seeds. */
async function firstViolation(machine: Open): Promise<string | undefined> {
  for (let seed = 0; seed < 20; seed++) {
    const { violation } = await simulate({ seed, ...names(machine) });
    if (violation !== undefined) return `${violation.invariant}: ${violation.message}`;
  }
}

/** Opens a `SqliteMachine` that rejects a duplicate name. Some names stand for its migration. */
const sqliteNames: Open = ({ data }) => {
  const encode = (name: string) =>
    GROUP_CODEC.encode([
      name.endsWith("0") ? schemaEntry("CREATE TABLE names (name TEXT UNIQUE, time)") : entryOf({
        statements: [{ sql: "INSERT INTO names VALUES (?, unixepoch('subsec'))", args: [name] }],
      }),
    ]);
  const machine = new SqliteMachine({ path: `${data}/names.db` });
  return Object.assign(machine, { commandCodec: { encode, decode: String } });
};

const MACHINES: Record<string, Open> = {
  "a SQLite state machine": sqliteNames,
  "a state machine with asynchronous I/O": (replica) => new FileNames(replica),
};

for (const [name, open] of Object.entries(MACHINES)) {
  fullTest(`${name} passes reproducibly, and its files are deleted`, async () => {
    const directories: string[] = [];
    const options = names((replica) => {
      directories.push(replica.data);
      return open(replica);
    });
    const missed = new Set<RareEvent>([
      "snapshots installed",
      "entries applied again after a restart",
    ]);
    for (let seed = 0; seed < 20 && missed.size > 0; seed++) {
      const result = await simulate({ seed, ...options });
      assert.equal(result.violation, undefined);
      if (seed === 0) assert.deepEqual(await simulate({ seed, ...options }), result);
      for (const event of missed) {
        if (result.coverage[RARE_EVENTS.indexOf(event)] > 0) missed.delete(event);
      }
    }
    assert.deepEqual([...missed], []);
    assert.deepEqual(directories.filter(existsSync), []);
  });
}

test("a nondeterministic apply is detected", async () => {
  let calls = 0;
  const found = await firstViolation((replica) => {
    const machine = new FileNames(replica);
    const commandCodec = { ...machine.commandCodec, decode: () => `name ${calls++}` };
    return Object.assign(machine, { commandCodec });
  });
  assert.match(found ?? "", /^equal-state/);
});

test("a command that applies alone shares no batch", async () => {
  const sizes = { alone: new Set<number>(), others: new Set<number>() };
  class Selective extends FileNames {
    appliesAlone = (bytes: Uint8Array) => this.commandCodec.decode(bytes).startsWith("name 1");
    override apply(batch: ApplyBatch): Promise<number[]> {
      const isAlone = batch.commands.some(({ bytes }) => this.appliesAlone(bytes));
      sizes[isAlone ? "alone" : "others"].add(batch.commands.length);
      return super.apply(batch);
    }
  }
  const options = { seed: 1, steps: 500, clients: 16, faults: { intervalUs: Infinity } };
  const { violation } = await simulate({ ...options, ...names((it) => new Selective(it)) });
  assert.equal(violation, undefined);
  assert.deepEqual([...sizes.alone], [1]);
  assert.ok(Math.max(...sizes.others) > 1);
});

test("a durableIndex ahead of the persisted state is detected", async () => {
  class Optimistic extends FileNames {
    override durableIndex = () => this.lastApplied();
  }
  assert.match(await firstViolation((replica) => new Optimistic(replica)) ?? "", /^durability/);
});

fullTest("an incomplete restore is detected", async () => {
  class Forgetful extends FileNames {
    override restore(_: AsyncIterable<Uint8Array>, lastApplied: number): Promise<void> {
      return super.restore(this.snapshot(), lastApplied);
    }
  }
  const found = await firstViolation((replica) => new Forgetful(replica));
  assert.match(found ?? "", /^equal-state.*restored/);
});

fullTest("a lastTimeMs that is not persisted is detected", async () => {
  const found = await firstViolation((replica) => {
    let timeMs = 0;
    const machine = new FileNames(replica);
    const apply = machine.apply.bind(machine);
    machine.apply = (batch) => {
      timeMs = batch.commands.at(-1)?.timeMs ?? timeMs;
      return apply(batch);
    };
    return Object.assign(machine, { lastTimeMs: () => timeMs });
  });
  assert.match(found ?? "", /^equal-state/);
});

test("an in-memory state machine is rejected", () => {
  assert.throws(() => names(() => new MemoryNames() as never), /use simulated\(\)/);
});

test("a named generator type-checks, and must return bytes if there is no codec", async () => {
  const next = (): string => "a";
  const typed = simulatedDurable({ machine: (replica) => new FileNames(replica), next });
  assert.equal(typed.durable, true);
  const raw = simulatedDurable({
    machine: (replica): DurableStateMachine =>
      Object.assign(new FileNames(replica), { commandCodec: undefined }),
    next,
  });
  const { violation } = await simulate({ seed: 0, ...raw });
  assert.match(violation?.message ?? "", /next\(\) must return a Uint8Array/);
});
