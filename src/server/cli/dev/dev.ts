/**
 * `flaredb dev`: runs a local three-node cluster for development.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout } from "node:timers/promises";
import { type Command, Option } from "@commander-js/extra-typings";
import { VERSION } from "../../base/version.ts";
import { endpointsOf, runtimeName, runtimeWarning, StoredIdentity } from "../../../api/internal.ts";
import { freePorts } from "../common/addresses.ts";
import { examples, integer, type SetExitCode } from "../common/command.ts";
import { ENDPOINT_DEFAULT } from "../common/endpoints.ts";
import { CommandFailedError, EXIT_CODE, makeDataDirectory } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { LOG_LEVELS, type LogLevel } from "../common/log.ts";
import { displayedCommand } from "../common/runtime.ts";
import { type Terminal, whenAborted } from "../common/terminal.ts";
import { HOST, startControl } from "./control.ts";
import { DevNode } from "./node.ts";

const NODE_COUNT = 3;
const PORT_DEFAULT = 2379;
const ELECTION_HEARTBEATS = 10;
const LEADER_POLL_MS = 50;
const POLL_TIMEOUT_MS = 1_000;

/** Defines `flaredb dev`. */
export function defineDev(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  command
    .description(
      "Start three node processes on 127.0.0.1 and serve a dashboard that " +
        "can stop and start them. Ctrl-C stops the cluster. Nodes are not restarted " +
        "automatically; if all of them exit, the exit code is 1.",
    )
    .option("--data-dir <dir>", "persistent data directory (default: temporary, removed on exit)")
    .option(
      "--port <port>",
      "first of six consecutive ports, alternating client and peer; 0 for any free ports " +
        `(default: ${PORT_DEFAULT}, or free ports if one is in use)`,
      integer(0, 65535 - NODE_COUNT * 2),
    )
    .option(
      "--heartbeat-interval <ms>",
      `heartbeat interval; the election timeout is ${ELECTION_HEARTBEATS} times as long (default: 100)`,
      integer(1, 5_000),
    )
    .addOption(
      new Option("--log-level <level>", "node log level (default: error, or info with --json)")
        .choices(LOG_LEVELS),
    )
    .option(
      "--json",
      "log to stderr and print one line of JSON once a leader is elected: " +
        '{"nodes":[{"id","pid","client","peer","data"},…],"leader"}',
    )
    .addHelpText(
      "after",
      examples(
        "flaredb dev",
        "flaredb dev --data-dir ./data --log-level info",
        "flaredb dev --port 0 --json",
      ),
    )
    .action(async (flags) => setExitCode(await runDev(flags, terminal)));
}

interface DevFlags {
  readonly dataDir?: string;
  readonly port?: number;
  readonly heartbeatInterval?: number;
  readonly logLevel?: LogLevel;
  readonly json?: boolean;
}

async function runDev(flags: DevFlags, terminal: Terminal): Promise<number> {
  const { heartbeatInterval, json = false } = flags;
  const print = (text: string) => json ? terminal.error(text) : terminal.out(text);
  const extraArguments = ["--log-level", flags.logLevel ?? (json ? "info" : "error")];
  if (heartbeatInterval !== undefined) {
    extraArguments.push(
      `--heartbeat-interval=${heartbeatInterval}`,
      `--election-timeout=${ELECTION_HEARTBEATS * heartbeatInterval}`,
    );
  }
  const ports = await choosePorts(flags, print);
  const persistentData = flags.dataDir;
  const data = persistentData === undefined
    ? mkdtempSync(join(tmpdir(), "flaredb-dev-"))
    : resolve(persistentData);
  const nodes: DevNode[] = [];
  const control = await startControl(nodes);
  const failure = new AbortController();
  try {
    const stored = await storedPeerPorts(data);
    // A new cluster numbers its members in the order of their addresses as text.
    const peerPorts = stored ?? ports.filter((_, index) => index % 2 === 1).sort();
    const peers = peerPorts.map((port) => `${HOST}:${port}`);
    let isBootstrapped = stored !== undefined;
    const onEnd = (): void => {
      const ended = nodes.filter(({ state }) => state === "ended").length;
      if (ended === NODE_COUNT) failure.abort("All nodes exited unexpectedly.");
      else if (ended > 0 && !isBootstrapped) {
        failure.abort("A node exited, and a new cluster needs all of its nodes to start.");
      }
    };
    const directories = peers.map((_, at) => join(data, `node-${at + 1}`));
    directories.forEach(makeDataDirectory);
    print(`flaredb ${VERSION} on ${runtimeName()}: starting ${NODE_COUNT} nodes\n`);
    const warning = runtimeWarning();
    if (warning !== undefined) print(`warning: ${warning}\n`);
    const shared = { peers, extraArguments, control: control.url, onEnd };
    for (const [at, data] of directories.entries()) {
      const log = (line: string): void => print(`node ${at + 1} | ${line}\n`);
      nodes.push(
        new DevNode({ ...shared, id: at + 1, data, client: `${HOST}:${ports[2 * at]}`, log }),
      );
    }
    const finished = AbortSignal.any([terminal.signal, failure.signal]);
    const leader = await findLeader(nodes, finished);
    if (leader !== undefined) {
      isBootstrapped = true;
      if (json) terminal.out(JSON.stringify({ nodes: nodes.map(describe), leader }) + "\n");
      else terminal.out(summary(nodes, leader, data, flags));
    }
    await whenAborted(terminal.signal, failure.signal);
    if (!terminal.signal.aborted) {
      await Promise.all(nodes.map((node) => node.stop()));
      print(`${failure.signal.reason}\n`);
      return EXIT_CODE.failed;
    }
    print("Stopping the cluster.\n");
    await Promise.all(nodes.map((node) => node.stop()));
    print("All nodes stopped.\n");
    return EXIT_CODE.ok;
  } finally {
    control.close();
    if (persistentData === undefined) rmSync(data, { recursive: true, force: true });
  }
}

