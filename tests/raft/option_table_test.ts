/** Option tables fill in defaults and enforce bounds. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyOptionTable, type OptionTable } from "../../src/raft/mod.ts";

interface Options {
  readonly id?: number;
  readonly retries?: number;
  readonly seed?: number;
  readonly verbose?: boolean;
  readonly name?: string;
}

const TABLE = {
  id: { required: true, min: 1 },
  retries: { default: 3, min: 0, max: 5 },
  seed: { min: 0 },
  verbose: { default: true },
  name: true,
} satisfies OptionTable<Options>;

const apply = (options: Options, path?: string) =>
  applyOptionTable({ id: 1, ...options }, TABLE, path);

test("applyOptionTable() fills in omitted and undefined options", () => {
  assert.deepEqual(apply({ retries: undefined }), { retries: 3, verbose: true });
});

test("applyOptionTable() keeps 0 and false", () => {
  assert.deepEqual(apply({ retries: 0, verbose: false }), { retries: 0, verbose: false });
});

test("applyOptionTable() accepts only integers within the inclusive bounds", () => {
  assert.equal(apply({ retries: 5 }).retries, 5);
  for (const retries of [-1, 6, 1.5, NaN, "3" as unknown as number]) {
    assert.throws(() => apply({ retries }, "limits"), {
      message: `limits.retries must be an integer from 0 to 5: current value is ${retries}`,
    });
  }
});

test("applyOptionTable() checks an option without a default if it is given or required", () => {
  assert.throws(() => apply({ seed: -1 }), /seed must be an integer >= 0/);
  assert.throws(() => apply({ id: undefined }), /id must be an integer >= 1/);
});
