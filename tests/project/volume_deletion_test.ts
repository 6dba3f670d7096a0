/** Runs the documented Kubernetes procedures that delete a volume, with a fake `kubectl`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { PROJECT_ROOT, readSource } from "../../scripts/project_files.ts";
import { hasProgram } from "../process/support.ts";
import { integrationTest } from "../harness/tiers.ts";

const OPTIONS = { skip: hasProgram("bash") ? false : "bash is not installed" };

const PROCEDURES = readdirSync(join(PROJECT_ROOT, "docs"), { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".md"))
  .flatMap((path) => readSource(`docs/${path}`).match(/(?<=```sh\n)[^`]*(?=```)/g) ?? [])
  .filter((block) => block.includes("kubectl delete pvc"));

/** Runs a procedure as if pasted into a shell. Returns the `kubectl` calls, of which one may fail. */
function callsOf(procedure: string, failing = 0): string[] {
  const kubectl = `kubectl() { echo $*; [ $((++calls)) != ${failing} ]; }`;
  return spawnSync("bash", ["-c", `${kubectl}\n${procedure}`], { encoding: "utf8" })
    .stdout.trimEnd().split("\n");
}

integrationTest("the scale-down removes the member, then its pod, then its volume", OPTIONS, () => {
  const calls = callsOf(PROCEDURES.find((procedure) => procedure.includes("member remove"))!);
  assert.match(calls.join("\n"), /^exec .* member remove .*\nscale .*\ndelete pvc .*$/);
});

integrationTest(
  "a procedure that deletes a volume stops at a failed step, such as a refused removal",
  OPTIONS,
  () => {
    for (const procedure of PROCEDURES) {
      const calls = callsOf(procedure);
      for (let failing = 1; failing < calls.length; failing++) {
        assert.deepEqual(callsOf(procedure, failing), calls.slice(0, failing));
      }
    }
  },
);
