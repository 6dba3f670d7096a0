/**
 * The `storage` and `transport` options of `open`. Both create their component on demand, because a
 * named node learns its ID only while it opens.
 *
 * @module
 */

import { ConfigError, type Logger } from "../../raft/mod.ts";
import type { NodeIdentity, NodeStorage } from "../../storage/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import type { TlsOptions } from "../../transport/grpc/mod.ts";

/** Access to one node's custom storage. See `docs/library/assembling.md`. */
export interface StorageProvider {
  /**
   * Opens the storage, or creates it with this identity if there is none. May be called again after
   * the result has been closed, and must then return the same data.
   */
  open(identity: NodeIdentity): NodeStorage | Promise<NodeStorage>;
  /**
   * Returns the identity with which the storage was created, or undefined if there is no storage.
   * Must throw if it cannot tell. Required if the node's `id` is a name.
   */
  identity?(): NodeIdentity | undefined | Promise<NodeIdentity | undefined>;
  /**
   * Deletes the storage, so that `open` can create it with another identity. Called after an
   * interrupted bootstrap or join, and only if the node has never voted or acknowledged an entry.
   * Required if the node's `id` is a name.
   *
   * @param storage The storage to delete. It is still open, so that no other process can have
   * written to it since it was checked. It is closed afterwards, unless this method closes it.
   */
  discard?(storage: NodeStorage): void | Promise<void>;
}

/** The settings for a node's transport. They are valid options for `GrpcTransport`. */
export interface TransportSettings {
  /** Node ID. All callers that have none yet, and only use `discover`, share one placeholder. */
  readonly id: number;
  /** Cluster name. */
  readonly cluster: string;
  /** Address to bind: the `listen` option, or else the node's peer address. */
  readonly listen: string;
  /** The `tls` option, with the current member names. The transport must enforce it or throw. */
  readonly tls: TlsOptions | undefined;
  /** Whether `tls` is undefined. */
  readonly insecure: boolean;
  /** Log destination, if any. */
  readonly logger: Logger | undefined;
}

/**
 * Creates a new transport at each call. The caller starts and closes it.
 * @ignore
 */
export type TransportFactory = (settings: TransportSettings) => Transport | Promise<Transport>;

/** Where a node keeps its log: in `storage` if that is set, and otherwise in SQLite in `data`. */
export interface StorageOptions {
  readonly data?: string | undefined;
  readonly storage?: StorageProvider | undefined;
}

/** @throws ConfigError unless the options describe a storage that this kind of node can use. */
export function checkStorageOptions({ data, storage }: StorageOptions, isNamed: boolean): void {
  if ((storage === undefined || data !== undefined) && (typeof data !== "string" || data === "")) {
    throw new ConfigError(
      `data must be a path: current value is ${JSON.stringify(data)}`,
    );
  }
  if (storage === undefined) return;
  if (typeof storage?.open !== "function") {
    throw new ConfigError("storage must be a provider, such as { open: (identity) => storage }");
  }
  if (
    isNamed && (typeof storage.identity !== "function" || typeof storage.discard !== "function")
  ) {
    throw new ConfigError(
      "the storage of a named node needs the methods identity and discard: implement them, or " +
        "use a node ID as id",
    );
  }
}

/** @throws ConfigError if the `transport` option is not a function. */
export function checkTransportFactory(transport: TransportFactory): void {
  if (typeof transport === "function") return;
  throw new ConfigError("transport must be a function, such as (settings) => transport");
}

/** @throws ConfigError, after closing the transport, if it lacks `discover`. */
export async function requireDiscovery(
  transport: Transport,
): Promise<Transport & Required<Pick<Transport, "discover">>> {
  if (transport.discover !== undefined) return transport as Required<Transport>;
  await transport.close();
  throw new ConfigError(
    "the transport has no discover method, which autoJoin, initCluster and joining by name " +
      "need: implement it, or use node IDs",
  );
}
