/** Tests peer and client authentication and certificate reloading, with real processes over TLS. */
import assert from "node:assert/strict";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runCommandLine } from "../../src/server/cli/command_line.ts";
import { selfCommand } from "../../src/server/cli/common/self_command.ts";
import { CertificateAuthority } from "../../src/server/pki/ca.ts";
import { GrpcTransport, type GrpcTransportOptions } from "../../src/transport/grpc/mod.ts";
import { FakeTerminal } from "../server/cli/fake_terminal.ts";
import { createTestCa, issue, trusting, yesterday } from "../transport/tls/support.ts";
import { heartbeat, Recorder } from "../transport/support.ts";
import { fullTest } from "../harness/tiers.ts";
import { hasProgram, type Outcome, type Sandbox, withSandbox } from "./support.ts";
import { until } from "../harness/wait.ts";
import {
  allocateMembers,
  clusterIdOf,
  FAST_TIMING,
  flaredbArguments,
  ProcessCluster,
} from "../harness/process_cluster.ts";

const CLUSTER = "shop";

/** Runs a CLI command in-process, which is faster than spawning it. */
async function run(...args: string[]): Promise<Outcome> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, stdout: terminal.output, stderr: terminal.errors };
}

/** Runs a command that must succeed. */
async function succeed(...args: string[]): Promise<void> {
  const { code, stderr } = await run(...args);
  assert.equal(code, 0, `${args.join(" ")}: ${stderr}`);
}

/** Returns the path of a file in the sandbox's certificate directory. */
function certificateFile(sandbox: Sandbox, name: string): string {
  return join(sandbox.directory, "certs", name);
}

/** Issues certificates and starts a cluster with mutual TLS and minimal Deno permissions. */
async function startCluster(sandbox: Sandbox, count: number): Promise<ProcessCluster> {
  const members = await allocateMembers(sandbox.directory, count);
  const dir = ["--dir", join(sandbox.directory, "certs")];
  await succeed("cert", "ca", ...dir);
  await succeed("cert", "client", "--cluster", CLUSTER, ...dir);
  for (const { id } of members) {
    await succeed("cert", "node", "--name", `${id}`, "--cluster", CLUSTER, ...dir);
  }
  return new ProcessCluster(members, (member) => {
    const { id, client, data } = member;
    const [own, key, ca] = [`node-${id}.pem`, `node-${id}.key`, "ca.pem"]
      .map((name) => certificateFile(sandbox, name));
    const args = [
      ...flaredbArguments(member, members, "https"),
      ...FAST_TIMING,
      "--tls-trust=flaredb",
    ];
    args.push("--peer-trusted-ca-file", ca, "--peer-cert-file", own, "--peer-key-file", key);
    args.push("--trusted-ca-file", ca, "--cert-file", own, "--key-file", key, "--client-cert-auth");
    const [program, programArguments] = selfCommand(args, {
      net: [...members.map(({ peer }) => peer), client],
      directories: [data],
      files: [own, key, ca],
    });
    return sandbox.spawn(program, programArguments);
  });
}

/** Returns the TLS flags of a trusted client. */
function clientFlags(sandbox: Sandbox): string[] {
  const file = (name: string) => certificateFile(sandbox, name);
  return ["--cacert", file("ca.pem"), "--cert", file("client.pem"), "--key", file("client.key")];
}

/** Writes a key as a trusted client. */
async function put(sandbox: Sandbox, cluster: ProcessCluster, key: string): Promise<void> {
  const flags = [...clientFlags(sandbox), "--endpoints", cluster.endpoints.join()];
  const { code, stderr } = await run("put", key, "1", "--timeout-ms", "30000", ...flags);
  assert.equal(code, 0, `${stderr}\n${cluster.transcripts()}`);
}

/** Impersonates node 2 and asserts that node 1 rejects the connection. */
async function intrude(
  cluster: ProcessCluster,
  peer: string,
  options: Partial<GrpcTransportOptions>,
): Promise<void> {
  const intruder = new GrpcTransport({
    cluster: clusterIdOf([...cluster.running.values()]),
    id: 2,
    listen: "127.0.0.1:0",
    ...options,
  });
  const recorder = new Recorder();
  await intruder.start(recorder);
  try {
    intruder.addNode(1, peer);
    intruder.send(1, [heartbeat(1)]);
    await until("the connection to be rejected", () => recorder.unreachableNodes.length > 0);
    assert.equal(intruder.counters().connectionsOpened, 0);
  } finally {
    await intruder.close();
  }
  assert.ok(cluster.processes.every((node) => node.isRunning));
}

