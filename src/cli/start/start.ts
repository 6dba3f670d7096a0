/**
 * `flaredb start`: runs one node in this process.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join as joinPath, resolve } from "node:path";
import process from "node:process";
import { type Command, Option } from "@commander-js/extra-typings";
import { VERSION } from "../../base/version.ts";
import type { AutoCompactionOptions } from "../../etcd/mod.ts";
import { type Logger, RaftError } from "../../raft/mod.ts";
import { type RunningServer, serve, ServerError, type ServerOptions } from "../../server/mod.ts";
import { SERVER_DEFAULTS } from "../../server/options.ts";
import { isWildcard } from "../../transport/address.ts";
import {
  type Address,
  formatAddress,
  type MemberAddress,
  parseAddress,
  parseMembers,
} from "../common/addresses.ts";
import { environment } from "../common/client_tls.ts";
import { examples, integer, nonEmpty, type SetExitCode, toInteger } from "../common/command.ts";
import { parseDuration } from "../common/duration.ts";
import {
  CommandFailedError,
  describe,
  EXIT_CODE,
  exitCodeOf,
  makeDataDirectory,
  UsageError,
} from "../common/errors.ts";
import { jsonFormat, lineLogger, LOG_LEVELS, textFormat } from "../common/log.ts";
import { runtimeName } from "../../base/runtime.ts";
import { CONTROL_VARIABLE } from "../common/self_command.ts";
import type { Terminal } from "../common/terminal.ts";
import { parseAuthToken } from "./auth_token.ts";
import { explainServerError } from "./server_errors.ts";
import { addServerTlsOptions, securityOptions } from "./server_tls.ts";

const STOP_DEADLINE_MS = 8_000;

const TXN_OPERATIONS_DEFAULT = 128;
/**
 * Upper bound of `--max-request-bytes`. Larger requests delay heartbeats; etcd warns at this size.
 */
const REQUEST_BYTES_BOUND = 10 * 1024 * 1024;

/** Defines `flaredb start`. */
export function defineStart(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addStartOptions(command)
    .description(
      "Start a node. On first start, bootstrap a new cluster once all --members are " +
        "running, or join an existing one with --join. Later starts use the stored membership " +
        "and reject a data directory that belongs to another node or cluster. Logs go to " +
        "stderr. SIGINT and SIGTERM trigger a graceful shutdown. Exits with 4 if the node was " +
        "removed or has lost its data.",
    )
    .addHelpText(
      "after",
      examples(
        "flaredb start --id 1 --cluster-id shop --data /var/lib/flaredb \\",
        "    --members 1=10.0.0.1:2380/10.0.0.1:2379,2=10.0.0.2:2380/10.0.0.2:2379,3=10.0.0.3:2380/10.0.0.3:2379 \\",
        "    --peer-trusted-ca-file ca.pem --peer-cert-file node-1.pem --peer-key-file node-1.key \\",
        "    --cert-file node-1.pem --key-file node-1.key --trusted-ca-file ca.pem --client-cert-auth",
      ),
    )
    .action(async (flags) => setExitCode(await runStart(flags, terminal)));
}

type StartFlags = ReturnType<ReturnType<typeof addStartOptions>["opts"]>;

