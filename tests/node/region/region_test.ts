import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { createPeerEffects, type PeerEvent, SYSTEM_CLOCK } from "../../../src/node/mod.ts";
import { checkCompaction } from "../../../src/node/log_compaction/policy.ts";
import { SnapshotFailures } from "../../../src/node/snapshots/failures.ts";
import { MemorySnapshotStore } from "../../../src/storage/memory_snapshots.ts";
import { ChangeFeed } from "../../../src/node/region/change_feed.ts";
import { Region } from "../../../src/node/region/region.ts";
import { createConfState, createMessage, SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { NO_MEMBERS } from "../../../src/base/members.ts";
import { MemoryStorage } from "../../../src/storage/memory.ts";
import type { Peer } from "../../../src/node/peer/peer.ts";

test("writes complete in order when one waits for a snapshot install", async () => {
  const confState = createConfState({ voters: [1, 2] });
  const metadata = { index: 5, term: 2, confState };
  const snapshot = { metadata, data: new Uint8Array() };
  const events: PeerEvent[] = [];
  const peer = {
    regionId: 1,
    members: NO_MEMBERS,
    phase: "serving",
    handle: (handled: readonly PeerEvent[]) => {
      events.push(...handled);
      return {
        ...createPeerEffects(),
        appends: [{ id: 1, write: { facts: { lostTerm: 1 } } }, { id: 2, write: { snapshot } }],
      };
    },
  };
  const storage = new MemoryStorage({
    regionId: 1,
    peerId: 1,
    initial: { index: 1, term: 1, confState },
  });
  const writes: (() => void)[] = [];
  storage.append = () => new Promise((resolve) => writes.push(resolve));
  let restored = (): void => {};
  const region = new Region({
    feed: new ChangeFeed({ lastApplied: () => 5 }),
    peer: peer as unknown as Peer,
    storage,
    stateMachine: {
      lastApplied: () => 5,
      durableIndex: () => 5,
      apply: () => [],
      snapshot: () => assert.fail("unexpected snapshot"),
      restore: () => new Promise((resolve) => restored = resolve),
    },
    sessions: undefined,
    memory: undefined,
    electionTimeoutMs: 1_000,
    snapshots: new MemorySnapshotStore(),
    snapshotFailures: new SnapshotFailures(SYSTEM_CLOCK, "take a snapshot"),
    receiveFailures: new SnapshotFailures(SYSTEM_CLOCK, "install a snapshot"),
    commands: undefined,
    compaction: checkCompaction({}),
    logger: SILENT_LOGGER,
    clock: SYSTEM_CLOCK,
    describeBackup: () => assert.fail("unexpected backup"),
    digestFormat: "",
    compare: () => {},
    wake: () => {},
    fail: (error) => assert.fail(error),
  });
  const stored = {
    ...{ regionId: 1, metadata, bytes: 0, location: "a test" },
    read: () => (async function* () {})(),
    remove: () => Promise.resolve(),
  };
  region.install(createMessage({ type: "snapshot", from: 2, to: 1, term: 2, snapshot }), stored);
  for (const work of region.handle(0).appends) region.append(work);
  region.append({ id: 3, write: { facts: { lostTerm: 2 } } });
  for (const written of writes) written();
  await setImmediate();
  restored();
  await setImmediate();
  region.append({ id: 4, write: { facts: { lostTerm: 3 } } });
  for (const written of writes) written();
  await setImmediate();
  region.handle(0);
  const completed = events.flatMap((event) => event.type === "appended" ? [event.id] : []);
  assert.deepEqual(completed, [1, 2, 3, 4]);
});
