import assert from "node:assert/strict";
import { test } from "node:test";
import { vulnerablePackages } from "../../scripts/check/audit.ts";

test("the audit tells a clean report, a vulnerability and a missing report apart", () => {
  assert.deepEqual(vulnerablePackages('{"vulnerabilities":{}}'), []);
  assert.deepEqual(vulnerablePackages('{"vulnerabilities":{"a":{"severity":"low"}}}'), ["a (low)"]);
  for (const output of ["", '{"statusCode":404}']) {
    assert.equal(vulnerablePackages(output), undefined);
  }
});
