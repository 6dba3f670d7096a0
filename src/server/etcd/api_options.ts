/**
 * Options of the etcd API. They are in a separate module so that the CLI's help can read their
 * table without loading the server.
 *
 * @module
 */

import { LONGEST_TIMER_MS, SILENT_LOGGER } from "../../api/internal.ts";
import type { Logger } from "../../api/raft.ts";
import type { ServerOptionTable } from "../base/option_table.ts";
import { GRPC_SERVER_LIMITS, type GrpcServerLimits } from "../client_port/limits.ts";
import { IGNORE_VALUE_BYTES_DEFAULT } from "../kv/model/limits.ts";
import type { JwtOptions } from "./auth/jwt.ts";

/** Retention policy for automatic history compaction. */
export type AutoCompactionOptions =
  /** Retains the revisions written in the last `retentionMs` milliseconds. */
  | { readonly mode: "periodic"; readonly retentionMs: number }
  /** Retains the latest `retentionRevisions` revisions. */
  | { readonly mode: "revision"; readonly retentionRevisions: number };

/** Limits and settings of the etcd API. */
export interface EtcdApiOptions {
  /**
   * Maximum size of a write request in bytes, at most 32 MiB, identical on all members.
   *
   * @default 1.5 MiB, as in etcd
   */
  readonly requestBytesMax?: number;
  /**
   * Maximum size of a response that is built in memory: keys, values and 128 bytes per pair. Watch
   * responses and unfiltered ranges in key order may be larger: they are streamed from the store.
   *
   * @default 64 MiB, or less if the process has less than 2 GiB
   */
  readonly responseBytesMax?: number;
  /**
   * Maximum total size in bytes of the values that one transaction rewrites with `ignoreValue`. The
   * setting of the member that receives the request applies. Every member then blocks for a
   * checkpoint of that size, 2 to 5 ms per MiB, which must stay below the election timeout.
   *
   * @default 32 MiB
   */
  readonly ignoreValueBytesMax?: number;
  /**
   * Size in bytes of the store's write-ahead log at which a client's backup is aborted. The log grows
   * if the history is compacted during the backup. Its checkpoint blocks this member for 2 to 5 ms
   * per MiB.
   *
   * @default 256 MiB
   */
  readonly backupWalBytesMax?: number;
  /**
   * Database size in bytes at which writes are rejected, like etcd's `--quota-backend-bytes`. 0
   * means 2 GiB, and a negative value disables the quota.
   *
   * @default 0
   */
  readonly quotaBackendBytes?: number;
  /**
   * Retention policy for automatic history compaction.
   *
   * @default no automatic compaction
   */
  readonly autoCompaction?: AutoCompactionOptions;
  /**
   * Maximum number of operations in a transaction.
   *
   * @default 128, as in etcd
   */
  readonly txnOperationsMax?: number;
  /**
   * Limits on client connections, concurrent calls, memory and time.
   *
   * @default see `GrpcServerLimits`
   */
  readonly limits?: Omit<GrpcServerLimits, "messageBytesMax">;
  /**
   * Interval between progress notifications to idle watches that requested them, in milliseconds,
   * at most 2^31 - 1.
   *
   * @default 600_000, as in etcd
   */
  readonly watchProgressMs?: number;
  /**
   * Auth token type: `"simple"` for random tokens replicated to all members, or JWT settings.
   *
   * @default "simple", as in etcd
   */
  readonly authToken?: "simple" | JwtOptions;
  /**
   * Idle time after which a simple token expires, in milliseconds.
   *
   * @default 300_000, as in etcd
   */
  readonly authTokenTtlMs?: number;
  /**
   * Destination of log messages.
   *
   * @default a silent logger
   */
  readonly logger?: Logger;
}

const MIB = 1024 * 1024;

/** The table of `EtcdApiOptions`. */
export const ETCD_API_OPTIONS = {
  // The bound is half of the peer message limit, above which an entry could not be replicated.
  // etcd 3.7 has no bound, and warns above 10 MiB.
  requestBytesMax: { default: 1.5 * MIB, min: 1, max: 32 * MIB, flag: "max-request-bytes" },
  responseBytesMax: { default: 64 * MIB, min: 1, flag: "max-response-bytes" },
  ignoreValueBytesMax: {
    default: IGNORE_VALUE_BYTES_DEFAULT,
    min: 1,
    flag: "max-ignore-value-bytes",
  },
  backupWalBytesMax: { default: 256 * MIB, min: 1, flag: "max-backup-wal-bytes" },
  quotaBackendBytes: { default: 0, flag: "quota-backend-bytes" },
  autoCompaction: true,
  txnOperationsMax: { default: 128, min: 1, flag: "max-txn-ops" },
  limits: { default: {} },
  watchProgressMs: {
    default: 600_000,
    min: 1,
    max: LONGEST_TIMER_MS,
    flag: "watch-progress-notify-interval",
  },
  authToken: { default: "simple", flag: "auth-token" },
  authTokenTtlMs: { default: 300_000, min: 1, flag: "auth-token-ttl" },
  logger: { default: SILENT_LOGGER },
} as const satisfies ServerOptionTable<EtcdApiOptions>;

const { messageBytesMax: _, ...limits } = GRPC_SERVER_LIMITS;

/** The table of `EtcdApiOptions.limits`. The size of a message follows from `requestBytesMax`. */
export const LIMIT_OPTIONS = limits;
