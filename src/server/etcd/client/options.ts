/**
 * Options of `EtcdClient` and its methods.
 *
 * @module
 */

import type { PutRequest, RangeRequest } from "../../kv/model/mod.ts";
import type { EtcdSession, SessionWrite } from "./session.ts";
import type { OptionNames, OptionTable } from "../../../api/internal.ts";
import { checkOptionNames } from "../../../api/internal_client.ts";

/** Client TLS settings. Certificates and keys are in PEM. */
export interface EtcdClientTls {
  /**
   * CA certificates that verify the server.
   *
   * @default the system's CAs
   */
  readonly ca?: string | Uint8Array;
  /**
   * Client certificate for mutual TLS.
   *
   * @default no client certificate
   */
  readonly certificate?: string | Uint8Array;
  /** Private key of the client certificate. */
  readonly privateKey?: string | Uint8Array;
  /**
   * Name to verify the server's certificate against.
   *
   * @default the endpoint's host, or `localhost` for a Unix socket
   */
  readonly serverName?: string;
}

/** The table of `EtcdClientTls`. */
export const TLS_OPTIONS: OptionNames<EtcdClientTls> = {
  ca: true,
  certificate: true,
  privateKey: true,
  serverName: true,
};

/** Credentials for password authentication. */
export interface Credentials {
  /** The user's name. */
  readonly user: string;
  /** The password. */
  readonly password: string;
}

/** Options of {@linkcode EtcdClient}. */
export interface EtcdClientOptions {
  /**
   * One or more server addresses: `host:port`, `http://host:port`, `https://host:port`, or a Unix
   * socket as `unix://path` or, with TLS, `unixs://path`.
   */
  readonly endpoints: readonly string[];
  /**
   * TLS settings. Endpoints without a scheme use TLS if this is set, and plaintext otherwise.
   *
   * @default no TLS, except for `https` and `unixs` endpoints
   */
  readonly tls?: EtcdClientTls;
  /**
   * The user to log in as.
   *
   * @default the client certificate's user, or anonymous
   */
  readonly credentials?: Credentials;
  /**
   * Timeout of each call, including retries, in milliseconds.
   *
   * @default 5_000
   */
  readonly timeoutMs?: number;
  /**
   * Session for exactly-once writes. With a session, a write whose outcome is unknown is retried
   * safely. Without one, such a write fails.
   *
   * @default no session
   */
  readonly session?: EtcdSession;
}

/** The table of `EtcdClientOptions`. */
export const CLIENT_OPTIONS = {
  endpoints: true,
  tls: true,
  credentials: true,
  timeoutMs: { default: 5_000 },
  session: true,
} satisfies OptionTable<EtcdClientOptions>;

/** Options common to all calls. */
export interface CallOptions {
  /**
   * Timeout of the call, including retries, in milliseconds.
   *
   * @default the client's `timeoutMs`
   */
  readonly timeoutMs?: number;
  /**
   * Restricts the call to one of the client's endpoints.
   *
   * @default any endpoint
   */
  readonly endpoint?: string;
  /**
   * Cancels the call, which then fails with `CANCELLED`. A write that was already sent may still
   * take effect; see `EtcdError.mayHaveTakenEffect`.
   */
  readonly signal?: AbortSignal;
}

/** The table of `CallOptions`. */
export const CALL_OPTIONS: OptionNames<CallOptions> = {
  timeoutMs: true,
  endpoint: true,
  signal: true,
};

/** Options common to all writes. */
export interface WriteOptions extends CallOptions {
  /**
   * The session write to attempt. Pass the same write again, on any client that shares the session,
   * to retry it without applying it twice.
   *
   * @default a new write
   * @internal
   */
  readonly write?: SessionWrite;
}

/** The table of `WriteOptions`. */
export const WRITE_OPTIONS: OptionNames<WriteOptions> = { ...CALL_OPTIONS, write: true };

