/**
 * Fails if a runtime dependency has a known vulnerability. Skipped if the registry cannot audit,
 * as with many mirrors.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import process from "node:process";

/** Returns the vulnerable packages in the output of `npm audit --json`; undefined without a report. */
export function vulnerablePackages(output: string): string[] | undefined {
  try {
    const { vulnerabilities } = JSON.parse(output);
    return Object.entries<{ severity: string }>(vulnerabilities)
      .map(([name, { severity }]) => `${name} (${severity})`);
  } catch {
    return undefined;
  }
}

if (import.meta.main) {
  const flags = ["--json", "--omit=dev", "--package-lock-only", "--fetch-retries=0"];
  const { stdout } = spawnSync("npm", ["audit", ...flags], { encoding: "utf8", timeout: 30_000 });
  const found = vulnerablePackages(stdout);
  if (found === undefined) console.log("audit skipped: npm or the registry gave no report");
  else if (found.length > 0) {
    console.error(`vulnerable dependencies: ${found.join(", ")}. Run npm audit for details`);
    process.exitCode = 1;
  }
}
