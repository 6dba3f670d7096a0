/**
 * Connection options, client lifecycle and error messages of the client commands.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { type Command, Option } from "@commander-js/extra-typings";
import {
  AUTH_STATUS,
  type ConnectionProblemKind,
  type Credentials,
  EtcdClient,
  type EtcdClientTls,
  EtcdError,
  EtcdSession,
  EtcdStatus,
  GrpcStatus,
  type UnreachedEndpoint,
} from "../../etcd/client/mod.ts";
import { parseEndpoints } from "./addresses.ts";
import { type ClientTlsFlags, clientTlsOf, environment } from "./client_tls.ts";
import { integer } from "./command.ts";
import { type CredentialFlags, credentialsOf } from "./credentials.ts";
import { CommandFailedError, EXIT_CODE } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

/** The endpoint that is asked when none is named. */
export const ENDPOINT_DEFAULT = "127.0.0.1:2379";
const TIMEOUT_MS_DEFAULT = 10_000;
const SESSION_END_MS_MAX = 1_000;
const STATUS_MS_MAX = 1_000;

const HELP_GROUP = "Connection options:";

/** Parsed values of {@linkcode addConnectionOptions}. */
export interface ConnectionFlags extends ClientTlsFlags, CredentialFlags {
  readonly endpoints?: string;
}

/** Parsed values of {@linkcode addCallOptions}. */
export interface CallFlags extends ConnectionFlags {
  readonly timeoutMs: number;
}

/**
 * Adds the TLS and authentication options. {@linkcode connectionOf} reads their environment
 * variables, because `Option.env()` fails on Deno without the env permission.
 */
export function addSecurityOptions(command: Command) {
  return command
    .optionsGroup(HELP_GROUP)
    .option("--cacert <file>", "use TLS and verify servers with this CA (env: FLAREDB_CACERT)")
    .option("--cert <file>", "TLS client certificate (env: FLAREDB_CERT)")
    .option("--key <file>", "private key for --cert (env: FLAREDB_KEY)")
    .option(
      "--user <name>",
      "authenticate as NAME[:PASSWORD]; prompts for a missing password (env: FLAREDB_USER)",
    )
    .option("--password <password>", "password for --user (env: FLAREDB_PASSWORD)")
    .optionsGroup("Options:");
}

/** Adds `--endpoints` and the TLS and authentication options. */
export function addConnectionOptions(command: Command) {
  const description = "comma-separated [https://]HOST:PORT endpoints, tried in order " +
    `(default: ${ENDPOINT_DEFAULT}, env: FLAREDB_ENDPOINTS)`;
  return addSecurityOptions(command)
    .addOption(new Option("--endpoints <list>", description).helpGroup(HELP_GROUP));
}

/** Creates the `--timeout-ms` option. */
export function timeoutOption(defaultMs: number) {
  return new Option("--timeout-ms <ms>", "request timeout")
    .argParser(integer(1, 86_400_000)).default(defaultMs).helpGroup(HELP_GROUP);
}

/** Adds the connection options and `--timeout-ms`. */
export function addCallOptions(command: Command, timeoutMs = TIMEOUT_MS_DEFAULT) {
  return addConnectionOptions(command).addOption(timeoutOption(timeoutMs));
}

/** Whom a client command asks, and how. */
export interface Connection {
  /** At least one. */
  readonly endpoints: readonly string[];
  /** How it speaks TLS, when it does. */
  readonly tls?: EtcdClientTls;
  /** Who calls, when that is a user with a password. */
  readonly credentials?: Credentials;
}

/**
 * Resolves the connection settings from flags and environment variables.
 *
 * @throws UsageError when an endpoint is no address. CommandFailedError when a certificate cannot be
 *   read.
 */
export async function connectionOf(
  flags: ConnectionFlags,
  terminal: Terminal,
): Promise<Connection> {
  const endpoints = flags.endpoints ?? environment("FLAREDB_ENDPOINTS");
  const tls = clientTlsOf(flags);
  const credentials = await credentialsOf(flags, terminal);
  return {
    endpoints: parseEndpoints("--endpoints", endpoints ?? ENDPOINT_DEFAULT),
    ...(tls && { tls }),
    ...(credentials && { credentials }),
  };
}

/** How a command uses its client. */
export interface ClientUse {
  /** Writes go through a session, and are repeated when they are in doubt. */
  readonly writesOnce?: boolean;
  /** It ends by itself when the user asks to, and needs its client for that. */
  readonly endsItself?: boolean;
}

/**
 * Makes a call with a client that is closed afterwards, or at once when the user asks to end.
 *
 * @throws CommandFailedError that says what failed and what to check.
 */
export async function withClient<Result>(
  flags: CallFlags,
  terminal: Terminal,
  call: (client: EtcdClient) => Promise<Result>,
  use: ClientUse = {},
): Promise<Result> {
  const connection = await connectionOf(flags, terminal);
  const session = use.writesOnce === true ? new EtcdSession() : undefined;
  const client = new EtcdClient({ ...connection, deadlineMs: flags.timeoutMs, session });
  const close = (): void => client.close();
  if (use.endsItself !== true) terminal.signal.addEventListener("abort", close, { once: true });
  try {
    const result = await call(client);
    // Otherwise it expires by itself.
    await client.endSession({ deadlineMs: SESSION_END_MS_MAX }).catch(() => {});
    return result;
  } catch (error) {
    if (error instanceof EtcdError) {
      throw explain(await withReason(error, client), terminal.signal.aborted);
    }
    throw error;
  } finally {
    terminal.signal.removeEventListener("abort", close);
    client.close();
  }
}

