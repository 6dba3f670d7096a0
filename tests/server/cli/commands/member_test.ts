/** Output and error messages of `flaredb member`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { EXIT_CODE } from "../../../../src/server/cli/common/errors.ts";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { displayedCommand } from "../../../../src/server/cli/common/runtime.ts";
import { EtcdServer, formatMemberId, memberIdOf } from "../../../../src/server/etcd/mod.ts";
import type {
  ClusterMember,
  ClusterMembership,
  ReadableStore,
} from "../../../../src/server/etcd/mod.ts";
import { MembershipError, type MembershipErrorCode } from "../../../../src/node/mod.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { LOOPBACK } from "../../etcd/support.ts";

async function run(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, out: terminal.output, err: terminal.errors };
}

test("invalid member arguments exit with 2 and an explanation", async () => {
  const cases: [string[], RegExp][] = [
    [[], /^Usage: flaredb member/],
    [["join"], /unknown command 'join'/],
    [["list", "1"], /too many arguments for 'list'/],
    [["add"], /missing required argument 'address'/],
    [["add", "4", "h:1"], /too many arguments for 'add'/],
    [["add", "h"], /must be HOST:PORT/],
    [["add", "h:0"], /must be from 1 to 65535/],
    [["add", "h:70000"], /with a port up to 65535/],
    [
      ["add", "0.0.0.0:1"],
      /cannot advertise wildcard address .* with --listen-peer-urls 0\.0\.0\.0:1/,
    ],
    [["promote"], /missing required argument 'member'/],
    [["promote", ""], /Expected a name or ID/],
    [["remove", "-1"], /'-1' is invalid/],
    [["remove", "4", "5"], /too many arguments for 'remove'/],
    [["remove", "4", "--learner"], /unknown option '--learner'/],
    [["add", "h:1", "--serializable"], /unknown option '--serializable'/],
    [["replace", "4"], /missing required argument 'address'/],
    [["replace", "h:1", "4"], /'h:1' is invalid for argument 'member'/],
    [["update", "4"], /missing required argument 'address'/],
    [["list", "--timeout-ms", "0"], /--timeout-ms .* an integer from 1/],
    [["add", "h:1", "--wait"], /--wait/],
  ];
  for (const [args, expected] of cases) {
    const { code, out, err } = await run("member", ...args);
    assert.deepEqual([code, out], [EXIT_CODE.usage, ""], args.join(" "));
    assert.match(err, expected, args.join(" "));
  }
});

/** Serves a fixed member list. `rejectWith` sets the error for subsequent membership changes. */
async function withMembers(
  action: (
    member: (...args: string[]) => ReturnType<typeof run>,
    rejectWith: (code: MembershipErrorCode) => void,
  ) => Promise<void>,
): Promise<void> {
  let code: MembershipErrorCode | undefined;
  const change = (): Promise<number> =>
    code === undefined
      ? Promise.resolve(4)
      : Promise.reject(new MembershipError(code, "injected failure", false));
  const membership: ClusterMembership = {
    add: change,
    promote: change,
    remove: change,
    update: change,
    rejectPeer: (url) => url.includes("//10.") ? "not a loopback address" : undefined,
  };
  const member = (nodeId: number, more: Partial<ClusterMember> = {}): ClusterMember => ({
    nodeId,
    name: `node-${nodeId}`,
    peerUrls: [`http://h${nodeId}:2380`],
    clientUrls: [`http://h${nodeId}:2379`],
    ...more,
  });
  const server = new EtcdServer({
    node: {
      propose: () => Promise.reject(new Error("unused")),
      read: () => Promise.resolve(),
      logEntries: () => [],
      request: () => Promise.reject(new Error("unused")),
      serveRequests() {},
      status: () => ({
        nodeId: 1,
        peerId: 1,
        leaderNodeId: 1,
        term: 2,
        commitIndex: 5,
        lastIndex: 5,
        lastApplied: 5,
        learners: [3],
      }),
    },
    store: {
      authState: { isEnabled: false, revision: 1, since: 0 },
      revision: 1,
      size: () => ({ bytes: 1, inUseBytes: 1 }),
      leases: new Map(),
      alarms: [],
      as: () => ({ requirePrivilege: () => {} }),
    } as unknown as ReadableStore,
    clusterId: "shop",
    members: () => [
      member(1),
      member(2),
      member(3, { name: "", clientUrls: [], isLearner: true }),
    ],
    membership,
    ...LOOPBACK,
  });
  const address = await server.start();
  try {
    await action(
      (...args) => run("member", ...args, "--endpoints", address),
      (injected) => code = injected,
    );
  } finally {
    await server.close();
  }
}

/** Hexadecimal member IDs, indexed by node ID. */
const ids = [0, 1, 2, 3].map((nodeId) => formatMemberId(memberIdOf("shop", nodeId)));

