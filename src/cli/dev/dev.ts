/**
 * `flaredb dev`: runs a local three-node cluster for development.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Command, Option } from "@commander-js/extra-typings";
import { type Address, formatAddress, freePorts, isPortFree } from "../common/addresses.ts";
import type { ChildNodeOptions } from "./child_node.ts";
import { examples, integer, type SetExitCode } from "../common/command.ts";
import { startControl } from "./control.ts";
import { DevNode } from "./node.ts";
import { ENDPOINT_DEFAULT, findLeader } from "../common/endpoints.ts";
import { CommandFailedError, EXIT_CODE, makeDataDirectory } from "../common/errors.ts";
import { LOG_LEVELS, type LogLevel } from "../common/log.ts";
import { commandForPeople, runtimeName, runtimeWarning } from "../common/runtime.ts";
import type { Terminal } from "../common/terminal.ts";

const HOST = "127.0.0.1";
const NODE_COUNT = 3;
const PORT_DEFAULT = 2379;
const LEADER_POLL_MS = 50;

/** Defines `flaredb dev`. */
export function defineDev(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  command
    .description(
      "Start three node processes on 127.0.0.1, stream their logs, and serve a web UI that " +
        "can stop and start them. Ctrl-C stops the cluster. Nodes are not restarted " +
        "automatically; if all of them exit, the exit code is 1.",
    )
    .option("--data <dir>", "persistent data directory (default: temporary, removed on exit)")
    .option(
      "--port <port>",
      "first of six consecutive ports, alternating client and peer; 0 for any free ports " +
        `(default: ${PORT_DEFAULT}, or free ports if one is in use)`,
      integer(0, 65535 - NODE_COUNT * 2),
    )
    .option("--cluster-id <name>", "cluster ID", "dev")
    .option("--tick-ms <ms>", "Raft tick interval, as for `flaredb start`", integer(1, 60_000))
    .addOption(
      new Option("--log-level <level>", "log level").choices(LOG_LEVELS).default("info" as const),
    )
    .option(
      "--json",
      "log to stderr and print one line of JSON once a leader is elected: " +
        '{"nodes":[{"id","pid","client","peer","data"},…],"leader"}',
    )
    .addHelpText(
      "after",
      examples("flaredb dev", "flaredb dev --data ./data", "flaredb dev --port 0 --json"),
    )
    .action(async (flags) => setExitCode(await runDev(flags, terminal)));
}

interface DevFlags {
  readonly data?: string;
  readonly port?: number;
  readonly clusterId: string;
  readonly tickMs?: number;
  readonly logLevel: LogLevel;
  readonly json?: boolean;
}

async function runDev(flags: DevFlags, terminal: Terminal): Promise<number> {
  const { clusterId, json = false } = flags;
  const say = (text: string) => json ? terminal.error(text) : terminal.out(text);
  const extraArguments = ["--log-level", flags.logLevel];
  if (flags.tickMs !== undefined) extraArguments.push("--tick-ms", String(flags.tickMs));
  const ports = await choosePorts(flags, say);
  const kept = flags.data;
  const data = kept === undefined ? mkdtempSync(join(tmpdir(), "flaredb-dev-")) : resolve(kept);
  try {
    const nodes = nodeOptions(clusterId, data, ports, extraArguments);
    for (const node of nodes) makeDataDirectory(node.data);
    say(`flaredb on ${runtimeName()}: ${NODE_COUNT} nodes, cluster "${clusterId}"\n`);
    const warning = runtimeWarning();
    if (warning !== undefined) say(`warning: ${warning}\n`);
    say(`data: ${data}${kept === undefined ? " (removed at the end; --data DIR keeps it)" : ""}\n`);
    return await supervise(nodes, json, say, terminal);
  } finally {
    if (kept === undefined) rmSync(data, { recursive: true, force: true });
  }
}

