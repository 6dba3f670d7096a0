/** The congestion window on a modeled link with an unlimited buffer, in virtual time. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { CongestionWindow, RoundTrips } from "../../src/transport/congestion.ts";

const DURATION_MS = 40_000;

/** Fills one bottleneck with two flows. The median delay and the shares are of the second half. */
function run(bytesPerMs: number, roundTripMs: (now: number) => number) {
  const events = new Map<number, (() => void)[]>();
  let [now, idleAt] = [0, 0];
  const cross = (bytes: number, done: () => void): void => {
    idleAt = Math.max(idleAt, now) + bytes / bytesPerMs;
    const at = Math.ceil(idleAt + roundTripMs(now));
    events.set(at, [...events.get(at) ?? [], done]);
  };
  const open = new Set<CongestionWindow>();
  const flows = [0, 3_000].map((startMs) => {
    const roundTrips: RoundTrips = new RoundTrips(open, () => {
      const sentAt = now;
      cross(0, () => roundTrips.add(now - sentAt));
    });
    roundTrips.add(roundTripMs(0));
    return { startMs, window: new CongestionWindow(roundTrips), share: 0 };
  });
  const delays: number[] = [];
  for (; now < DURATION_MS; now++) {
    events.get(now)?.forEach((done) => done());
    for (const flow of flows) {
      while (now >= flow.startMs && flow.window.roomBytes > 0) {
        const bytes = Math.min(flow.window.roomBytes, flow.window.bytes >> 2);
        flow.window.sent(bytes, now);
        cross(bytes, () => {
          flow.window.delivered(bytes, now);
          if (2 * now > DURATION_MS) flow.share += 2 * bytes / (bytesPerMs * DURATION_MS);
        });
      }
    }
    delays.push(idleAt - now);
  }
  return {
    medianMs: delays.slice(DURATION_MS / 2).sort((a, b) => a - b)[DURATION_MS / 4],
    worstMs: delays.reduce((a, b) => Math.max(a, b)),
    shares: flows.map(({ share }) => share),
  };
}

for (
  const [mbits, roundTripMs, medianMsMax] of [
    [1, 80, 500],
    [8, 80, 60],
    [20, 80, 60],
    [20, 1, 300],
    [1000, 150, 300],
  ]
) {
  test(`two flows fill ${mbits} Mbit/s at ${roundTripMs} ms, and keep the queue short`, () => {
    const result = run(mbits * 125, () => roundTripMs);
    const { medianMs, worstMs, shares: [a, b] } = result;
    assert.ok(medianMs < medianMsMax && worstMs < 1_000, JSON.stringify(result));
    assert.ok(a + b > 0.9 && Math.min(a, b) > 0.1, JSON.stringify(result));
  });
}

test("delay that the flows do not cause does not starve them", () => {
  const { shares: [a, b] } = run(2_500, (now) => now < 5_000 ? 80 : 200);
  assert.ok(a + b > 0.9, `${a} + ${b}`);
});
