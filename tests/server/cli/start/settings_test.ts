/** etcd's flags, variables and configuration file. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { etcdOptions } from "../../../../src/server/cli/start/etcd_options.ts";
import { readSettings } from "../../../../src/server/cli/start/sources.ts";
import { withClient } from "../../../harness/process_cluster.ts";
import { reservePorts } from "../../../harness/reserved_ports.ts";
import { until } from "../../../harness/wait.ts";
import { withSandbox } from "../../../process/support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { integrationTest } from "../../../harness/tiers.ts";

/** Reads flags of the form `--name=value`, separated by white space. */
async function read(line: string, variables: Record<string, string> = {}) {
  const flags = [...line.matchAll(/--([^=]+)=(\S*)/g)].map(([, name, text]) =>
    [name, text] as const
  );
  const { settings, warnings } = await readSettings(flags, variables);
  return { options: etcdOptions(settings), warnings };
}

function readFile(yaml: string, line = "", variables?: Record<string, string>) {
  let result: Awaited<ReturnType<typeof read>>;
  return withDirectory(async (directory) => {
    const path = join(directory, "etcd.yml");
    writeFileSync(path, yaml);
    result = await read(`--config-file=${path} ${line}`, variables);
  }).then(() => result);
}

const KUBEADM = `
  --advertise-client-urls=https://10.0.0.2:2379 --cert-file=/pki/server.crt --client-cert-auth=true
  --data-dir=/var/lib/etcd --initial-advertise-peer-urls=https://10.0.0.2:2380
  --initial-cluster=cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380
  --initial-cluster-state=existing --key-file=/pki/server.key
  --listen-client-urls=https://127.0.0.1:2379,https://10.0.0.2:2379
  --listen-metrics-urls=http://127.0.0.1:2381 --listen-peer-urls=https://10.0.0.2:2380 --name=cp2
  --peer-cert-file=/pki/peer.crt --peer-client-cert-auth=true --peer-key-file=/pki/peer.key
  --peer-trusted-ca-file=/pki/ca.crt --snapshot-count=10000 --trusted-ca-file=/pki/ca.crt`;

test("the arguments of kubeadm's pod are accepted, for etcd 3.5 and 3.6", async () => {
  for (
    const extra of [
      "--experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s",
      "--feature-gates=InitialCorruptCheck=true --watch-progress-notify-interval=5s",
    ]
  ) {
    const { options, warnings } = await read(`${KUBEADM} ${extra}`);
    const {
      name,
      initialClusterState,
      watchProgressMs,
      compaction,
      clientListen,
      metricsListen,
      tls,
    } = options;
    assert.deepEqual([name, initialClusterState, watchProgressMs], ["cp2", "existing", 5000]);
    assert.equal(compaction?.entriesMax, 10_000);
    assert.deepEqual(clientListen, ["https://127.0.0.1:2379", "https://10.0.0.2:2379"]);
    assert.deepEqual(metricsListen, ["http://127.0.0.1:2381"]);
    assert.deepEqual([tls?.trust, tls?.clientCertificates], ["etcd", true]);
    assert.deepEqual(tls?.peer, {
      ca: resolve("/pki/ca.crt"),
      certificate: resolve("/pki/peer.crt"),
      privateKey: resolve("/pki/peer.key"),
    });
    assert.equal(warnings.length, 1);
    assert.ok(warnings[0].startsWith(`ignoring ${extra.split("=")[0]}: `), warnings[0]);
  }
});

test("0 selects the default of --snapshot-count and --auth-token-ttl, as in etcd", async () => {
  const { options } = await read("--snapshot-count=0 --auth-token-ttl=0");
  assert.equal(options.compaction?.entriesMax, undefined);
  assert.equal(options.authTokenTtlMs, undefined);
});

test("--max-request-bytes accepts up to 32 MiB", async () => {
  assert.equal((await read("--max-request-bytes=33554432")).options.requestBytesMax, 2 ** 25);
  await assert.rejects(read("--max-request-bytes=33554433"), /33554432/);
});

test("--listen-client-http-urls is accepted as a flag and in the file", async () => {
  const url = "http://127.0.0.1:2382";
  const flag = await read(`--listen-client-http-urls=${url}`);
  for (const { options, warnings } of [flag, await readFile(`listen-client-http-urls: ${url}`)]) {
    assert.deepEqual([options.clientHttpListen, warnings], [[url], []]);
  }
});

test("without settings, one member listens on loopback", async () => {
  const { options: { data, clientListen, peerListen, initialClusterState }, warnings } = await read(
    "",
  );
  assert.deepEqual(
    [data, clientListen, peerListen, initialClusterState, warnings],
    [resolve("default.etcd"), ["127.0.0.1:2379"], ["127.0.0.1:2380"], "new", []],
  );
});

