/** End-to-end dashboard tests in headless Chromium against a running cluster. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before } from "node:test";
import { gzipSync } from "node:zlib";
import type { Browser, Locator, Page } from "playwright-core";
import { readSource } from "../../../../scripts/project_files.ts";
import { reservePorts } from "../../../harness/reserved_ports.ts";
import { pageModule } from "../../../../scripts/generate/dashboard.ts";
import { SILENT_LOGGER } from "../../../../src/raft/mod.ts";
import { openDatabase } from "../../../../src/api/sqlite.ts";
import { adminPort } from "../../../../src/server/api/admin.ts";
import { withLoopbackCluster } from "../../../harness/loopback_cluster.ts";
import { IN_CHROMIUM, openBrowser } from "../../../harness/chromium.ts";
import { withClient } from "../../../harness/process_cluster.ts";
import { type DevCluster, Sandbox, withSandbox } from "../../../process/support.ts";
import { FULL_TIER, fullTest, integrationTest } from "../../../harness/tiers.ts";
import { TIMEOUT_MS, until } from "../../../harness/wait.ts";

const PAGE_BYTES_MAX = 100 * 1024;

integrationTest("the committed dashboard bundle is up to date and within its size limit", () => {
  const bundle = readSource("src/server/dashboard/dashboard_bundle.js");
  assert.ok(bundle === pageModule(), "run `deno task generate dashboard`");
  assert.ok(gzipSync(bundle).length < PAGE_BYTES_MAX);
});

let sandbox: Sandbox;
let dev: DevCluster;
let browser: Browser | undefined;

// Without the full tier, this file can share a module with others, whose tests would get its hooks.
if (FULL_TIER && IN_CHROMIUM.skip === false) {
  before(async () => {
    sandbox = new Sandbox();
    [dev, browser] = await Promise.all([sandbox.dev(), openBrowser()]);
    await reportsOfNode3();
  });
  after(async () => {
    await browser?.close();
    await sandbox.close();
  });
}

/** Fetches member reports from node 3, whose dashboard no test opens. */
async function reportsOfNode3(): Promise<{ nodeId: number; ageMs: number }[]> {
  return (await (await fetch(`http://${dev.nodes[2].client}/ui/members`)).json()).reports;
}

/** Defines a test on node 1's dashboard that also fails on script errors or external requests. */
function testDashboard(name: string, run: (page: Page) => Promise<void>): void {
  fullTest(name, IN_CHROMIUM, async () => {
    const page = await browser!.newPage();
    page.setDefaultTimeout(TIMEOUT_MS / 2);
    const errors: Error[] = [];
    const hosts = new Set<string>();
    page.on("pageerror", (error) => errors.push(error));
    page.on("request", (request) => hosts.add(new URL(request.url()).hostname));
    await page.goto(`http://${dev.nodes[0].client}/`);
    await run(page);
    await page.close();
    assert.deepEqual(errors, []);
    // The favicon is a data URL, which has no host.
    hosts.delete("");
    assert.deepEqual([...hosts], ["127.0.0.1"]);
  });
}

/** Runs a command against node 2. */
async function flaredb(args: readonly string[], input?: string): Promise<string> {
  const endpoints = ["--endpoints", dev.nodes[1].client];
  const { code, stdout, stderr } = await sandbox.run([...args, ...endpoints], input);
  assert.equal(code, 0, stderr);
  return stdout;
}

