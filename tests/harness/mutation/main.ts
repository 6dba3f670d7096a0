/**
 * The mutation task: breaks each of the core's rules in turn, on copies of the sources, and runs the
 * tests on them. A rule whose breaking no test notices is a missing test, and fails the task.
 *
 * @module
 */

import process from "node:process";
import { task } from "../../../scripts/options.ts";
import { ELECTION_RULES } from "./election_rules.ts";
import { MEMBERSHIP_RULES } from "./membership_rules.ts";
import { REPLICATION_RULES } from "./replication_rules.ts";
import type { Rule } from "./rule.ts";
import { checkRules, Workspace } from "./workspace.ts";

/** Copies that are tried at the same time. */
const WORKERS = 2;

/** Every rule that is broken. */
export const RULES: readonly Rule[] = [
  ...ELECTION_RULES,
  ...REPLICATION_RULES,
  ...MEMBERSHIP_RULES,
];

async function work(workspace: Workspace, waiting: Rule[], survivors: Rule[]): Promise<void> {
  for (let rule = waiting.shift(); rule !== undefined; rule = waiting.shift()) {
    const { caughtBy, seconds } = await workspace.try(rule);
    if (caughtBy === undefined) survivors.push(rule);
    const verdict = caughtBy === undefined ? "SURVIVED" : `caught by: ${caughtBy}`;
    console.log(`${rule.file}: ${rule.name}\n    ${verdict} (${seconds.toFixed(1)} s)`);
  }
}

async function main(chosen: readonly Rule[]): Promise<void> {
  checkRules(RULES, "src/raft");
  const waiting = [...chosen];
  const survivors: Rule[] = [];
  const workspaces = Array.from({ length: WORKERS }, () => new Workspace());
  try {
    const { caughtBy } = await workspaces[0].test();
    if (caughtBy !== undefined) throw new Error(`the tests fail on the intact core: ${caughtBy}`);
    await Promise.all(workspaces.map((workspace) => work(workspace, waiting, survivors)));
  } finally {
    for (const workspace of workspaces) workspace.close();
  }
  console.log(`${chosen.length - survivors.length} of ${chosen.length} broken rules caught`);
  for (const { file, name } of survivors) console.error(`SURVIVED: ${file}: ${name}`);
  if (survivors.length > 0) process.exitCode = 1;
}

if (import.meta.main) {
  const command = task("mutation")
    .argument("[filters...]", "substrings of rule names or files (default: all rules)")
    .parse();
  const filters = command.args;
  const chosen = RULES.filter(({ name, file }) =>
    filters.length === 0 || filters.some((text) => name.includes(text) || file.includes(text))
  );
  if (chosen.length === 0) command.error(`error: no rule matches "${filters.join('" or "')}"`);
  await main(chosen);
}
