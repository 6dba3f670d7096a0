import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { LINE_BYTES_MAX, readRecords } from "../../../src/server/cli/load/records.ts";
import { EtcdClient } from "../../../src/server/etcd/mod.ts";
import { rangeRequest } from "../../../src/server/kv/mod.ts";
import {
  MEMBERS_MAX,
  resolveInitialCluster,
} from "../../../src/server/assembly/initial_cluster.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { ReferenceClient } from "../etcd/reference_client.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { FakeTerminal } from "./fake_terminal.ts";
import { integrationTest } from "../../harness/tiers.ts";

test("--initial-cluster accepts at most 31 members", () => {
  const resolve = (count: number) => {
    const members = Array.from({ length: count }, (_, index) => `${index}=http://a:${index + 1}`);
    return resolveInitialCluster({ name: "0", initialCluster: members.join() });
  };
  assert.equal(MEMBERS_MAX, 31);
  assert.equal(resolve(31).members.length, 31);
  assert.throws(() => resolve(32), { code: "INVALID_CONFIG", message: /got 32/ });
});

test("load allows at most 4,096 writes in flight", async () => {
  const load = async (inFlight: number): Promise<number> =>
    await runCommandLine(["load", "/nowhere", "--in-flight", `${inFlight}`], new FakeTerminal());
  assert.equal(await load(4096), 1, "the file is missing");
  assert.equal(await load(4097), 2, "the command line is wrong");
});

test("load accepts lines of at most 16 MiB", async () => {
  const lengths = async (lineBytes: number): Promise<number[]> => {
    async function* input(): AsyncGenerator<Uint8Array> {
      const line = new Uint8Array(lineBytes + 1).fill(0x61);
      line[1] = 0x09;
      line[lineBytes] = 0x0a;
      for (let at = 0; at < line.length; at += 1 << 20) {
        yield await Promise.resolve(line.subarray(at, at + (1 << 20)));
      }
    }
    const found: number[] = [];
    for await (const { value } of readRecords(input(), "tsv")) found.push(value.length);
    return found;
  };
  assert.deepEqual(await lengths(LINE_BYTES_MAX), [LINE_BYTES_MAX - 2]);
  await assert.rejects(lengths(LINE_BYTES_MAX + 1), { code: "COMMAND_FAILED" });
});

integrationTest(
  "start applies the request limit and watch progress flags",
  () =>
    withDirectory(async (data) => {
      const [peer, client] = await reservePorts(2);
      const address = `127.0.0.1:${client}`;
      const terminal = new FakeTerminal();
      const ended = runCommandLine([
        ...["start", "--data-dir", data, "--watch-progress-notify-interval", "50ms"],
        ...["--listen-peer-urls", `127.0.0.1:${peer}`, "--listen-client-urls", address],
        ...["--max-request-bytes", `${3 * 1024 * 1024}`, "--max-txn-ops", "200"],
        ...["--max-response-bytes", `${4 * 1024 * 1024}`],
      ], terminal);
      const etcd = new EtcdClient({ endpoints: [address], timeoutMs: 60_000 });
      const reference = new ReferenceClient(address);
      try {
        await etcd.put("long", new Uint8Array(2.9 * 1024 * 1024));
        await assert.rejects(etcd.put("longer", new Uint8Array(3 * 1024 * 1024)), {
          reason: "etcdserver: request is too large",
        });
        assert.equal((await etcd.get("long")).count, 1);
        const long = {
          kind: "range" as const,
          request: rangeRequest({ key: new TextEncoder().encode("long") }),
        };
        await assert.rejects(etcd.txn({ compare: [], success: [long, long], failure: [] }), {
          reason: /--max-response-bytes/,
        });
        const key = new TextEncoder().encode("missing");
        const reads = (count: number) =>
          etcd.txn({
            compare: [],
            success: Array.from({ length: count }, () => ({
              kind: "range" as const,
              request: rangeRequest({ key }),
            })),
            failure: [],
          });
        await reads(200);
        await assert.rejects(reads(201), {
          reason: "etcdserver: too many operations in txn request",
        });
        const watch = reference.stream("Watch/Watch");
        watch.send({ createRequest: { key, progressNotify: true } });
        assert.equal((await watch.next()).created, true);
        assert.ok(!(await watch.next()).created);
        watch.cancel();
      } finally {
        etcd.close();
        reference.close();
        terminal.controller.abort();
      }
      assert.equal(await ended, 0);
    }),
);
