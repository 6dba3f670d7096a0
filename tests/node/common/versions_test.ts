/** The library's version in the rules for agreed versions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nextVersions, NO_VERSIONS, tooOldError } from "../../../src/node/common/versions.ts";
import { firstUpgrade } from "../../../src/node/membership/upgrades.ts";
import type { Peer } from "../../../src/node/peer/peer.ts";
import type { Region } from "../../../src/node/region/region.ts";

const at = (libraryVersion: number, version = 0) => ({ ...NO_VERSIONS, libraryVersion, version });

test("the library version rises independently, once all members support it and none holds", () => {
  assert.equal(nextVersions(at(0), [at(1), at(1), at(0)]), undefined);
  assert.equal(nextVersions(at(0), [at(1), { ...at(1), isHeld: true }]), undefined);
  assert.deepEqual(nextVersions(at(0), [at(2, 5), at(1)]), at(1));
});

test("a member below the agreed library version is too old", () => {
  const list = { records: [], removed: [], upgrades: [{ index: 5, versions: at(1) }] };
  assert.match(tooOldError(at(0, 9), list)!.message, /library version 1, but .* only 0/);
  assert.equal(tooOldError(at(1), list), undefined);
});

test("a new region uses no library version that a silent member may lack", () => {
  const peer = { status: () => ({ voters: [1, 2, 3] }), isAlive: () => false } as unknown as Peer;
  const report = { versions: at(2), configuredIndex: 0, isVersioned: true };
  const first = (third: typeof report | undefined, inUse: number) => {
    const other = { peer: { agreedVersions: at(inUse), versions: at(2) } } as Region;
    const reports = new Map([[1, report], [2, report], [3, third]]);
    return firstUpgrade(peer, reports, [other], assert.fail)?.versions.libraryVersion;
  };
  assert.deepEqual([first(report, 0), first(undefined, 0), first(undefined, 1)], [2, 0, 1]);
});
