/**
 * Runs the browser demo's scripted scenario in headless Chromium: one leader is restarted, another
 * is partitioned with an uncommitted command, and the replicas converge.
 */
import assert from "node:assert/strict";
import { servePage } from "../../scripts/browser_example.ts";
import { documentAt, IN_CHROMIUM } from "../harness/chromium.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";

function resultIn(html: string) {
  const [, attribute] = /data-result="([^"]*)"/.exec(html)!;
  return JSON.parse(attribute.replaceAll("&quot;", '"'));
}

fullTest(
  "the browser demo converges after a leader crash and a partition",
  IN_CHROMIUM,
  async () => {
    const page = await servePage(0);
    try {
      const { html, log } = await documentAt(`${page.url}#story`);
      assert.match(html, /data-result=/, log);
      const { leaders, rejected, uncommitted, applied } = resultIn(html);
      assert.equal(leaders.length, 4);
      for (const [at, { id, term }] of leaders.slice(1, 3).entries()) {
        assert.notEqual(id, leaders[at].id, "a stopped or partitioned leader must be replaced");
        assert.ok(term > leaders[at].term);
      }
      assert.equal(rejected, 1);
      assert.deepEqual(uncommitted, ["lost"]);
      assert.deepEqual(applied, Array(3).fill(["apple", "bread", "cherry", "egg"]));
      for (const id of [1, 2, 3]) assert.match(html, new RegExp(`Replica ${id}</h2>`));
    } finally {
      await page.close();
    }
    await until("the server to close", () => fetch(page.url).then(() => false, () => true));
  },
);
