/** OpenTelemetry tracing of members that are assembled as in `flaredb start`. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as api from "@opentelemetry/api";
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace-node";
import { reservePorts } from "../../../harness/reserved_ports.ts";
import { serve } from "../../../../src/server/assembly/serve.ts";
import { Tracing } from "../../../../src/server/etcd/mod.ts";
import { Node } from "../../../../src/node/mod.ts";
import { createEntry, createMessage, type Message } from "../../../../src/raft/mod.ts";
import { MemoryNodeStorage } from "../../../../src/storage/mod.ts";
import { MemoryNetwork } from "../../../../src/transport/mod.ts";
import { until } from "../../../harness/wait.ts";
import { integrationTest } from "../../../harness/tiers.ts";
import { TraceContexts } from "../../../../src/server/proto/generated/etcd.ts";

const PARENT = { trace: "0af7651916cd43dd8448eb211c80319c", span: "b7ad6b7169203331" };
const HEADERS = { traceparent: `00-${PARENT.trace}-${PARENT.span}-01` };

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();

/**
 * Returns the finished spans of the client's trace with their parents, sorted. Waits for `count`
 * spans, because a follower may respond before the leader has ended its span.
 */
async function spansOfClient(count: number): Promise<string[]> {
  const ofClient = () =>
    exporter.getFinishedSpans().filter((span) => span.spanContext().traceId === PARENT.trace);
  await until(`${count} spans`, () => ofClient().length >= count);
  const spans = ofClient();
  exporter.reset();
  const names = new Map(spans.map((span) => [span.spanContext().spanId, span.name]));
  names.set(PARENT.span, "the client");
  return spans
    .map(({ name, parentSpanContext }) => `${name} of ${names.get(parentSpanContext!.spanId)}`)
    .sort();
}

async function assertSpans(expected: readonly string[]): Promise<void> {
  assert.deepEqual(await spansOfClient(expected.length), expected);
}

integrationTest("a client's trace continues through the called member to the leader", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-tracing-"));
  const ports = await reservePorts(6);
  const addressOf = (at: number) => `127.0.0.1:${ports[at]}`;
  const members = [1, 2, 3].map((nodeId) => ({
    nodeId,
    address: addressOf(2 * nodeId - 2),
    clientAddress: addressOf(2 * nodeId - 1),
  }));
  const servers = await Promise.all(members.map(({ nodeId }) =>
    serve({
      nodeId,
      clusterId: "traced",
      data: join(directory, `${nodeId}`),
      members,
      requestBytesMax: 1.5 * 1024 * 1024,
      tickMs: 20,
      electionTick: 50,
      heartbeatTick: 1,
    })
  ));
  const call = async (
    nodeId: number,
    path: string,
    body: object,
    headers: HeadersInit = HEADERS,
  ) => {
    const response = await fetch(`http://127.0.0.1:${ports[2 * nodeId - 1]}/v3/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text);
  };
  /** Runs `action`, and retries it if it failed while the term changed, as on a busy machine. */
  const inOneTerm = async (nodeId: number, action: (isLeader: boolean) => Promise<void>) => {
    for (;;) {
      const { header, leader, raftTerm } = await call(nodeId, "maintenance/status", {});
      try {
        return await action(header.member_id === leader);
      } catch (error) {
        if ((await call(nodeId, "maintenance/status", {})).raftTerm === raftTerm) throw error;
      }
    }
  };
  try {
    // The grant is outside the trace, because the leader may end its span after the response.
    await inOneTerm(1, () => call(1, "lease/grant", { ID: "7", TTL: "600" }, {}));
    for (const { nodeId } of members) {
      await inOneTerm(nodeId, async (isLeader) => {
        const atLeader = (span: string) => isLeader ? [] : [span];
        exporter.reset();
        await call(nodeId, "kv/put", { key: "YQ==" });
        await assertSpans([
          "etcdserverpb.KV/Put of the client",
          "raft apply of etcdserverpb.KV/Put",
          "raft commit of etcdserverpb.KV/Put",
          ...atLeader("raft propose of raft commit"),
        ]);
        await call(nodeId, "kv/range", { key: "YQ==" });
        await assertSpans([
          "etcdserverpb.KV/Range of the client",
          "raft read of etcdserverpb.KV/Range",
          ...atLeader("raft read-index of raft read"),
        ]);
        await call(nodeId, "lease/keepalive", { ID: "7" });
        // A forwarded renewal carries no trace context.
        if (isLeader) await assertSpans(["raft read of the client"]);
      });
    }
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
    rmSync(directory, { recursive: true, force: true });
  }
});

integrationTest(
  "a corrupt trace context is ignored, and its Raft message is still processed",
  async () => {
    const network = new MemoryNetwork();
    let corrupt = (context: Uint8Array | undefined) => context;
    const corrupted = (message: Message): Message => {
      const { type, entries, context } = message;
      if (type === "propose") return createMessage({ ...message, context: corrupt(context) });
      if (type !== "read-index") return message;
      const entry = createEntry({ ...entries[0], context: corrupt(entries[0]!.context) });
      return createMessage({ ...message, entries: [entry] });
    };
    const tracing = new Tracing(api);
    const nodes = await Promise.all([1, 2].map((nodeId) => {
      const transport = network.transport(nodeId);
      const send = transport.send.bind(transport);
      transport.send = (to, batch) =>
        send(to, batch.map((item) => ({ ...item, message: corrupted(item.message) })));
      return Node.open({
        id: nodeId,
        storage: new MemoryNodeStorage({ cluster: "corrupt", id: nodeId }),
        transport: tracing.transport(transport),
        observer: tracing.observer,
        regions: [{
          machine: { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} },
          members: [1, 2].map((peerId) => ({ peerId, address: "memory:1" })),
        }],
      });
    }));
    try {
      await nodes[0]!.read();
      const follower = tracing.node(nodes.find((node) => node.status().role === "follower")!);
      const client = api.propagation.extract(api.ROOT_CONTEXT, HEADERS);
      const namesWith = async (bytes: Uint8Array | undefined, count: number) => {
        corrupt = (original) => bytes ?? original;
        await api.context.with(client, async () => {
          await follower.propose(Uint8Array.of(1));
          await follower.read();
        });
        return (await spansOfClient(count)).map((span) => span.split(" of ")[0]);
      };
      const own = ["raft apply", "raft commit"];
      const traced = [...own, "raft propose", "raft read", "raft read-index"];
      assert.deepEqual(await namesWith(undefined, traced.length), traced);
      const encode = (entry: number, value: string) =>
        TraceContexts.encode({ contexts: [{ entry, headers: [{ name: "traceparent", value }] }] });
      for (
        const context of [
          Buffer.from([0xff, 0]),
          encode(0, HEADERS.traceparent).subarray(0, 25),
          Buffer.from("7"),
          TraceContexts.encode({ contexts: [{}] }),
          encode(9, HEADERS.traceparent),
          encode(0, ""),
          encode(0, "00-0-0-01"),
        ]
      ) {
        const untraced = [...own, "raft read"];
        assert.deepEqual(await namesWith(context, untraced.length), untraced, context.join());
      }
    } finally {
      await Promise.all(nodes.map((node) => node.stop()));
    }
  },
);
