/**
 * Measures how much processor time the page takes of the nodes: `deno task ui:cost`. It compares each view in
 * Chromium with no page at all, and fails when one takes more than 2 % of a core of any node.
 *
 * @module
 */

import process from "node:process";
import { openBrowser } from "../tests/harness/chromium.ts";
import { withSandbox } from "../tests/process/support.ts";

const MEASURED_MS = 12_000;
const PERCENT_MAX = 2;

/** The processor time of each node so far, in seconds. */
async function cpuSeconds(clients: readonly string[]): Promise<number[]> {
  return await Promise.all(clients.map(async (client) => {
    const text = await (await fetch(`http://${client}/metrics`)).text();
    return Number(/^process_cpu_seconds_total (\S+)$/m.exec(text)![1]);
  }));
}

/** How much of a core each node takes, in percent. */
async function measure(clients: readonly string[]): Promise<number[]> {
  const before = await cpuSeconds(clients);
  const startedAt = performance.now();
  await new Promise((resolve) => setTimeout(resolve, MEASURED_MS));
  const after = await cpuSeconds(clients);
  const seconds = (performance.now() - startedAt) / 1000;
  return after.map((used, i) => 100 * (used - before[i]!) / seconds);
}

if (import.meta.main) {
  await withSandbox(async (sandbox) => {
    const { nodes } = await sandbox.dev();
    const clients = nodes.map(({ client }) => client);
    const print = (name: string, percents: readonly number[]): void =>
      console.log(
        name.padEnd(14),
        percents.map((one) => `${one.toFixed(1)} %`.padStart(8)).join(""),
      );
    console.log("".padEnd(14), nodes.map(({ id }) => `node ${id}`.padStart(8)).join(""));
    // What is compiled at first is no cost of the page.
    await measure(clients);
    const idle = await measure(clients);
    print("no page", idle);
    const browser = await openBrowser();
    const page = await browser.newPage();
    for (const view of ["overview", "keys", "leases", "changes"]) {
      await page.goto(`http://${clients[0]}/#${view}`);
      await page.waitForTimeout(2_000);
      const added = (await measure(clients)).map((one, i) => one - idle[i]!);
      print(`+ ${view}`, added);
      if (Math.max(...added) > PERCENT_MAX) process.exitCode = 1;
    }
    await browser.close();
    print("page closed", await measure(clients));
  });
}
