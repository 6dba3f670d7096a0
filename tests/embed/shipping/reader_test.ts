/** Targets, and missing, truncated or altered objects. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  chooseHistory,
  DamagedObject,
  entriesAround,
  problemsOf,
  shippingSettings,
} from "../../../src/embed/shipping/mod.ts";
import { openObject, sealObject } from "../../../src/embed/shipping/object_format.ts";
import { collect, HOUR_MS, MemoryDestination, type Shipping, withShipping } from "./support.ts";

const KEY = new Uint8Array(32).fill(7);

function read(bytes: Uint8Array, keys: Uint8Array[], name = "a"): Promise<Uint8Array> {
  return collect(openObject(name, keys, new MemoryDestination(new Map([["a", bytes]])).get("a")));
}

/** Ships a full backup, and then three segments with one write each. */
function withThreeWrites(body: (it: Shipping, indexes: number[]) => Promise<void>) {
  return withShipping({ nodes: 1 }, async (it) => {
    const indexes = [];
    await it.shipped();
    while (indexes.length < 3) {
      indexes.push(await it.write());
      await it.shipped();
    }
    await body(it, indexes);
  });
}

for (const [kind, keys] of Object.entries({ plain: [], encrypted: [KEY] })) {
  test(`every changed byte, truncation and renaming is detected: ${kind}`, async () => {
    const bytes = await collect(sealObject("a", keys[0], {}, [Buffer.from("secret")]));
    assert.equal(Buffer.from(await read(bytes, keys)).toString(), "{}secret");
    assert.equal(Buffer.from(bytes).includes("secret"), kind === "plain");
    for (let at = 0; at < bytes.length; at++) {
      await assert.rejects(read(bytes.with(at, bytes[at] ^ 2), keys), DamagedObject);
      await assert.rejects(read(bytes.slice(0, at), keys), /is truncated/);
    }
    await assert.rejects(read(Uint8Array.of(...bytes, 0), keys), DamagedObject);
    await assert.rejects(read(bytes, keys, "b"), DamagedObject);
    await assert.rejects(read(bytes, [new Uint8Array(32)]), /(omit the|supply that) key/);
  });
}

test("an object of a newer version is not taken for corruption", async () => {
  const bytes = (await collect(sealObject("a", undefined, {}, []))).with(8, 2);
  bytes.set(createHash("sha256").update(bytes.subarray(0, 49)).digest().subarray(0, 16), 49);
  await assert.rejects(read(bytes, []), { name: "BackupError", message: /has version 2/ });
});

test("a time or an index selects exactly the writes up to it", () =>
  withThreeWrites(async (it, indexes) => {
    const commands = it.cluster.machine(1).batches.flatMap(({ commands }) => commands);
    const history = await chooseHistory(it.archive);
    assert.equal(commands.length, 3);
    for (const [at, { index, timeMs }] of commands.entries()) {
      for (const target of [{ toIndex: index }, { toTimeMs: timeMs }]) {
        assert.deepEqual((await it.restore(target)).texts, it.written.slice(0, at + 1));
        const around = await entriesAround(history, target, 1, () => true);
        assert.deepEqual(around.map(({ index }) => index), indexes.slice(at, at + 2));
      }
      assert.equal((await it.restore({ toTimeMs: timeMs - 1 })).texts.length, at);
    }
    await assert.rejects(it.restore({ toTimeMs: 1 }), /the next one is at index/);
    await assert.rejects(it.restore({ toTimeMs: HOUR_MS }), /the backup ends at/);
    await assert.rejects(it.restore({ toIndex: indexes[2] + 1 }), /the backup ends at/);
  }));

test("a damaged segment or head names the last point that can be restored", () =>
  withThreeWrites(async (it, indexes) => {
    const { objects } = it.destination;
    const names = [...it.destination.names("/log/").slice(-3), ...it.destination.names(".head")];
    for (const [at, name] of names.entries()) {
      const bytes = objects.get(name)!;
      const toIndex = indexes[0] + at - 1;
      const damages = {
        missing: undefined,
        truncated: bytes.slice(0, 80),
        corrupt: bytes.with(80, 0),
      };
      for (const [problem, damaged] of Object.entries(damages)) {
        if (damaged === undefined) objects.delete(name);
        else objects.set(name, damaged);
        const message = new RegExp(`is ${problem}.* can restore is index ${toIndex} `);
        await assert.rejects(it.restore(), { code: "LOG_UNUSABLE", message });
        assert.deepEqual((await it.restore({ toIndex })).texts, it.written.slice(0, at));
      }
      objects.set(name, bytes);
    }
  }));

test("verification finds damage that the latest state does not depend on", () =>
  withThreeWrites(async (it) => {
    it.aheadMs = 25 * HOUR_MS;
    await it.shipped();
    const history = await chooseHistory(it.archive);
    assert.deepEqual(await problemsOf(history, {}), []);
    const { objects } = it.destination;
    for (const name of [...it.destination.names("/full/"), it.destination.names("/log/")[2]]) {
      const bytes = objects.get(name)!;
      objects.set(name, bytes.slice(0, -1));
      await it.assertRestoresAll();
      assert.deepEqual(await problemsOf(history, {}), [`the object ${name} is truncated`]);
      objects.set(name, bytes);
    }
  }));

test("a segment of another log with the same indexes and terms is refused", () =>
  withThreeWrites(async (it, indexes) => {
    const history = await chooseHistory(it.archive);
    const [segment] = await history.segments(indexes[2]);
    const { start, end } = await history.readSegment(segment);
    const content = await collect(history.content(segment.name));
    await history.putSegment({ start: { ...start, proposal: "other" }, end }, content);
    await assert.rejects(it.restore(), /continues another log/);
  }));

test("invalid backup options are refused", async () => {
  const cases = [
    ["", /must be a path/],
    ["gs://bucket", /must be a path/],
    ["data/backup", /outside the data directory/],
    ["s3://id:secret@bucket", /must be s3:/],
    ["s3://bucket/../other", /must be s3:/],
    [{ url: "b", key: "" }, /64 hexadecimal/],
    [{ url: "b", key: [] }, /64 hexadecimal/],
    [{ url: "b", retentionMs: 7 }, /retentionMs/],
    [{ url: "b", s3: {} }, /needs an s3:/],
  ] as const;
  for (const [backup, message] of cases) {
    await assert.rejects(shippingSettings(backup, "data"), { name: "ConfigError", message });
  }
});
