/** `flaredb doctor` reports each known fault with a fix, and without false positives. */
import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import {
  diagnoseCluster,
  type MemberReport,
} from "../../../../src/server/cli/repair/doctor_cluster.ts";
import {
  diagnoseDirectory,
  type DirectoryReport,
} from "../../../../src/server/cli/repair/doctor_data_directory.ts";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { soleBootstrap } from "../../../../src/node/mod.ts";
import { createConfState } from "../../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { FakeTerminal } from "../fake_terminal.ts";

const STATUS: NonNullable<MemberReport["status"]> = {
  version: "3.6.0",
  errors: [],
  raftIndex: 50_000,
  raftAppliedIndex: 49_990,
  dbSizeBytes: 100,
  dbSizeQuotaBytes: 1000,
};

const COUNTERS = {
  "storage.transactionMsNow": 1,
  "node.diskPercentLeft": 50,
  "certificates.peerDaysLeft": 300,
};

function member(nodeId: number, changes: Partial<MemberReport> = {}): MemberReport {
  const member = {
    id: BigInt(nodeId),
    nodeId,
    name: `node-${nodeId}`,
    peerUrls: [],
    clientUrls: [`http://10.0.0.${nodeId}:2379`],
    isLearner: false,
    votesOnlyAmong: "",
  };
  return { member, status: STATUS, counters: COUNTERS, aheadMs: [-20, 30], ...changes };
}

/** Diagnoses a healthy three-member cluster with `changes` applied to the third member. */
function third(changes: Partial<MemberReport>): string[] {
  return diagnoseCluster([member(1), member(2), member(3, changes)]);
}

const silent = { status: undefined, error: "10.0.0.3:2379: refused" };

test("a healthy cluster has no findings", () => assert.deepEqual(third({}), []));

