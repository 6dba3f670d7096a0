/** Authorization in the store: commands, cached session outcomes, snapshots and leases. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ANONYMOUS,
  type AuthChange,
  type Caller,
  deleteRangeRequest,
  encodeCommand,
  type KvOutcome,
  KvStore,
  MEMBER,
  PermissionType,
  putRequest,
  rangeRequest,
  withCaller,
} from "../../../../src/server/kv/mod.ts";
import { Access } from "../../../../src/server/kv/permissions/access.ts";
import { AuthTable } from "../../../../src/server/kv/permissions/table.ts";
import { CERTIFICATE_REVISION } from "../../../../src/server/kv/model/caller.ts";
import { Database } from "../../../../src/server/kv/database/database.ts";
import { prepareSchema } from "../../../../src/server/kv/database/schema.ts";
import { HistoryIndex } from "../../../../src/server/kv/index/history_index.ts";
import { VersionTable } from "../../../../src/server/kv/mvcc/version_table.ts";
import { WorkMeter } from "../../../../src/server/kv/mvcc/work_meter.ts";
import { collect, streamOf, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

const key = (text: string) => new TextEncoder().encode(text);

function apply(store: KvStore, ...commands: Uint8Array[]): KvOutcome[] {
  const first = store.lastApplied() + 1;
  return store.apply({
    commands: commands.map((bytes, at) => ({
      index: first + at,
      term: 1,
      timeMs: 0,
      version: 0,
      bytes,
    })),
    lastApplied: first + commands.length - 1,
  }) as KvOutcome[];
}

/** Enables authentication and grants user `ann` read and write access to the prefix `a`. */
function addUsers(store: KvStore): void {
  const add = (name: string) => ({
    name,
    password: "",
    options: undefined,
    hashedPassword: "hash",
  });
  const type = PermissionType.readWrite;
  const permission = { type, key: key("a"), rangeEnd: key("b") };
  const changes: AuthChange[] = [
    { method: "UserAdd", request: add("root") },
    { method: "UserGrantRole", request: { user: "root", role: "root" } },
    { method: "UserAdd", request: add("ann") },
    { method: "RoleAdd", request: { name: "a" } },
    { method: "RoleGrantPermission", request: { name: "a", permission } },
    { method: "UserGrantRole", request: { user: "ann", role: "a" } },
    { method: "AuthEnable", request: {} },
  ];
  for (const outcome of apply(store, ...changes.map((change) => encodeCommand("auth", change)))) {
    assert.equal(outcome.kind, "done");
  }
}

const reasonOf = (outcome: KvOutcome | undefined) =>
  outcome?.kind === "failure" ? outcome.reason : outcome?.kind;

test("a command is authorized as its caller, and is unauthenticated without one", () =>
  withStore((store) => {
    addUsers(store);
    const put = (text: string) => encodeCommand("put", putRequest({ key: key(text) }));
    const ann: Caller = { user: "ann", revision: store.authState.revision };
    const outcomes = apply(
      store,
      put("a"),
      withCaller(put("a"), ann),
      withCaller(put("b"), ann),
      withCaller(put("a"), { user: "ann", revision: 1 }),
      withCaller(put("a"), { user: "bob", revision: ann.revision }),
      // A token issued before the cluster was restored from an older backup.
      withCaller(put("a"), { ...ann, revision: ann.revision + 1 }),
      withCaller(put("b"), MEMBER),
    );
    assert.deepEqual(outcomes.map(reasonOf), [
      "user-name-empty",
      "put",
      "permission-denied",
      "invalid-token",
      "invalid-token",
      "invalid-token",
      "put",
    ]);
  }));

test("a cached outcome is authorized against its reader, not its original sender", () =>
  withStore((store) => {
    addUsers(store);
    const ann: Caller = { user: "ann", revision: store.authState.revision };
    const put = encodeCommand(
      "put",
      putRequest({ key: key("z"), value: key("secret"), prevKv: true }),
    );
    const remove = encodeCommand(
      "delete-range",
      deleteRangeRequest({ key: key("z"), prevKv: true }),
    );
    const outcomes = apply(store, ...[put, put, remove].map((item) => withCaller(item, MEMBER)));
    for (const outcome of outcomes.slice(1)) {
      assert.throws(() => store.as(ann).readResult(outcome).next(), {
        reason: "permission-denied",
      });
      store.as(MEMBER).readResult(outcome).next();
    }
  }));

test("snapshots and the full hash include users, roles and the auth state", () =>
  withStore((store) =>
    withStore(async (copy) => {
      const before = await store.as(MEMBER).maintenance.hash();
      addUsers(store);
      assert.notEqual(await store.as(MEMBER).maintenance.hash(), before);
      await copy.restore(store.snapshot(), store.lastApplied());
      assert.equal(
        await copy.as(MEMBER).maintenance.hash(),
        await store.as(MEMBER).maintenance.hash(),
      );
      assert.deepEqual(copy.authState, store.authState);
      const ann: Caller = { user: "ann", revision: copy.authState.revision };
      assert.deepEqual(copy.as(ann).user("ann").roles, ["a"]);
      copy.as(ann).range(rangeRequest({ key: key("a") }));
      assert.throws(() => copy.as(ann).range(rangeRequest({ key: key("b") })), {
        reason: "permission-denied",
      });
      assert.throws(() => copy.as(ann).snapshot(), { reason: "permission-denied" });
    })
  ));