testDashboard(
  "keys can be browsed, edited with conflict detection, compared and deleted",
  async (page) => {
    await flaredb(["put", "shop/colour", "red\nround"]);
    await page.getByRole("link", { name: "Keys" }).click();
    await page.getByRole("treeitem", { name: "shop/" }).click();
    await page.getByRole("treeitem", { name: "colour" }).click();
    const detail = page.getByRole("region", { name: "Key", exact: true });
    const difference = detail.getByLabel("Difference");
    await detail.getByText("red").waitFor();

    await page.getByRole("button", { name: "Edit" }).click();
    await page.getByLabel("Value").fill("blue\nround");
    await page.getByRole("button", { name: "Save" }).click();
    await difference.getByText("− red").waitFor();
    await difference.getByText("+ blue").waitFor();

    await page.getByRole("button", { name: "Edit" }).click();
    await page.getByLabel("Value").fill("green\nround");
    await flaredb(["put", "shop/colour", "black\nround"]);
    await page.getByText("Another client modified this key").waitFor();
    assert.ok(await page.getByRole("button", { name: "Save" }).isDisabled());
    await page.getByRole("button", { name: "Overwrite" }).click();
    await difference.getByText("− black").waitFor();

    // The key tree updates automatically when keys are created or deleted.
    await flaredb(["put", "shop/size", "12"]);
    await page.getByRole("treeitem", { name: "size" }).waitFor();
    page.once("dialog", (dialog) => void dialog.accept());
    await page.getByRole("button", { name: "Delete…" }).click();
    await detail.getByText("Key not found").waitFor();
    await page.getByRole("treeitem", { name: "colour" }).waitFor({ state: "detached" });

    await page.keyboard.press("/");
    await page.keyboard.type("SIZ");
    await page.getByRole("link", { name: "shop/size" }).click();
    await detail.getByText("12", { exact: true }).waitFor();
  },
);

testDashboard("a key can be selected and edited using only the keyboard", async (page) => {
  await flaredb(["put", "lake/depth", "9"]);
  const { keyboard } = page;
  const focused = page.locator(":focus");
  const tabTo = async (element: Locator): Promise<void> => {
    await element.waitFor();
    for (let presses = 0; !await element.and(focused).isVisible(); presses++) {
      assert.ok(presses < 20, "the element cannot be reached");
      await keyboard.press("Tab");
    }
  };
  await tabTo(page.getByRole("link", { name: "Keys" }));
  await keyboard.press("Enter");
  await page.getByRole("treeitem", { name: "lake/" }).waitFor();
  await tabTo(page.getByRole("treeitem").first());
  while (!/^lake/.test(await focused.innerText())) await keyboard.press("ArrowDown");
  await keyboard.press("ArrowRight");
  await page.getByRole("treeitem", { name: "depth" }).waitFor();
  await keyboard.press("ArrowRight");
  await keyboard.press("Enter");
  await tabTo(page.getByRole("button", { name: "Edit" }));
  await keyboard.press("Enter");
  await page.getByRole("textbox", { name: "Value" }).and(focused).waitFor();
  await keyboard.press("Control+A");
  await keyboard.type("12");
  await keyboard.press("Control+Enter");
  await page.getByLabel("Difference").getByText("+ 12").waitFor();
  await page.getByRole("button", { name: "Edit" }).and(focused).waitFor();

  await tabTo(page.getByRole("button", { name: "New key" }));
  await keyboard.press("Enter");
  await page.getByRole("textbox", { name: "Key", exact: true }).and(focused).waitFor();
  await keyboard.type("lake/length");
  await keyboard.press("Enter");
  await page.getByRole("heading", { name: "lake/length" }).waitFor();
});

testDashboard("every view fits a phone screen", async (page) => {
  await flaredb(["put", `long/${"k".repeat(200)}`, "v".repeat(500)]);
  await flaredb(["lease", "grant", "600"]);
  await page.setViewportSize({ width: 360, height: 740 });
  const views = { Overview: /up to date/, Keys: /^long/, Leases: /of 10 min/, Changes: /^v{50}/ };
  for (const [view, content] of Object.entries(views)) {
    await page.getByRole("link", { name: view, exact: true }).click();
    await page.getByText(content).first().waitFor();
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360, view);
  }
});

/** Runs in the page, and counts its pending fetches and body reads in `globalThis.inFlight`. */
function countInFlight(): void {
  const state = Object.assign(globalThis, { inFlight: 0 });
  const counted = <Args extends unknown[], Result>(run: (...args: Args) => Promise<Result>) =>
    function (this: unknown, ...args: Args): Promise<Result> {
      state.inFlight++;
      return run.apply(this, args).finally(() => state.inFlight--);
    };
  const { json, text } = Response.prototype;
  Object.assign(Response.prototype, { json: counted(json), text: counted(text) });
  Object.assign(globalThis, { fetch: counted(fetch) });
}