function addStartOptions(command: Command) {
  const base = command
    .optionsGroup("Member options:")
    .requiredOption("--id <id>", "node ID (required)", integer(1))
    .requiredOption("--data <dir>", "data directory, created if missing (required)", nonEmpty)
    .requiredOption(
      "--cluster-id <name>",
      "cluster ID, up to 128 bytes, identical on all members (required)",
      nonEmpty,
    )
    .option(
      "--members <list>",
      "advertised addresses, ID=HOST:PORT[/CLIENT-HOST:PORT],…; required on first start and " +
        "identical on all initial members. Later it only supplies addresses, and is optional " +
        "after a membership change",
    )
    .option(
      "--join",
      "join an existing cluster after `flaredb member add`, through the peers in --members; " +
        "ignored if the node has data",
    )
    .option(
      "--peer-listen <host:port>",
      "peer listen address (default: this node's address in --members)",
      (text) => parseAddress("--peer-listen", text),
    )
    .option(
      "--client-listen <host:port>",
      "client listen address (default: this node's address in --members, or 127.0.0.1:2379)",
      (text) => parseAddress("--client-listen", text),
    )
    .optionsGroup("Raft options:")
    .option("--tick-ms <ms>", "tick interval", integer(1, 60_000), SERVER_DEFAULTS.tickMs)
    .option(
      "--election-ticks <n>",
      "election timeout, randomized between n and 2n ticks",
      integer(2, 10_000),
      SERVER_DEFAULTS.electionTicks,
    )
    .option(
      "--heartbeat-ticks <n>",
      "heartbeat interval in ticks",
      integer(1, 10_000),
      SERVER_DEFAULTS.heartbeatTicks,
    )
    .addOption(
      new Option(
        "--storage-writer <mode>",
        "write the log on the event loop (direct), in a thread for slow disks (worker), or " +
          "choose by measured disk latency",
      ).choices(["auto", "direct", "worker"]).default("auto" as const),
    )
    .option(
      "--compact-entries <n>",
      "compact the log when it exceeds n applied entries (default: 50000)",
      integer(1),
    )
    .option(
      "--compact-keep <n>",
      "applied entries to retain, at most half of --compact-entries (default: 10000)",
      integer(0),
    )
    .option(
      "--compact-keep-lagging <n>",
      "applied entries that a leader retains for lagging followers before it sends a " +
        "snapshot instead (default: 1000000)",
      integer(1),
    )
    .optionsGroup("Key-value store options:")
    .option(
      "--max-request-bytes <n>",
      "maximum write request size, up to 10 MiB, identical on all members",
      integer(1024, REQUEST_BYTES_BOUND),
      SERVER_DEFAULTS.requestBytesMax,
    )
    .option(
      "--max-response-bytes <n>",
      "maximum size of a sorted or filtered range, transaction or prev_kv response " +
        "(default: 64 MiB, less with under 2 GiB of memory)",
      integer(1024, 2 ** 32 - 1),
    )
    .option(
      "--max-txn-ops <n>",
      "maximum number of operations per transaction",
      integer(1, 1_000_000),
      TXN_OPERATIONS_DEFAULT,
    )
    .option(
      "--quota-backend-bytes <n>",
      "reject writes above this store size; 0 for 2 GiB, -1 for no limit",
      (text) => /^-\d+$/.test(text) ? -1 : integer(0)(text),
      0,
    )
    .addOption(
      new Option("--auto-compaction-mode <mode>", "retain history by time or by revision count")
        .choices(["periodic", "revision"]).default("periodic" as const),
    )
    .option(
      "--auto-compaction-retention <value>",
      "history to retain: hours or a duration such as 30m (periodic), or a count " +
        "(revision); 0 disables auto-compaction",
      "0",
    )
    .option(
      "--corrupt-check-time <duration>",
      "interval between corruption checks, which read all data, such as 12h; 0 disables them",
      "0",
    )
    .option(
      "--watch-progress-notify-interval <duration>",
      "interval between progress notifications on idle watches",
      "10m",
    );
  return addServerTlsOptions(base)
    .option(
      "--auth-token <type>",
      "simple, or jwt with comma-separated settings such as " +
        "sign-method=ES256,priv-key=FILE,pub-key=FILE,ttl=5m; all members need the same keys",
      "simple",
    )
    .option(
      "--auth-token-ttl <seconds>",
      "idle timeout of simple tokens",
      integer(1, 1_000_000_000),
      300,
    )
    .optionsGroup("Options:")
    .option("--ui", "serve the dashboard at / on the client port")
    .addOption(
      new Option("--log-level <level>", "log level").choices(LOG_LEVELS).default("info" as const),
    )
    .addOption(
      new Option("--log-format <format>", "log format").choices(["text", "json"]).default(
        "text" as const,
      ),
    )
    .option("--stop-with-stdin", "shut down when stdin closes, such as when the parent exits");
}