/** A member that has no leader may know why: it says so in its status. */
async function withReason(error: EtcdError, client: EtcdClient): Promise<EtcdError> {
  if (error.reason !== EtcdStatus.noLeader.details) return error;
  const { endpoint } = error;
  const status = await client.status({ endpoint, deadlineMs: STATUS_MS_MAX }).catch(() =>
    undefined
  );
  const reason = status?.errors.find((text) => text.startsWith("flaredb: ")) ?? error.reason;
  return new EtcdError({ ...error, reason });
}

/** Turns a failed call into a sentence: what happened, what it means, what to check. */
export function explain(error: EtcdError, interrupted: boolean): CommandFailedError {
  const outcome = error.mayHaveTakenEffect
    ? " The write may have taken effect: read the key before you write it again."
    : "";
  if (interrupted) return new CommandFailedError(`interrupted.${outcome}`, { cause: error });
  const unavailable = error.status === GrpcStatus.UNAVAILABLE ||
    error.status === GrpcStatus.DEADLINE_EXCEEDED;
  return new CommandFailedError(`${sentenceOf(error)}${outcome}`, {
    cause: error,
    exitCode: unavailable ? EXIT_CODE.unavailable : EXIT_CODE.failed,
  });
}

/** What a failed call means and what to check, whatever became of a write. */
export function sentenceOf(error: EtcdError): string {
  const { endpoint, reason, status, unreached } = error;
  if (unreached.length > 0) return unreachedSentence(unreached);
  if (reason === EtcdStatus.noLeader.details) {
    return `${endpoint} knows of no leader. Are more than half of the nodes running, and can they ` +
      "reach each other?";
  }
  if (reason === EtcdStatus.timedOut.details) {
    return `${endpoint} could not do it in time: the cluster is slow, or has just lost its leader. ` +
      "--timeout-ms waits longer.";
  }
  if (status === GrpcStatus.DEADLINE_EXCEEDED) {
    return `${endpoint} has not answered in time: it is slow, or hangs. --timeout-ms waits longer; ` +
      "further --endpoints are asked instead.";
  }
  // A server of this API says more.
  if (status === GrpcStatus.UNIMPLEMENTED && !/^(etcdserver|flaredb): /.test(reason)) {
    return `${endpoint} does not serve clients: it may be where the peers of a node reach it. Check ` +
      "--endpoints.";
  }
  const said = reason.replace(/^(etcdserver|flaredb): /, "");
  if (status === GrpcStatus.UNAVAILABLE) return `${endpoint}: ${said}`;
  const hint = reason === AUTH_STATUS["user-name-empty"].details
    ? ". Once users are turned on, each call needs --user NAME."
    : "";
  return `${endpoint} answered ${error.code}: ${said}${hint}`;
}

/** What to check where there is no connection, by what kind of problem it is. */
const HINTS: Readonly<Record<ConnectionProblemKind, string>> = {
  "refused": "Is a node running there? Check --endpoints; `flaredb dev` starts three nodes.",
  "unreachable": "Check --endpoints, the network and its firewalls.",
  "silent": "Its node must be started again if that lasts.",
  "closed": "Does it need --cacert? Has --cert ended? Its log tells when it has too many clients.",
  "unknown-host": "Check --endpoints.",
  "tls": "Check --cacert, --cert and --key, and https:// in --endpoints.",
};

function unreachedSentence(unreached: readonly UnreachedEndpoint[]): string {
  const what = unreached.map(({ endpoint, text }) => `${endpoint}: ${text}`);
  const hints = new Set(unreached.map(({ kind }) => HINTS[kind]));
  return `cannot connect to ${what.join("; ")}. ${[...hints].join(" ")}`;
}

/** Whether a write that failed so may succeed when it is repeated. */
export function mayPass(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  const { UNAVAILABLE, DEADLINE_EXCEEDED, ABORTED, CANCELLED, INTERNAL, UNKNOWN } = GrpcStatus;
  const passing = [UNAVAILABLE, DEADLINE_EXCEEDED, ABORTED, CANCELLED, INTERNAL, UNKNOWN];
  // Too many requests pass; a full database, or a message that is too large, does not.
  return passing.includes(error.status) ||
    error.status === GrpcStatus.RESOURCE_EXHAUSTED && /too many requests/.test(error.reason);
}

/**
 * Waits until a node says of itself that it leads. Resolves with its place in `endpoints`, from 1, or
 * with undefined when `signal` is aborted before.
 */
export async function findLeader(
  endpoints: readonly string[],
  pollMs: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  while (!signal.aborted) {
    const leads = await Promise.all(endpoints.map((endpoint) => saysItLeads(endpoint, pollMs)));
    const found = leads.indexOf(true);
    if (found >= 0) return found + 1;
    // Ending the wait is what the caller wants then.
    await setTimeout(pollMs, undefined, { signal }).catch(() => {});
  }
  return undefined;
}

/** Its status is for users who have logged in; its metrics are for everybody. */
async function saysItLeads(endpoint: string, pollMs: number): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(Math.max(1000, pollMs));
    const response = await fetch(`http://${endpoint}/metrics`, { signal });
    return /^etcd_server_is_leader 1$/m.test(await response.text());
  } catch {
    return false;
  }
}
