import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ChainLink,
  type ChainNode,
  jumpAfter,
  versionAt,
} from "../../../src/kv/mvcc/version_chain.ts";

interface Row extends ChainLink, ChainNode {
  readonly sequence: number;
  readonly jump: number;
}

/** Builds a version chain as the store does, with sequence numbers `stride` apart. */
function buildChain(length: number, stride = 1): Map<number, Row> {
  const rows = new Map<number, Row>();
  let head: Row | undefined;
  for (let ordinal = 1; ordinal <= length; ordinal++) {
    const row: Row = {
      sequence: ordinal * stride,
      previous: head?.sequence ?? 0,
      ordinal,
      version: ordinal,
      jump: head === undefined
        ? 0
        : jumpAfter(head, (sequence) => rows.get(sequence) ?? null).sequence,
      target: undefined,
    };
    rows.set(row.sequence, row);
    head = row;
  }
  return rows;
}

/** Looks up a version and asserts that every row visited exists. */
function find(rows: Map<number, Row>, from: number, last: number, onRead = () => {}): number {
  const found = versionAt(rows.get(from)!, last, (sequence) => {
    onRead();
    assert.ok(sequence === 0 || rows.has(sequence), `row ${sequence} exists`);
    return rows.get(sequence);
  });
  return found?.sequence ?? 0;
}

test("versionAt() finds the latest version at or before every row", () => {
  const rows = buildChain(300, 3);
  for (let last = 0; last <= 900; last++) {
    assert.equal(find(rows, 900, last), Math.floor(last / 3) * 3);
  }
});

test("versionAt() takes fewer than 100 steps in a chain of 100,000 versions", () => {
  const rows = buildChain(100_000);
  for (let last = 1; last <= 100_000; last += 997) {
    let steps = 0;
    assert.equal(find(rows, 100_000, last, () => steps++), last);
    assert.ok(steps < 100, `row ${last} took ${steps} steps`);
  }
});

test("versionAt() finds retained versions after older ones are compacted", () => {
  for (const compacted of [1, 2, 77, 128, 255, 499]) {
    const rows = buildChain(500);
    for (let sequence = 1; sequence < compacted; sequence++) rows.delete(sequence);
    for (let last = compacted; last <= 500; last++) assert.equal(find(rows, 500, last), last);
  }
});
