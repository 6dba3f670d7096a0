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

/** A chain of versions as the store builds it, `stride` rows apart. */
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

/** Finds a version; every row that is asked for must be there, but what is before the first. */
function find(rows: Map<number, Row>, from: number, last: number, asked = () => {}): number {
  const found = versionAt(rows.get(from)!, last, (sequence) => {
    asked();
    assert.ok(sequence === 0 || rows.has(sequence), `row ${sequence} is there`);
    return rows.get(sequence);
  });
  return found?.sequence ?? 0;
}

test("every version is found, between rows too, and none before the first", () => {
  const rows = buildChain(300, 3);
  for (let last = 0; last <= 900; last++) {
    assert.equal(find(rows, 900, last), Math.floor(last / 3) * 3);
  }
});

test("a version among a hundred thousand is found in under a hundred steps", () => {
  const rows = buildChain(100_000);
  for (let last = 1; last <= 100_000; last += 997) {
    let steps = 0;
    assert.equal(find(rows, 100_000, last, () => steps++), last);
    assert.ok(steps < 100, `row ${last} took ${steps} steps`);
  }
});

test("what may still be read is found after everything older was removed", () => {
  for (const compacted of [1, 2, 77, 128, 255, 499]) {
    const rows = buildChain(500);
    for (let sequence = 1; sequence < compacted; sequence++) rows.delete(sequence);
    for (let last = compacted; last <= 500; last++) assert.equal(find(rows, 500, last), last);
  }
});