testDashboard("a hidden tab sends no requests", async (page) => {
  await page.addInitScript(countInFlight);
  await page.clock.install();
  await page.reload();
  await page.getByRole("link", { name: "Changes" }).click();
  const show = (isVisible: boolean) =>
    page.evaluate((isVisible) => {
      Object.defineProperty(document, "hidden", { configurable: true, value: !isVisible });
      document.dispatchEvent(new Event("visibilitychange"));
    }, isVisible);
  await show(false);
  // A poll that has begun sends its remaining requests as the responses arrive, in real time.
  await until("the last poll to finish", () => page.evaluate<boolean>("inFlight === 0"));
  const urls: string[] = [];
  page.on("request", (request) => urls.push(request.url()));
  await page.clock.runFor(60_000);
  assert.deepEqual(urls, []);
  const next = page.waitForRequest(/\/ui\/members$/);
  await show(true);
  await page.clock.runFor(2_000);
  await next;
});

testDashboard("large key listings are paginated", async (page) => {
  const keys = Array.from({ length: 500 }, (_, i) => `many/${1000 + i}\t${i}\n`).join("");
  await flaredb(["load", "-"], `${keys}other\t1\n`);
  // The dashboard's reads are serializable, so its node must have applied the keys first.
  await withClient([dev.nodes[0].client], (client) => client.get("other"), {
    timeoutMs: TIMEOUT_MS,
  });
  const limits: number[] = [];
  page.on("request", (request) => {
    if (request.url().endsWith("/v3/kv/range")) limits.push(request.postDataJSON().limit);
  });
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByRole("treeitem", { name: "other" }).waitFor();
  await page.getByRole("treeitem", { name: "many/" }).click();
  await page.getByRole("treeitem", { name: "Show more" }).click();
  await page.getByRole("treeitem", { name: "1399" }).waitFor();
  // Two requests list the root, skipping the rest of `many/`; then one request per page.
  assert.deepEqual(limits.slice(0, 4), [200, 200, 200, 200]);
  assert.ok(limits.length <= 6, `${limits}`);
});

testDashboard("the dashboard shows live changes and remaining lease TTLs", async (page) => {
  await page.getByRole("link", { name: "Changes" }).click();
  await page.getByRole("region", { name: "Changes" }).waitFor();
  const [lease] = /[0-9a-f]{8,}/.exec(await flaredb(["lease", "grant", "600"]))!;
  await flaredb(["put", "lamp", "on", "--lease", lease]);
  await page.getByRole("listitem").filter({ hasText: "lamp" }).getByText("created").waitFor();
  await page.getByRole("link", { name: "Leases" }).click();
  const row = page.getByRole("listitem").filter({ hasText: lease });
  await row.getByText(/9 min \d+ s of 10 min$/).waitFor();
  await row.getByRole("link", { name: "lamp" }).waitFor();
});

fullTest(
  "members are not shown as unreachable when the dashboard reopens after an idle period",
  IN_CHROMIUM,
  async () => {
    for (const { nodeId, ageMs } of await reportsOfNode3()) {
      assert.ok(ageMs < 3_000, `node ${nodeId}: ${ageMs} ms`);
    }
  },
);

testDashboard(
  "the dashboard shows a leader failover and the old leader catching up",
  async (page) => {
    const member = (id: number) => page.getByRole("listitem").filter({ hasText: `Node ${id}` });
    const healthy = page.getByRole("heading", { name: "Cluster is healthy" });
    await healthy.waitFor();
    const leading = page.getByRole("listitem").filter({ hasText: /^Node \dleader/ });
    const leader = Number(/\d/.exec(await leading.innerText())![0]);
    const others = [1, 2, 3].filter((id) => id !== leader);
    await page.getByRole("button", { name: "Generate traffic" }).click();
    await page.getByRole("region", { name: "Writes" }).getByText(/^median \d/).waitFor();
    // The dashboard keeps working even if the stopped node served it.
    await page.getByRole("button", { name: `Stop node ${leader}` }).click();
    await page.getByRole("heading", { name: `Node ${leader} is unreachable` }).waitFor();
    await page.getByText(new RegExp(`^Node [${others.join("")}] is the leader`)).waitFor();
    await member(leader).getByText("stopped", { exact: true }).waitFor();
    await page.getByRole("button", { name: `Start node ${leader}` }).click();
    await healthy.waitFor();
    await member(leader).getByText("up to date").waitFor();
    const events = page.getByRole("region", { name: "Events" });
    // Match any node: on a slow machine, repeated elections push older events off the list.
    await events.getByText(/^Node \d became leader, term/).first().waitFor();
    // A restarted node does not report its earlier candidacies.
    await events.getByText(/^Node \d became candidate, term/).first().waitFor();

    // A paused node is also detected.
    await page.getByRole("button", { name: `Pause node ${others[0]}` }).click();
    await member(others[0]!).getByText("paused", { exact: true }).waitFor();
    await page.getByRole("button", { name: `Resume node ${others[0]}` }).click();
    await healthy.waitFor();
  },
);