const FAULTS: readonly (readonly [string, Partial<MemberReport>, RegExp])[] = [
  [
    "an unresponsive member",
    silent,
    /^Member 3 does not respond: .*refused.*member replace 3 HOST:PORT/,
  ],
  [
    "an expired certificate",
    { status: undefined, error: "10.0.0.3:2379: TLS handshake failed: certificate has expired" },
    /^Member 3 has a TLS problem: .*has expired\. Check its certificates, --cacert and --cert\.$/,
  ],
  [
    "a member that never started",
    { status: undefined },
    /^Member 3 was added and never started: start it, or/,
  ],
  [
    "a learner",
    { member: { ...member(3).member, isLearner: true } },
    /^Member 3 is a learner and cannot vote: run `flaredb member promote 3`/,
  ],
  [
    "replication lag",
    { status: { ...STATUS, raftAppliedIndex: 20_000 } },
    /^Member 3 lags by 30000 entries/,
  ],
  [
    "a version mismatch",
    { status: { ...STATUS, version: "3.7.0" } },
    /versions: 3\.6\.0, 3\.7\.0\./,
  ],
  [
    "a nearly full quota",
    { status: { ...STATUS, dbSizeBytes: 801 } },
    /has used 80 % of its quota/,
  ],
  [
    "a full store",
    { status: { ...STATUS, errors: ["memberID:3 alarm:NOSPACE"] } },
    /^The storage quota is exceeded.*`flaredb alarm disarm`/,
  ],
  [
    "a CORRUPT alarm that a client activated",
    { status: { ...STATUS, errors: ["memberID:3 alarm:CORRUPT"] } },
    /^A client has activated an alarm \(memberID:3 .*`flaredb alarm disarm`/,
  ],
  [
    "a diverged member",
    { status: { ...STATUS, raftAppliedIndex: 7, errors: ["flaredb: member 3 has diverged at 7"] } },
    /^Member 3 has diverged at 7\.$/,
  ],
  [
    "an error in a member's status",
    { status: { ...STATUS, errors: ["flaredb: part of its log is lost"] } },
    /^Member 3 reports: part of its log is lost\.$/,
  ],
  [
    "a slow disk",
    { counters: { ...COUNTERS, "storage.transactionMsNow": 25 } },
    /^Member 3 has a slow disk: a synced write takes 25 ms/,
  ],
  [
    "a nearly full disk",
    { counters: { ...COUNTERS, "node.diskPercentLeft": 9 } },
    /^Member 3 has 9 % of its disk left/,
  ],
  [
    "an expiring certificate",
    { counters: { ...COUNTERS, "certificates.clientDaysLeft": 4 } },
    /^Member 3 has a client certificate or CA that expires in 4 days/,
  ],
  ["a clock ahead", { aheadMs: [4_000, 4_100] }, /^Clock skew .*member 3 \+4\.0 s/],
  ["a clock behind", { aheadMs: [-4_100, -4_000] }, /^Clock skew .*member 3 -4\.1 s/],
];

for (const [name, changes, expected] of FAULTS) {
  test(`doctor finds ${name}, and nothing else`, () => {
    const findings = third(changes);
    assert.equal(findings.length, 1, findings.join("\n"));
    assert.match(findings[0], expected);
  });
}

test("a slow response is not mistaken for clock skew", () =>
  assert.deepEqual(third({ aheadMs: [-5_000, 200] }), []));

test("doctor reports a lost quorum first", () => {
  const findings = diagnoseCluster([member(1), member(2, silent), member(3, silent)]);
  assert.equal(findings.length, 3);
  assert.match(findings[0], /^Only 1 of 3 voters respond: .*`flaredb recover`/);
  // Replacing a member requires a quorum, so doctor must not suggest it.
  assert.doesNotMatch(findings.join(), /member replace/);
});

test("doctor checks both majorities of a joint configuration", () => {
  const only = (id: number, votesOnlyAmong: string, changes: Partial<MemberReport> = {}) =>
    member(id, { member: { ...member(id).member, votesOnlyAmong }, ...changes });
  // Only two of four members respond, but they are a majority of both the old and new voters.
  const found = diagnoseCluster([
    member(1),
    member(2),
    only(3, "old", silent),
    only(4, "new", silent),
  ]);
  assert.equal(found.length, 2, found.join("\n"));
  // Two of three members respond, but only one of the two old voters.
  const [first] = diagnoseCluster([member(1), only(2, "old", silent), only(3, "new")]);
  assert.match(first, /^Only 1 of 2 voters respond: /);
});

const DIRECTORY: DirectoryReport = {
  data: {
    directory: "/data",
    locked: false,
    problems: [],
    regions: [{
      regionId: 1,
      peerId: 3,
      hardState: { currentTerm: 4, votedFor: 3, commitIndex: 9 },
      confState: createConfState({ voters: [1, 2, 3] }),
      confStateIndex: 1,
      members: { records: [], removed: [] },
      firstIndex: 2,
      lastIndex: 9,
      lastTerm: 4,
      hasLostEntries: false,
      snapshotIndex: undefined,
      appliedIndex: 9,
    }],
  },
  isOpenToOthers: false,
  syncMs: 0.4,
  freeFraction: 0.5,
};

test("a healthy data directory has no findings", () =>
  assert.deepEqual(diagnoseDirectory(DIRECTORY), []));

const [region] = DIRECTORY.data.regions;
const DIRECTORY_FAULTS: readonly (readonly [string, Partial<DirectoryReport>, RegExp])[] = [
  [
    "a world-accessible directory",
    { isOpenToOthers: true },
    /^All local users .*`chmod o= \/data`/,
  ],
  [
    "a directory owned by another user",
    { syncMs: "EACCES" },
    /^Cannot write to \/data: EACCES\./,
  ],
  [
    "an unwritable disk",
    { syncMs: "ENOSPC: no space left on device, write" },
    /^Cannot write to \/data: ENOSPC: no space left on device, write\.$/,
  ],
  ["a slow disk", { syncMs: 31 }, /^The disk is slow: a synced write takes 31 ms/],
  ["a full disk", { freeFraction: 0.01 }, /^The disk has 1 % left/],
  [
    "a running node",
    { data: { ...DIRECTORY.data, locked: true } },
    /^The directory is in use by a node/,
  ],
  [
    "a node that never bootstrapped",
    { data: { ...DIRECTORY.data, regions: [] } },
    /has not bootstrapped or joined a cluster/,
  ],
  [
    "a log that lost entries",
    { data: { ...DIRECTORY.data, regions: [{ ...region, hasLostEntries: true }] } },
    /^Node 3 has lost acknowledged log entries/,
  ],
  [
    "a removed node",
    {
      data: { ...DIRECTORY.data, regions: [{ ...region, members: { records: [], removed: [3] } }] },
    },
    /^Node 3 was removed from its cluster/,
  ],
  [
    "a node that is being replaced",
    {
      data: {
        ...DIRECTORY.data,
        regions: [{
          ...region,
          confState: createConfState({ voters: [1, 2, 4], votersOutgoing: [1, 2, 3] }),
          members: { records: [], removed: [3] },
        }],
      },
    },
    /^Node 3 was being replaced .* Keep this data/,
  ],
];

for (const [name, changes, expected] of DIRECTORY_FAULTS) {
  test(`doctor finds ${name}, and nothing else`, () => {
    const findings = diagnoseDirectory({ ...DIRECTORY, ...changes });
    assert.equal(findings.length, 1, findings.join("\n"));
    assert.match(findings[0], expected);
  });
}

test("doctor inspects a real directory and exits with 1 on problems", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-doctor-"));
  const doctor = async (): Promise<[number, string]> => {
    const terminal = new FakeTerminal();
    const code = await runCommandLine(["doctor", directory], terminal);
    return [code, terminal.output + terminal.errors];
  };
  try {
    assert.match((await doctor())[1], /there is no storage in /);
    const identity = { cluster: "tests", id: 1 };
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    await storage.createRegion({
      regionId: 1,
      peerId: 1,
      initial: { index: 1, term: 1, confState: createConfState({ voters: [1] }) },
    });
    await storage.saveBootstrapRecord(soleBootstrap(1));
    await storage.close();
    // Ignore findings about the test host's disk speed and free space.
    const isHealthy = (text: string) => !/corrupt|All local users|Cannot write/i.test(text);
    assert.ok(isHealthy((await doctor())[1]));
    if (process.platform !== "win32") {
      chmodSync(directory, 0o755);
      const [code, text] = await doctor();
      assert.equal(code, 1);
      assert.match(text, /^! All local users can access /m);
    }
    writeFileSync(join(directory, "raft.db"), "no database at all".repeat(500));
    const [code, text] = await doctor();
    assert.equal(code, 1);
    assert.match(text, /^! Corrupted data cannot be repaired/m);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
