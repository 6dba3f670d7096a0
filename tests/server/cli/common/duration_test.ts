import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDuration } from "../../../../src/server/cli/common/duration.ts";

test("parseDuration() accepts etcd's duration format", () => {
  const read = (text: string) => parseDuration("--for", text);
  assert.deepEqual(["0", "30s", "10m", "1h30m", "1.5h", "250ms"].map(read), [
    0,
    30_000,
    600_000,
    5_400_000,
    5_400_000,
    250,
  ]);
  for (const text of ["", "5", "m", "10m x", "-1s", "1d", "9e9h"]) {
    assert.throws(() => read(text), /--for must be a duration such as 30s/, text);
  }
});
