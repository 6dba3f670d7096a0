import assert from "node:assert/strict";
import { test } from "node:test";
import { MemberNames, type NamedMember, pemBytes } from "../../../src/transport/tls/mod.ts";
import { createTestCa, issue } from "./support.ts";

test("MemberNames accepts a certificate only for the member that it names", async () => {
  const ca = await createTestCa();
  const [a, b, c, d, foreign, client] = await Promise.all(
    ["node-a.x", "node-b.x", "node-c.x", "node-d.x", "node-a.y", "client-a.x"]
      .map(async (name) => pemBytes((await issue(ca, [`${name}.flaredb`])).certificate)),
  );
  const members: NamedMember[] = [{ nodeId: 1, name: "a" }, { nodeId: 2, name: "b" }];
  const names = new MemberNames("x", () => members);
  const accepted = (nodeId: number, isDialed = false) =>
    Object.entries({ a, b, c, d, foreign, client })
      .filter(([, certificate]) => names.rejection(nodeId, certificate, isDialed) === undefined)
      .map(([name]) => name).join();
  assert.deepEqual([accepted(1), accepted(2, true)], ["a", "b"]);
  assert.equal(accepted(3), "a,b,c,d", "the member list may be out of date");

  members.push({ nodeId: 3 });
  assert.equal(accepted(3), "", "no server has answered at its URL");
  assert.equal(accepted(3, true), "c,d");
  assert.equal(accepted(3), "d", "the last one that answered");
  members[2] = { nodeId: 3, replaces: 2 };
  assert.equal(accepted(3, true), "b,c,d");
});
