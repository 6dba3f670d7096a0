import assert from "node:assert/strict";
import { test } from "node:test";
import { explainServerError } from "../../../../src/server/cli/start/server_errors.ts";
import { ServerError } from "../../../../src/server/api/server.ts";

test("a member that cannot take part gets the fix, and exit code 4 if a restart cannot help", () => {
  for (
    const [code, exitCode, advice] of [
      ["MEMBERS_REQUIRED", 2, /--initial-cluster/],
      ["MEMBER_NOT_ADDED", 1, /flaredb member add/],
      ["MEMBER_REMOVED", 4, /flaredb member add/],
      ["MEMBER_DATA_LOST", 4, /flaredb member replace/],
    ] as const
  ) {
    const error = explainServerError(new ServerError(code, "problem"));
    assert.equal(error.exitCode, exitCode);
    assert.match(error.message, advice);
  }
});