test("--tls-trust selects the trust model, which defaults to etcd's", async () => {
  assert.equal((await read("")).options.tls?.trust, "etcd");
  assert.equal((await read("--tls-trust=flaredb")).options.tls?.trust, "flaredb");
});

test("etcd's units are converted, and the last of a repeated flag counts", async () => {
  const { options } = await read(
    "--heartbeat-interval=250 --election-timeout=2600 --quota-backend-bytes=0x100000 " +
      "--auto-compaction-retention=2 --data-dir=a --data-dir=b --strict-reconfig-check=False",
  );
  const { tickMs, electionTick, quotaBackendBytes, autoCompaction, data } = options;
  assert.deepEqual([tickMs, electionTick, quotaBackendBytes], [250, 10, 2 ** 20]);
  assert.deepEqual(autoCompaction, { mode: "periodic", retentionMs: 7_200_000 });
  assert.deepEqual([data, options.strictReconfigCheck], [resolve("b"), false]);
});

test("--leader-priority sets the option, within its bounds", async () => {
  assert.equal((await read("--leader-priority=7")).options.leaderPriority, 7);
  await assert.rejects(read("--leader-priority=1000001"), /leader-priority/);
});

test("the flags that errors name raise their limits", async () => {
  const { options: { ignoreValueBytesMax, backupWalBytesMax, limits } } = await read(
    "--max-ignore-value-bytes=1 --max-backup-wal-bytes=2 --max-connections=3 --max-calls=4",
  );
  assert.deepEqual(
    [ignoreValueBytesMax, backupWalBytesMax, limits],
    [1, 2, { connectionsMax: 3, streamsMax: 4 }],
  );
});

test("variables set what flags do not; empty ones set nothing, and unknown ones warn", async () => {
  const { options, warnings } = await read("--max-txn-ops=5", {
    ETCD_NAME: "n",
    ETCD_DATA_DIR: "",
    ETCD_INITIAL_CLUSTER_STATE: "existing",
    FLAREDB_MAX_CALLS: "7",
    ETCD_ID: "3",
    ETCD_VERSION: "v3.5.0",
  });
  assert.deepEqual([options.data, options.initialClusterState, options.limits?.streamsMax], [
    resolve("n.etcd"),
    "existing",
    7,
  ]);
  assert.deepEqual(warnings, ["ignoring ETCD_ID: unknown variable"]);
  await assert.rejects(read("--data-dir=a", { ETCD_DATA_DIR: "a" }), {
    message: /ETCD_DATA_DIR conflicts with --data-dir/,
  });
});

test("a configuration file replaces etcd's flags and variables", async () => {
  const { options, warnings } = await readFile(
    `name: 007
wal-dir:
force-new-cluster: no
proxy: 'off'
listen-client-urls: https://10.0.0.1:1,https://10.0.0.1:2
watch-progress-notify-interval: 5000000000
corrupt-check-time: 1h
auto-compaction-retention: "1"
log-outputs: [stderr]
client-transport-security:
  cert-file: /c
  key-file: /k
  client-cert-auth: true
  trusted-ca-file: /a
  allowed-hostname: [x, y]
typo: 1
peer-transport-security:
  auto-tls: true
`,
    "--name=other --max-calls=7",
    { ETCD_NAME: "third", ETCD_MAX_TXN_OPS: "5" },
  );
  const { name, watchProgressMs, corruptCheckMs, txnOperationsMax, limits, tls } = options;
  assert.deepEqual([name, txnOperationsMax, limits?.streamsMax], ["007", 128, 7]);
  assert.deepEqual([watchProgressMs, corruptCheckMs], [5000, 3_600_000]);
  assert.deepEqual([tls?.clientCertificates, tls?.peerAuto], [true, true]);
  assert.deepEqual([tls?.clientNames, tls?.client?.ca], [["x", "y"], resolve("/a")]);
  assert.equal(warnings.length, 2);
  assert.match(warnings[0], /^ignoring ETCD_NAME, ETCD_MAX_TXN_OPS, --name: /);
  assert.match(warnings[1], /^ignoring typo in .*: unknown key/);
});

test("the file's restrictions apply through merge keys and in any letter case", async () => {
  const { options: { tls }, warnings } = await readFile(`
peer-transport-security: &tls
  cert-file: /c
  key-file: /k
  trusted-ca-file: /a
client-transport-security:
  <<: *tls
  cert-file: /own
  allowed-CN: [app]
`);
  assert.deepEqual(warnings, []);
  assert.deepEqual(
    [tls?.client?.ca, tls?.client?.certificate, tls?.clientCommonNames],
    [resolve("/a"), resolve("/own"), ["app"]],
  );
});

