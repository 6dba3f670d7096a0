/**
 * `flaredb dev`: runs a local three-node cluster for development.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Command, Option } from "@commander-js/extra-typings";
import { VERSION } from "../../base/version.ts";
import { endpointsOf, readStoredNode, runtimeName, runtimeWarning } from "../../../api/internal.ts";
import { type Address, formatAddress, freePorts, isPortFree } from "../common/addresses.ts";
import { examples, integer, type SetExitCode } from "../common/command.ts";
import { ENDPOINT_DEFAULT, findLeader } from "../common/endpoints.ts";
import { CommandFailedError, EXIT_CODE, makeDataDirectory } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { LOG_LEVELS, type LogLevel } from "../common/log.ts";
import { displayedCommand } from "../common/runtime.ts";
import type { Terminal } from "../common/terminal.ts";
import type { ChildNodeOptions } from "./child_node.ts";
import { startControl } from "./control.ts";
import { DevNode } from "./node.ts";

const HOST = "127.0.0.1";
const NODE_COUNT = 3;
const PORT_DEFAULT = 2379;
const ELECTION_HEARTBEATS = 10;
const LEADER_POLL_MS = 50;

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
  try {
    const nodes = nodeOptions(data, ports, peerPorts(data, ports), extraArguments);
    for (const node of nodes) makeDataDirectory(node.data);
    print(`flaredb ${VERSION} on ${runtimeName()}: starting ${NODE_COUNT} nodes\n`);
    const warning = runtimeWarning();
    if (warning !== undefined) print(`warning: ${warning}\n`);
    return await supervise(nodes, print, terminal, (running, leader) => {
      if (json) terminal.out(JSON.stringify({ nodes: running.map(describe), leader }) + "\n");
      else terminal.out(summary(running, leader, data, flags));
    });
  } finally {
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
  if (base === 0) return freePorts(HOST, count);
  const ports = Array.from({ length: count }, (_, index) => base + index);
  const free = await Promise.all(ports.map((port) => isPortFree(HOST, port)));
  const taken = ports.filter((_, index) => !free[index]);
  if (taken.length === 0) return ports;
  if (flags.port !== undefined) {
    throw new CommandFailedError(
      `address already in use: ${taken.map((port) => `${HOST}:${port}`).join(", ")}. ` +
        "Choose another --port, or 0 for any free ports",
    );
  }
  print(`Default ports in use (${taken.join(", ")}); using free ports instead.\n`);
  return freePorts(HOST, count);
}

/**
 * Returns the peer ports by node ID. A cluster keeps those that it was bootstrapped with. A new one
 * numbers its members in the order of their addresses as text.
 */
function peerPorts(data: string, ports: readonly number[]): number[] {
  for (let id = 1; id <= NODE_COUNT; id++) {
    const records = readStoredNode(join(data, `node-${id}`))?.regions[0]?.state.members.records;
    const stored = records?.filter(({ nodeId }) => nodeId <= NODE_COUNT)
      .flatMap(({ address }) => endpointsOf(address ?? [])[0]?.port ?? []);
    if (stored?.length === NODE_COUNT) return stored;
  }
  return ports.filter((_, index) => index % 2 === 1).sort();
}

function nodeOptions(
  data: string,
  ports: readonly number[],
  peerPorts: readonly number[],
  extraArguments: readonly string[],
): ChildNodeOptions[] {
  const peers = peerPorts.map((port): Address => ({ host: HOST, port }));
  return peers.map((peer, index) => ({
    id: index + 1,
    data: join(data, `node-${index + 1}`),
    client: { host: HOST, port: ports[2 * index] },
    peer,
    peers,
    extraArguments,
  }));
}

/** Runs the nodes until interrupted or until all have exited. Returns the exit code. */
async function supervise(
  options: readonly ChildNodeOptions[],
  print: (text: string) => void,
  terminal: Terminal,
  onFirstLeader: (nodes: readonly DevNode[], leader: number) => void,
): Promise<number> {
  const nodes: DevNode[] = [];
  const control = await startControl(nodes);
  const finished = new AbortController();
  const allEnded = new Promise<void>((resolve) => {
    const check = (): void => {
      if (nodes.every(({ state }) => state === "ended")) resolve();
    };
    for (const child of options) {
      const log = (line: string): void => print(`node ${child.id} | ${line}\n`);
      nodes.push(new DevNode({ ...child, control: control.url }, log, check));
    }
  });
  const stopped = new Promise<void>((resolve) => {
    const stop = async (): Promise<void> => {
      finished.abort();
      print("Stopping the cluster.\n");
      await Promise.all(nodes.map((node) => node.stop()));
      resolve();
    };
    if (terminal.signal.aborted) void stop();
    else terminal.signal.addEventListener("abort", () => void stop(), { once: true });
  });
  const endpoints = options.map(({ client }) => formatAddress(client));
  const announced = findLeader(endpoints, LEADER_POLL_MS, finished.signal).then((leader) => {
    if (leader !== undefined) onFirstLeader(nodes, leader);
  });
  await Promise.race([allEnded, stopped]);
  const isStopping = finished.signal.aborted;
  finished.abort();
  await announced;
  control.close();
  print(isStopping ? "All nodes stopped.\n" : "All nodes exited unexpectedly.\n");
  return isStopping ? EXIT_CODE.ok : EXIT_CODE.failed;
}

/** Formats the startup screen: members, dashboard URL and commands to try. */
function summary(nodes: readonly DevNode[], leader: number, data: string, flags: DevFlags): string {
  const rows = nodes.map(describe).map(({ id, client, peer, pid }) => {
    return [`${id}`, id === leader ? "leader" : "follower", client, peer, `${pid}`];
  });
  const endpoint = formatAddress(nodes[0].options.client);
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
  const { id, client, peer, data } = node.options;
  return { id, pid: node.pid, client: formatAddress(client), peer: formatAddress(peer), data };
}
