/**
 * What a node is served with.
 *
 * @module
 */

import type { AutoCompactionOptions, EtcdServerOptions } from "../etcd/mod.ts";
import type { CompactionOptions } from "../node/mod.ts";
import type { Logger } from "../raft/mod.ts";
import type { WriterOption } from "../storage/sqlite/mod.ts";
import type { MemberAddress } from "../cli/common/addresses.ts";
import type { LivePageOptions } from "./dashboard/routes.ts";
import type { ServerTls } from "../cli/start/server_tls.ts";

/** What a node is served with. */
export interface ServerOptions {
  readonly nodeId: number;
  /** From 1 to 128 bytes of UTF-8. */
  readonly clusterId: string;
  /** The folder of its data: `raft.db`, `lock.db`, `kv.db`, and `snapshots` while one arrives. */
  readonly data: string;
  /** The members that are known beforehand, this one included, in ascending order. */
  readonly members: readonly MemberAddress[];
  /** Without data, wait to be added to a cluster that runs, instead of bootstrap one. */
  readonly join: boolean;
  /** Where to listen for peers, `host:port`. */
  readonly peerListen: string;
  /** Where to listen for clients, `host:port`. */
  readonly clientListen: string;
  /** How to speak with peers and clients. */
  readonly tls: ServerTls;
  /** Whether peers may speak plaintext beyond this machine. */
  readonly insecurePeer: boolean;
  /** Where SQLite writes the log. */
  readonly storageWriter: WriterOption;
  /** When the log is compacted, and what is kept. Default: as `Node` does. */
  readonly compaction?: CompactionOptions;
  /** See `EtcdServerOptions`. */
  readonly requestBytesMax: number;
  /** See `EtcdServerOptions`. */
  readonly txnOperationsMax?: number;
  /** See `EtcdServerOptions`. */
  readonly quotaBackendBytes?: number;
  /** How much of the history of keys is kept. Default: all. */
  readonly autoCompaction?: AutoCompactionOptions;
  /** See `EtcdServerOptions`. */
  readonly corruptCheckMs?: number;
  /** See `EtcdServerOptions`. */
  readonly watchProgressMs?: number;
  /** See `EtcdServerOptions`. */
  readonly authToken?: EtcdServerOptions["authToken"];
  /** See `EtcdServerOptions`. */
  readonly authTokenTtlMs?: number;
  /** Serves a page for people. Default: none. */
  readonly ui?: LivePageOptions;
  /** The length of a tick in milliseconds. */
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Default: nowhere. */
  readonly logger?: Logger;
}
