/**
 * The Raft message fuzzer. Sends real, mutated and random messages to replicas in every role and
 * with every option. Checks that `step` never throws, that rejected messages change no state, and
 * that replica invariants hold.
 *
 * Usage: `deno task sim fuzz [--count=1000000] [--seed=1] [--world=1000]`. To reproduce a failure,
 * pass the reported seed as `--seed` and the value of `--world` as `--count`.
 *
 * @module
 */

import process from "node:process";
import { integer, task } from "../../../../scripts/options.ts";
import { MESSAGE_TYPES } from "./forge.ts";
import { World } from "./world.ts";

/** Receiver roles in the report. Learners are counted separately from followers. */
const RECEIVERS = ["follower", "precandidate", "candidate", "leader", "learner"] as const;

/** Statistics of a fuzzer run. */
export interface FuzzReport {
  /** Messages handled. */
  readonly count: number;
  /** Messages rejected. */
  readonly rejected: number;
  readonly worlds: number;
  /** Message counts by message type and receiver role. */
  readonly table: ReadonlyMap<string, ReadonlyMap<string, number>>;
}

/**
 * Fuzzes one Raft group per consecutive seed until `count` messages have been handled.
 *
 * @throws FuzzFailure with the failing seed.
 */
export function fuzz(seed: number, count: number, messagesPerWorld = 1000): FuzzReport {
  const table = new Map(MESSAGE_TYPES.map((type) => [type as string, new Map<string, number>()]));
  let rejected = 0;
  let handled = 0;
  let worlds = 0;
  const observe = (type: string, role: string, isRejected: boolean) => {
    const row = table.get(type);
    row?.set(role, (row.get(role) ?? 0) + 1);
    if (isRejected) rejected++;
  };
  while (handled < count) {
    const size = Math.min(messagesPerWorld, count - handled);
    new World(
      seed + worlds,
      (message, role, rejection) => observe(message.type, role, rejection !== undefined),
    ).run(size);
    handled += size;
    worlds++;
  }
  return { count: handled, rejected, worlds, table };
}

function print({ count, rejected, worlds, table }: FuzzReport, seconds: number): void {
  console.log(["message".padEnd(24), ...RECEIVERS.map((name) => name.padStart(13))].join(""));
  for (const [type, row] of table) {
    const cells = RECEIVERS.map((name) => String(row.get(name) ?? 0).padStart(13));
    console.log([type.padEnd(24), ...cells].join(""));
  }
  console.log(
    `${count} messages to ${worlds} groups, ${rejected} rejected, no failure; ` +
      `${Math.round(count / seconds)} messages/s`,
  );
}

function main(): void {
  const { seed, count, world } = task("sim fuzz")
    .description("Sends random messages to groups of replicas.")
    .option("--count <n>", "number of messages", integer(1), 1_000_000)
    .option("--seed <n>", "seed for the messages", integer(0), 1)
    .option("--world <n>", "messages per group", integer(1), 1000)
    .parse().opts();
  const start = performance.now();
  try {
    const report = fuzz(seed, count, world);
    print(report, (performance.now() - start) / 1000);
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    process.exitCode = 1;
  }
}

if (import.meta.main) main();
