/** What a node that joins without data is told by the members. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkJoining } from "../../src/server/join.ts";
import { CommandFailedError } from "../../src/cli/common/errors.ts";
import type { ServerOptions } from "../../src/server/options.ts";
import { encodeStanding, type Standing } from "../../src/node/membership/request_codec.ts";
import { NoResponseError } from "../../src/transport/mod.ts";
import { Lines } from "../transport/support.ts";

type Answers = Readonly<Record<number, Partial<Standing> | undefined>>;

/** Starts node 4 while nodes 1 and 2 answer so, or not at all. Returns the exit code and the text. */
async function start(
  answers: Answers,
): Promise<{ exitCode: number; text: string; warnings: string[] }> {
  const known: string[] = [];
  const transport = {
    addNode: (nodeId: number, address: string) => void known.push(`${nodeId} ${address}`),
    request: (nodeId: number) => {
      const answer = answers[nodeId];
      return answer === undefined
        ? Promise.reject(new NoResponseError(nodeId, "nobody listens", false))
        : Promise.resolve(
          encodeStanding({ role: "none", members: [], ...answer }),
        );
    },
  };
  const members = [1, 2, 4].map((nodeId) => ({
    nodeId,
    peer: { host: "h", port: nodeId },
    client: undefined,
  }));
  const options = { nodeId: 4, clusterId: "shop", data: "/data", members };
  const lines = new Lines();
  try {
    await checkJoining(options as unknown as ServerOptions, transport, lines);
    assert.deepEqual(known, ["1 h:1", "2 h:2"], "it asks the others, not itself");
    return { exitCode: 0, text: "", warnings: lines.warnings };
  } catch (error) {
    assert.ok(error instanceof CommandFailedError, String(error));
    return { exitCode: error.exitCode, text: error.message, warnings: lines.warnings };
  }
}

test("a node joins once it was added, and is told what to do before", async () => {
  assert.equal((await start({ 1: { role: "none" }, 2: { role: "learner" } })).exitCode, 0);
  const { exitCode, text } = await start({ 1: { role: "none" } });
  assert.equal(exitCode, 1);
  assert.match(text, /is no member of the cluster "shop"\. Add it first: `flaredb member add/);
});

test("a node that joins and reaches nobody waits, and says so", async () => {
  const { exitCode, warnings } = await start({});
  assert.equal(exitCode, 0);
  assert.match(warnings.join(), /none of the others in --members answers: it waits/);
});

test("a node joins neither as a voter nor under an id that was removed", async () => {
  const voter = await start({ 1: { role: "learner" }, 2: { role: "voter" } });
  assert.deepEqual([voter.exitCode, /its data is not in/.test(voter.text)], [4, true]);
  const removed = await start({ 2: { role: "removed" } });
  assert.equal(removed.exitCode, 4);
  assert.match(removed.text, /was removed from the cluster "shop", and its id is never used again/);
});
