/** Tests for the task dispatcher. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readSource } from "../../scripts/project_files.ts";
import { stepsOf, TASKS } from "../../scripts/tasks.ts";

test("every subcommand is listed in its task's description and its program exists", () => {
  const { tasks } = JSON.parse(readSource("deno.json"));
  for (const [name, { main = [], subcommands }] of Object.entries(TASKS)) {
    for (const key of Object.keys(subcommands)) {
      assert.ok(tasks[name].description.includes(key), key);
    }
    const args = [...main, ...Object.values(subcommands).flat(2)];
    for (const path of args.filter((arg) => arg.endsWith(".ts"))) assert.ok(readSource(path));
  }
});

test("stepsOf() selects the subcommand, the main program or the defaults", () => {
  const subcommands = { a: [["a1"], ["a2"]], b: [["b1"]] };
  assert.deepEqual(stepsOf({ subcommands }, ["a", "-x"]), [["a1", "-x"], ["a2"]]);
  assert.deepEqual(stepsOf({ subcommands, main: ["main"] }, ["c"]), [["main", "c"]]);
  assert.deepEqual(stepsOf({ subcommands, defaults: ["b"] }, []), [["b1"]]);
  assert.equal(stepsOf({ subcommands, defaults: ["b"] }, ["c"]), undefined);
  assert.equal(stepsOf({ subcommands }, []), undefined);
});

test("the check task runs every check by default", () => {
  assert.deepEqual(TASKS.check.defaults, Object.keys(TASKS.check.subcommands));
});
