/** Tests for `open`: option validation and addressing. */

import assert from "node:assert/strict";
import { cp, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CertificateFiles, json, type LogCommand, open } from "../../../mod.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { SECOND_PROCESS } from "../../../src/transport/processes.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { until } from "../../harness/wait.ts";
import { ForeignCa } from "../../transport/tls/foreign_pki.ts";
import { Lines } from "../../transport/support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { integrationTest } from "../../harness/tiers.ts";

const LONG = { timeoutMs: 60_000 };

integrationTest(
  "open() and addLearner() reject non-loopback members without TLS or insecure",
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "flaredb-open-"));
    const [port] = await reservePorts(1);
    const texts: string[] = [];
    const options = {
      id: 1,
      cluster: "texts",
      data: join(directory, "1"),
      commands: json<string>(),
      machine: {
        apply: (text: string) => texts.push(text),
        snapshot: () => new TextEncoder().encode(JSON.stringify(texts)),
        restore: (state: Uint8Array) => texts.push(...JSON.parse(new TextDecoder().decode(state))),
      },
    };
    try {
      const remote = { 1: `127.0.0.1:${port}`, 2: "10.1.2.3:7002" };
      const rejected = {
        code: "INVALID_CONFIG",
        message: /must be a loopback address.*10\.1\.2\.3/,
      };
      await assert.rejects(open({ ...options, members: remote }), rejected);
      await assert.rejects(open({ ...options, members: { 2: "127.0.0.1:7002" } }), {
        message: /address is required because node 1 is not an initial member/,
      });
      const node = await open({ ...options, members: { 1: `127.0.0.1:${port}` } });
      try {
        assert.equal((await node.propose("first", { timeoutMs: 60_000 })).result, 1);
        await assert.rejects(node.addLearner({ peerId: 2, address: "10.1.2.3:7002" }), rejected);
      } finally {
        await node.stop();
      }
    } finally {
      await rm(directory, { recursive: true });
    }
  },
);

integrationTest(
  "a failed open() closes the state machine, so that it can be created again",
  async () => {
    const data = await mkdtemp(join(tmpdir(), "flaredb-open-"));
    const [port] = await reservePorts(1);
    const start = (changes: { id?: number; cluster?: string }) =>
      open({
        id: 1,
        cluster: "a",
        data,
        members: { 1: `127.0.0.1:${port}` },
        machine: new SqliteMachine({ path: join(data, "app.db") }),
        ...changes,
      });
    try {
      await assert.rejects(start({ id: 2 }), /address is required/);
      await (await start({})).stop();
      await assert.rejects(start({ cluster: "other" }), /other/);
      await (await start({})).stop();
    } finally {
      await rm(data, { recursive: true });
    }
  },
);

integrationTest(
  "a member rejoins at a new address that only its own options specify",
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ start, peer }) => {
      const own = (id: number) => ({
        machine: { apply: () => id, snapshot: () => new Uint8Array(), restore: () => {} },
      });
      const [first] = await Promise.all([1, 2, 3].map((id) => start(id, own(id))));
      await first.propose(Uint8Array.of(1), LONG);
      await first.stop();
      const moved = await start(1, { ...own(1), address: peer(4) });
      assert.equal((await moved.propose(Uint8Array.of(2), LONG)).result, 1);
    }),
);

integrationTest(
  "a copy of a member's data is rejected beside the original, whose address stays",
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async (cluster) => {
      const { directory, peer } = cluster;
      const logger = new Lines();
      const start = (id: number, changes = {}) =>
        cluster.start(id, { tickMs: 100, admin: undefined, ...changes });
      const nodes = await Promise.all([1, 2, 3].map((id) => start(id)));
      await nodes[0].propose(Uint8Array.of(1), LONG);
      await nodes[0].stop();
      const data = join(directory, "copy");
      await cp(join(directory, "1"), data, { recursive: true });
      nodes[0] = await start(1);
      await nodes[0].propose(Uint8Array.of(2), LONG);
      nodes.push(await start(1, { data, address: peer(4), logger }));
      const rejections = () => logger.warnings.filter((line) => line.includes(SECOND_PROCESS));
      await until("both members to reject the copy", () => rejections().length === 2);
      // Long enough for the copy to announce its address.
      await assert.rejects(nodes[3].propose(Uint8Array.of(3), { timeoutMs: 1_000 }), {
        mayHaveTakenEffect: false,
      });
      await nodes[0].propose(Uint8Array.of(4), LONG);
      for (const node of nodes.slice(1, 3)) assert.equal(node.members()[0].address, peer(1));
    }),
);

