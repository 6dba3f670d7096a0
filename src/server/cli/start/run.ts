/**
 * Runs the server of `flaredb start`: logging, signals and exit codes.
 *
 * @module
 */

import { openSync, writeSync } from "node:fs";
import process from "node:process";
import { abortable, runtimeName, warnOfOpenPaths } from "../../../api/internal.ts";
import { VERSION } from "../../base/version.ts";
import { type Logger, RaftError } from "../../../api/raft.ts";
import { type EtcdOptions, type RunningEtcd, ServerError, startEtcd } from "../../assembly/mod.ts";
import {
  attempt,
  CommandFailedError,
  describe,
  EXIT_CODE,
  exitCodeOf,
  makeDataDirectory,
} from "../common/errors.ts";
import { jsonFormat, lineLogger, textFormat } from "../common/log.ts";
import { privateKeyFiles } from "./auth_token.ts";
import { type Terminal, whenAborted } from "../common/terminal.ts";
import { etcdOptions } from "./etcd_options.ts";
import { explainServerError } from "./server_errors.ts";
import type { Settings } from "./settings.ts";
import { notifySystemd } from "./systemd.ts";

const STOP_TIMEOUT_MS = 8_000;

/** Logs the warnings, and runs a server until shutdown or failure. Returns the exit code. */
export async function runStart(
  settings: Settings,
  warnings: readonly string[],
  terminal: Terminal,
): Promise<number> {
  const options = etcdOptions(settings);
  const logger = loggerOf(settings, terminal);
  try {
    logger.info(`flaredb ${VERSION} on ${runtimeName()}, process ${process.pid}`);
    for (const warning of warnings) logger.warn(warning);
    warnOfOpenPaths(privateKeyFiles(settings["auth-token"]), logger);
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
    settings["log-format"] === "json" ? jsonFormat(settings.name ?? "default") : textFormat,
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

async function run(
  options: EtcdOptions & { readonly logger: Logger; readonly signal: AbortSignal },
  withStandardInput: boolean,
): Promise<number> {
  const { logger, signal } = options;
  const server = await open(options);
  if (server === undefined) return EXIT_CODE.ok;
  void server.ready.then((isReady) => isReady ? notifySystemd(logger) : undefined);
  const shutdown = shutdownRequested(signal, withStandardInput);
  const failure = await Promise.race([
    shutdown.then((reason) => logger.info(reason)),
    server.stopped,
  ]);
  // After the deadline, the process still waits for a sync that hangs in the kernel.
  const timedOut = () => new CommandFailedError(`shutdown timed out after ${STOP_TIMEOUT_MS} ms`);
  await abortable(server.stop(), AbortSignal.timeout(STOP_TIMEOUT_MS), timedOut);
  if (failure instanceof ServerError) throw explainServerError(failure);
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
      const failure = error instanceof ServerError ? explainServerError(error) : error;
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
    void whenAborted(signal).then(() => resolve(`stopping: ${String(signal.reason)}`));
    if (!withStandardInput) return;
    const onEnd = (): void => resolve("stopping: stdin closed");
    process.stdin.on("end", onEnd).on("close", onEnd).on("error", onEnd).resume();
  });
}
