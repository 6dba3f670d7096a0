/** Read-only requests: ReadIndex and lease-based reads (thesis §6.4). */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createConfState,
  createEntry,
  JointQuorum,
  MajorityQuorum,
  type Message,
  type PeerId,
} from "../../src/raft/mod.ts";
import { ReadOnly } from "../../src/raft/read_only.ts";
import {
  bytes,
  makeLeader,
  type Member,
  type MemberOptions,
  message,
  Network,
  single,
  text,
} from "./network.ts";

const voters = (...ids: PeerId[]) => new JointQuorum(new MajorityQuorum(ids));
const request = (name: string) =>
  message("read-index", { entries: [createEntry({ command: bytes(name) })] });
const names = (reads: readonly { request: Message }[]) =>
  reads.map((read) => text(read.request.entries[0].command));
const position = (value: number) => Uint8Array.from([value, 0, 0, 0, 0, 0, 0, 0]);

test("an acknowledgement confirms all reads up to its position, in order", () => {
  const reads = new ReadOnly();
  assert.equal(reads.heartbeatContext(), undefined);
  for (const name of ["a", "b", "c"]) reads.add(5, request(name), 1);
  assert.deepEqual(reads.heartbeatContext(), position(3));
  assert.deepEqual(reads.takeConfirmed(voters(1, 2, 3)), []);
  reads.receiveAck(2, position(2));
  assert.deepEqual(names(reads.takeConfirmed(voters(1, 2, 3))), ["a", "b"]);
  assert.deepEqual(reads.takeConfirmed(voters(1, 2, 3)), []);
  reads.add(6, request("d"), 1);
  assert.deepEqual(reads.heartbeatContext(), position(4));
  reads.receiveAck(3, position(4));
  assert.deepEqual(names(reads.takeConfirmed(voters(1, 2, 3))), ["c", "d"]);
  assert.equal(reads.heartbeatContext(), undefined);
});

test("a delayed acknowledgement does not override a newer one", () => {
  const reads = new ReadOnly();
  for (const name of ["a", "b"]) reads.add(5, request(name), 1);
  reads.receiveAck(2, position(2));
  reads.receiveAck(2, position(1));
  assert.deepEqual(names(reads.takeConfirmed(voters(1, 2, 3))), ["a", "b"]);
});

test("an unissued or malformed position confirms no reads", () => {
  const reads = new ReadOnly();
  reads.add(5, request("a"), 1);
  const useless = [
    position(2),
    new Uint8Array(8).fill(255),
    new Uint8Array(8).fill(0),
    new Uint8Array(0),
    new Uint8Array(7).fill(1),
  ];
  for (const context of useless) reads.receiveAck(2, context);
  assert.deepEqual(reads.takeConfirmed(voters(1, 2, 3)), []);
  reads.receiveAck(2, Uint8Array.from([...position(1), 9, 9]));
  assert.deepEqual(names(reads.takeConfirmed(voters(1, 2, 3))), ["a"]);
});

test("a multi-byte read position round-trips in little-endian order", () => {
  const reads = new ReadOnly();
  for (let i = 0; i < 258; i++) reads.add(5, request("a"), 1);
  assert.deepEqual([...reads.heartbeatContext()!], [2, 1, 0, 0, 0, 0, 0, 0]);
  reads.receiveAck(2, reads.heartbeatContext()!);
  assert.equal(reads.takeConfirmed(voters(1, 2, 3)).length, 258);
});

test("in a joint configuration both majorities must confirm a read", () => {
  const reads = new ReadOnly();
  const joint = new JointQuorum(new MajorityQuorum([1, 2, 3]), new MajorityQuorum([4, 5, 6]));
  reads.add(5, request("a"), 1);
  for (const id of [2, 3, 4]) reads.receiveAck(id, position(1));
  assert.deepEqual(reads.takeConfirmed(joint), []);
  reads.receiveAck(5, position(1));
  assert.deepEqual(names(reads.takeConfirmed(joint)), ["a"]);
});

/** A leader of 1, 2 and 3 that has committed an entry of its term. */
function servingLeader(options: MemberOptions = {}): Member {
  const leader = makeLeader(single(options));
  leader.step(message("append-response", { from: 2, index: 1, term: 1 }));
  leader.step(message("append-response", { from: 3, index: 1, term: 1 }));
  leader.drive();
  leader.sent = [];
  return leader;
}

const echo = (leader: Member, from: PeerId, context: Uint8Array | undefined) => {
  leader.step(message("heartbeat-response", { from, term: leader.term, context }));
  return leader.drive();
};
const readNames = (member: Member) => member.readStates.map((read) => text(read.context));

