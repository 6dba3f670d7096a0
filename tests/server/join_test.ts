/** Preflight check of a joining node, and the CLI's advice for each failure. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { explainServerError } from "../../src/cli/start/server_errors.ts";
import { encodeMemberRole, type MemberRole } from "../../src/node/membership/request_codec.ts";
import { checkJoining } from "../../src/server/join.ts";
import { ServerError } from "../../src/server/mod.ts";
import type { ServerOptions } from "../../src/server/options.ts";
import { NoResponseError } from "../../src/transport/mod.ts";
import { Lines } from "../transport/support.ts";

type Responses = Readonly<Record<number, Partial<MemberRole> | undefined>>;

/** Runs node 4's join check against these responses from nodes 1 and 2 (absent: unreachable). */
async function start(
  responses: Responses,
): Promise<{ exitCode: number; text: string; warnings: string[] }> {
  const known: string[] = [];
  const transport = {
    addNode: (nodeId: number, address: string) => void known.push(`${nodeId} ${address}`),
    request: (nodeId: number) => {
      const response = responses[nodeId];
      return response === undefined
        ? Promise.reject(new NoResponseError(nodeId, "unreachable", false))
        : Promise.resolve(
          encodeMemberRole({ role: "none", members: [], ...response }),
        );
    },
  };
  const members = [1, 2, 4].map((nodeId) => ({
    nodeId,
    peer: `h:${nodeId}`,
    client: undefined,
  }));
  const options = { nodeId: 4, clusterId: "shop", data: "/data", members };
  const lines = new Lines();
  try {
    await checkJoining(options as unknown as ServerOptions, transport, lines);
    assert.deepEqual(known, ["1 h:1", "2 h:2"], "only other members are queried");
    return { exitCode: 0, text: "", warnings: lines.warnings };
  } catch (error) {
    assert.ok(error instanceof ServerError, String(error));
    const { exitCode, message } = explainServerError(error, 4);
    return { exitCode, text: message, warnings: lines.warnings };
  }
}

test("a node can join only after it has been added", async () => {
  assert.equal((await start({ 1: { role: "none" }, 2: { role: "learner" } })).exitCode, 0);
  const { exitCode, text } = await start({ 1: { role: "none" } });
  assert.equal(exitCode, 1);
  assert.match(text, /is not a member of the cluster "shop"\. Add it first: `flaredb member add/);
});

test("a joining node that reaches no member warns and waits", async () => {
  const { exitCode, warnings } = await start({});
  assert.equal(exitCode, 0);
  assert.match(warnings.join(), /cannot reach any member to join the cluster; waiting/);
});

test("a node without data cannot join as a voter or with a removed ID", async () => {
  const voter = await start({ 1: { role: "learner" }, 2: { role: "voter" } });
  assert.deepEqual([voter.exitCode, /its data is not in/.test(voter.text)], [4, true]);
  const removed = await start({ 2: { role: "removed" } });
  assert.equal(removed.exitCode, 4);
  assert.match(removed.text, /was removed from the cluster "shop", and its ID cannot be reused/);
});
