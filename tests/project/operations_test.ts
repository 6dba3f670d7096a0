/** Checks that the reference pages cover every setting, error code and log message. */
import assert from "node:assert/strict";
import {
  errorCodes,
  errorCodeTable,
  PAGE,
  tableInPage,
} from "../../scripts/generate/error_codes.ts";
import { SETTINGS_PAGE, withTables } from "../../scripts/generate/settings.ts";
import { logLines } from "../harness/log_lines.ts";
import { readSource } from "../../scripts/project_files.ts";
import { integrationTest } from "../harness/tiers.ts";

const page = readSource(PAGE);

/** Normalizes the padding and line wrapping that the formatter adds. */
const flat = (text: string) =>
  text.replace(/\s+/g, " ").replace(/ ?\| ?/g, "|").replace(/-+/g, "-");

integrationTest("the error code table is up to date", () => {
  assert.equal(
    flat(tableInPage(page)),
    flat(errorCodeTable()),
    "run `deno task generate error-codes`",
  );
});

integrationTest("the tables of settings are up to date", () => {
  const settings = readSource(SETTINGS_PAGE);
  assert.equal(flat(settings), flat(withTables(settings)), "run `deno task generate settings`");
});

integrationTest("every error code is documented", () => {
  const codes = errorCodes();
  assert.ok(codes.length > 50);
  assert.deepEqual(codes.filter(({ meaning }) => meaning === ""), []);
});

integrationTest("every log message is documented", () => {
  const section = readSource("docs/reference/log-messages.md");
  const lines = logLines();
  assert.ok(lines.length > 30);
  const unexplained = lines
    .filter(({ parts }) => parts.length > 0 && !parts.every((part) => section.includes(part)))
    .map(({ place, parts }) => `${place}: ${parts.join(" … ")}`);
  assert.deepEqual(unexplained, []);
});