test("a list may be closed in the column of its key, as in etcd's sample file", async () => {
  const { options } = await readFile(`
host-whitelist: [
  a,
  b
]
peer-transport-security:
  cert-file: /c
  key-file: /k
  trusted-ca-file: /a
  allowed-cn: [
    c
  ]
`);
  assert.deepEqual([options.tls?.hostNames, options.tls?.peerCommonNames], [["a", "b"], ["c"]]);
});

test("a malformed configuration file is rejected with its name", async () => {
  const cases: [string, RegExp][] = [
    ["a: [1", /cannot read .*etcd\.yml: /],
    ["name: a\nname: b", /duplicated/],
    ["- a", /one mapping/],
    ["name: a\n---\nname: b", /one mapping/],
    ["name: {a: b}", /name in .* must be a value/],
    ["max-txn-ops: many", /max-txn-ops in .*etcd\.yml must be an integer/],
    ["unsafe-no-fsync: true", /unsafe-no-fsync in .* is not supported/],
  ];
  for (const [yaml, message] of cases) await assert.rejects(readFile(yaml), { message });
});

test("invalid, conflicting and unsafe flags are usage errors", async () => {
  const cases: [string, RegExp][] = [
    ["--wal-dir /w", /--wal-dir is not supported/],
    ["-unsafe-no-fsync", /--unsafe-no-fsync is not supported/],
    ["--force-new-cluster=true", /flaredb recover/],
    ["--enable-grpc-gateway=false", /not supported/],
    ["--discovery-srv example.com", /--initial-cluster/],
    ["--no-such-flag", /unknown option/],
    ["--client-cert-auth=maybe", /must be true or false/],
    ["--heartbeat-interval 500", /at least 5 times/],
    ["--election-timeout 1s", /must be an integer/],
    ["--corrupt-check-time 5", /must be a duration/],
    ["--listen-client-urls 10.0.0.1:1", /requires TLS/],
    ["--listen-client-urls https://10.0.0.1:1", /no certificate/],
    ["--peer-cert-allowed-cn a", /requires --peer-trusted-ca-file/],
  ];
  for (const [line, message] of cases) {
    const terminal = new FakeTerminal();
    assert.equal(await runCommandLine(["start", ...line.split(" ")], terminal), 2, line);
    assert.match(terminal.errors, message);
  }
});

test("start --version includes the line that etcd's tools parse", async () => {
  const terminal = new FakeTerminal();
  assert.equal(await runCommandLine(["start", "--version"], terminal), 0);
  assert.match(terminal.output, /^etcd Version: 3\.\d+\.\d+$/m);
});

integrationTest(
  "a server started with etcd's syntax reports readiness and lists its name",
  () =>
    withSandbox(async (sandbox) => {
      const [client, peer] = (await reservePorts(2)).map((port) => `http://127.0.0.1:${port}`);
      const node = sandbox.flaredb([
        ...[
          "start",
          "-name",
          "first",
          "--name=infra",
          "-data-dir",
          join(sandbox.directory, "data"),
        ],
        ...["--listen-client-urls", client, "--advertise-client-urls=http://example.com:1"],
        ...["--listen-peer-urls", peer, "--max-wals", "1", "--max-wals=2", "--pre-vote"],
      ]);
      await until("the ready line", () => {
        if (!node.isRunning) throw new Error(node.transcript());
        return node.standardError.includes("ready to serve client requests");
      });
      assert.equal(node.standardError.match(/ignoring/g)?.length, 1, node.transcript());
      const { members: [member] } = await withClient([client], (etcd) => etcd.memberList());
      assert.deepEqual(
        [member.name, member.peerUrls, member.clientUrls],
        ["infra", [peer], ["http://example.com:1"]],
      );
      node.kill("SIGTERM");
      assert.equal(await node.exitCode(), 0, node.transcript());
    }),
);

test("an unknown key in a transport security section is an error", async () => {
  for (const section of ["client", "peer"]) {
    const reading = readFile(`${section}-transport-security:\n  alowed-cn: a\n`);
    await assert.rejects(reading, /alowed-cn in .* is an unknown key/);
  }
});

test("the backup flags make one option, and need a destination and a valid key", () =>
  withDirectory(async (directory) => {
    const [path, key] = [join(directory, "key"), ["a".repeat(64), "b".repeat(64)]];
    const flags = `--backup-key-file=${path} --backup-retention=1h --backup-max-log-bytes=9`;
    writeFileSync(path, `${key.join("\n")}\n`);
    const { options } = await read(`--backup=s3://b ${flags}`);
    assert.deepEqual(options.backup, {
      url: "s3://b",
      key,
      retentionMs: 3_600_000,
      logBytesMax: 9,
    });
    await assert.rejects(read(flags), /add --backup/);
    writeFileSync(path, "");
    await assert.rejects(read(`--backup=b ${flags}`), /64 hexadecimal digits/);
  }));
