/** Tests for entry and read envelopes, and for the PRNG. */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  decodeProposalId,
  decodeReadRound,
  encodeProposalId,
  encodeReadRound,
  isCheck,
  sessionPartOf,
  setTime,
  timeOf,
} from "../../../src/node/common/envelope.ts";
import { EnvelopeError, EPOCH_BOUND, Random, unpredictableSeed } from "../../../src/node/mod.ts";
import { ConfigError } from "../../../src/raft/mod.ts";

const uint48 = fc.integer({ min: 0, max: EPOCH_BOUND - 1 });
const uint53 = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });

test("proposal IDs round-trip", async () => {
  await fc.assert(fc.property(uint53, uint48, uint48, uint53, (origin, epoch, sequence, term) => {
    const bytes = encodeProposalId(origin, epoch, sequence, term);
    assert.deepEqual(decodeProposalId(bytes), { origin, epoch, sequence, term });
  }));
});

test("the proposal ID encoding is stable", () => {
  const bytes = encodeProposalId(0x01020304050607, 0x111213141516, 0x212223242526, 0x0a);
  setTime(bytes, 0x313233343536);
  assert.equal(
    [...bytes].map((byte) => byte.toString(16).padStart(2, "0")).join(" "),
    "01 07 06 05 04 03 02 01 16 15 14 13 12 11 26 25 24 23 22 21 0a 00 00 00 00 00 00 " +
      "36 35 34 33 32 31",
  );
});

test("decodeProposalId() returns undefined for other bytes", () => {
  const bytes = encodeProposalId(1, 2, 3, 4);
  assert.equal(decodeProposalId(undefined), undefined);
  assert.equal(decodeProposalId(bytes.subarray(1)), undefined);
});

test("a context that is shorter than an envelope is ignored", () => {
  for (const context of [undefined, new Uint8Array(0), new Uint8Array([127, 9])]) {
    assert.equal(sessionPartOf(1, context), undefined);
  }
  assert.equal(sessionPartOf(1, encodeProposalId(1, 2, 3, 4)), undefined);
});

test("an envelope with an unknown kind or field is not applied, but keeps its ID and time", () => {
  const [, ...id] = encodeProposalId(1, 2, 3, 4);
  const field = [0x78, 1];
  const withSession = encodeProposalId(1, 2, 3, 4, Uint8Array.of(5));
  for (
    const bytes of [[3, ...id], [1, ...id, ...field], [2, ...id, ...field], [
      ...withSession,
      ...field,
    ]]
  ) {
    const context = Uint8Array.from(bytes);
    assert.throws(() => sessionPartOf(1, context), EnvelopeError);
    assert.equal(isCheck(context), false);
    assert.deepEqual(decodeProposalId(context), { origin: 1, epoch: 2, sequence: 3, term: 4 });
    setTime(context, 7);
    assert.equal(timeOf(context), 7);
  }
});

test("a session operation follows the proposal ID", () => {
  const bytes = encodeProposalId(1, 2, 3, 4, Uint8Array.of(5, 6));
  assert.deepEqual(decodeProposalId(bytes), { origin: 1, epoch: 2, sequence: 3, term: 4 });
  assert.deepEqual(sessionPartOf(1, bytes), Uint8Array.of(5, 6));
});

test("a read round decodes only in its own epoch", async () => {
  await fc.assert(
    fc.property(uint48, fc.integer({ min: 1, max: EPOCH_BOUND - 1 }), (epoch, round) => {
      const bytes = encodeReadRound(epoch, round);
      assert.equal(decodeReadRound(bytes, epoch), round);
      assert.equal(decodeReadRound(bytes, (epoch + 1) % EPOCH_BOUND), 0);
      assert.equal(decodeReadRound(bytes.subarray(1), epoch), 0);
    }),
  );
});

test("equal seeds give equal numbers on every runtime", () => {
  const random = new Random(42);
  const numbers = Array.from({ length: 4 }, () => random.next());
  assert.deepEqual(numbers, [547831437, 699355280, 1141012487, 4219482394]);
  const again = new Random(42);
  assert.deepEqual(numbers, numbers.map(() => again.next()));
  const high = new Random(42 + 2 ** 40);
  assert.notDeepEqual(numbers, numbers.map(() => high.next()));
});

test("Random.below() is uniform within its bound", () => {
  const random = new Random(1);
  const counts = Array(7).fill(0);
  for (let at = 0; at < 70_000; at++) counts[random.below(7)]++;
  for (const count of counts) assert.ok(Math.abs(count - 10_000) < 500, `${counts}`);
  assert.equal(random.below(1), 0);
});

test("Random rejects out-of-range seeds and bounds", () => {
  for (const seed of [-1, 0.5, NaN, 2 ** 53]) assert.throws(() => new Random(seed), ConfigError);
  for (const bound of [0, -1, 1.5, 2 ** 32 + 1]) {
    assert.throws(() => new Random(0).below(bound), ConfigError);
  }
});

test("unpredictable seeds differ and fit an epoch", () => {
  const seeds = Array.from({ length: 100 }, unpredictableSeed);
  assert.equal(new Set(seeds).size, 100);
  for (const seed of seeds) {
    assert.ok(Number.isSafeInteger(seed) && seed >= 0 && seed < EPOCH_BOUND);
  }
});
