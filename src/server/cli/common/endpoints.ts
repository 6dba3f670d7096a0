/**
 * Connection options, client lifecycle and error messages of the client commands.
 *
 * @module
 */

import { type Command, Option } from "@commander-js/extra-typings";
import {
  AUTH_STATUS,
  type ConnectionProblemKind,
  EtcdClient,
  type EtcdClientOptions,
  EtcdError,
  EtcdSession,
  EtcdStatus,
  GrpcStatus,
  type UnreachableEndpoint,
} from "../../etcd/client/mod.ts";
import { parseEndpoints } from "./addresses.ts";
import { clientTlsOf, environment } from "./client_tls.ts";
import { integer } from "./command.ts";
import { credentialsOf } from "./credentials.ts";
import { CommandFailedError, EXIT_CODE } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

/** Endpoint used when neither `--endpoints` nor `FLAREDB_ENDPOINTS` is set. */
export const ENDPOINT_DEFAULT = "127.0.0.1:2379";
const TIMEOUT_MS_DEFAULT = 10_000;
const SESSION_END_MS_MAX = 1_000;
const STATUS_MS_MAX = 1_000;

const HELP_GROUP = "Connection options:";

/** Parsed values of {@linkcode addCallOptions}. */
export interface CallFlags {
  readonly endpoints?: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly user?: string;
  readonly password?: string;
  readonly timeoutMs: number;
}

/** Starts the group of connection options with those for TLS. */
export function addTlsOptions(command: Command) {
  return command
    .optionsGroup(HELP_GROUP)
    .option("--cacert <file>", "use TLS and verify servers with this CA (env: FLAREDB_CACERT)")
    .option("--cert <file>", "TLS client certificate (env: FLAREDB_CERT)")
    .option("--key <file>", "private key for --cert (env: FLAREDB_KEY)");
}

/**
 * Adds the TLS and authentication options. {@linkcode connectionOf} reads their environment
 * variables, because `Option.env()` fails on Deno without the env permission.
 */
export function addSecurityOptions(command: Command) {
  return addTlsOptions(command)
    .option(
      "--user <name>",
      "authenticate as NAME[:PASSWORD]; prompts for a missing password (env: FLAREDB_USER)",
    )
    .option("--password <password>", "password for --user (env: FLAREDB_PASSWORD)")
    .optionsGroup("Options:");
}

