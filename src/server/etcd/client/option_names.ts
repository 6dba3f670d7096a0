/**
 * The accepted names of the client's options, for `checkOptionNames`.
 *
 * @module
 */

import { checkOptionNames } from "../../../api/internal_client.ts";
import type { OptionNames } from "../../../api/internal.ts";
import type { LockOptions } from "./lock.ts";
import type * as options from "./options.ts";

/** The keys of `EtcdClientOptions`. */
export const CLIENT_OPTIONS: OptionNames<options.EtcdClientOptions> = {
  endpoints: true,
  tls: true,
  credentials: true,
  timeoutMs: true,
  session: true,
};

/** The keys of `CallOptions`. */
export const CALL_OPTIONS: OptionNames<options.CallOptions> = {
  timeoutMs: true,
  endpoint: true,
  signal: true,
};

/** The keys of `WriteOptions`. */
export const WRITE_OPTIONS: OptionNames<options.WriteOptions> = { ...CALL_OPTIONS, write: true };

/** The keys of `GetOptions`. */
export const GET_OPTIONS: OptionNames<options.GetOptions> = {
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

/** The keys of `PutOptions`. */
export const PUT_OPTIONS: OptionNames<options.PutOptions> = {
  ...WRITE_OPTIONS,
  lease: true,
  prevKv: true,
  ignoreValue: true,
  ignoreLease: true,
};

/** The keys of `DeleteOptions`. */
export const DELETE_OPTIONS: OptionNames<options.DeleteOptions> = {
  ...WRITE_OPTIONS,
  prefix: true,
  rangeEnd: true,
  prevKv: true,
};

/** The keys of `EtcdClientTls`. */
export const TLS_OPTIONS: OptionNames<options.EtcdClientTls> = {
  ca: true,
  certificate: true,
  privateKey: true,
  serverName: true,
};

/** The keys of `WatchOptions`. */
export const WATCH_OPTIONS: OptionNames<options.WatchOptions> = {
  prefix: true,
  rangeEnd: true,
  startRevision: true,
  prevKv: true,
  noPut: true,
  noDelete: true,
  signal: true,
};

/** The keys of `LockOptions`. */
export const LOCK_OPTIONS: OptionNames<LockOptions> = { ttl: true, signal: true };

/**
 * Checks the options of a call that also accepts `extraNames`, and returns them.
 *
 * @throws ConfigError if an option is unknown.
 */
export function checkCall<Options extends options.CallOptions>(
  given: Options,
  ...extraNames: (keyof Options & string)[]
): Options {
  const extra = Object.fromEntries(extraNames.map((name) => [name, true]));
  checkOptionNames(given, { ...CALL_OPTIONS, ...extra });
  return given;
}
