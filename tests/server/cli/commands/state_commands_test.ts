/** `flaredb watch`, `lease`, `compact`, `defrag` and `alarm`, against a server in this process. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { EXIT_CODE } from "../../../../src/server/cli/common/errors.ts";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { AlarmAction, encodeCommand } from "../../../../src/server/kv/mod.ts";
import { type Served, withServer } from "../../etcd/support.ts";
import { FakeTerminal } from "../fake_terminal.ts";

type Run = (...args: string[]) => Promise<{ code: number; out: string; err: string }>;

function withCommands(action: (run: Run, served: Served) => Promise<void>): Promise<void> {
  return withServer((served) =>
    action(async (...args) => {
      const terminal = new FakeTerminal();
      const code = await runCommandLine([...args, "--endpoints", served.address], terminal);
      return { code, out: terminal.output, err: terminal.errors };
    }, served)
  );
}

test("watch prints each event until interrupted", () =>
  withServer(async ({ client, address }) => {
    await client.put("a/1", "old");
    const watch = async (lines: number, ...args: string[]) => {
      const terminal = new FakeTerminal();
      const ended = runCommandLine(["watch", ...args, "--endpoints", address], terminal);
      while (terminal.output.split("\n").length <= lines && terminal.errors === "") {
        await setImmediate();
      }
      terminal.controller.abort();
      return [await ended, terminal.output];
    };
    await client.put("a/1", "new");
    await client.delete("a/1");
    const all = ["a/", "--prefix", "--rev", "2"];
    assert.deepEqual(await watch(8, ...all), [
      EXIT_CODE.ok,
      "PUT\na/1\nold\nPUT\na/1\nnew\nDELETE\na/1\n",
    ]);
    assert.deepEqual(await watch(9, "a/1", "--rev", "3", "--prev-kv"), [
      EXIT_CODE.ok,
      "PUT\na/1\nold\na/1\nnew\nDELETE\na/1\nnew\na/1\n",
    ]);
    const [, json] = await watch(1, "a/", "a0", "--rev", "4", "--json");
    assert.deepEqual(JSON.parse(json as string), {
      type: "delete",
      kv: { key: "a/1", value: "", createRevision: 0, modRevision: 4, version: 0 },
    });
  }));

test("lease grant, timetolive, list, keep-alive and revoke match etcdctl", () =>
  withCommands(async (run) => {
    const [, id] = /^lease ([0-9a-f]{16}) granted with TTL\(60s\)\n$/.exec(
      (await run("lease", "grant", "60")).out,
    )!;
    assert.equal((await run("put", "a", "1", "--lease", id)).out, "OK, revision 2\n");
    assert.match(
      (await run("lease", "timetolive", id, "--keys")).out,
      /granted with TTL\(60s\), remaining\(59s\), attached keys\(\[a\]\)\n$/,
    );
    assert.equal((await run("lease", "list")).out, `found 1 leases\n${id}\n`);
    assert.equal(
      (await run("lease", "keep-alive", id, "--once")).out,
      `lease ${id} keepalived with TTL(60)\n`,
    );
    assert.equal((await run("lease", "revoke", id)).out, `lease ${id} revoked\n`);
    assert.equal((await run("get", "a")).out, "");
    assert.equal((await run("lease", "timetolive", id)).out, `lease ${id} already expired\n`);
    const gone = await run("lease", "keep-alive", id);
    assert.deepEqual([gone.code, gone.out], [EXIT_CODE.failed, ""]);
    assert.match(gone.err, /expired or revoked/);
    assert.match((await run("lease", "revoke", id)).err, /requested lease not found/);
  }));

test("compact, defrag and alarm perform maintenance", () =>
  withCommands(async (run, { node }) => {
    for (const value of ["1", "2", "3"]) await run("put", "a", value);
    assert.equal((await run("compact", "3", "--physical")).out, "compacted revision 3\n");
    assert.match((await run("compact", "3")).err, /required revision has been compacted/);
    assert.match((await run("watch", "a", "--rev", "2")).err, /oldest available revision is 3/);
    assert.match((await run("defrag")).out, /^finished defragmenting 127\.0\.0\.1:\d+\n$/);
    assert.equal((await run("alarm", "list")).out, "");
    await node.propose(
      encodeCommand("alarm", { action: AlarmAction.activate, memberId: 0xabcdn, type: 1 }),
    );
    assert.equal((await run("alarm", "list")).out, "member abcd alarm NOSPACE\n");
    assert.match((await run("put", "a", "4")).err, /database space exceeded/);
    await run("alarm", "disarm");
    assert.equal((await run("alarm", "list", "--json")).out, '{"alarms":[]}\n');
  }));

test("invalid watch, lease and maintenance arguments exit with 2 and an explanation", async () => {
  const cases: [string, RegExp][] = [
    ["watch", /missing key; use --prefix to watch all keys/],
    ["watch a b --prefix", /mutually exclusive/],
    ["watch a --rev 0", /--rev .* an integer from 1/],
    ["lease", /^Usage: flaredb lease/],
    [
      "lease make 5",
      /unknown command 'make'/,
    ],
    ["lease grant", /missing required argument 'ttl'/],
    ["lease grant 0", /'ttl'.* an integer from 1/],
    ["lease list 5", /too many arguments for 'list'/],
    ["lease revoke xyz", /'xyz' is invalid.*hexadecimal lease ID/],
    ["lease revoke 0", /non-zero hexadecimal lease ID/],
    ["lease list --once", /unknown option '--once'/],
    ["put a b --lease nine", /--lease .* lease ID/],
    ["compact", /missing required argument 'revision'/],
    ["compact now", /'revision'.* an integer/],
    ["alarm ring", /unknown command 'ring'/],
  ];
  for (const [line, expected] of cases) {
    const terminal = new FakeTerminal();
    assert.equal(await runCommandLine(line.split(" "), terminal), EXIT_CODE.usage, line);
    assert.match(terminal.errors, expected, line);
  }
});