/** The client and peer port of each node in turn. */
async function choosePorts(
  flags: DevFlags,
  say: (text: string) => void,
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
      `something listens on ${HOST}:${taken.join(` and ${HOST}:`)} already: ` +
        "choose another --port, or 0 for free ones",
    );
  }
  say(`taken on ${HOST}: port ${taken.join(", ")}; free ports are used instead\n`);
  return freePorts(HOST, count);
}

function nodeOptions(
  clusterId: string,
  data: string,
  ports: readonly number[],
  extraArguments: readonly string[],
): ChildNodeOptions[] {
  const at = (index: number): Address => ({ host: HOST, port: ports[index] });
  const ids = Array.from({ length: NODE_COUNT }, (_, index) => index + 1);
  const members = ids.map((id) =>
    `${id}=${formatAddress(at(2 * id - 1))}/${formatAddress(at(2 * id - 2))}`
  ).join(",");
  return ids.map((id) => ({
    id,
    clusterId,
    data: join(data, `node-${id}`),
    client: at(2 * id - 2),
    peer: at(2 * id - 1),
    peers: ids.map((one) => at(2 * one - 1)),
    members,
    extraArguments,
  }));
}

async function supervise(
  options: readonly ChildNodeOptions[],
  json: boolean,
  say: (text: string) => void,
  terminal: Terminal,
): Promise<number> {
  const nodes: DevNode[] = [];
  const control = await startControl(nodes);
  const finished = new AbortController();
  const allEnded = new Promise<void>((resolve) => {
    const check = (): void => {
      if (nodes.every(({ state }) => state === "ended")) resolve();
    };
    for (const one of options) {
      const log = (line: string): void => say(`node ${one.id} | ${line}\n`);
      nodes.push(new DevNode({ ...one, control: control.url }, log, check));
    }
  });
  const stopped = new Promise<void>((resolve) => {
    const stop = async (): Promise<void> => {
      finished.abort();
      say("stopping\n");
      await Promise.all(nodes.map((node) => node.stop()));
      resolve();
    };
    if (terminal.signal.aborted) void stop();
    else terminal.signal.addEventListener("abort", () => void stop(), { once: true });
  });
  const announced = announceLeader(nodes, json, say, terminal, finished.signal);
  await Promise.race([allEnded, stopped]);
  const isStopping = finished.signal.aborted;
  finished.abort();
  await announced;
  control.close();
  say(isStopping ? "all nodes have stopped\n" : "all nodes have ended\n");
  return isStopping ? EXIT_CODE.ok : EXIT_CODE.failed;
}

/** Waits for the first leader and says how to use the cluster. */
async function announceLeader(
  nodes: readonly DevNode[],
  json: boolean,
  say: (text: string) => void,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<void> {
  const endpoints = nodes.map((node) => formatAddress(node.options.client));
  const leader = await findLeader(endpoints, LEADER_POLL_MS, signal);
  if (leader === undefined) return;
  if (json) {
    terminal.out(JSON.stringify({ nodes: nodes.map(describe), leader }) + "\n");
    return;
  }
  say(`\n${NODE_COUNT} nodes are running; node ${leader} leads.\n`);
  for (const node of nodes) {
    const { id, client, peer } = node.options;
    say(
      `  node ${id}: clients ${formatAddress(client)}, peers ${formatAddress(peer)}, ` +
        `process ${node.pid}\n`,
    );
  }
  // The first node of the default ports is what the client commands ask unless told otherwise.
  const option = endpoints[0] === ENDPOINT_DEFAULT ? "" : ` --endpoints ${endpoints[0]}`;
  const flaredb = commandForPeople();
  say(
    `See it, and stop a node to see the others go on: http://${endpoints[0]}/\n` +
      `Write and read, from another terminal:\n` +
      `  ${flaredb} put greeting hello${option}\n` +
      `  ${flaredb} get greeting${option}\n` +
      `  etcdctl --endpoints=${endpoints.join(",")} get greeting\n` +
      `Ctrl-C stops all three.\n\n`,
  );
}

function describe(node: DevNode) {
  const { id, client, peer, data } = node.options;
  return { id, pid: node.pid, client: formatAddress(client), peer: formatAddress(peer), data };
}
