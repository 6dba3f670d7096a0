/** Tests the scripts, shell and output formats of `flaredb sql`, without a member. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { batchOfScript } from "../../../../src/embed/sqlite_machine/scripts.ts";
import { formatRows } from "../../../../src/server/cli/sql/formats.ts";
import { Shell } from "../../../../src/server/cli/sql/shell.ts";
import { FakeTerminal } from "../fake_terminal.ts";

/** Types lines into a shell, and returns the batches that it sends. */
async function typed(...lines: string[]): Promise<string[][]> {
  const sent: string[][] = [];
  const script = (sql: string) => {
    sent.push(batchOfScript(sql));
    return Promise.resolve([]);
  };
  const db = { script, batch: () => assert.fail("unexpected listing") };
  const shell = new Shell({ db, terminal: new FakeTerminal(), format: "table" });
  for (const line of lines) await (line === "^C" ? shell.interrupt() : shell.enter(line));
  shell.end();
  return sent;
}

test("a script's transaction statements must enclose all of it", () => {
  assert.deepEqual(batchOfScript("begin immediate; SAVEPOINT s; ROLLBACK TO s; END"), [
    "SAVEPOINT s",
    "ROLLBACK TO s",
  ]);
  assert.deepEqual(batchOfScript("-- nothing"), []);
  const rejected = [
    "BEGIN; a",
    "a; COMMIT",
    "BEGIN; a; ROLLBACK",
    "a; BEGIN; b; COMMIT",
    "BEGIN; a; COMMIT; BEGIN; b; COMMIT",
    "BEGIN a; b; COMMIT",
    "BEGIN; a; COMMIT b",
    "SAVEPOINT s; a",
  ];
  for (const script of rejected) {
    assert.throws(() => batchOfScript(script), /nothing was run/, script);
  }
});

test("the shell ignores semicolons in literals, comments and triggers", async () => {
  for (
    const lines of [["SELECT ';", ".tables", "';"], ["a -- ;", "/* ;", "*/ b;"], [
      "CREATE TRIGGER t BEGIN",
      "a;",
      "END;",
    ]]
  ) {
    assert.deepEqual(await typed(...lines), [[lines.join("\n").slice(0, -1)]]);
  }
  assert.deepEqual(await typed("/*", "a;", "*/", "b", "^C", "c; d;", "e"), [["c"], ["d"]]);
});

test("the shell sends a transaction only at its COMMIT", async () => {
  assert.deepEqual(await typed("BEGIN;", "a;", "^C", "b; COMMIT;", "c;"), [["a", "b"], ["c"]]);
  assert.deepEqual(await typed("BEGIN; a; ROLLBACK;", "COMMIT;", "BEGIN; b;"), []);
  assert.deepEqual(await typed("SAVEPOINT s;", "a;", "ROLLBACK TO s;"), []);
});

test("JSON and CSV keep values exact", () => {
  const rows = {
    columns: ["a", "a", "a:1"],
    values: [[2n ** 63n - 1n, Uint8Array.of(0, 255), -Infinity], [null, "", 'x,"\n']],
  };
  assert.equal(
    formatRows(rows, "json", false),
    '[{"a":9223372036854775807,"a:2":{"base64":"AP8="},"a:1":-9e999},' +
      '{"a":null,"a:2":"","a:1":"x,\\"\\n"}]\n',
  );
  assert.equal(
    formatRows(rows, "csv", false),
    `a,a,a:1\n9223372036854775807,x'00ff',-9e999\n,"","x,""\n"\n`,
  );
});

test("no format sends control characters to a terminal", () => {
  const text = "\x1b\x9b\x7f\r\u202e";
  for (const format of ["table", "json", "csv"] as const) {
    const output = formatRows({ columns: [text], values: [[text]] }, format, true);
    assert.equal(output.split("\\u001b\\u009b\\u007f\\r\\u202e").length, 3, format);
  }
});
