import assert from "node:assert/strict";
import { test } from "node:test";
import { restoreBackup } from "../../../src/embed/backup/mod.ts";
import { encodeMemberList } from "../../../src/base/members.ts";
import { seedRegion } from "../../../src/node/lifecycle/seed.ts";
import { createConfState } from "../../../src/raft/mod.ts";
import type { OpenBackup } from "../../../src/storage/backup_format.ts";
import { MemoryNodeStorage } from "../../../src/storage/mod.ts";

const MEMBER = { peerId: 4, nodeId: 1, address: "host:1" };

test("seedRegion() stores the region's members and the backup's versions", async () => {
  const storage = new MemoryNodeStorage({ cluster: "shop", id: 1 });
  const list = { records: [MEMBER], removed: [] };
  const confState = createConfState({ voters: [4] });
  const initial = { index: 1, term: 1, confState, members: encodeMemberList(list) };
  const versions = {
    version: 3,
    libraryVersion: 1,
    build: "",
    compatibleBuilds: [],
    isHeld: false,
  };
  const backup: Partial<OpenBackup> = {
    index: 9,
    versions,
    async *state() {
      yield Uint8Array.of(1);
    },
  };
  await seedRegion(
    { storage, snapshots: storage.openSnapshots() },
    { regionId: 2, peerId: 4, initial },
    backup as OpenBackup,
    async (pending) => void await pending,
  );
  assert.deepEqual(storage.region(2)!.members(), { ...list, upgrades: [{ index: 9, versions }] });
  await storage.close();
});

test("restoreBackup() rejects a member that the seeded list could not hold", async () => {
  const invalid = {
    address: "host",
    clientAddress: "",
    name: "n".repeat(254),
    peerId: 0,
    nodeId: 0,
  };
  for (const [field, value] of Object.entries(invalid)) {
    const members = [{ ...MEMBER, [field]: value }];
    await assert.rejects(
      restoreBackup({ from: "unread", data: "unused", id: 1, voters: [1], members }),
      {
        name: "ConfigError",
        message: new RegExp(`^members\\[]\\.${field} must`),
      },
    );
  }
});
