/**
 * A scripted workload for the key-value store: puts and deletes on a few keys, some with values
 * larger than a page, and updates to session rows.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import {
  deleteRangeRequest,
  encodeCommand,
  type KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
} from "../../../src/server/kv/mod.ts";

const KEYS = 40;
const utf8 = new TextEncoder();
const text = new TextDecoder();

/** Applies one step. The step number is also the command's log index. */
export function runStep(store: KvStore, step: number): void {
  const key = utf8.encode(`key-${String(step * 17 % KEYS).padStart(3, "0")}-of-some-length`);
  // Some values are longer than a page.
  const value = new Uint8Array(step % 11 === 0 ? 6000 : step * 37 % 300).fill(step);
  const bytes = step % 7 === 0
    ? encodeCommand("delete-range", deleteRangeRequest({ key }))
    : encodeCommand("put", putRequest({ key, value }));
  const sessionRows: [string, Uint8Array][] = step % 5 === 0 ? [[`state-${step % 3}`, value]] : [];
  store.apply({
    commands: [{ index: step, term: 1, timeMs: 0, version: 0, bytes }],
    lastApplied: step,
    sessionChanges: () => sessionRows,
  });
}

/** Serializes the store's responses to every kind of read, at current and past revisions. */
export function responsesOf(store: KvStore): string {
  const all = { key: new Uint8Array([0]), rangeEnd: new Uint8Array([0]) };
  const reads = [{ ...all }, { ...all, keysOnly: true }, { ...all, countOnly: true }];
  const ranges = reads.map((read) => store.as(MEMBER).range(rangeRequest(read)));
  for (let revision = 1; revision < store.revision; revision += 6) {
    ranges.push(store.as(MEMBER).range(rangeRequest({ ...all, revision })));
  }
  for (let number = 0; number <= KEYS; number++) {
    const key = utf8.encode(`key-${String(number).padStart(3, "0")}-of-some-length`);
    ranges.push(store.as(MEMBER).range(rangeRequest({ key })));
  }
  const state = [...store.sessionRows()].sort(([a], [b]) => a < b ? -1 : 1);
  return JSON.stringify([store.lastApplied(), state, ranges], textOf);
}

function textOf(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (!(value instanceof Uint8Array)) return value;
  return value.length < 40 ? text.decode(value) : `${value.length} ${crc32(value)}`;
}