async function runStart(flags: StartFlags, terminal: Terminal): Promise<number> {
  const given = serverOptions(flags);
  const format = flags.logFormat === "json" ? jsonFormat(given.nodeId) : textFormat;
  const logger = lineLogger(flags.logLevel, (line) => terminal.error(line), format);
  try {
    return await run({ ...given, logger }, terminal.signal, flags.stopWithStdin ?? false);
  } catch (error) {
    if (format === textFormat) throw error;
    // Log the fatal error as JSON too, so that log collectors do not drop it.
    logger.error(describe(error));
    return exitCodeOf(error);
  }
}

/** Runs a server until shutdown or failure. Returns the exit code. */
async function run(
  options: ServerOptions & { readonly logger: Logger },
  signal: AbortSignal,
  withStandardInput: boolean,
): Promise<number> {
  const { logger } = options;
  logger.info(`flaredb ${VERSION} on ${runtimeName()}, process ${process.pid}`);
  makeDataDirectory(options.data);
  const server = await open(options);
  const shutdown = shutdownRequested(signal, withStandardInput);
  const failure = await Promise.race([
    shutdown.then((reason) => logger.info(reason)),
    server.stopped,
  ]);
  await stopWithin(server, STOP_DEADLINE_MS);
  if (failure instanceof ServerError) throw explainServerError(failure, options.nodeId);
  if (failure instanceof Error) {
    throw new CommandFailedError(`the node has stopped: ${failure.message}`, { cause: failure });
  }
  logger.info("stopped");
  return EXIT_CODE.ok;
}

async function open(options: ServerOptions): Promise<RunningServer> {
  try {
    return await serve(options);
  } catch (error) {
    if (error instanceof RaftError) {
      const failure = error instanceof ServerError
        ? explainServerError(error, options.nodeId)
        : error;
      const exitCode = exitCodeOf(failure);
      throw new CommandFailedError(`cannot start: ${failure.message}`, { cause: error, exitCode });
    }
    throw error;
  }
}

/**
 * Converts flags to server options.
 *
 * @throws UsageError if a flag is missing or invalid.
 */
function serverOptions(flags: StartFlags): Omit<ServerOptions, "logger"> {
  const nodeId = flags.id;
  const data = resolve(flags.data);
  const join = flags.join ?? false;
  const { members, self } = membersOf(flags, nodeId, data, join);
  const clientListen = flags.clientListen ?? self.client ??
    { host: "127.0.0.1", port: 2379 };
  const peerListen = flags.peerListen ?? self.peer;
  // Without --members, the advertised client address comes from the stored membership.
  if (flags.members !== undefined) requireClientAddress(self, clientListen);
  const addresses = {
    members: members.map(({ nodeId, peer, client }) => ({
      nodeId,
      peer: formatAddress(peer),
      client: client && formatAddress(client),
    })),
    peerListen: formatAddress(peerListen),
    clientListen: formatAddress(clientListen),
  };
  return {
    nodeId,
    clusterId: flags.clusterId,
    data,
    ...addresses,
    // Without --members this is a restart, which must never bootstrap a new cluster.
    join: join || flags.members === undefined,
    ...securityOptions(flags, addresses),
    storageWriter: flags.storageWriter,
    compaction: {
      entriesMax: flags.compactEntries,
      keepEntries: flags.compactKeep,
      laggingEntriesMax: flags.compactKeepLagging,
    },
    responseBytesMax: flags.maxResponseBytes,
    requestBytesMax: flags.maxRequestBytes,
    txnOperationsMax: flags.maxTxnOps,
    quotaBackendBytes: flags.quotaBackendBytes,
    autoCompaction: autoCompactionOf(flags),
    corruptCheckMs: parseDuration(
      "--corrupt-check-time",
      flags.corruptCheckTime,
    ),
    watchProgressMs: parseDuration(
      "--watch-progress-notify-interval",
      flags.watchProgressNotifyInterval,
    ),
    ...(flags.ui && { ui: { control: environment(CONTROL_VARIABLE) } }),
    authToken: parseAuthToken(flags.authToken),
    authTokenTtlMs: flags.authTokenTtl * 1000,
    tickMs: flags.tickMs,
    electionTicks: flags.electionTicks,
    heartbeatTicks: flags.heartbeatTicks,
  };
}