fullTest(
  "`start --ui` serves the dashboard with TLS and login, but without the `dev` controls",
  IN_CHROMIUM,
  () =>
    withSandbox(async (sandbox) => {
      const [client, peer] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
      const certificates = join(sandbox.directory, "certs");
      const run = async (args: readonly string[], input?: string): Promise<void> => {
        const { code, stderr } = await sandbox.run(args, input);
        assert.equal(code, 0, stderr);
      };
      await run(["cert", "ca", "--dir", certificates]);
      const names = ["--name", "1", "--cluster", "shop", "--hosts", "127.0.0.1"];
      await run(["cert", "node", "--dir", certificates, ...names]);
      const file = (name: string): string => join(certificates, name);
      const node = sandbox.flaredb([
        ...["start", "--ui", "--data-dir", file("data")],
        ...["--listen-peer-urls", peer, "--listen-client-urls", client],
        ...["--cert-file", file("node-1.pem"), "--key-file", file("node-1.key")],
      ]);
      await until(() => node.transcript(), () => / is leader in term/.test(node.standardError));
      const connection = ["--endpoints", `https://${client}`, "--cacert", file("ca.pem")];
      await run(["put", "secret", "42", ...connection]);
      await run(["user", "add", "root", ...connection], "flame\n");
      await run(["user", "grant-role", "root", "root", ...connection]);
      await run(["auth", "enable", ...connection]);

      const context = await browser!.newContext({ ignoreHTTPSErrors: true });
      const page = await context.newPage();
      page.setDefaultTimeout(TIMEOUT_MS / 2);
      await page.goto(`https://${client}/#keys/secret`);
      await page.getByText("Log in to see this.").first().waitFor();
      const dialog = page.getByRole("dialog");
      await dialog.getByLabel("User").fill("root");
      await dialog.getByLabel("Password").fill("flame");
      await dialog.getByRole("button", { name: "Log in" }).click();
      await page.getByRole("region", { name: "Key", exact: true }).getByText("42").waitFor();
      await page.getByRole("link", { name: "Overview" }).click();
      await page.getByText("up to date").waitFor();
      assert.deepEqual(await page.getByRole("button").allInnerTexts(), []);
      await context.close();
    }),
);

fullTest(
  "the admin port of a database shows its cluster's name, its members and the age of its backup",
  IN_CHROMIUM,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const db = await openDatabase({
        ...cluster.placement(1),
        admin: adminPort({ address: cluster.admin(1) }),
        backup: cluster.path("backups"),
        logger: SILENT_LOGGER,
      });
      await cluster.adopt(Promise.resolve(db.node));
      await db.migrate(["CREATE TABLE notes (text)"]);
      const page = await browser!.newPage();
      page.setDefaultTimeout(TIMEOUT_MS / 2);
      await page.goto(`http://${cluster.admin(1)}/`);
      await page.getByRole("heading", { name: "Cluster is healthy" }).waitFor();
      await page.getByRole("region", { name: "Members" }).getByText("up to date").waitFor();
      await page.getByRole("region", { name: "Backup and log" }).getByText(/^\d+ s$/).waitFor();
      await until("the title", async () => /\bshop\b/.test(await page.title()));
      await page.close();
    }),
);