test("a read is served at the commit index of its arrival, after a quorum confirmed the leader", () => {
  const leader = servingLeader();
  leader.node.readIndex(bytes("r"));
  const beats = leader.drive();
  assert.deepEqual(beats.map((m) => [m.type, m.context]), [
    ["heartbeat", position(1)],
    ["heartbeat", position(1)],
  ]);
  assert.deepEqual(leader.readStates, []);
  leader.node.propose(bytes("x"));
  leader.drive();
  leader.step(message("append-response", { from: 2, index: 2, term: 1 }));
  leader.drive();
  echo(leader, 2, beats[0].context);
  assert.deepEqual(leader.readStates, [{ index: 1, context: bytes("r") }]);
});

test("reads with equal contexts do not confirm each other (etcd#20418)", () => {
  const leader = servingLeader();
  leader.node.readIndex(bytes("same"));
  const [first] = leader.drive();
  leader.node.readIndex(bytes("same"));
  leader.drive();
  echo(leader, 2, first.context);
  assert.deepEqual(readNames(leader), ["same"]);
});

test("learner acknowledgements do not confirm a read", () => {
  const leader = makeLeader(single({}, { voters: [1, 2, 3], learners: [4] }));
  leader.step(message("append-response", { from: 2, index: 1, term: 1 }));
  leader.drive();
  leader.node.readIndex(bytes("r"));
  const [beat] = leader.drive();
  echo(leader, 4, beat.context);
  assert.deepEqual(leader.readStates, []);
  echo(leader, 3, beat.context);
  assert.deepEqual(readNames(leader), ["r"]);
});

test("a context of any length from a peer is harmless", () => {
  const leader = servingLeader();
  leader.node.readIndex(bytes("r"));
  leader.drive();
  for (const length of [0, 1, 7, 9, 5000]) echo(leader, 2, new Uint8Array(length).fill(7));
  assert.deepEqual(leader.readStates, []);
  assert.deepEqual(leader.rejections, []);
});

test("heartbeats repeat the read position while reads are pending", () => {
  const leader = servingLeader();
  leader.node.readIndex(bytes("r"));
  leader.drive();
  leader.node.tick();
  const [beat] = leader.drive();
  assert.deepEqual(beat.context, position(1));
  echo(leader, 3, beat.context);
  assert.deepEqual(readNames(leader), ["r"]);
  leader.node.tick();
  assert.equal(leader.drive()[0].context, undefined);
});

test("a leader postpones reads until the first commit of its term (Raft §8)", () => {
  const leader = makeLeader(single());
  leader.node.readIndex(bytes("r"));
  assert.deepEqual(leader.drive(), []);
  leader.step(message("append-response", { from: 2, index: 1, term: 1 }));
  const beats = leader.drive().filter((m) => m.type === "heartbeat");
  assert.deepEqual(beats.map((m) => m.context), [position(1), position(1)]);
  echo(leader, 2, beats[0].context);
  assert.deepEqual(leader.readStates, [{ index: 1, context: bytes("r") }]);
});

test("pending reads are dropped when the leader steps down", () => {
  const leader = makeLeader(single());
  leader.node.readIndex(bytes("postponed"));
  leader.step(message("append-response", { from: 2, index: 1, term: 1 }));
  leader.drive();
  leader.node.readIndex(bytes("unconfirmed"));
  leader.drive();
  leader.step(message("heartbeat", { from: 2, term: 2 }));
  makeLeader(leader);
  leader.step(message("append-response", { from: 2, index: 2, term: 3 }));
  leader.drive();
  echo(leader, 2, position(1));
  assert.deepEqual(leader.readStates, []);
});

test("with three voters, a read request that acknowledges the leader needs no heartbeat", () => {
  const types = (voters: number, confirms: boolean) => {
    const network = Network.of(voters);
    network.elect(1);
    network.propose(1, "a");
    const leader = network.member(1);
    leader.sent = [];
    network.node(3).readIndex(bytes("r"), confirms);
    network.settle();
    assert.deepEqual(network.member(3).readStates, [{ index: 2, context: bytes("r") }]);
    return leader.sent.map(({ type }) => type);
  };
  assert.deepEqual(types(3, true), ["read-index-response"]);
  assert.deepEqual(types(3, false), ["heartbeat", "heartbeat", "read-index-response"]);
  assert.equal(types(5, true).filter((type) => type === "heartbeat").length, 4);
});

test("a read request that acknowledges the leader confirms no other reads", () => {
  const leader = servingLeader();
  leader.node.readIndex(bytes("own"));
  leader.drive();
  const entries = [createEntry({ command: bytes("r") })];
  leader.step(message("read-index", { from: 2, entries, context: bytes("!") }));
  assert.deepEqual(leader.drive().map(({ type }) => type), ["read-index-response"]);
  assert.deepEqual(leader.readStates, []);
});