/** A key or a value: text is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/** Options of {@linkcode EtcdClient.get}: the fields of a `RangeRequest`, plus `prefix`. */
export interface GetOptions extends CallOptions, Partial<Omit<RangeRequest, "key" | "rangeEnd">> {
  /**
   * Treats the key as a prefix. An empty prefix matches all keys.
   *
   * @default false
   */
  readonly prefix?: boolean;
  /**
   * Exclusive end of the key range.
   *
   * @default only the given key
   */
  readonly rangeEnd?: Bytes;
}

/** The table of `GetOptions`. */
export const GET_OPTIONS: OptionNames<GetOptions> = {
  ...CALL_OPTIONS,
  prefix: true,
  rangeEnd: true,
  limit: true,
  revision: true,
  sortOrder: true,
  sortTarget: true,
  serializable: true,
  keysOnly: true,
  countOnly: true,
  minModRevision: true,
  maxModRevision: true,
  minCreateRevision: true,
  maxCreateRevision: true,
};

/** Options of {@linkcode EtcdClient.put}. */
export interface PutOptions extends WriteOptions, Partial<Omit<PutRequest, "key" | "value">> {}

/** The table of `PutOptions`. */
export const PUT_OPTIONS: OptionNames<PutOptions> = {
  ...WRITE_OPTIONS,
  lease: true,
  prevKv: true,
  ignoreValue: true,
  ignoreLease: true,
};

/** Options of {@linkcode EtcdClient.delete}. */
export interface DeleteOptions extends WriteOptions, Pick<GetOptions, "prefix" | "rangeEnd"> {
  /**
   * Returns the deleted pairs.
   *
   * @default false
   */
  readonly prevKv?: boolean;
}

/** The table of `DeleteOptions`. */
export const DELETE_OPTIONS: OptionNames<DeleteOptions> = {
  ...WRITE_OPTIONS,
  prefix: true,
  rangeEnd: true,
  prevKv: true,
};

/** Options of {@linkcode EtcdClient.memberAdd}. */
export interface MemberAddOptions extends CallOptions {
  /**
   * Keeps the member a learner until it is promoted explicitly. Otherwise FlareDB promotes it once
   * it has caught up, and etcd adds it as a voter immediately.
   *
   * @default false
   */
  readonly isLearner?: boolean;
  /**
   * ID of a member that the new member replaces once it has caught up. A FlareDB extension.
   *
   * @default 0n (none)
   */
  readonly replaces?: bigint;
  /**
   * The only name under which the new member may join. A FlareDB extension.
   *
   * @default the name of the process that answers at the peer URL
   */
  readonly name?: string;
}

/** Options of {@linkcode EtcdClient.watch}. */
export interface WatchOptions extends Pick<GetOptions, "prefix" | "rangeEnd"> {
  /**
   * First revision to deliver events for.
   *
   * @default the next revision
   */
  readonly startRevision?: number;
  /**
   * Includes the previous key-value pair in each event.
   *
   * @default false
   */
  readonly prevKv?: boolean;
  /**
   * Omits put events.
   *
   * @default false
   */
  readonly noPut?: boolean;
  /**
   * Omits delete events.
   *
   * @default false
   */
  readonly noDelete?: boolean;
  /** Cancels the watch when aborted. */
  readonly signal?: AbortSignal;
}

/** The table of `WatchOptions`. */
export const WATCH_OPTIONS: OptionNames<WatchOptions> = {
  prefix: true,
  rangeEnd: true,
  startRevision: true,
  prevKv: true,
  noPut: true,
  noDelete: true,
  signal: true,
};

/** Options of {@linkcode EtcdClient.leaseGrant}. */
export interface LeaseGrantOptions extends CallOptions {
  /**
   * The lease ID, a signed 64-bit integer.
   *
   * @default 0n (chosen by the server)
   */
  readonly id?: bigint;
}

/**
 * Checks the options of a call that also accepts `extraNames`, and returns them.
 *
 * @throws ConfigError if an option is unknown.
 */
export function checkCall<Options extends CallOptions>(
  given: Options,
  ...extraNames: (keyof Options & string)[]
): Options {
  const extra = Object.fromEntries(extraNames.map((name) => [name, true]));
  checkOptionNames(given, { ...CALL_OPTIONS, ...extra });
  return given;
}