test("open() rejects invalid options by name before creating anything", async () => {
  const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore: () => {} };
  const options = { id: 1, cluster: "a", data: "", members: { 1: "127.0.0.1:1" }, machine };
  const rejected = (message: RegExp) => ({ code: "INVALID_CONFIG", message });
  // An unparsed command-line argument.
  const id = "1" as unknown as number;
  await assert.rejects(open({ ...options, id }), rejected(/^id must be an integer >= 1/));
  // A command this large could cost the leader its leadership.
  const limits = { commandBytesMax: 2 ** 24 + 1 };
  await assert.rejects(open({ ...options, limits }), rejected(/^limits\.commandBytesMax must be/));
});

integrationTest("the listen address may differ from the advertised address", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-open-"));
  const [port] = await reservePorts(1);
  const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore: () => {} };
  // A documentation address (RFC 5737), which cannot be bound.
  const members = { 1: `192.0.2.1:${port}` };
  const options = { id: 1, cluster: "a", data: directory, members, machine };
  try {
    await assert.rejects(open({ ...options, listen: `0.0.0.0:${port}` }), {
      code: "INVALID_CONFIG",
      message: /^listen must be a loopback address/,
    });
    const node = await open({ ...options, listen: `127.0.0.1:${port}`, insecure: true });
    const { address } = node.members()[0];
    await node.propose(Uint8Array.of(1), LONG).finally(() => node.stop());
    assert.equal(address, members[1]);
  } finally {
    await rm(directory, { recursive: true });
  }
});

integrationTest("an in-memory state machine may have a `lastApplied` property", async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-open-"));
  const [port] = await reservePorts(1);
  const machine = {
    lastApplied: 0,
    apply: (_: Uint8Array, { index }: LogCommand) => machine.lastApplied = index,
    snapshot: () => new Uint8Array(),
    restore: () => {},
  };
  try {
    const members = { 1: `127.0.0.1:${port}` };
    const node = await open({ id: 1, cluster: "a", data: directory, members, machine });
    const { index, result } = await node.propose(Uint8Array.of(1), LONG).finally(() => node.stop());
    assert.equal(result, index);
  } finally {
    await rm(directory, { recursive: true });
  }
});

integrationTest(
  "open() follows a revocation list, and both sides report why bootstrap waits",
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async ({ start, directory }) => {
      const ca = new ForeignCa("cfssl");
      const [own, other] = [1, 2].map((id) => ca.issue({ hosts: [`node-${id}.shop.flaredb`] }));
      const write = (name: string, content: string | Uint8Array) =>
        writeFile(join(directory, name), content).then(() => join(directory, name));
      const certificates = new CertificateFiles({
        ca: await write("ca", own.ca),
        certificate: await write("certificate", own.certificate),
        privateKey: await write("key", own.privateKey),
        crl: await write("crl", ca.revoke([other.serialNumber])),
      });
      try {
        const nodes = [
          await start(1, { tls: { certificates }, admin: undefined }),
          await start(2, { tls: { certificates: other }, admin: undefined }),
        ];
        await until(
          "both report the revocation",
          () =>
            nodes.every((node) => node.status().waitsFor?.endsWith("its certificate is revoked")),
        );
        await write("crl", ca.revoke([]));
        await until("bootstrap", () => nodes.every((node) => node.status().waitsFor === undefined));
      } finally {
        certificates.close();
      }
    }),
);
