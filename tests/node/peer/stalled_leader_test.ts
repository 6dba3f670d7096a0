/** A leader's disk stall does not keep its followers from catching up. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ProposalRequest } from "../../../src/node/mod.ts";
import { ELECTION_TICK, ScriptedLeader } from "../support/scripted_leader.ts";

test("a leader with a stalled disk and no faster quorum sends heartbeats and snapshots", () => {
  const leader = new ScriptedLeader();
  const command = Uint8Array.of(1);
  const proposals = [new ProposalRequest(command, Infinity)];
  leader.handle({ type: "proposals", proposals });
  for (let tick = 0; tick <= 3 * ELECTION_TICK; tick++) {
    const { messages } = leader.handle({ type: "tick" });
    assert.equal(messages.filter(({ type }) => type === "heartbeat").length, 2);
    leader.receive({ type: "heartbeat-response", from: 2 });
  }
  assert.ok(leader.peer.status().isDiskStalled, "expected a disk stall");
  // A follower with an empty log needs compacted entries, and therefore a snapshot.
  const rejected = { type: "append-response", from: 3, index: 1, reject: true } as const;
  assert.deepEqual(leader.receive(rejected).snapshots.map(({ to }) => to), [3]);
});
