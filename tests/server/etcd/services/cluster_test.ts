/** The Cluster service: membership changes, validation and error statuses. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ClusterMember,
  type ClusterMembership,
  EtcdError,
  memberIdOf,
} from "../../../../src/server/etcd/mod.ts";
import {
  MembershipError,
  type MembershipErrorCode,
  TimedOutError,
} from "../../../../src/node/mod.ts";
import { type Served, withServer } from "../support.ts";

/** Applies membership changes immediately and records the calls. */
class FakeMembership implements ClusterMembership {
  members: ClusterMember[] = [1, 2].map((nodeId) => ({
    nodeId,
    name: `node-${nodeId}`,
    peerUrls: [`http://127.0.0.1:${nodeId}0`],
    clientUrls: [`http://127.0.0.1:${nodeId}`],
  }));
  readonly calls: unknown[] = [];
  /** Errors for the next calls to reject with, in order. */
  failures: Error[] = [];

  async add(...[member]: Parameters<ClusterMembership["add"]>): Promise<number> {
    await this.#take("add", member);
    const peerUrls = [member.peerAddress];
    this.members.push({ nodeId: 3, name: "", peerUrls, clientUrls: [], isLearner: true });
    return 3;
  }

  async promote(nodeId: number): Promise<void> {
    await this.#take("promote", nodeId);
  }

  async remove(nodeId: number): Promise<void> {
    await this.#take("remove", nodeId);
    this.members = this.members.filter((member) => member.nodeId !== nodeId);
  }

  async update(nodeId: number, address: string): Promise<void> {
    await this.#take("update", nodeId, address);
  }

  rejectPeer(url: string): string | undefined {
    return url.startsWith("https:") ? "peers speak http" : undefined;
  }

  #take(...call: unknown[]): Promise<void> {
    this.calls.push(call);
    const failure = this.failures.shift();
    return failure === undefined ? Promise.resolve() : Promise.reject(failure);
  }
}

/** Member IDs, indexed by node ID. */
const ids = [0, 1, 2, 3].map((nodeId) => memberIdOf("test", nodeId));

function withMembership(
  action: (served: Served, membership: FakeMembership) => Promise<void>,
): Promise<void> {
  const membership = new FakeMembership();
  return withServer((served) => action(served, membership), {
    membership,
    members: () => membership.members,
  });
}

async function rejectionOf(call: Promise<unknown>): Promise<[string, string]> {
  const error = await call.then(() => undefined, (error) => error);
  assert.ok(error instanceof EtcdError, String(error));
  return [error.code, error.reason];
}

test("a member is added, promoted, updated and removed, and each response lists the members", () =>
  withMembership(async ({ client, node }, membership) => {
    const added = await client.memberAdd("http://127.0.0.1:30", { isLearner: true });
    assert.deepEqual([added.member.nodeId, added.member.isLearner], [3, true]);
    assert.deepEqual([added.member.id, added.header.memberId], [ids[3], ids[2]]);
    assert.deepEqual(added.members.map(({ id }) => id), ids.slice(1, 4));
    await client.memberPromote(ids[3]!);
    await client.memberUpdate(ids[3]!, "http://[::1]:31");
    const removed = await client.memberRemove(ids[1]!);
    assert.deepEqual(removed.members.map(({ id }) => id), [ids[2], ids[3]]);
    await client.memberAdd("http://h:2", { replaces: ids[2] });
    assert.deepEqual(membership.calls, [
      ["add", { peerAddress: "http://127.0.0.1:30", isLearner: true, replaces: undefined }],
      ["promote", 3],
      ["update", 3, "http://[::1]:31"],
      ["remove", 1],
      ["add", { peerAddress: "http://h:2", isLearner: false, replaces: 2 }],
    ]);
    assert.ok(node.reads >= 5, "every change is preceded by a read barrier");
  }));

test("a member that removes itself is absent from its response", () =>
  withMembership(async ({ client }, membership) => {
    const kept = membership.members;
    membership.remove = () => Promise.resolve(void (membership.members = kept));
    const { members } = await client.memberRemove(ids[2]!);
    assert.deepEqual(members.map(({ id }) => id), [ids[1]]);
  }));

