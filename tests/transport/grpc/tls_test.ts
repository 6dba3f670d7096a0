import { test } from "node:test";
import assert from "node:assert/strict";
import * as grpc from "@grpc/grpc-js";
import { Buffer } from "node:buffer";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { ConnectionSlots } from "../../../src/transport/grpc/connections.ts";
import { createMessage } from "../../../src/raft/mod.ts";
import type { CertificateAuthority, KeyPair } from "../../../src/server/pki/ca.ts";
import type { Certificates, CertificateSource } from "../../../src/transport/tls/mod.ts";
import { nodeCertificateName } from "../../../src/transport/grpc/mod.ts";
import { createTestCa, issue, trusting, yesterday } from "../tls/support.ts";
import { type Started, withTransports } from "./support.ts";
import { heartbeat, Lines } from "../support.ts";
import { until } from "../../harness/wait.ts";

/** Issues a node certificate for the cluster "test". */
function nodeCertificate(
  authority: CertificateAuthority,
  nodeId: number,
  dates: Partial<ReturnType<typeof yesterday>> = {},
): Promise<KeyPair> {
  return issue(authority, [nodeCertificateName("test", nodeId)], dates);
}

/** Returns transport options with a new certificate for the node. */
async function secured(authority: CertificateAuthority, nodeId: number) {
  return { tls: { certificates: trusting(authority, await nodeCertificate(authority, nodeId)) } };
}

/** Sends a message and waits for its delivery. */
async function delivers(sender: Started, receiver: Started, toNode: number): Promise<void> {
  const before = receiver.recorder.items.length;
  sender.transport.addNode(toNode, receiver.transport.address());
  sender.transport.send(toNode, [heartbeat(1)]);
  await until("the message", () => receiver.recorder.items.length > before);
}

/** Sends a message and waits until the receiver is reported unreachable. */
async function fails(sender: Started, receiver: Started, toNode: number): Promise<void> {
  const before = sender.recorder.unreachableNodes.length;
  const received = receiver.recorder.items.length;
  sender.transport.addNode(toNode, receiver.transport.address());
  sender.transport.send(toNode, [heartbeat(1)]);
  await until("the failure", () => sender.recorder.unreachableNodes.length > before);
  assert.equal(receiver.recorder.items.length, received);
}

test("nodes with valid certificates from the same CA exchange messages", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const a = await start(1, await secured(authority, 1));
    const b = await start(2, await secured(authority, 2));
    await delivers(a, b, 2);
    await delivers(b, a, 1);
  }));

test("discovery is refused where certificates must carry node names", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const certificates = trusting(authority, await issue(authority, ["localhost"]));
    const names = [nodeCertificateName("test", 2), "localhost"];
    const both = trusting(authority, await issue(authority, names));
    const outsider = await start(1, {
      tls: { certificates, trust: "etcd", skipAddressCheck: true },
    });
    for (const trust of ["etcd", "flaredb"] as const) {
      const { transport, recorder } = await start(2, {
        tls: { certificates: both, trust, skipAddressCheck: true },
      });
      Object.assign(recorder, { describe: () => Promise.resolve(Uint8Array.of(7)) });
      const address = transport.address().replace("127.0.0.1", "localhost");
      const response = outsider.transport.discover(address, new Uint8Array(), 60_000);
      if (trust === "etcd") assert.deepEqual([...await response], [7]);
      else {
        await assert.rejects(response);
        assert.ok(transport.counters().rejectedCertificate > 0);
      }
    }
  }));

test("with TLS, a silent connection times out while a peer's connection stays open", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const a = await start(1, await secured(authority, 1));
    const b = await start(2, { ...await secured(authority, 2), connectTimeoutMs: 300 });
    // On a busy machine the first attempt may time out too, which drops its message.
    a.transport.addNode(2, b.transport.address());
    a.transport.send(2, [heartbeat(1)]);
    await until("the connection", () => a.transport.counters().connectionsOpened > 0);
    await delivers(a, b, 2);
    const silent = connect(Number(b.transport.address().split(":")[1]), "127.0.0.1").resume();
    let closed = false;
    silent.on("error", () => {}).on("close", () => closed = true);
    await until("the idle connection to close", () => closed);
    await delivers(a, b, 2);
    assert.equal(a.transport.counters().connectionsLost, 0);
  }));

test("a TLS connection is tracked by its TLS socket, and the peer reconnects after a close", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const a = await start(1, await secured(authority, 1));
    const b = await start(2, await secured(authority, 2));
    const { replaceSocket } = ConnectionSlots.prototype;
    const tracked: { slots: ConnectionSlots; encrypted: boolean }[] = [];
    ConnectionSlots.prototype.replaceSocket = function (socket) {
      tracked.push({ slots: this, encrypted: "encrypted" in socket && socket.encrypted === true });
      replaceSocket.call(this, socket);
    };
    try {
      await delivers(a, b, 2);
    } finally {
      ConnectionSlots.prototype.replaceSocket = replaceSocket;
    }
    assert.deepEqual(tracked.map(({ encrypted }) => encrypted), [true]);
    tracked[0].slots.close();
    await until("another connection", () => a.transport.counters().connectionsOpened === 2);
    await delivers(a, b, 2);
  }));

