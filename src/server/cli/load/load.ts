/**
 * `flaredb load`: bulk loads keys and reports progress.
 *
 * @module
 */

import { closeSync, createReadStream, openSync, statSync, writeFileSync } from "node:fs";
import { type Command, Option } from "@commander-js/extra-typings";
import { EtcdClient, type EtcdClientOptions, EtcdSession } from "../../etcd/client/mod.ts";
import type { OutputFlags } from "../common/actions.ts";
import { examples, integer, type SetExitCode } from "../common/command.ts";
import { addConnectionOptions, type CallFlags, connectionOf } from "../common/endpoints.ts";
import { attempt, CommandFailedError, EXIT_CODE, failureOf } from "../common/errors.ts";
import { jsonBytes } from "../common/format.ts";
import { LoadProgress } from "./progress.ts";
import { initialLoadState, type LoadState, writeRecords } from "./batch_writer.ts";
import { detectFormat, type LoadFormat, type LoadRecord, readRecords } from "./records.ts";
import type { Terminal } from "../common/terminal.ts";

const IN_FLIGHT_DEFAULT = 64;
const IN_FLIGHT_MAX = 4096;
const STALL_TIMEOUT_MS_DEFAULT = 60_000;
const SESSION_END_MS_MAX = 1_000;
const TERMINAL_INTERVAL_MS = 100;
const LINE_INTERVAL_MS = 2_000;
const FAILURES_SHOWN_MAX = 10;

/** Defines `flaredb load`. */
export function defineLoad(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addConnectionOptions(command)
    .description(
      "Bulk load keys, one record per line. A TSV record is a key, optionally followed by a " +
        "tab and a value. A JSON Lines record has the fields key and value, or keyBase64 and " +
        "valueBase64 for binary data. Writes are distributed across all endpoints and retried " +
        "after transient failures. Retries are deduplicated, except on etcd servers. Writes " +
        "to the same key keep their order. Exits with 1 if any write fails.",
    )
    .argument("<file>", "input file, or - for stdin")
    .addOption(
      new Option(
        "--format <format>",
        "input format; defaults to jsonl for *.jsonl, *.ndjson and *.json, otherwise tsv",
      ).choices(["tsv", "jsonl"]),
    )
    .option(
      "--in-flight <n>",
      `maximum number of concurrent writes, up to ${IN_FLIGHT_MAX}`,
      integer(1, IN_FLIGHT_MAX),
      IN_FLIGHT_DEFAULT,
    )
    .option(
      "--stall-timeout-ms <ms>",
      "abort if no write is acknowledged for this long",
      integer(1, 86_400_000),
      STALL_TIMEOUT_MS_DEFAULT,
    )
    .option("--acknowledged <file>", "append each acknowledged record to this JSON Lines file")
    .option("--json", "print the summary to stdout as one line of JSON")
    .addHelpText(
      "after",
      examples(
        "flaredb load words.tsv",
        "flaredb load - --format jsonl < dump.jsonl",
        "flaredb load words.tsv --in-flight 256 --endpoints 127.0.0.1:2379,127.0.0.1:2381",
      ),
    )
    .action(async (file, flags) => setExitCode(await runLoad(file, flags, terminal)));
}

interface LoadFlags extends Partial<CallFlags>, OutputFlags {
  readonly format?: LoadFormat;
  readonly inFlight: number;
  readonly stallTimeoutMs: number;
  readonly acknowledged?: string;
}

