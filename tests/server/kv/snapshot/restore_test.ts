/** Snapshot restores that overlap with a crash, a close or an outgoing snapshot. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { KvStore, MEMBER, rangeRequest } from "../../../../src/server/kv/mod.ts";
import { bytes, collect, put, streamOf, text, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { integrationTest } from "../../../harness/tiers.ts";

const everything = rangeRequest({ key: bytes("\0"), rangeEnd: bytes("\0") });
const PROGRAM = fileURLToPath(new URL("./restore_process.ts", import.meta.url));

function fill(store: KvStore, value: string): void {
  for (let i = 0; i < 400; i++) put(store, `key${i}`, value.repeat(1000));
}

/** Serializes a store's applied index, revision and contents. */
function contentOf(store: KvStore): string {
  const pairs = store.as(MEMBER).range(everything).pairs.map((
    { key, value },
  ) => [text(key), text(value)]);
  return JSON.stringify([store.lastApplied(), store.revision, pairs]);
}

async function snapshotOf(store: KvStore): Promise<Uint8Array> {
  return Buffer.concat(await collect(store.snapshot()));
}

integrationTest(
  "a process killed during a restore leaves either the old or the new state",
  () =>
    withDirectory((directory) =>
      withStore((a) =>
        withStore(async (b) => {
          fill(a, "a");
          fill(b, "b");
          put(b, "more", "b");
          const file = join(directory, "b.snapshot");
          writeFileSync(file, await snapshotOf(b));
          const whole = [contentOf(a), contentOf(b)];
          const runs = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
          const states: number[] = [];
          for (let step = 0;; step++) {
            const initial = KvStore.open({ directory });
            await initial.restore(a.snapshot(), a.lastApplied());
            initial.close();
            const args = [...runs, PROGRAM, directory, file, `${b.lastApplied()}`, `${step}`];
            const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit"] });
            const [code, signal] = await once(child, "exit");
            if (code === 0) break;
            assert.equal(signal, "SIGKILL");
            const store = KvStore.open({ directory });
            states.push(whole.indexOf(contentOf(store)));
            put(store, "still", "writable");
            store.close();
            assert.deepEqual(readdirSync(directory).sort(), ["b.snapshot", "kv.db"]);
          }
          assert.match(states.join(""), /^0{4,}1+$/, "the old state, then the new one");
        })
      )
    ),
);

test("opening the store removes the files of an interrupted restore", () =>
  withDirectory((directory) => {
    const store = KvStore.open({ directory });
    put(store, "a", "1");
    store.close();
    for (const suffix of ["-restoring", "-restoring-wal"]) {
      writeFileSync(join(directory, `kv.db${suffix}`), "half of it");
    }
    const again = KvStore.open({ directory });
    assert.equal(text(again.as(MEMBER).range(everything).pairs[0].value), "1");
    again.close();
    assert.deepEqual(readdirSync(directory), ["kv.db"]);
    return Promise.resolve();
  }));

test("closing the store during a restore keeps the old state", () =>
  withDirectory((directory) =>
    withStore(async (source) => {
      fill(source, "new");
      const snapshot = await snapshotOf(source);
      const store = KvStore.open({ directory });
      put(store, "old", "1");
      async function* closing(): AsyncGenerator<Uint8Array> {
        yield await Promise.resolve(snapshot.subarray(0, 1000));
        store.close();
        yield snapshot.subarray(1000);
      }
      await assert.rejects(store.restore(closing(), source.lastApplied()), { code: "KV_CLOSED" });
      assert.deepEqual(readdirSync(directory), ["kv.db"]);
      const again = KvStore.open({ directory });
      assert.equal(text(again.as(MEMBER).range(everything).pairs[0].value), "1");
      again.close();
    })
  ));

test("a restore fails snapshot streams that are still open", () =>
  withStore((source) =>
    withStore(async (target) => {
      fill(source, "new");
      fill(target, "old");
      const reading = target.snapshot()[Symbol.asyncIterator]();
      await reading.next();
      await target.restore(streamOf([await snapshotOf(source)]), source.lastApplied());
      await assert.rejects(async () => {
        for (let i = 0; i < 100; i++) await reading.next();
      }, { code: "KV_READ_INTERRUPTED" });
      assert.equal(contentOf(target), contentOf(source));
      assert.ok(!existsSync(`${target.path}-restoring`));
    })
  ));