fullTest(
  "a TLS cluster rejects untrusted peers and clients and stays available",
  () =>
    withSandbox(async (sandbox) => {
      const cluster = await startCluster(sandbox, 3);
      await put(sandbox, cluster, "before");
      assert.match(
        cluster.processes[0].standardError,
        /serving clients on .* \(mutual TLS\)/,
      );
      const ours = await openCa(sandbox);
      const theirs = await createTestCa();
      const peer = cluster.running.get(1)!.peer;
      const name = `node-2.${CLUSTER}.flaredb`;
      const third = await issue(ours, [`node-3.${CLUSTER}.flaredb`]);
      const peerName = (nodeId: number) => `node-${nodeId}.${CLUSTER}.flaredb`;
      const asThird = (nodeId: number) => peerName(nodeId === 2 ? 3 : nodeId);
      const foreign = { ...await issue(theirs, [name]), ca: ours.keyPair.certificate };
      const expired = trusting(ours, await issue(ours, [name], yesterday()));
      await intrude(cluster, peer, { insecure: true });
      await intrude(cluster, peer, { tls: { certificates: foreign, peerName } });
      await intrude(cluster, peer, { tls: { certificates: expired, peerName } });
      await intrude(cluster, peer, {
        tls: { certificates: trusting(ours, third), peerName: asThird },
      });
      assert.match(cluster.processes[0].standardError, /must carry the name node-2\.shop\.flaredb/);

      const [first] = cluster.endpoints;
      const get = ["get", "before", "--endpoints"];
      const longTimeout = ["--timeout-ms", "30000"];
      const soon = ["--timeout-ms", "2000"];
      const cacert = ["--cacert", certificateFile(sandbox, "ca.pem")];
      const unknown = await run(...get, first, ...cacert, ...soon);
      assert.equal(unknown.code, 3, unknown.stderr);
      const plaintext = await run(...get, first, ...soon);
      assert.equal(plaintext.code, 3, plaintext.stderr);
      for (const client of cluster.endpoints) {
        const known = await run(...get, client, ...clientFlags(sandbox), ...longTimeout);
        assert.deepEqual([known.code, known.stdout], [0, "before\n1\n"], known.stderr);
      }
      await put(sandbox, cluster, "after");
      for (const node of cluster.processes) node.kill("SIGTERM");
      for (const node of cluster.processes) {
        assert.equal(await node.exitCode(), 0, node.transcript());
      }
    }),
);

/** Opens the cluster's CA to issue more certificates. */
function openCa(sandbox: Sandbox): Promise<CertificateAuthority> {
  return CertificateAuthority.open({
    certificate: readFileSync(certificateFile(sandbox, "ca.pem"), "utf8"),
    privateKey: readFileSync(certificateFile(sandbox, "ca.key"), "utf8"),
  });
}

fullTest(
  "a node reloads renewed certificates and keeps the old ones while a file is incomplete",
  () =>
    withSandbox(async (sandbox) => {
      const cluster = await startCluster(sandbox, 1);
      await put(sandbox, cluster, "before");
      const [node] = cluster.processes;
      const renewed = await issue(await openCa(sandbox), [
        `node-1.${CLUSTER}.flaredb`,
        "renewed",
      ], {
        ipAddresses: ["127.0.0.1"],
      });
      const port = cluster.endpoints[0].split(":")[1];
      const byName = (timeoutMs: number): Promise<Outcome> =>
        run(
          ...["get", "before", "--timeout-ms", `${timeoutMs}`, "--endpoints", `localhost:${port}`],
          ...clientFlags(sandbox),
        );
      assert.equal((await byName(30_000)).code, 0);
      const key = certificateFile(sandbox, "node-1.key");
      writeFileSync(key, renewed.privateKey.slice(0, 100));
      await until("the warning", () => node.standardError.includes("keeping the old certificates"));
      await put(sandbox, cluster, "meanwhile");
      writeFileSync(key, renewed.privateKey);
      writeFileSync(certificateFile(sandbox, "new.pem"), renewed.certificate);
      renameSync(certificateFile(sandbox, "new.pem"), certificateFile(sandbox, "node-1.pem"));
      const taken = /reloaded certificates/g;
      await until("the renewal", () => (node.standardError.match(taken) ?? []).length === 2);
      await put(sandbox, cluster, "after");
      assert.equal((await byName(2_000)).code, 3, "the old name is gone");
    }),
);

const skip = hasProgram("etcdctl") ? false : "etcdctl is not installed (Debian: etcd-client)";

fullTest(
  "etcdctl connects over TLS and is rejected without a client certificate",
  { skip },
  () =>
    withSandbox(async (sandbox) => {
      const cluster = await startCluster(sandbox, 1);
      await put(sandbox, cluster, "a");
      const etcdctl = (...args: string[]): Promise<Outcome> =>
        sandbox.runProgram("env", [
          "ETCDCTL_API=3",
          "etcdctl",
          `--endpoints=https://${cluster.endpoints[0]}`,
          `--cacert=${certificateFile(sandbox, "ca.pem")}`,
          "--command-timeout=20s",
          ...args,
        ]);
      const own = [
        `--cert=${certificateFile(sandbox, "client.pem")}`,
        `--key=${certificateFile(sandbox, "client.key")}`,
      ];
      const known = await etcdctl(...own, "get", "a");
      assert.deepEqual([known.code, known.stdout], [0, "a\n1\n"], known.stderr);
      const members = JSON.parse((await etcdctl(...own, "member", "list", "-w", "json")).stdout);
      assert.deepEqual(members.members[0].clientURLs, [`https://${cluster.endpoints[0]}`]);
      const unknown = await etcdctl("--command-timeout=3s", "get", "a");
      assert.notEqual(unknown.code, 0);
    }),
);