test("invalid URLs and IDs are rejected with etcd's errors before any change is proposed", () =>
  withMembership(async ({ client }, membership) => {
    const urls = [
      "",
      "127.0.0.1:30",
      "http://h",
      "http://h:0",
      "http://h:70000",
      "ftp://h:1",
      "http://h:1/x",
      `http://${"h".repeat(70_000)}:1`,
      "http://h\x1b[2J:1",
    ];
    for (const url of [...urls, "https://h:1"]) {
      const [code, reason] = await rejectionOf(client.memberAdd(url));
      assert.equal(code, "INVALID_ARGUMENT", url);
      assert.match(reason, /^etcdserver: given member URLs are invalid/);
    }
    const notFound = ["NOT_FOUND", "etcdserver: member not found"];
    assert.deepEqual(await rejectionOf(client.memberRemove(1n)), notFound);
    assert.deepEqual(await rejectionOf(client.memberPromote(2n ** 64n - 1n)), notFound);
    assert.deepEqual(await rejectionOf(client.memberUpdate(9n, "http://h:1")), notFound);
    assert.deepEqual(await rejectionOf(client.memberAdd("http://h:1", { replaces: 9n })), notFound);
    const taken = ["FAILED_PRECONDITION", "etcdserver: Peer URLs already exists"];
    assert.deepEqual(await rejectionOf(client.memberAdd("http://127.0.0.1:10")), taken);
    assert.deepEqual(await rejectionOf(client.memberUpdate(ids[1]!, "http://127.0.0.1:20")), taken);
    assert.deepEqual(membership.calls, []);
    await client.memberUpdate(ids[1]!, "http://127.0.0.1:10");
    await client.memberAdd("http://127.0.0.1:20", { replaces: ids[2] });
  }));

test("membership errors of the node map to etcd's errors", () =>
  withMembership(async ({ client }, membership) => {
    const cases: [MembershipErrorCode, string, string][] = [
      ["UNKNOWN_PEER", "NOT_FOUND", "etcdserver: member not found"],
      ["ALREADY_MEMBER", "FAILED_PRECONDITION", "etcdserver: member ID already exist"],
      ["PEER_ID_USED", "FAILED_PRECONDITION", "etcdserver: member ID already exist"],
      ["NOT_A_LEARNER", "FAILED_PRECONDITION", "etcdserver: can only promote a learner member"],
      [
        "NOT_CAUGHT_UP",
        "FAILED_PRECONDITION",
        "etcdserver: can only promote a learner member which is in sync with leader",
      ],
      [
        "QUORUM_AT_RISK",
        "FAILED_PRECONDITION",
        "etcdserver: re-configuration failed due to not enough started members",
      ],
      [
        "LAST_VOTER",
        "FAILED_PRECONDITION",
        "etcdserver: re-configuration failed due to not enough started members",
      ],
    ];
    for (const [code, status, text] of cases) {
      membership.failures = [new MembershipError(code, "why", false)];
      assert.deepEqual(await rejectionOf(client.memberPromote(ids[1]!)), [status, text], code);
    }
    membership.failures = [new TimedOutError("change of members", true)];
    const error = await client.memberPromote(ids[1]!).catch((error) => error);
    assert.deepEqual([error.reason, error.mayHaveTakenEffect], [
      "etcdserver: request timed out",
      true,
    ]);
  }));

test("a membership change waits for a change in progress, up to its deadline", () =>
  withMembership(async ({ client }, membership) => {
    const busy = () => new MembershipError("CHANGE_IN_PROGRESS", "another one", false);
    membership.failures = [busy(), new MembershipError("NOT_ACCEPTED", "a transfer", false)];
    await client.memberPromote(ids[1]!);
    assert.equal(membership.calls.length, 3);
    membership.failures = Array.from({ length: 1_000 }, busy);
    const [code] = await rejectionOf(client.memberPromote(ids[1]!, { timeoutMs: 300 }));
    assert.ok(code === "UNAVAILABLE" || code === "DEADLINE_EXCEEDED", code);
  }));
