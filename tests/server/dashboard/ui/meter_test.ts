/** Unit tests of dashboard logic: request rates, health summary and key versions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberReport } from "../../../../src/server/dashboard/member_reports.ts";
import type { Cluster } from "../../../../src/server/dashboard/ui/cluster.ts";
import { lineEndOf, textOf } from "../../../../src/server/dashboard/ui/bytes.ts";
import { healthOf } from "../../../../src/server/dashboard/ui/health.ts";
import { Meter, quantile } from "../../../../src/server/dashboard/ui/meter.ts";
import { withEvent } from "../../../../src/server/dashboard/ui/versions.ts";

const BOUNDS = [0.001, 0.002, 0.004];

function report(nodeId: number, reads: number[], more: Partial<MemberReport> = {}): MemberReport {
  const none = { bounds: BOUNDS, counts: [0, 0, 0, 0] };
  const counted = { reads: { bounds: BOUNDS, counts: reads }, writes: none, syncs: none };
  return {
    nodeId,
    startedAt: 1,
    term: 4,
    leaderNodeId: 2,
    followers: [],
    ...counted,
    ...more,
  } as MemberReport;
}

test("quantile() interpolates within a bucket", () => {
  assert.equal(quantile({ bounds: BOUNDS, counts: [0, 10, 0, 0] }, 0.5), 1.5);
  assert.equal(quantile({ bounds: BOUNDS, counts: [50, 0, 50, 0] }, 0.99)!.toFixed(2), "3.96");
  assert.equal(quantile({ bounds: BOUNDS, counts: [0, 0, 0, 0] }, 0.5), undefined);
});

test("Meter computes rates between reports and resets when a member restarts", () => {
  const meter = new Meter({ now: () => 10_000 });
  // Two member status reports with past timestamps, one second apart.
  const at = (ageMs: number, latest: MemberReport) =>
    meter.read([{ nodeId: 1, ageMs, report: latest }]);
  assert.equal(at(1500, report(1, [500, 0, 0, 0])).reads.perSecond, 0);
  const { perSecond, median } = at(500, report(1, [500, 40, 0, 0])).reads;
  assert.equal(perSecond, 40);
  assert.equal(median, 1.5);
  assert.equal(at(0, report(1, [7, 0, 0, 0], { startedAt: 2 })).reads.perSecond, 0);
});

function healthWith(lost: readonly number[], leaderId: number | undefined, more: object = {}) {
  const members = [1, 2, 3].map((nodeId) => {
    return { nodeId, report: report(nodeId, []), isReachable: !lost.includes(nodeId) };
  });
  const cluster = {
    members,
    voters: [1, 2, 3],
    leaderId,
    nodeId: 1,
    homeId: 1,
    alarms: [],
    ...more,
  };
  const { kind, title } = healthOf(cluster as unknown as Cluster);
  return `${kind}: ${title}`;
}

test("healthOf() reports the most severe problem", () => {
  assert.equal(healthWith([], 2), "good: Cluster is healthy");
  assert.equal(healthWith([3], 2), "warning: Node 3 is unreachable");
  assert.equal(healthWith([2], undefined), "warning: Electing a leader");
  assert.equal(healthWith([2, 3], 2), "bad: No quorum: writes are unavailable");
  assert.equal(healthWith([], 2, { alarms: ["NOSPACE"] }), "bad: Alarm active");
  assert.equal(healthWith([], 2, { nodeId: 0 }), "bad: Node 1 is unreachable");
});

test("mixed line endings are detected and a byte order mark is preserved", () => {
  assert.equal(lineEndOf("a\nb"), "\n");
  assert.equal(lineEndOf("a\r\nb\r\n"), "\r\n");
  for (const mixed of ["a\r\nb\n", "a\rb"]) assert.equal(lineEndOf(mixed), undefined);
  assert.equal(textOf("\xef\xbb\xbfa"), "\ufeffa");
});

test("withEvent() adds consecutive versions and resets after a gap or deletion", () => {
  const put = (version: number) => ({ kv: { key: "", version: `${version}` } });
  const known = [1, 2, 3].map(put).reduce(withEvent, []);
  assert.deepEqual(known.map(({ version }) => version), ["3", "2", "1"]);
  assert.deepEqual(withEvent(known, put(5)), [put(5).kv]);
  assert.deepEqual(withEvent(known, { type: "DELETE", kv: { key: "" } }), []);
});