test("missing, untrusted and expired certificates are rejected in both directions", () =>
  withTransports(async (start) => {
    const ours = await createTestCa();
    const theirs = await createTestCa();
    const a = await start(1, await secured(ours, 1));
    const expired = await nodeCertificate(ours, 2, yesterday());
    const wrong = [
      await start(2, { tls: { certificates: trusting(ours, expired) } }),
      await start(2, await secured(theirs, 2)),
      await start(2, {
        tls: {
          certificates: { ...await nodeCertificate(theirs, 2), ca: ours.keyPair.certificate },
        },
      }),
      await start(2),
    ];
    for (const node of wrong) {
      await fails(node, a, 1);
      await fails(a, node, 2);
      a.transport.removeNode(2);
      assert.equal(node.transport.counters().connectionsAccepted, 0);
    }
    assert.equal(a.transport.counters().connectionsAccepted, 0);
    const b = await start(2, await secured(ours, 2));
    await delivers(a, b, 2);
    await delivers(b, a, 1);
  }));

test("a TLS client without a certificate is rejected", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const logger = new Lines();
    const a = await start(1, { ...await secured(authority, 1), logger });
    const ca = Buffer.from(authority.keyPair.certificate);
    const pass = (bytes: Buffer): Buffer => bytes;
    const client = new grpc.Client(a.transport.address(), grpc.credentials.createSsl(ca), {
      "grpc.ssl_target_name_override": nodeCertificateName("test", 1),
      "grpc.use_local_subchannel_pool": 1,
    });
    const call = client.makeBidiStreamRequest("/flaredb.raft.v1.RaftService/Deliver", pass, pass);
    const error = await new Promise<grpc.ServiceError>((resolve) => call.on("error", resolve));
    assert.equal(error.code, grpc.status.UNAVAILABLE);
    client.close();
    await until("the handshake is rejected", () => a.transport.counters().rejectedHandshake > 0);
    assert.match(logger.warnings.join("\n"), /the TLS handshake failed/);
    assert.equal(a.transport.counters().framesReceived, 0);
  }));

test("no messages are sent to a peer that presents another node's certificate", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const logger = new Lines();
    const a = await start(1, { ...await secured(authority, 1), logger });
    const impostor = await start(3, await secured(authority, 3));
    await fails(a, impostor, 2);
    assert.equal(impostor.transport.counters().framesReceived, 0);
    assert.match(logger.warnings.join("\n"), /must carry the name node-2\.test\.flaredb/);
    const b = await start(2, await secured(authority, 2));
    await delivers(a, b, 2);
  }));

test("an inbound stream with another node's certificate is rejected", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const logger = new Lines();
    const a = await start(1, { ...await secured(authority, 1), logger });
    const certificates = trusting(authority, await nodeCertificate(authority, 3));
    // Let the impostor pass its own startup check with node 3's certificate.
    const peerName = (nodeId: number) => nodeCertificateName("test", nodeId === 2 ? 3 : nodeId);
    const impostor = await start(2, { tls: { certificates, peerName } });
    await fails(impostor, a, 1);
    const rejected = a.transport.counters().rejectedCertificate;
    assert.ok(rejected > 0);
    const transfer = impostor.transport.sendSnapshot(1, {
      regionId: 1,
      message: createMessage({ type: "snapshot", to: 1, from: 2, term: 1 }),
      chunks: ReadableStream.from([Uint8Array.of(1)]),
    });
    assert.equal((await transfer.done).ok, false);
    assert.ok(a.transport.counters().rejectedCertificate > rejected);
    assert.equal(a.transport.counters().connectionsAccepted, 0);
    assert.match(
      logger.warnings.join("\n"),
      /node 2 must carry the name node-2\.test\.flaredb: it has DNS:node-3\.test\.flaredb/,
    );
    const b = await start(2, await secured(authority, 2));
    await delivers(b, a, 1);
  }));

test("a rejection does not reveal the cluster name to a node of another cluster", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const a = await start(1, await secured(authority, 1));
    const logger = new Lines();
    const own = await issue(authority, [nodeCertificateName("bakery", 2)]);
    const peerName = (nodeId: number) =>
      nodeCertificateName(nodeId === 1 ? "test" : "bakery", nodeId);
    const tls = { certificates: trusting(authority, own), peerName };
    // A second attempt would be counted too.
    const oneAttempt = { backoffMs: 1_000_000, backoffMsMax: 1_000_000 };
    const foreign = await start(2, { cluster: "bakery", tls, logger, ...oneAttempt });
    await fails(foreign, a, 1);
    assert.match(
      logger.warnings.join("\n"),
      /the certificate is not valid for node 2 of this cluster/,
    );
    assert.doesNotMatch(logger.warnings.join("\n"), /test/);
    assert.equal(a.transport.counters().rejectedCertificate, 1);
  }));

