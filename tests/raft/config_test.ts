/** Raft option defaults and validation errors. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  checkConfig,
  type Config,
  ConfigError,
  createConfState,
  PEER_ID_MAX,
  RawNode,
  SILENT_LOGGER,
} from "../../src/raft/mod.ts";
import { newStorage } from "./network.ts";

const storage = newStorage(1, createConfState({ voters: [1] }));
const base: Config = { id: 1, storage, random: () => 0 };

function assertInvalid(fields: Partial<Config>, text: string): void {
  assert.throws(
    () => checkConfig({ ...base, ...fields }),
    (error: unknown) =>
      error instanceof ConfigError && error.code === "INVALID_CONFIG" && error.message === text,
    text,
  );
}

test("all options except id, storage and random have defaults", () => {
  const { describePeers, ...values } = checkConfig(base);
  assert.equal(describePeers(2), "peer 2");
  assert.deepEqual(values, {
    ...base,
    electionTick: 10,
    heartbeatTick: 1,
    applied: 0,
    asyncStorageWrites: false,
    maxSizePerMessage: 1024 * 1024,
    maxCommittedSizePerReady: 1024 * 1024,
    maxUncommittedSize: Infinity,
    maxInflightMessages: 256,
    maxInflightBytes: Infinity,
    maxInflightEntries: 0,
    checkQuorum: false,
    preVote: false,
    readOnly: "safe",
    disableProposalForwarding: false,
    disableConfChangeValidation: false,
    stepDownOnRemoval: false,
    priority: 0,
    groupCommit: false,
    commitByVote: false,
    logger: SILENT_LOGGER,
    events: undefined,
  });
});

test("a size limit of 0 means unlimited or falls back to maxSizePerMessage", () => {
  const zero = checkConfig({ ...base, maxUncommittedSize: 0, maxInflightBytes: 0 });
  assert.deepEqual([zero.maxUncommittedSize, zero.maxInflightBytes], [Infinity, Infinity]);
  const small = checkConfig({ ...base, maxSizePerMessage: 77, maxCommittedSizePerReady: 0 });
  assert.equal(small.maxCommittedSizePerReady, 77);
  assert.equal(checkConfig({ ...base, maxSizePerMessage: 0 }).maxCommittedSizePerReady, 1);
});

test("an out-of-range option is reported with its name, valid range and value", () => {
  const max = Number.MAX_SAFE_INTEGER;
  assertInvalid({ id: 0 }, `id must be an integer from 1 to ${PEER_ID_MAX}: current value is 0`);
  assertInvalid(
    { id: PEER_ID_MAX + 1 },
    `id must be an integer from 1 to ${PEER_ID_MAX}: current value is ${PEER_ID_MAX + 1}`,
  );
  assertInvalid(
    { heartbeatTick: 0 },
    "heartbeatTick must be an integer >= 1: current value is 0",
  );
  assertInvalid(
    { electionTick: 2.5 },
    "electionTick must be an integer >= 1: current value is 2.5",
  );
  assertInvalid(
    { electionTick: 3, heartbeatTick: 3 },
    "electionTick must be greater than heartbeatTick (3): current value is 3",
  );
  assertInvalid({ applied: -1 }, "applied must be an integer >= 0: current value is -1");
  assertInvalid(
    { maxInflightMessages: 0 },
    "maxInflightMessages must be an integer >= 1: current value is 0",
  );
  assertInvalid(
    { priority: 0.5 },
    `priority must be an integer >= -${max}: current value is 0.5`,
  );
  for (
    const name of [
      "maxSizePerMessage",
      "maxCommittedSizePerReady",
      "maxUncommittedSize",
      "maxInflightBytes",
    ]
  ) {
    assertInvalid(
      { [name]: -1 },
      `${name} must be a number of bytes >= 0, or Infinity: current value is -1`,
    );
  }
  assertInvalid(
    { maxSizePerMessage: 100, maxInflightBytes: 99 },
    "maxInflightBytes must be at least maxSizePerMessage (100): current value is 99",
  );
});

test("lease-based reads require checkQuorum", () => {
  assertInvalid(
    { readOnly: "lease-based" },
    "checkQuorum must be enabled when readOnly is lease-based: current value is false",
  );
  assertInvalid(
    { readOnly: "fast" as "safe" },
    'readOnly must be "safe" or "lease-based": current value is fast',
  );
  checkConfig({ ...base, readOnly: "lease-based", checkQuorum: true });
});

test("storage and random are required", () => {
  for (const value of [null, undefined, "x"]) {
    assertInvalid(
      { storage: value as unknown as Config["storage"] },
      `storage must be a LogStorage: current value is ${value}`,
    );
  }
  assertInvalid(
    { random: 4 as unknown as Config["random"] },
    "random must be a function: current value is 4",
  );
});

test("RawNode rejects an invalid config", () => {
  assert.throws(() => new RawNode({ ...base, id: -1 }), ConfigError);
});

test("SILENT_LOGGER discards messages", () => {
  for (const level of ["debug", "info", "warn", "error"] as const) {
    assert.equal(SILENT_LOGGER[level]("text"), undefined);
  }
});
