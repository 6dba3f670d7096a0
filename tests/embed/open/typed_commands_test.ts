/** Typed commands at run time. `typed_commands.ts` tests their types. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ApplyError, handlers, json, type NodeOf } from "../../../mod.ts";
import { TestCluster } from "../../../src/api/testing.ts";
import { MemoryMachine } from "../../../src/node/mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { integrationTest } from "../../harness/tiers.ts";

const VALUE = { at: new Date(5), ratio: NaN, ids: new Set([1n]), note: undefined };
const OPTIONS = {
  size: 1,
  requestTimeoutMs: 60_000,
  logger: SILENT_LOGGER,
  compaction: { entriesMax: 8, keepEntries: 0 },
};

function fail(): never {
  throw Object.assign(new RangeError("no seat is left"), { code: "SOLD_OUT" });
}

function memory() {
  const apply = handlers({
    echo: ({ value }: { value: unknown }) => value,
    leak: () => ({ url: new URL("http://a") }),
    fail,
  });
  return { apply, snapshot: () => new Uint8Array(), restore() {} };
}

type TypedNode = NodeOf<ReturnType<typeof memory>>;

type Cluster = TestCluster<ReturnType<typeof memory>>;

async function withNode(run: (node: TypedNode, cluster: Cluster) => unknown): Promise<void> {
  const codecs = { commands: json(), results: json() };
  const cluster = await TestCluster.open({ ...OPTIONS, ...codecs, machine: memory });
  try {
    await run(cluster.member(1).node, cluster);
  } finally {
    await cluster.close();
  }
}

integrationTest(
  "a command reaches its handler and the change feed unchanged",
  () =>
    withNode(async (node) => {
      const changes = node.changes();
      const command = { type: "echo", value: VALUE } as const;
      const { index, result } = await node.propose(command);
      assert.deepEqual(result, VALUE);
      const change = { type: "command", commandType: "echo", index, command, result };
      assert.deepEqual((await changes.next()).value, change);
    }),
);

integrationTest(
  "an unknown type or unsupported value is rejected before it is proposed",
  () =>
    withNode(async (node) => {
      const invalid = { code: "INVALID_COMMAND", mayHaveTakenEffect: false };
      for (const command of [{ type: "toString" }, {}, null]) {
        await assert.rejects(node.propose(command as never), {
          ...invalid,
          message: /no handler/,
        });
      }
      const proposed = node.propose({ type: "echo", value: [fail] });
      await assert.rejects(proposed, { ...invalid, message: /a function at \$\.value\[0\]/ });
    }),
);

integrationTest(
  "a retry has the outcome of the first call, also after a restart or snapshot",
  () =>
    withNode(async (node, cluster) => {
      const id = await node.openSessionId();
      const at = (sequence: number) => ({ session: { id, sequence, acknowledged: 0 } });
      const check = async (node: TypedNode) => {
        assert.deepEqual(
          (await node.propose({ type: "echo", value: VALUE }, at(1))).result,
          VALUE,
        );
        const error = await node.propose({ type: "fail" }, at(2)).catch((error: unknown) => error);
        assert.ok(error instanceof ApplyError && error.cause instanceof Error);
        assert.deepEqual(
          [error.causeCode, error.cause.name, error.cause.message],
          ["SOLD_OUT", "RangeError", "no seat is left"],
        );
        const message = /took effect.* an instance of URL at \$\.url/;
        await assert.rejects(node.propose({ type: "leak" }, at(3)), { code: "APPLY", message });
      };
      await check(node);
      await check(node);
      const restarted = (await cluster.restart(1)).node;
      await check(restarted);
      // Once the session's entries are compacted, a new member can only get them in a snapshot.
      const { index } = await restarted.read();
      while (restarted.status().firstIndex <= index) {
        await restarted.propose({ type: "echo", value: 1 });
      }
      await check((await cluster.add()).node);
    }),
);

test("later commands of a batch do not change the first result of a session command", () => {
  const state = { count: 0 };
  const apply = () => Object.assign(state, { count: state.count + 1 });
  const machine = new MemoryMachine({ ...memory(), apply }, undefined, json());
  const bytes = new Uint8Array();
  const commands = [1, 2].map((index) => ({
    index,
    term: 1,
    timeMs: 0,
    version: 0,
    bytes,
    session: bytes,
  }));
  assert.deepEqual(machine.apply({ commands, lastApplied: 2 }), [{ count: 1 }, { count: 2 }]);
});