test("a node's own certificate must carry its name", async () => {
  const authority = await createTestCa();
  const pair = await nodeCertificate(authority, 3);
  await withTransports(async (start) => {
    const wrongName = start(1, { tls: { certificates: trusting(authority, pair) } });
    await assert.rejects(wrongName, { code: "CERTIFICATE", message: /node-1\.test\.flaredb/ });
    const withoutCa = start(3, { tls: { certificates: pair } });
    await assert.rejects(withoutCa, { code: "CERTIFICATE", message: /CA certificate/ });
    const badName = start(3, {
      tls: { certificates: trusting(authority, pair) },
      cluster: "no name",
    });
    await assert.rejects(badName, { code: "INVALID_CONFIG" });
  });
});

/** A certificate source that tests can rotate. */
class ChangingSource implements CertificateSource {
  #certificates: Certificates;
  readonly #listeners = new Set<() => void>();

  constructor(certificates: Certificates) {
    this.#certificates = certificates;
  }

  current(): Certificates {
    return this.#certificates;
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  change(certificates: Certificates): void {
    this.#certificates = certificates;
    for (const listener of this.#listeners) listener();
  }

  get subscribers(): number {
    return this.#listeners.size;
  }
}

test("rotated certificates apply to new connections without closing existing connections", async () => {
  const older = await createTestCa("older");
  const newer = await createTestCa("newer");
  const sourceOf = async (nodeId: number) =>
    new ChangingSource(trusting(older, await nodeCertificate(older, nodeId)));
  const sources = [await sourceOf(1), await sourceOf(2)];
  await withTransports(async (start) => {
    const a = await start(1, { tls: { certificates: sources[0]! } });
    const b = await start(2, { tls: { certificates: sources[1]! } });
    await delivers(a, b, 2);
    await delivers(b, a, 1);
    for (const [index, source] of sources.entries()) {
      source.change(trusting(newer, await nodeCertificate(newer, index + 1)));
    }
    await delivers(a, b, 2);
    await delivers(b, a, 1);
    assert.equal(a.transport.counters().connectionsLost, 0);
    const late = await start(3, await secured(older, 3));
    await fails(late, a, 1);
    await fails(a, late, 3);
    a.transport.removeNode(3);
    const c = await start(3, await secured(newer, 3));
    await delivers(c, a, 1);
    await delivers(a, c, 3);
  });
  assert.deepEqual(sources.map((source) => source.subscribers), [0, 0]);
});

test("nodes that trust both CAs can communicate during a CA rotation", () =>
  withTransports(async (start) => {
    const older = await createTestCa("older");
    const newer = await createTestCa("newer");
    const ca = older.keyPair.certificate + newer.keyPair.certificate;
    const both = async (authority: CertificateAuthority, nodeId: number) => ({
      tls: { certificates: { ca, ...await nodeCertificate(authority, nodeId) } },
    });
    const a = await start(1, await both(older, 1));
    const b = await start(2, await both(newer, 2));
    await delivers(a, b, 2);
    await delivers(b, a, 1);
  }));

test("a connection with a client certificate is closed before it sends anything", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const { transport } = await start(1, {
      ...await secured(authority, 1),
      connectTimeoutMs: 60_000,
    });
    const { certificate, privateKey } = await issue(authority, ["client-ann.test.flaredb"]);
    const socket = connectTls({
      host: "127.0.0.1",
      port: Number(transport.address().split(":")[1]),
      cert: certificate,
      key: privateKey,
      ALPNProtocols: ["h2"],
      rejectUnauthorized: false,
    }).on("error", () => {}).resume();
    try {
      await until("the rejection", () => transport.counters().rejectedCertificate === 1);
    } finally {
      socket.destroy();
    }
  }));

test("a stream is closed once its node ID is assigned to a member with another name", () =>
  withTransports(async (start) => {
    const authority = await createTestCa();
    const named = async (name: string, members: () => { nodeId: number; name: string }[]) => {
      const pair = await issue(authority, [nodeCertificateName("shop", name)]);
      const names = { cluster: "shop", members };
      return { tls: { certificates: trusting(authority, pair), names } };
    };
    const members = [{ nodeId: 1, name: "a" }, { nodeId: 2, name: "b" }];
    const a = await start(1, await named("a", () => members));
    const b = await start(3, await named("b", () => []));
    await delivers(b, a, 1);
    members.push({ nodeId: 3, name: "c" });
    await fails(b, a, 1);
  }));
