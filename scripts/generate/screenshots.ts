/**
 * Takes dashboard screenshots for `docs/server/images` during a scripted minute on `flaredb dev`.
 *
 * @module
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { openBrowser } from "../../tests/harness/chromium.ts";
import { withSandbox } from "../../tests/process/support.ts";
import { PROJECT_ROOT } from "../project_files.ts";

const DIRECTORY = join(PROJECT_ROOT, "docs/server/images");
const WIDE = { width: 1180, height: 640 };
const CHART_MS = 40_000;

async function take(page: Page, name: string): Promise<void> {
  // Let animations finish.
  await page.waitForTimeout(1000);
  const fullPage = page.viewportSize()!.width === WIDE.width;
  await page.screenshot({ path: join(DIRECTORY, `${name}.png`), fullPage });
}

async function play(page: Page, leader: number): Promise<void> {
  await page.getByRole("button", { name: "Generate traffic" }).click();
  await page.waitForTimeout(CHART_MS);
  await page.getByRole("button", { name: `Pause node ${leader}` }).click();
  await page.getByText(new RegExp(`^Node [^${leader}] is the leader`)).waitFor();
  await page.waitForTimeout(CHART_MS / 4);
  await take(page, "failover");
  await page.getByRole("button", { name: `Resume node ${leader}` }).click();
  await page.getByText("Cluster is healthy").waitFor();
  await page.waitForTimeout(CHART_MS / 4);
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme });
    await take(page, `overview-${colorScheme}`);
  }
  await page.emulateMedia({ colorScheme: "light" });
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByRole("treeitem", { name: "demo/" }).click();
  await page.getByRole("treeitem", { name: "visitors/" }).click();
  await page.getByRole("treeitem", { name: "3" }).click();
  await page.getByLabel("Difference").waitFor();
  await take(page, "keys");
}

if (import.meta.main) {
  mkdirSync(DIRECTORY, { recursive: true });
  await withSandbox(async (sandbox) => {
    const { nodes, leader } = await sandbox.dev();
    const browser = await openBrowser();
    const page = await browser.newPage({ viewport: WIDE });
    await page.goto(`http://${nodes[0].client}/`);
    await play(page, leader);
    await browser.close();
  });
}