async function runLoad(file: string, flags: LoadFlags, terminal: Terminal): Promise<number> {
  const { format = detectFormat(file), inFlight, stallTimeoutMs } = flags;
  const input = openInput(file, terminal);
  const acknowledgedFile = openAcknowledged(flags.acknowledged);
  const session = new EtcdSession();
  const clients = openClients(await connectionOf(flags, terminal), session);
  const state = initialLoadState();
  const progress = new LoadProgress(input.totalBytes, performance.now());
  const stopShowing = showProgress(progress, state, terminal);
  try {
    await writeRecords(readRecords(input.bytes, format), state, {
      inFlight,
      stallTimeoutMs,
      signal: terminal.signal,
      clients,
      session,
      acknowledged: acknowledgedFile.add,
      failed: (record, reason) => showFailure(record, reason, state, terminal),
    });
  } catch (error) {
    throw failureOf(`cannot read ${file}`, error);
  } finally {
    stopShowing();
    terminal.error(progress.summary(state, performance.now()) + "\n");
    acknowledgedFile.close();
    await clients[0].endSession({ timeoutMs: SESSION_END_MS_MAX }).catch(() => {});
    for (const client of clients) client.close();
  }
  if (flags.json) terminal.out(JSON.stringify(state) + "\n");
  if (state.stoppedBecause !== undefined) {
    throw new CommandFailedError(`stopped before the end of the input: ${state.stoppedBecause}`);
  }
  return state.failed === 0 ? EXIT_CODE.ok : EXIT_CODE.failed;
}

/**
 * Creates one client per endpoint. Each prefers its own endpoint and fails over to the others,
 * which spreads the writes across all members.
 */
function openClients(
  { endpoints, ...security }: EtcdClientOptions,
  session: EtcdSession,
): EtcdClient[] {
  return endpoints.map((_, first) => {
    const rotated = [...endpoints.slice(first), ...endpoints.slice(0, first)];
    return new EtcdClient({ ...security, endpoints: rotated, session });
  });
}

/** Returns the input and its size, which is undefined for stdin and pipes. */
function openInput(file: string, terminal: Terminal) {
  if (file === "-") return { bytes: terminal.input(), totalBytes: undefined };
  return attempt(`cannot open ${file}`, () => {
    const stat = statSync(file);
    if (stat.isDirectory()) {
      throw new CommandFailedError(`${file} is a directory: specify a file, or - for stdin`);
    }
    // Open eagerly, so that an unreadable file fails before any key is written.
    const descriptor = openSync(file, "r");
    return {
      bytes: createReadStream(file, { fd: descriptor, highWaterMark: 256 * 1024 }),
      totalBytes: stat.isFile() ? stat.size : undefined,
    };
  });
}

/** Opens the `--acknowledged` file. Writes are synchronous, so it never lags the reported count. */
function openAcknowledged(file: string | undefined) {
  if (file === undefined) return { add: () => {}, close: () => {} };
  const descriptor = attempt(`cannot open ${file}`, () => openSync(file, "a"));
  return {
    add: ({ key, value }: LoadRecord) => {
      const line = { ...jsonBytes("key", key), ...jsonBytes("value", value) };
      writeFileSync(descriptor, JSON.stringify(line) + "\n");
    },
    close: () => closeSync(descriptor),
  };
}

/** Prints progress periodically (in place on a TTY) until the returned function is called. */
function showProgress(progress: LoadProgress, state: LoadState, terminal: Terminal): () => void {
  const rewrite = terminal.errorIsTerminal;
  const show = (): void => {
    const line = progress.line(state, performance.now());
    terminal.error(rewrite ? `\r\x1b[K${line}` : `${line}\n`);
  };
  const timer = setInterval(show, rewrite ? TERMINAL_INTERVAL_MS : LINE_INTERVAL_MS);
  return () => {
    clearInterval(timer);
    if (rewrite) terminal.error("\r\x1b[K");
  };
}

function showFailure(
  record: LoadRecord,
  reason: string,
  state: LoadState,
  terminal: Terminal,
): void {
  if (state.failed > FAILURES_SHOWN_MAX) return;
  const start = terminal.errorIsTerminal ? "\r\x1b[K" : "";
  terminal.error(`${start}line ${record.line} failed: ${reason}\n`);
  if (state.failed === FAILURES_SHOWN_MAX) {
    terminal.error("further failures are counted but not printed\n");
  }
}