/** Adds `--endpoints` and the TLS and authentication options. */
export function addConnectionOptions(command: Command) {
  const description =
    "comma-separated [https://]HOST:PORT or unix://PATH endpoints, tried in order " +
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

/**
 * Resolves the connection settings from flags and environment variables.
 *
 * @throws UsageError if an endpoint is invalid.
 * @throws CertificateError if a certificate file cannot be read.
 */
export async function connectionOf(
  flags: Partial<CallFlags>,
  terminal: Terminal,
): Promise<EtcdClientOptions> {
  const endpoints = flags.endpoints ?? environment("FLAREDB_ENDPOINTS");
  return {
    endpoints: parseEndpoints("--endpoints", endpoints ?? ENDPOINT_DEFAULT),
    tls: clientTlsOf(flags),
    credentials: await credentialsOf(flags, terminal),
    timeoutMs: flags.timeoutMs,
  };
}

/** Options for {@linkcode withClient}. */
export interface ClientBehavior {
  /** Sends writes through a session, so that writes with an unknown outcome are retried safely. */
  readonly exactlyOnce?: boolean;
  /** Keeps the client open on interrupt, so that the command can clean up (release a lock). */
  readonly handlesInterrupt?: boolean;
}

/**
 * Runs `call` with a new client, which is closed when the call ends or is interrupted.
 *
 * @throws CommandFailedError with a troubleshooting hint if a request fails.
 */
export async function withClient<Result>(
  flags: CallFlags,
  terminal: Terminal,
  call: (client: EtcdClient) => Promise<Result>,
  use: ClientBehavior = {},
): Promise<Result> {
  const connection = await connectionOf(flags, terminal);
  const session = use.exactlyOnce === true ? new EtcdSession() : undefined;
  const client = new EtcdClient({ ...connection, session });
  const close = (): void => client.close();
  if (use.handlesInterrupt !== true) {
    terminal.signal.addEventListener("abort", close, { once: true });
  }
  try {
    const result = await call(client);
    // Best effort: a session that is not closed expires on the server.
    await client.endSession({ timeoutMs: SESSION_END_MS_MAX }).catch(() => {});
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

/** Refines a "no leader" error with the cause from the member's status, if it reports one. */
async function withReason(error: EtcdError, client: EtcdClient): Promise<EtcdError> {
  if (error.reason !== EtcdStatus.noLeader.details) return error;
  const { endpoint } = error;
  const status = await client.status({ endpoint, timeoutMs: STATUS_MS_MAX }).catch(() => undefined);
  const reason = status?.errors.find((text) => text.startsWith("flaredb: ")) ?? error.reason;
  return new EtcdError({ ...error, reason });
}

/** Converts a failed request to a command error with a hint and an exit code. */
export function explain(
  error: EtcdError,
  interrupted: boolean,
  written = "the key",
): CommandFailedError {
  const outcome = error.mayHaveTakenEffect
    ? ` The write may have taken effect: read ${written} before retrying.`
    : "";
  if (interrupted) return new CommandFailedError(`interrupted.${outcome}`, { cause: error });
  const unavailable = error.status === GrpcStatus.UNAVAILABLE ||
    error.status === GrpcStatus.DEADLINE_EXCEEDED;
  return new CommandFailedError(`${describeFailure(error)}${outcome}`, {
    cause: error,
    exitCode: unavailable ? EXIT_CODE.unavailable : EXIT_CODE.failed,
  });
}

/** Describes a failed request and how to troubleshoot it, omitting the outcome of a write. */
export function describeFailure(error: EtcdError): string {
  const { endpoint, reason, status, unreachable } = error;
  if (unreachable.length > 0) return describeConnectionFailures(unreachable);
  if (reason === EtcdStatus.noLeader.details) {
    return `${endpoint} has no leader. Check that a majority of the nodes are running and can ` +
      "reach each other.";
  }
  if (reason === EtcdStatus.timedOut.details) {
    return `request timed out on ${endpoint}: the cluster is slow or has just lost its leader. ` +
      "Retry, or increase --timeout-ms.";
  }
  if (status === GrpcStatus.DEADLINE_EXCEEDED) {
    return `${endpoint} did not respond in time. Increase --timeout-ms, or list more --endpoints ` +
      "for failover.";
  }
  // An etcd API server prefixes its errors, so an unprefixed error comes from another service.
  if (status === GrpcStatus.UNIMPLEMENTED && !/^(etcdserver|flaredb): /.test(reason)) {
    return `${endpoint} does not serve the etcd API: it may be a peer port. Check ` +
      "--endpoints.";
  }
  const detail = reason.replace(/^(etcdserver|flaredb): /, "");
  if (status === GrpcStatus.UNAVAILABLE) return `${endpoint}: ${detail}`;
  const hint = reason === AUTH_STATUS["user-name-empty"].details
    ? ". Authentication is enabled: use --user NAME."
    : "";
  return `${endpoint} returned ${error.code}: ${detail}${hint}`;
}

/** Troubleshooting hints for each kind of connection failure. */
const HINTS: Readonly<Record<ConnectionProblemKind, string>> = {
  "refused": "Is a node running there? Check --endpoints; `flaredb dev` starts three nodes.",
  "unreachable": "Check --endpoints, the network and any firewalls.",
  "silent": "Restart the node if it stays unresponsive.",
  "closed": "Check --cacert, the expiry of --cert, and the node's log for a connection limit.",
  "unknown-host": "Check --endpoints.",
  "tls": "Check --cacert, --cert and --key, and https:// in --endpoints.",
};

function describeConnectionFailures(unreachable: readonly UnreachableEndpoint[]): string {
  const failures = unreachable.map(({ endpoint, text }) => `${endpoint}: ${text}`);
  const hints = new Set(unreachable.map(({ kind }) => HINTS[kind]));
  return `cannot connect to ${failures.join("; ")}. ${[...hints].join(" ")}`;
}
