/** Leases and alarms in the store: attached keys, expiry, blocked commands and persistence. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  AlarmAction,
  AlarmType,
  deleteRangeRequest,
  encodeCommand,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
} from "../../../../src/server/kv/mod.ts";
import { applyAll, bytes, collect, put, streamOf, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";

const everything = rangeRequest({ key: bytes("\0"), rangeEnd: bytes("\0") });

/** Lease IDs beyond the safe integer range, and a negative ID. */
const [LEASE, OTHER, NEGATIVE] = [2n ** 63n - 1n, 2n ** 63n - 2n, -5n];

function kindOf(store: KvStore, command: Uint8Array): string {
  const [result] = applyAll(store, command);
  return result.kind === "failure" ? result.reason : `${result.kind} ${store.revision}`;
}

function keysOf(store: KvStore, lease: bigint): string[] {
  return readAll(store.as(MEMBER).keysOfLease(lease)).map(text);
}

test("a lease ID is granted only once, and revoking it deletes its keys in one revision", () =>
  withStore((store) => {
    assert.equal(
      kindOf(store, encodeCommand("lease-grant", { id: LEASE, ttl: 60 })),
      "done 1",
    );
    assert.equal(
      kindOf(store, encodeCommand("lease-grant", { id: LEASE, ttl: 60 })),
      "lease-exists",
    );
    assert.equal(
      kindOf(
        store,
        encodeCommand("lease-grant", { id: OTHER, ttl: 9_000_000_000 }),
      ),
      "done 1",
    );
    for (const key of ["b", "a", "c"]) put(store, key, "1", { lease: LEASE });
    put(store, "d", "1", { lease: OTHER });
    put(store, "c", "2");
    put(store, "b", "2", { ignoreLease: true });
    assert.deepEqual(keysOf(store, LEASE), ["a", "b"]);
    assert.equal(
      kindOf(store, encodeCommand("lease-revoke", { id: LEASE })),
      "done 8",
    );
    assert.equal(
      kindOf(store, encodeCommand("lease-revoke", { id: LEASE })),
      "lease-not-found",
    );
    assert.deepEqual(store.as(MEMBER).range(everything).pairs.map(({ key }) => text(key)), [
      "c",
      "d",
    ]);
    assert.deepEqual([...store.leases].map(([id, { ttl }]) => [id, ttl]), [[OTHER, 9_000_000_000]]);
  }));

test("a key is detached from its lease when deleted or put without the lease", () =>
  withStore((store) => {
    applyAll(store, encodeCommand("lease-grant", { id: NEGATIVE, ttl: 60 }));
    put(store, "a", "1", { lease: NEGATIVE });
    put(store, "b", "1", { lease: NEGATIVE });
    applyAll(
      store,
      encodeCommand("delete-range", deleteRangeRequest({ key: bytes("a") })),
    );
    put(store, "b", "", { ignoreValue: true });
    assert.deepEqual(keysOf(store, NEGATIVE), []);
    assert.equal(
      kindOf(store, encodeCommand("lease-revoke", { id: NEGATIVE })),
      "done 5",
    );
  }));

test("a lease expiry applies only in the term of the leader that detected it", () =>
  withStore((store) => {
    applyAll(store, encodeCommand("lease-grant", { id: LEASE, ttl: 60 }));
    put(store, "a", "1", { lease: LEASE });
    // `applyAll` uses term 1 for all entries.
    const index = store.lastApplied();
    assert.equal(
      kindOf(
        store,
        encodeCommand("lease-expire", { id: LEASE, term: 2, index }),
      ),
      "done 2",
    );
    assert.equal(
      kindOf(
        store,
        encodeCommand("lease-expire", { id: LEASE, term: 0, index }),
      ),
      "done 2",
    );
    assert.equal(store.leases.size, 1);
    assert.equal(
      kindOf(
        store,
        encodeCommand("lease-expire", { id: LEASE, term: 1, index }),
      ),
      "done 3",
    );
    assert.equal(store.leases.size, 0);
    assert.equal(
      kindOf(
        store,
        encodeCommand("lease-expire", { id: LEASE, term: 1, index }),
      ),
      "lease-not-found",
    );
  }));

