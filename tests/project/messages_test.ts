/** Tests the check of the error message style. */
import assert from "node:assert/strict";
import { messageViolations } from "../../scripts/check/messages.ts";
import { fullTest } from "../harness/tiers.ts";

const count = (code: string, path = "src/node/a.ts") => messageViolations(path, code).length;

fullTest("an error message with a capital start or a final period is reported", () => {
  assert.equal(count('new ConfigError("Cannot open it")'), 1);
  assert.equal(count('new Error(`cannot open ${path}: ` + "it is locked.")'), 1);
  assert.equal(count("fail(isOpen ? `A node has ${path} open` : text)"), 1);
  assert.equal(count('new UsageError("Give a key")', "src/server/cli/a.ts"), 1);
});

fullTest(
  "proper nouns, second sentences, log lines and help texts may start with a capital",
  () => {
    assert.equal(count('new Error("Deno cannot do this. " + "Use Node")'), 0);
    assert.equal(count('log.warn("Dropped a message")'), 0);
    assert.equal(count('command.description("List the members.")', "src/server/cli/a.ts"), 0);
  },
);
