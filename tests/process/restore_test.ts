/** Point-in-time restore of an embedded service, with real processes. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { execPath, versions as runtime } from "node:process";
import { fileURLToPath } from "node:url";
import type { TestProcess } from "../harness/process.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withSandbox } from "./support.ts";

const SERVICE = fileURLToPath(new URL("./restore_service.ts", import.meta.url));
const RUN = runtime.deno === undefined ? [] : ["run", "--quiet", "-A"];
const NAMES = ["a", "b", "c"];
const INSERT = "INSERT INTO items (created) VALUES (strftime('%Y-%m-%d %H:%M:%f', 'now'))";

/** Sends a line to a member, and returns its rows afterwards. */
async function send(member: TestProcess, line: string): Promise<Record<string, unknown>[]> {
  const responses = () => member.lines.filter((line) => line.startsWith("rows "));
  const count = responses().length;
  member.writeLine(line);
  const response = await until(() => `${line}\n${member.transcript()}`, () => responses()[count]);
  return JSON.parse(response.slice("rows ".length));
}

fullTest(
  "after all rows are deleted, a restore to the command before finds the same IDs and timestamps",
  () =>
    withSandbox(async (sandbox) => {
      const path = (name: string) => join(sandbox.directory, name);
      const ports = await reservePorts(3);
      const members = Object.fromEntries(NAMES.map((name, at) => [name, `127.0.0.1:${ports[at]}`]));
      const startAll = (prefix: string) =>
        NAMES.map((id) => {
          const options = JSON.stringify({ id, data: path(prefix + id), members });
          return sandbox.spawn(execPath, [...RUN, SERVICE, options]);
        });
      const first = startAll("old-");
      await send(first[0], INSERT);
      await Promise.all(first.map((member) => member.stop("SIGKILL")));
      const old = startAll("old-");
      for (const line of ["backup", INSERT, "migrate", INSERT]) await send(old[0], line);
      const rows = await send(old[1], "UPDATE items SET tag = random()");
      assert.equal(
        new Set(rows.flatMap(({ token, created, tag }) => [token, created, tag])).size,
        9,
      );
      assert.deepEqual(await send(old[2], "DELETE FROM items"), []);
      // Each log is replayed below. A member stores its commit index with the next entry.
      for (const member of old) await send(member, "read");
      await send(old[2], INSERT);
      for (const member of old) await send(member, "read");
      await Promise.all(old.map((member) => member.stop("SIGKILL")));

      const { stdout } = await sandbox.run(["storage", "dump", path("old-c")]);
      const [, index] = /^ +(\d+) term \d+ \d{4}-\S+Z .*DELETE FROM items/m.exec(stdout) ??
        assert.fail(stdout);
      const list = NAMES.map((name) => `${name}=http://${members[name]}`).join();
      for (const name of NAMES) {
        const { code, stderr } = await sandbox.run([
          ...["snapshot", "restore", path("old-a.backup"), "--data-dir", path(`new-${name}`)],
          ...["--name", name, "--initial-cluster", list],
          ...[path(`old-${name}`), "--to-index", `${Number(index) - 1}`],
        ]);
        assert.equal(code, 0, stderr);
      }
      const restored = startAll("new-");
      for (const member of restored) assert.deepEqual(await send(member, "read"), rows);
      assert.equal((await send(restored[1], INSERT)).at(-1)!.id, 4);
    }),
);
