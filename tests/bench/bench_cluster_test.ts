/** Tests for `deno task bench cluster`: a short real run, response verification and options. */
import assert from "node:assert/strict";
import type { Buffer } from "node:buffer";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { Command } from "commander";
import { parseArguments } from "../../scripts/bench/cluster/arguments.ts";
import { benchmark, type Measurement } from "../../scripts/bench/cluster/benchmark.ts";
import { flaredbSystem } from "../../scripts/bench/cluster/cluster.ts";
import { percentile } from "../../scripts/bench/cluster/measurements.ts";
import { ClientWorkload } from "../../scripts/bench/cluster/workload.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { currentRuntime } from "../../scripts/npm/runtimes.ts";
import * as pb from "../../src/proto/generated/etcd.ts";
import { fullTest } from "../harness/tiers.ts";

const MAIN = join(PROJECT_ROOT, "src/cli/main.ts");
const LONG = { timeout: 300_000 };

fullTest(
  "64 clients cause batching of proposals, transactions, frames and reads, and all values verify",
  LONG,
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "flaredb-bench-test-"));
    const { name } = currentRuntime();
    const system = flaredbSystem({ name, path: process.execPath, title: name }, MAIN);
    const seen: Measurement[] = [];
    try {
      const result = await benchmark(system, {
        operations: ["put", "get", "mix"],
        clients: [64],
        goClients: [],
        seconds: 1,
        warmupSeconds: 1,
        valueBytes: 256,
        target: "all",
        connectionsPerMember: 2,
        directory,
      }, (measurement) => seen.push(measurement));
      assert.deepEqual(seen, result.measurements);
      assert.deepEqual(seen.map(({ operation }) => operation), ["put", "get", "mix"]);
      const [puts, gets] = seen;
      assert.ok(puts!.calls > 0 && gets!.calls > 0);
      assert.ok(puts!.medianMs > 0 && puts!.percentile99Ms >= puts!.medianMs);
      assert.ok(puts!.batching!.entriesPerProposal > 2, JSON.stringify(puts));
      assert.ok(puts!.batching!.entriesPerTransaction > 2, JSON.stringify(puts));
      assert.ok(puts!.batching!.messagesPerFrame > 1.3, JSON.stringify(puts));
      assert.ok(gets!.batching!.messagesPerFrame > 1.1, JSON.stringify(gets));
      assert.ok(gets!.batching!.readsPerRound > 2, JSON.stringify(gets));
      assert.ok(result.pairsVerified >= 3 * 64);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  },
);

/** Encodes a range response with one key-value pair. */
function rangeResponse(key: Buffer, value: Uint8Array): Uint8Array {
  const pair = { key, value, createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  const header = { clusterId: 1n, memberId: 1n, revision: 2, raftTerm: 1 };
  return pb.RangeResponse.encode({ header, kvs: [pair], more: false, count: 1 });
}

function putResponse(revision: number): Uint8Array {
  const header = { clusterId: 1n, memberId: 1n, revision, raftTerm: 1 };
  return pb.PutResponse.encode({ header, prevKv: undefined });
}

test("verification detects a stale, misplaced, corrupt or missing value", () => {
  const work = new ClientWorkload("bench/2", 0, 2, 64);
  const values = [0, 1].map((version) => {
    const { value } = pb.PutRequest.decode(work.putRequest(5));
    work.acknowledge(5, putResponse(version + 1));
    return Uint8Array.from(value);
  });
  const name = work.nameOf(5);
  work.check(5, rangeResponse(name, values[1]!));
  assert.throws(
    () => work.check(5, rangeResponse(name, values[0]!)),
    /expected the value of write 2/,
  );
  const corrupt = Uint8Array.from(values[1]!);
  corrupt[63] ^= 1;
  assert.throws(() => work.check(5, rangeResponse(name, corrupt)), /expected the value/);
  const other = pb.PutRequest.decode(work.putRequest(6)).value;
  assert.throws(() => work.check(5, rangeResponse(name, other)), /expected the value/);
  assert.throws(() => work.check(5, new Uint8Array()), /expected 1 pair, found 0/);
});

test("verification detects a revision that does not increase", () => {
  const work = new ClientWorkload("bench/1", 0, 1, 16);
  work.acknowledge(1, putResponse(7));
  assert.throws(
    () => work.acknowledge(2, putResponse(7)),
    /revision 7 was returned after revision 7/,
  );
});

test("a key whose write failed is neither read nor written again", () => {
  const work = new ClientWorkload("bench/4", 0, 5_000, 16);
  assert.equal(work.keyToRead(), -1);
  work.acknowledge(0, putResponse(2));
  work.forget(0);
  for (let at = 0; at < 20; at++) assert.equal(work.keyToWrite(), 1);
  assert.equal(work.keyToRead(), -1);
  assert.throws(() => work.forget(1), /every key has a write of unknown outcome/);
});

test("percentile() returns the requested quantile, or NaN without values", () => {
  const ascending = Float64Array.from({ length: 100 }, (_, at) => at + 1);
  assert.equal(percentile(ascending, 0.5), 51);
  assert.equal(percentile(ascending, 0.99), 100);
  assert.ok(Number.isNaN(percentile(new Float64Array(), 0.5)));
});

test("parseArguments() parses valid options and rejects invalid ones", () => {
  const given = parseArguments(["--runtime=node", "--clients=3,4", "--value-bytes=99", "--json"]);
  assert.deepEqual([given.runtimes, given.clients, given.valueBytes], [["node"], [3, 4], 99]);
  assert.deepEqual([given.output, given.etcd, given.target], ["json", "found", "all"]);
  const silent = () =>
    new Command().exitOverride().configureOutput({ writeOut() {}, writeErr() {} });
  assert.throws(() => parseArguments(["--help"], silent()), { exitCode: 0 });
  for (
    const wrong of [
      "--runtime=perl",
      "--clients=0",
      "--seconds=x",
      "--target=none",
      "--operations=delete",
      "--fast",
    ]
  ) {
    assert.throws(() => parseArguments([wrong], silent()), { exitCode: 1 }, wrong);
  }
});
