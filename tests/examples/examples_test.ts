/** Runs the core and embedding examples on the current runtime and checks their output. */
import assert from "node:assert/strict";
import process from "node:process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { reservePorts } from "../harness/reserved_ports.ts";
import { PROJECT_ROOT, readSource, sourceFiles } from "../../scripts/project_files.ts";
import { withSandbox } from "../process/support.ts";
import type { TestProcess } from "../harness/process.ts";
import { RUN_FLAGS } from "../harness/runnable_example.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";

async function outputOf(example: string, args: readonly string[] = []): Promise<string[]> {
  let output = "";
  await withSandbox(async (sandbox) => {
    const flags = process.versions.deno === undefined ? [] : ["run", "-A"];
    const file = join(PROJECT_ROOT, "examples", example);
    const outcome = await sandbox.runProgram(process.execPath, [...flags, file, ...args]);
    assert.equal(outcome.code, 0, outcome.stderr);
    output = outcome.stdout;
  });
  return output.trim().split("\n");
}

integrationTest("the core example replicates two commands to three replicas", async () => {
  assert.deepEqual(await outputOf("core.ts"), [
    "replica 1 is leader: hello, world",
    "replica 2 is follower: hello, world",
    "replica 3 is follower: hello, world",
  ]);
});

integrationTest(
  "the Kysely example creates its user once",
  () =>
    withSandbox(async ({ directory }) => {
      for (let run = 0; run < 2; run++) {
        const output = await outputOf("query_builders/kysely.ts", [directory]);
        assert.deepEqual(output, ['[{"id":1,"name":"admin"}]']);
      }
    }),
);

test("examples import only the packages, built-ins, query builders and their own files", () => {
  for (const path of sourceFiles("examples")) {
    for (const [, specifier] of readSource(path).matchAll(/ from "([^"]+)";/g)) {
      assert.match(specifier, /^(@flaredb\/raft|flaredb\/|node:|\.\/|drizzle-orm|kysely)/, path);
    }
  }
});

/** Applies replacements, asserting that each search string is present. */
function edited(text: string, edits: readonly (readonly [string, string])[]): string {
  for (const [from, to] of edits) {
    assert.ok(text.includes(from), from);
    text = text.replaceAll(from, to);
  }
  return text;
}

fullTest(
  "the assembled nodes recover their state, and run on the in-memory replacements",
  () =>
    withSandbox(async (sandbox) => {
      const ports = await reservePorts(3);
      const source = edited(readSource("examples/assemble.ts"), [
        ["./data-", `${sandbox.directory}/data-`],
        ...ports.map((port, at) => [`127.0.0.1:700${at + 1}`, `127.0.0.1:${port}`] as const),
      ]);
      const run = async (text: string): Promise<string> => {
        const program = join(sandbox.directory, "assemble.ts");
        const resolve = (specifier: string) => import.meta.resolve(specifier);
        writeFileSync(program, text.replaceAll(/@flaredb\/raft[\w/]*/g, resolve));
        const outcome = await sandbox.runProgram(process.execPath, [...RUN_FLAGS, program]);
        assert.equal(outcome.code, 0, outcome.stderr);
        return outcome.stdout;
      };
      assert.equal(await run(source), "5\n10\n15\n");
      assert.equal(await run(source), "20\n25\n30\n");
      const inMemory = `import { MemoryNodeStorage } from "@flaredb/raft/storage";
      import { MemoryNetwork } from "@flaredb/raft/transport";
      const network = new MemoryNetwork();
      ` + source.replace(/await SqliteNodeStorage.*/, "new MemoryNodeStorage({ id, cluster });")
        .replace(/new GrpcTransport.*/, "network.transport(id);");
      assert.equal(await run(inMemory), "5\n10\n15\n");
    }),
);

integrationTest(
  "the README example recovers from SIGKILL, including on an added member",
  () =>
    withSandbox(async (sandbox) => {
      const ports = await reservePorts(4);
      const source = readFileSync(join(PROJECT_ROOT, "examples/embed.ts"), "utf8");
      const program = join(sandbox.directory, "embed.ts");
      const newcomer = join(sandbox.directory, "newcomer.ts");
      // Point the example at this test's ports and directory.
      const text = edited(source, [
        ["@flaredb/raft", pathToFileURL(join(PROJECT_ROOT, "mod.ts")).href],
        ["./data-", `${sandbox.directory}/data-`],
        ["127.0.0.1:7001", `127.0.0.1:${ports[0]}`],
        ["127.0.0.1:7002", `127.0.0.1:${ports[1]}`],
        ["127.0.0.1:7003", `127.0.0.1:${ports[2]}`],
      ]);
      const address = `127.0.0.1:${ports[3]}`;
      const add =
        `await node.addLearner({ peerId: 4, address: "${address}", becomesVoter: true });`;
      writeFileSync(
        program,
        `${text}\nif (process.argv[3] === "add") {\n${add}\nconsole.log("added");\n}`,
      );
      writeFileSync(
        newcomer,
        edited(text, [["  machine:", `  address: "${address}",\n  machine:`]]),
      );
      const start = (file: string, ...args: string[]): TestProcess =>
        sandbox.spawn(process.execPath, [...RUN_FLAGS, file, ...args]);
      const line = (child: TestProcess, at = 0): Promise<string> =>
        until(`line ${at} of ${child.name}`, () => {
          if (!child.isRunning) throw new Error(child.transcript());
          return child.lines[at];
        });
      const kill = async (...all: TestProcess[]): Promise<void> => {
        for (const child of all) child.kill("SIGKILL");
        await Promise.all(all.map(({ ended }) => ended));
      };
      const sums = async (...all: TestProcess[]): Promise<number[]> =>
        (await Promise.all(all.map((child) => line(child)))).map(Number).sort((a, b) => a - b);

      const first = ["1", "2", "3"].map((id) => start(program, id));
      assert.deepEqual(await sums(...first), [5, 10, 15]);
      await kill(...first);
      const second = ["1", "2", "3"].map((id) => start(program, id, id === "1" ? "add" : ""));
      assert.deepEqual(await sums(...second), [20, 25, 30]);
      assert.equal(await line(second[0], 1), "added");
      const joined = start(newcomer, "4");
      assert.deepEqual(await sums(joined), [35]);
      await kill(joined);
      assert.deepEqual(await sums(start(newcomer, "4")), [40]);
    }),
);