test("user names with any character survive reopening", () =>
  withDirectory((directory) => {
    const names = ["ann", "ann\0", "ann\0bob", "\ufeffann", "\u{1f511}"];
    let store = KvStore.open({ directory });
    const hashedPassword = "hash";
    for (const name of names) {
      const request = { name, password: "", options: undefined, hashedPassword };
      apply(store, encodeCommand("auth", { method: "UserAdd", request }));
    }
    store.close();
    store = KvStore.open({ directory });
    try {
      assert.deepEqual(store.as(MEMBER).userNames(), names);
    } finally {
      store.close();
    }
  }));

test("a view created before a restore is authorized against the restored users", () =>
  withStore((store) =>
    withStore(async (behind) => {
      addUsers(store);
      const anonymous = behind.as(ANONYMOUS);
      const reading = anonymous.readRange(rangeRequest({ key: key("a") }));
      await behind.restore(store.snapshot(), store.lastApplied());
      assert.throws(() => reading.next(), { reason: "user-name-empty" });
      assert.throws(() => anonymous.userNames(), { reason: "user-name-empty" });
      assert.throws(() => anonymous.snapshot(), { reason: "user-name-empty" });
    })
  ));

test("the lease permission check does not scan all attached keys", () => {
  const database = new Database(":memory:", { cacheBytes: 1024 * 1024, synchronous: "normal" });
  prepareSchema(database);
  const versions = new VersionTable(database, new HistoryIndex(), 0, new WorkMeter());
  const access = new Access(new AuthTable(database), versions);
  const type = PermissionType.readWrite;
  const add = (name: string) => ({
    method: "UserAdd" as const,
    request: { name, password: "", options: undefined, hashedPassword: "hash" },
  });
  const permit = (from: string, to: string) => ({
    method: "RoleGrantPermission" as const,
    request: { name: "r", permission: { type, key: key(from), rangeEnd: key(to) } },
  });
  for (
    const change of [
      add("root"),
      { method: "UserGrantRole", request: { user: "root", role: "root" } } as const,
      add("ann"),
      { method: "RoleAdd", request: { name: "r" } } as const,
      permit("a", "b"),
      permit("c", "d"),
      { method: "UserGrantRole", request: { user: "ann", role: "r" } } as const,
      { method: "AuthEnable", request: {} } as const,
    ]
  ) assert.equal(access.change(change), undefined);
  const many = (prefix: string) => Array.from({ length: 1000 }, (_, at) => `${prefix}${1000 + at}`);
  const attached = [...many("a"), ...many("c")];
  let read = 0;
  const requireLease = (keys: readonly string[]): void => {
    versions.index.leases.ofLease = (_view, _id, count, first) => {
      const found = keys.filter((item) => item >= new TextDecoder().decode(first)).slice(0, count);
      read += found.length;
      return found.map(key);
    };
    access.requireLease({ user: "ann", revision: CERTIFICATE_REVISION }, "write", 1n);
  };
  requireLease(attached);
  assert.equal(read, 2);
  for (const foreign of ["Z", "b", "bb", "d", "e"]) {
    assert.throws(() => requireLease([...attached, foreign].sort()), {
      reason: "permission-denied",
    });
  }
  database.close();
});

test("each user has a share of the leases, which survives a restart and a snapshot restore", () =>
  withDirectory(async (root) => {
    const as = (user: string, command: Uint8Array) =>
      withCaller(command, { user, revision: CERTIFICATE_REVISION });
    let lastId = 0n;
    /** Grants leases until one is rejected, and returns their number. */
    const fill = (store: KvStore, user: string): number => {
      for (let granted = 0;; granted++) {
        const grant = encodeCommand("lease-grant", { id: ++lastId, ttl: 60 }, { limit: 32 });
        const [outcome] = apply(store, as(user, grant));
        if (outcome.kind !== "failure") continue;
        assert.equal(outcome.reason, "too-many-leases");
        return granted;
      }
    };
    const store = KvStore.open({ directory: `${root}/a` });
    addUsers(store);
    const others = ["b", "c", "d", "e", "f"];
    for (const name of others) {
      const request = { name, password: "", options: undefined, hashedPassword: "hash" };
      apply(store, as("root", encodeCommand("auth", { method: "UserAdd", request })));
    }
    assert.equal(fill(store, "ann"), 15);
    const moved = KvStore.open({ directory: `${root}/b` });
    await moved.restore(streamOf(await collect(store.snapshot())), store.lastApplied());
    store.close();
    for (const restored of [moved, KvStore.open({ directory: `${root}/a` })]) {
      assert.equal(fill(restored, "ann"), 0);
      apply(restored, as("root", encodeCommand("lease-revoke", { id: 1n })));
      assert.equal(fill(restored, "ann"), 1);
      assert.deepEqual(others.map((user) => fill(restored, user)), [8, 4, 2, 1, 0]);
      assert.equal(fill(restored, "root"), 2);
      restored.close();
    }
  }));
