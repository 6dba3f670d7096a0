/** `flaredb doctor`: each fault it knows is named, with what to do, and nothing else. */
import assert from "node:assert/strict";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { judgeCluster, type MemberReport } from "../../../src/cli/repair/doctor_cluster.ts";
import {
  type DirectoryReport,
  judgeDirectory,
} from "../../../src/cli/repair/doctor_data_directory.ts";
import { runCommandLine } from "../../../src/cli/mod.ts";
import { soleBootstrap } from "../../../src/node/mod.ts";
import { createConfState } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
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

/** What is found where the third of three members is like this. */
function third(changes: Partial<MemberReport>): string[] {
  return judgeCluster([member(1), member(2), member(3, changes)]);
}

const silent = { status: undefined, error: "10.0.0.3:2379: refused" };

test("a cluster that is well has no findings", () => assert.deepEqual(third({}), []));

const FAULTS: readonly (readonly [string, Partial<MemberReport>, RegExp])[] = [
  ["a silent member", silent, /^Member 3 does not respond: .*refused.*member replace 3 HOST:PORT/],
  [
    "a member whose certificate has ended",
    { status: undefined, error: "10.0.0.3:2379: no secure connection: certificate has expired" },
    /^Member 3 cannot be asked: .*has expired\. Look at its certificates, and at --cacert and --cert\.$/,
  ],
  [
    "a member that never started",
    { status: undefined },
    /^Member 3 was added and never started: start it with --join/,
  ],
  [
    "a learner",
    { member: { ...member(3).member, isLearner: true } },
    /^Member 3 is a learner and has no vote: `flaredb member promote 3`/,
  ],
  ["a lag", { status: { ...STATUS, raftAppliedIndex: 20_000 } }, /^Member 3 lags by 30000 entries/],
  ["another version", { status: { ...STATUS, version: "3.7.0" } }, /versions: 3\.6\.0, 3\.7\.0\../],
  [
    "a nearly full quota",
    { status: { ...STATUS, dbSizeBytes: 801 } },
    /has used 80 % of its quota/,
  ],
  [
    "a full store",
    { status: { ...STATUS, errors: ["memberID:3 alarm:NOSPACE"] } },
    /^The store is full.*`flaredb alarm disarm`/,
  ],
  [
    "data that differs",
    { status: { ...STATUS, errors: ["memberID:3 alarm:CORRUPT"] } },
    /^The members do not hold the same data \(memberID:3 /,
  ],
  [
    "what a member says of itself",
    { status: { ...STATUS, errors: ["flaredb: part of its log is lost"] } },
    /^Member 3 says: part of its log is lost\.$/,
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
    "a certificate that ends",
    { counters: { ...COUNTERS, "certificates.clientDaysLeft": 4 } },
    /^Member 3 has a client certificate or authority that ends in 4 days/,
  ],
  ["a clock ahead", { aheadMs: [4_000, 4_100] }, /^The clocks differ, .*member 3 \+4\.0 s/],
  ["a clock behind", { aheadMs: [-4_100, -4_000] }, /^The clocks differ, .*member 3 -4\.1 s/],
];

for (const [name, changes, expected] of FAULTS) {
  test(`doctor finds ${name}, and nothing else`, () => {
    const findings = third(changes);
    assert.equal(findings.length, 1, findings.join("\n"));
    assert.match(findings[0], expected);
  });
}

test("an answer that took long does not make a clock wrong", () =>
  assert.deepEqual(third({ aheadMs: [-5_000, 200] }), []));

test("doctor tells a lost majority first", () => {
  const findings = judgeCluster([member(1), member(2, silent), member(3, silent)]);
  assert.equal(findings.length, 3);
  assert.match(findings[0], /^Only 1 of 3 voters respond: .*`flaredb recover`/);
  // A member can only be replaced while a majority runs.
  assert.doesNotMatch(findings.join(), /member replace/);
});

test("doctor counts the old and the new voters while one takes the place of another", () => {
  const only = (id: number, votesOnlyAmong: string, changes: Partial<MemberReport> = {}) =>
    member(id, { member: { ...member(id).member, votesOnlyAmong }, ...changes });
  // Two of four respond, and they are two of the three old and of the three new voters.
  const found = judgeCluster([
    member(1),
    member(2),
    only(3, "old", silent),
    only(4, "new", silent),
  ]);
  assert.equal(found.length, 2, found.join("\n"));
  // Two of three respond, and only one of the two old voters.
  const [first] = judgeCluster([member(1), only(2, "old", silent), only(3, "new")]);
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
  freePart: 0.5,
};

test("a folder that is well has no findings", () =>
  assert.deepEqual(judgeDirectory(DIRECTORY), []));

const [region] = DIRECTORY.data.regions;
const DIRECTORY_FAULTS: readonly (readonly [string, Partial<DirectoryReport>, RegExp])[] = [
  ["an open folder", { isOpenToOthers: true }, /^Every user .*`chmod o= \/data`/],
  [
    "a folder of another user",
    { syncMs: "EACCES" },
    /^Nothing can be written in \/data: EACCES\../,
  ],
  [
    "a disk on which nothing can be written",
    { syncMs: "ENOSPC: no space left on device, write" },
    /^Nothing can be written in \/data: ENOSPC: no space left on device, write\.$/,
  ],
  ["a slow disk", { syncMs: 31 }, /^The disk is slow: a synced write takes 31 ms/],
  ["a full disk", { freePart: 0.01 }, /^The disk has 1 % left/],
  ["a node that runs", { data: { ...DIRECTORY.data, locked: true } }, /^A node runs on this data/],
  [
    "a node that never began",
    { data: { ...DIRECTORY.data, regions: [] } },
    /taken part in no cluster/,
  ],
  [
    "a log that lost entries",
    { data: { ...DIRECTORY.data, regions: [{ ...region, hasLostEntries: true }] } },
    /^Part of the log of node 3 is lost/,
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
    const findings = judgeDirectory({ ...DIRECTORY, ...changes });
    assert.equal(findings.length, 1, findings.join("\n"));
    assert.match(findings[0], expected);
  });
}

test("doctor looks into a real folder, and its exit code says whether it is well", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-doctor-"));
  const doctor = async (): Promise<[number, string]> => {
    const terminal = new FakeTerminal();
    const code = await runCommandLine(["doctor", directory], terminal);
    return [code, terminal.output + terminal.errors];
  };
  try {
    assert.match((await doctor())[1], /There is no storage in /);
    const identity = { clusterId: "tests", nodeId: 1 };
    const storage = await SqliteNodeStorage.open({ directory, identity });
    await storage.createRegion({
      regionId: 1,
      peerId: 1,
      initial: { index: 1, term: 1, confState: createConfState({ voters: [1] }) },
    });
    await storage.saveBootstrapRecord(soleBootstrap(1));
    await storage.close();
    // Whether the disk of this machine is slow or full is not for this test.
    const isWell = (text: string) => !/damaged|Every user|written in/.test(text);
    assert.ok(isWell((await doctor())[1]));
    if (process.platform !== "win32") {
      chmodSync(directory, 0o755);
      const [code, text] = await doctor();
      assert.equal(code, 1);
      assert.match(text, /^! Every user of this machine may use /m);
    }
    writeFileSync(join(directory, "raft.db"), "no database at all".repeat(500));
    const [code, text] = await doctor();
    assert.equal(code, 1);
    assert.match(text, /^! What is damaged cannot be repaired/m);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