test("the members are listed as a table and as JSON", () =>
  withMembers(async (member) => {
    const { code, out, err } = await member("list");
    assert.equal(code, EXIT_CODE.ok, err);
    assert.equal(
      out,
      "NODE  ID             NAME         ROLE     PEERS           CLIENTS\n" +
        `1     ${ids[1]}  node-1       leader   http://h1:2380  http://h1:2379\n` +
        `2     ${ids[2]}  node-2       voter    http://h2:2380  http://h2:2379\n` +
        `3     ${ids[3]}  not started  learner  http://h3:2380  -\n`,
    );
    assert.equal((await member("list", "--serializable")).out, out);
    const json = JSON.parse((await member("list", "--json")).out);
    assert.deepEqual([json.leader, json.members.length], [ids[1], 3]);
    assert.deepEqual(json.members[2], {
      id: ids[3],
      nodeId: 3,
      name: "",
      isLearner: true,
      peerUrls: ["http://h3:2380"],
      clientUrls: [],
    });
  }));

test("member add prints the command that starts the new member", () =>
  withMembers(async (member) => {
    const added = await member("add", "h4:2380");
    assert.equal(added.code, EXIT_CODE.ok, added.err);
    assert.match(added.out, /^Member 4 added\. It becomes a voter once it has caught up\./);
    assert.match(added.out, /If they use --auto-join, use their command instead/);
    assert.match(added.out, /start --name NAME --data-dir DIR --initial-cluster-state existing/);
    assert.match(
      added.out,
      /--initial-cluster node-1=http:..h1:2380,node-2=http:..h2:2380,NAME=http:..h4:2380\n/,
    );
    const learner = await member("add", "h4:2380", "--learner");
    assert.match(learner.out, /It is a learner until `flaredb member promote 4`/);
    const replaced = await member("replace", "2", "h4:2380");
    assert.match(replaced.out, /It replaces member 2 once it has caught up/);
    assert.match(replaced.out, /--initial-cluster node-1=http:..h1:2380,NAME=http:..h4:2380\n/);
    assert.equal(JSON.parse((await member("replace", "2", "h4:1", "--json")).out).nodeId, 4);
  }));

test("a member can be identified by node ID, or by hexadecimal or decimal member ID", () =>
  withMembers(async (member) => {
    const id = memberIdOf("shop", 2);
    for (
      const name of ["2", formatMemberId(id), `0x${formatMemberId(id).toUpperCase()}`, `${id}`]
    ) {
      const { out, err } = await member("remove", name);
      assert.match(out, /^Member 2 removed/, err);
    }
  }));

test("rejected membership changes produce actionable messages", () =>
  withMembers(async (member, rejectWith) => {
    const fails = async (expected: RegExp, ...args: string[]): Promise<void> => {
      const { code, out, err } = await member(...args);
      assert.deepEqual([code, out], [EXIT_CODE.failed, ""], `${args}: ${err}`);
      assert.match(err, expected);
    };
    await fails(/member 9 not found: the members are 1, 2, 3/, "remove", "9");
    await fails(/member 9 not found/, "promote", "9");
    await fails(/member 9 not found/, "replace", "9", "h4:1");
    await fails(/member 9 not found/, "update", "9", "h4:1");
    await fails(/h2:2380 is already used by member 2.*replace/, "add", "h2:2380");
    await fails(/h2:2380 is already used by member 2/, "update", "1", "h2:2380");
    await fails(/member 3 is a learner.*remove it and add another/, "replace", "3", "h4:1");
    await fails(/invalid peer address 10\.0\.0\.1:1: not a loopback address/, "add", "10.0.0.1:1");
    rejectWith("NOT_CAUGHT_UP");
    await fails(/member 3 has not caught up, as it never started: start it/, "promote", "3");
    rejectWith("NOT_A_LEARNER");
    await fails(/member 2 is already a voter/, "promote", "2");
    rejectWith("QUORUM_AT_RISK");
    await fails(/removing member 2 would leave too few .* quorum/, "remove", "2");
    rejectWith("CHANGE_IN_PROGRESS");
    const { code, err } = await member("remove", "2", "--timeout-ms", "400");
    assert.ok(code === EXIT_CODE.failed || code === EXIT_CODE.unavailable, err);
  }));

test("an unreachable cluster results in exit code 3", async () => {
  const { code, err } = await run(
    "member",
    "list",
    "--endpoints",
    "127.0.0.1:1",
    "--timeout-ms",
    "200",
  );
  assert.equal(code, EXIT_CODE.unavailable);
  assert.match(err, /cannot connect to 127\.0\.0\.1:1/);
});

test("hints use the invocation for the npm package or a source checkout", () => {
  assert.equal(displayedCommand("file:///npm/esm/cli/runtime.js"), "npx flaredb");
  assert.equal(displayedCommand("file:///src/cli/runtime.ts"), "npx --yes deno@2.9.3 task flaredb");
});