test("a lease granted again after its expiry was detected survives, even across a restart", () =>
  withDirectory((directory) => {
    let store = KvStore.open({ directory });
    applyAll(
      store,
      encodeCommand("lease-grant", { id: LEASE, ttl: 60 }),
      encodeCommand("lease-grant", { id: OTHER, ttl: 60 }),
    );
    const found = store.lastApplied();
    applyAll(
      store,
      encodeCommand("lease-revoke", { id: LEASE }),
      encodeCommand("lease-grant", { id: LEASE, ttl: 60 }),
    );
    store.close();
    store = KvStore.open({ directory });
    for (const id of [LEASE, OTHER]) {
      applyAll(
        store,
        encodeCommand("lease-expire", { id, term: 1, index: found }),
      );
    }
    assert.deepEqual([...store.leases.keys()], [LEASE]);
    applyAll(
      store,
      encodeCommand("lease-expire", { id: LEASE, term: 1, index: found + 2 }),
    );
    assert.equal(store.leases.size, 0);
    store.close();
  }));

test("the NOSPACE alarm blocks puts and lease grants, but not deletions", () =>
  withStore((store) => {
    put(store, "a", "1");
    applyAll(store, encodeCommand("lease-grant", { id: 1n, ttl: 60 }));
    const alarm = { memberId: 2n ** 64n - 1n, type: AlarmType.noSpace };
    applyAll(
      store,
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
    );
    assert.deepEqual(store.alarms, [alarm]);
    const put1 = putRequest({ key: bytes("b") });
    const range = { kind: "range" as const, request: everything };
    const failure = [{ kind: "put" as const, request: put1 }];
    const remove = deleteRangeRequest({ key: bytes("a") });
    assert.deepEqual(
      [
        encodeCommand("put", put1),
        encodeCommand("txn", { compare: [], success: [range], failure }),
        encodeCommand("lease-grant", { id: 2n, ttl: 60 }),
        encodeCommand("txn", { compare: [], success: [range], failure: [] }),
        encodeCommand("lease-revoke", { id: 1n }),
        encodeCommand("delete-range", remove),
      ].map((command) => kindOf(store, command)),
      ["no-space", "no-space", "no-space", "txn 2", "done 2", "delete-range 3"],
    );
    applyAll(
      store,
      encodeCommand("alarm", { action: AlarmAction.deactivate, ...alarm, memberId: 5n }),
    );
    assert.equal(kindOf(store, encodeCommand("put", put1)), "no-space");
    applyAll(
      store,
      encodeCommand("alarm", { action: AlarmAction.deactivate, ...alarm }),
    );
    assert.equal(kindOf(store, encodeCommand("put", put1)), "put 4");
  }));

test("the CORRUPT alarm blocks key writes until it is cleared", () =>
  withStore((store) => {
    applyAll(store, encodeCommand("lease-grant", { id: 1n, ttl: 60 }));
    const alarm = { memberId: 7n, type: AlarmType.corrupt };
    applyAll(
      store,
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
    );
    assert.deepEqual(
      [
        encodeCommand("put", putRequest({ key: bytes("a") })),
        encodeCommand("delete-range", deleteRangeRequest({ key: bytes("a") })),
        encodeCommand("lease-revoke", { id: 1n }),
        encodeCommand("alarm", { action: AlarmAction.deactivate, ...alarm }),
        encodeCommand("put", putRequest({ key: bytes("a") })),
      ].map((command) => kindOf(store, command)),
      ["corrupt", "corrupt", "corrupt", "done 1", "put 2"],
    );
  }));

test("leases, attached keys and alarms survive a restart and a snapshot restore", () =>
  withDirectory(async (root) => {
    const store = KvStore.open({ directory: `${root}/a` });
    applyAll(
      store,
      encodeCommand("lease-grant", { id: LEASE, ttl: 60 }),
      encodeCommand("lease-grant", { id: NEGATIVE, ttl: 5 }),
    );
    put(store, "a", "1", { lease: LEASE });
    put(store, "b", "1", { lease: NEGATIVE });
    const alarm = { memberId: 2n ** 63n + 1n, type: AlarmType.corrupt };
    applyAll(
      store,
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
    );
    const moved = KvStore.open({ directory: `${root}/b` });
    await moved.restore(streamOf(await collect(store.snapshot())), store.lastApplied());
    assert.equal(
      await moved.as(MEMBER).maintenance.hash(),
      await store.as(MEMBER).maintenance.hash(),
    );
    store.close();
    const again = KvStore.open({ directory: `${root}/a` });
    for (const restored of [moved, again]) {
      assert.deepEqual(
        new Map(restored.leases),
        new Map([
          [LEASE, { ttl: 60, grantedIndex: 1, owner: "" }],
          [NEGATIVE, { ttl: 5, grantedIndex: 2, owner: "" }],
        ]),
      );
      assert.deepEqual([keysOf(restored, LEASE), keysOf(restored, NEGATIVE)], [["a"], ["b"]]);
      assert.deepEqual(restored.alarms, [alarm]);
      restored.close();
    }
  }));
