/** Messages suppressed during a leader's disk stall must not count as sent. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ProposalRequest } from "../../../src/node/mod.ts";
import { ELECTION_TICK, ScriptedLeader } from "../support/scripted_leader.ts";

test("a snapshot suppressed during a disk stall is sent after the disk recovers", () => {
  const leader = new ScriptedLeader();
  const command = Uint8Array.of(1);
  const proposals = [new ProposalRequest(command, Infinity)];
  const hanging = leader.handle({ type: "proposals", proposals });
  for (let tick = 0; tick <= 3 * ELECTION_TICK; tick++) leader.handle({ type: "tick" });
  assert.ok(leader.peer.status().isDiskStalled, "expected a disk stall");
  // A follower with an empty log needs compacted entries, and therefore a snapshot.
  const rejected = { type: "append-response", from: 3, index: 1, reject: true } as const;
  assert.deepEqual(leader.receive(rejected).snapshots, []);
  leader.finish(hanging);
  assert.equal(leader.peer.state, "leader");
  const effects = leader.receive({ type: "heartbeat-response", from: 3 });
  assert.deepEqual(effects.snapshots.map(({ to }) => to), [3]);
});
