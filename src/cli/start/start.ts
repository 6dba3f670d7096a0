/**
 * `flaredb start`: runs one node in this process.
 *
 * @module
 */

import { openSync, writeSync } from "node:fs";
import process from "node:process";
import { type Command, Option } from "@commander-js/extra-typings";
import { runtimeName } from "../../base/runtime.ts";
import { VERSION } from "../../base/version.ts";
import { SERVER_VERSION } from "../../etcd/mod.ts";
import { type Logger, RaftError } from "../../raft/mod.ts";
import { type EtcdOptions, type RunningEtcd, ServerError, startEtcd } from "../../server/mod.ts";
import { environment } from "../common/client_tls.ts";
import { examples, type SetExitCode } from "../common/command.ts";
import {
  attempt,
  CommandFailedError,
  describe,
  EXIT_CODE,
  exitCodeOf,
  makeDataDirectory,
} from "../common/errors.ts";
import { jsonFormat, lineLogger, textFormat } from "../common/log.ts";
import type { Terminal } from "../common/terminal.ts";
import { etcdOptions } from "./etcd_options.ts";
import { explainServerError } from "./server_errors.ts";
import { SECTIONS, type Settings } from "./settings.ts";
import { FLAGS, readSettings } from "./sources.ts";

const STOP_DEADLINE_MS = 8_000;

/** Defines `flaredb start`. */
export function defineStart(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  const given = addFlags(command);
  // Tools that run an etcd executable parse the second line.
  const version = `flaredb ${VERSION} (${runtimeName()})\n` +
    `etcd Version: ${SERVER_VERSION.split("+")[0]}`;
  command
    .optionsGroup("Options:")
    .version(version, "--version", "print the version, and that of etcd's API")
    .description(
      "Start a node. Takes etcd's flags, ETCD_* variables and configuration file. Without " +
        "options, runs one member on loopback. On first start, bootstrap a new cluster once all " +
        "initial members are running, or join an existing one. Later starts use the stored " +
        "membership. SIGINT and SIGTERM trigger a graceful shutdown. Exits with 4 if the node " +
        "was removed or has lost its data.",
    )
    .addHelpText(
      "after",
      examples(
        "flaredb start",
        "flaredb start --name a --listen-peer-urls http://10.0.0.1:2380 --listen-client-urls http://10.0.0.1:2379 \\",
        "    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380",
        "flaredb start --id 1 --cluster-id shop --data /var/lib/flaredb \\",
        "    --members 1=10.0.0.1:2380/10.0.0.1:2379,2=10.0.0.2:2380/10.0.0.2:2379,3=10.0.0.3:2380/10.0.0.3:2379 \\",
        "    --peer-trusted-ca-file ca.pem --peer-cert-file node-1.pem --peer-key-file node-1.key \\",
        "    --cert-file node-1.pem --key-file node-1.key --trusted-ca-file ca.pem --client-cert-auth",
      ),
    )
    .action(async () => {
      const { settings, warnings } = await readSettings(given, variables());
      setExitCode(await runStart(settings, warnings, terminal));
    });
}

/** Adds the flags of the option table. Returns the list to which parsing appends them. */
function addFlags(command: Command): [spelling: string, text: string][] {
  const given: [string, string][] = [];
  for (const [spelling, { name, placeholder, setting }] of FLAGS) {
    const option = new Option(`--${spelling} ${placeholder}`);
    if (spelling === setting?.short) {
      option.helpGroup("Short forms:").description = `same as --${name}`;
    } else if (spelling === name && setting !== undefined) {
      const section = Object.keys(SECTIONS).find((title) => name in SECTIONS[title]);
      const suffix = setting.default === undefined ? "" : ` (default: ${setting.default})`;
      option.helpGroup(`${section} options:`).description = setting.help + suffix;
    } else {
      option.hideHelp();
    }
    command.addOption(option);
    command.on(`option:${spelling}`, (text) => given.push([spelling, text ?? "true"]));
  }
  // Go programs also accept a single dash.
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (args) =>
    parseOptions(args.map((arg) => {
      const spelling = /^-([^=]+)/.exec(arg)?.[1] ?? "";
      return FLAGS.has(spelling) || spelling === "version" ? `-${arg}` : arg;
    }));
  return given;
}

/** Returns the environment variables, or on Deno those that the process may read. */
function variables(): Record<string, string | undefined> {
  try {
    return { ...process.env };
  } catch {
    // Deno lists variables only with permission for all of them.
    const names = [...FLAGS.values()].flatMap(({ variable }) => variable ?? []);
    return Object.fromEntries(names.map((name) => [name, environment(name)]));
  }
}

async function runStart(
  settings: Settings,
  warnings: readonly string[],
  terminal: Terminal,
): Promise<number> {
  const options = etcdOptions(settings);
  const logger = loggerOf(settings, terminal);
  try {
    logger.info(`flaredb ${VERSION} on ${runtimeName()}, process ${process.pid}`);
    for (const warning of warnings) logger.warn(warning);
    makeDataDirectory(options.data);
    const { signal } = terminal;
    return await run({ ...options, logger, signal }, settings["stop-with-stdin"] ?? false);
  } catch (error) {
    if (settings["log-format"] !== "json") throw error;
    // Log the fatal error as JSON too, so that log collectors do not drop it.
    logger.error(describe(error));
    return exitCodeOf(error);
  }
}

function loggerOf(settings: Settings, terminal: Terminal): Logger {
  const { "log-level": level, "log-outputs": outputs = [] } = settings;
  const targets = outputs.map((name) =>
    /^(default|systemd\/journal)$/.test(name) ? "stderr" : name
  );
  const writers = [...new Set(targets)].map((target) => writerOf(target, terminal));
  return lineLogger(
    level === "panic" || level === "fatal" ? "error" : level,
    (line) => writers.forEach((write) => write(line)),
    settings["log-format"] === "json"
      ? jsonFormat(settings.id ?? settings.name ?? "default")
      : textFormat,
  );
}

function writerOf(target: string, terminal: Terminal): (line: string) => void {
  if (target === "stderr") return (line) => terminal.error(line);
  if (target === "stdout") return (line) => terminal.out(line);
  const file = attempt(`cannot open log file ${target}`, () => openSync(target, "a", 0o600));
  return (line) => {
    try {
      writeSync(file, line);
    } catch {
      // A full log disk must not stop the node.
      terminal.error(line);
    }
  };
}

/** Runs a server until shutdown or failure. Returns the exit code. */
async function run(
  options: EtcdOptions & { readonly logger: Logger; readonly signal: AbortSignal },
  withStandardInput: boolean,
): Promise<number> {
  const { logger, signal } = options;
  const server = await open(options);
  if (server === undefined) return EXIT_CODE.ok;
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

/** Starts the server. Returns undefined if a signal interrupts the start. */
async function open(options: EtcdOptions): Promise<RunningEtcd | undefined> {
  try {
    return await startEtcd(options);
  } catch (error) {
    if (error instanceof RaftError) {
      const failure = error instanceof ServerError
        ? explainServerError(error, options.nodeId)
        : error;
      const exitCode = exitCodeOf(failure);
      throw new CommandFailedError(`cannot start: ${failure.message}`, { cause: error, exitCode });
    }
    if (options.signal?.aborted && error === options.signal.reason) return undefined;
    throw error;
  }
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
async function stopWithin(server: RunningEtcd, deadlineMs: number): Promise<void> {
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