/** Returns the members from `--members`, adding this node if it is not listed. */
function membersOf(
  flags: StartFlags,
  nodeId: number,
  data: string,
  join: boolean,
): { members: MemberAddress[]; self: MemberAddress } {
  const text = flags.members;
  const hasData = existsSync(joinPath(data, "raft.db"));
  if (text === undefined && !hasData) {
    throw new UsageError(`--members is required ${join ? "with --join" : "on first start"}`);
  }
  const listed = text === undefined ? [] : parseMembers(text);
  const known = listed.find((member) => member.nodeId === nodeId);
  if (known !== undefined) return { members: listed, self: known };
  const peer = flags.peerListen;
  if (!join && !hasData) {
    const ids = listed.map((member) => member.nodeId).join(", ");
    throw new UsageError(
      `--id ${nodeId} is not listed in --members (${ids}). To join an existing cluster, use ` +
        "--join and --peer-listen",
    );
  }
  if (peer === undefined) {
    throw new UsageError(`--peer-listen is required when --members does not list node ${nodeId}`);
  }
  const self = { nodeId, peer, client: undefined };
  return { members: [...listed, self].sort((a, b) => a.nodeId - b.nodeId), self };
}

/** Requires an advertised client address if the node listens on a wildcard address. */
function requireClientAddress({ nodeId, client }: MemberAddress, listen: Address): void {
  if (client !== undefined || !isWildcard(listen.host)) return;
  throw new UsageError(
    `cannot advertise wildcard --client-listen ${formatAddress(listen)}: add a client address ` +
      `to --members as ${nodeId}=HOST:PORT/CLIENT-HOST:PORT`,
  );
}

function autoCompactionOf(flags: StartFlags): AutoCompactionOptions | undefined {
  const { autoCompactionMode: mode, autoCompactionRetention: text } = flags;
  const name = "--auto-compaction-retention";
  if (mode === "revision") {
    const retentionRevisions = toInteger(text, 0, Number.MAX_SAFE_INTEGER);
    if (retentionRevisions === undefined) {
      throw new UsageError(`${name} must be an integer in revision mode: got "${text}"`);
    }
    return retentionRevisions === 0 ? undefined : { mode, retentionRevisions };
  }
  const retentionMs = parseDuration(name, /^\d+$/.test(text) ? `${text}h` : text);
  return retentionMs === 0 ? undefined : { mode, retentionMs };
}

/** Resolves with a log message on SIGINT or SIGTERM, or optionally when stdin closes. */
function shutdownRequested(signal: AbortSignal, withStandardInput: boolean): Promise<string> {
  return new Promise((resolve) => {
    const onSignal = (): void => resolve(`stopping: ${String(signal.reason)}`);
    if (signal.aborted) onSignal();
    else signal.addEventListener("abort", onSignal, { once: true });
    if (!withStandardInput) return;
    const onEnd = (): void => resolve("stopping: stdin closed");
    process.stdin.on("end", onEnd).on("close", onEnd).on("error", onEnd).resume();
  });
}

/** Stops the server with a deadline, so that a hung disk cannot block process exit. */
async function stopWithin(server: RunningServer, deadlineMs: number): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new CommandFailedError(`shutdown timed out after ${deadlineMs} ms`)),
      deadlineMs,
    );
  });
  try {
    await Promise.race([server.stop(), timeout]);
  } finally {
    clearTimeout(timer);
  }
}