/** Returns the ports of all nodes, alternating client and peer. */
async function choosePorts(
  flags: DevFlags,
  print: (text: string) => void,
): Promise<number[]> {
  const count = NODE_COUNT * 2;
  const base = flags.port ?? PORT_DEFAULT;
  const ports = Array.from({ length: count }, (_, index) => base === 0 ? 0 : base + index);
  const free = await freePorts(HOST, ports);
  if (free.length === count) return free;
  const taken = ports.filter((port) => !free.includes(port));
  if (flags.port !== undefined) {
    throw new CommandFailedError(
      `address already in use: ${taken.map((port) => `${HOST}:${port}`).join(", ")}. ` +
        "Choose another --port, or 0 for any free ports",
    );
  }
  print(`Default ports in use (${taken.join(", ")}); using free ports instead.\n`);
  return choosePorts({ port: 0 }, print);
}

/** Returns the peer ports that an existing cluster was bootstrapped with, by node ID. */
async function storedPeerPorts(data: string): Promise<number[] | undefined> {
  for (let id = 1; id <= NODE_COUNT; id++) {
    const { contents } = await StoredIdentity.read({ data: join(data, `node-${id}`) });
    const records = contents?.regions[0]?.state.members.records;
    const stored = records?.filter(({ nodeId }) => nodeId <= NODE_COUNT)
      .flatMap(({ address }) => endpointsOf(address ?? [])[0]?.port ?? []);
    if (stored?.length === NODE_COUNT) return stored;
  }
}

/** Polls the nodes until one is the leader. Resolves with its ID, or undefined if `signal` aborts. */
async function findLeader(nodes: DevNode[], signal: AbortSignal): Promise<number | undefined> {
  while (!signal.aborted) {
    const leads = await Promise.all(nodes.map((node) => isLeader(node).catch(() => false)));
    if (leads.includes(true)) return leads.indexOf(true) + 1;
    await setTimeout(LEADER_POLL_MS);
  }
}

/** Reads leadership from `/metrics`, which unlike the Status RPC never requires authentication. */
async function isLeader({ options: { client } }: DevNode): Promise<boolean> {
  const signal = AbortSignal.timeout(POLL_TIMEOUT_MS);
  const response = await fetch(`http://${client}/metrics`, { signal });
  return /^etcd_server_is_leader 1$/m.test(await response.text());
}

/** Formats the startup screen: members, dashboard URL and commands to try. */
function summary(nodes: readonly DevNode[], leader: number, data: string, flags: DevFlags): string {
  const rows = nodes.map(describe).map(({ id, client, peer, pid }) => {
    return [`${id}`, id === leader ? "leader" : "follower", client, peer, `${pid}`];
  });
  const endpoint = nodes[0].options.client;
  const option = endpoint === ENDPOINT_DEFAULT ? "" : ` --endpoints ${endpoint}`;
  const dataHint = flags.dataDir === undefined ? " (temporary; use --data-dir DIR to keep it)" : "";
  const logHint = flags.logLevel ? "" : " Use --log-level info to show the Raft logs.";
  return [
    "",
    table([["NODE", "ROLE", "CLIENT", "PEER", "PID"], ...rows]),
    `Dashboard: http://${endpoint}/`,
    `Data:      ${data}${dataHint}`,
    "",
    "Try in another terminal:",
    `  ${displayedCommand()} put greeting hello${option}`,
    `  ${displayedCommand()} get greeting${option}`,
    "",
    `Press Ctrl-C to stop.${logHint}\n`,
  ].join("\n");
}

function describe(node: DevNode) {
  const { id, client, peers, data } = node.options;
  return { id, pid: node.pid, client, peer: peers[id - 1], data };
}