test("the leader responds to a read forwarded by a follower", () => {
  const network = Network.of(3);
  network.elect(1);
  network.propose(1, "a");
  network.node(3).readIndex(bytes("r"));
  network.settle();
  assert.deepEqual(network.member(3).readStates, [{ index: 2, context: bytes("r") }]);
  assert.deepEqual(network.member(1).readStates, []);
});

test("a read without a leader is dropped", () => {
  const lone = single();
  lone.node.readIndex(bytes("r"));
  assert.equal(lone.node.hasReady(), false);
  lone.node.campaign();
  lone.drive();
  lone.node.readIndex(bytes("r"));
  assert.equal(lone.node.hasReady(), false);
});

test("a partitioned leader serves no read in safe mode", () => {
  const network = Network.of(3);
  network.elect(1);
  network.isolate(1);
  network.elect(2);
  network.propose(2, "newer");
  network.node(1).readIndex(bytes("stale"));
  network.settle();
  network.tick(1, 5);
  network.settle();
  assert.deepEqual(network.member(1).readStates, []);
});

test("with a lease a leader serves reads immediately, without messages (thesis §6.4.1)", () => {
  const leader = servingLeader({ checkQuorum: true, readOnly: "lease-based" });
  leader.node.readIndex(bytes("r"));
  assert.deepEqual(leader.drive(), []);
  assert.deepEqual(leader.readStates, [{ index: 1, context: bytes("r") }]);
  leader.step(request("remote"));
  const [response] = leader.drive();
  assert.deepEqual([response.type, response.to, response.index], ["read-index-response", 2, 1]);
  assert.equal(text(response.entries[0].command), "remote");
});

test("with a lease a new leader still waits for its first commit", () => {
  const leader = makeLeader(single({ checkQuorum: true, readOnly: "lease-based" }));
  leader.node.readIndex(bytes("r"));
  leader.drive();
  assert.deepEqual(leader.readStates, []);
});

test("the only voter serves reads alone, but only once its term has committed", () => {
  const member = single({}, { voters: [1] });
  member.node.campaign();
  member.node.ready();
  member.node.advance();
  assert.equal(member.role, "leader");
  member.node.readIndex(bytes("r"));
  assert.equal(member.readStates.length, 0);
  member.drive();
  assert.deepEqual(member.readStates, [{ index: 1, context: bytes("r") }]);
});

test("the only incoming voter of a joint configuration does not serve reads alone", () => {
  const fields = { voters: [1], votersOutgoing: [1, 2, 3], autoLeave: false };
  const leader = makeLeader(single({}, fields));
  leader.step(message("append-response", { from: 2, index: 1, term: 1 }));
  leader.drive();
  leader.node.readIndex(bytes("r"));
  const [beat] = leader.drive();
  assert.deepEqual(leader.readStates, []);
  echo(leader, 2, beat.context);
  assert.deepEqual(readNames(leader), ["r"]);
});

test("a removed leader does not confirm reads on behalf of the last voter", () => {
  const network = Network.of(2);
  network.elect(1);
  network.node(1).proposeConfChange({ type: "remove-node", peerId: 1, context: undefined });
  network.settle();
  assert.equal(network.member(1).role, "leader");
  network.isolate(1);
  network.node(1).readIndex(bytes("stale"));
  network.settle();
  assert.deepEqual(network.member(1).readStates, []);
});

test("a follower reports a read response as a read state", () => {
  const follower = single();
  follower.step(message("heartbeat", { term: 1 }));
  follower.step(
    message("read-index-response", {
      term: 1,
      index: 7,
      entries: [createEntry({ command: bytes("r") })],
    }),
  );
  follower.drive();
  assert.deepEqual(follower.readStates, [{ index: 7, context: bytes("r") }]);
  assert.deepEqual(follower.node.status().confState, createConfState({ voters: [1, 2, 3] }));
});

test("a removed leader still serves its followers' reads", () => {
  const network = Network.of(3);
  const leader = network.elect(1);
  leader.node.proposeConfChange({ type: "remove-node", peerId: 1, context: undefined });
  network.settle();
  network.tick(1);
  network.settle();
  assert.deepEqual(network.member(2).configurations.at(-1)?.voters, [2, 3]);
  network.node(2).readIndex(bytes("r"));
  network.settle();
  assert.deepEqual(network.member(2).readStates, [{ index: 2, context: bytes("r") }]);
});

test("a read completes when the voters that had not confirmed it are removed", () => {
  const network = Network.of(2);
  const leader = network.elect(1);
  leader.node.proposeConfChange({ type: "remove-node", peerId: 2, context: undefined });
  network.drive(1);
  network.lose("heartbeat");
  leader.node.readIndex(bytes("r"));
  network.settle();
  assert.deepEqual(leader.configurations.at(-1)?.voters, [1]);
  assert.deepEqual(leader.readStates, [{ index: 1, context: bytes("r") }]);
});
