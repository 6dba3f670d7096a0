/**
 * Assembles a node whose IDs are known from a transport, a storage and its state machines.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import { namedMembers, Node, type NodeOptions } from "../../node/mod.ts";
import type { Logger } from "../../raft/mod.ts";
import { requireRestored } from "../../storage/directory/mod.ts";
import type { NodeIdentity, NodeStorage } from "../../storage/mod.ts";
import { prepareDirectory, SqliteNodeStorage } from "../../storage/sqlite/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import type { NamedMember } from "../../transport/tls/mod.ts";
import {
  allCountersOf,
  countersOf,
  type CounterSources,
  DiskSpaceMonitor,
  warnOfEnvironment,
} from "../monitor/mod.ts";
import {
  type ContinuousBackupOptions,
  Shipper,
  type ShippingSettings,
  shippingSettings,
} from "../shipping/mod.ts";
import type { StorageOptions } from "./providers.ts";

/** Options for a `NodeAssembly`. */
interface AssemblyOptions extends NodeIdentity, StorageOptions {
  /** The configured members, whose names apply until the replicated ones are known. */
  readonly members: readonly NamedMember[];
  /** Paths of private keys, to warn if other users can read them. */
  readonly keyPaths: readonly string[];
  /** Destination of warnings about the runtime, file permissions and disk space. */
  readonly logger: Logger;
  /** The continuous backup, if any. */
  readonly backup?: string | ContinuousBackupOptions | undefined;
}

/**
 * One node and its parts. Call `openStorage`, then `openNode`. A state machine with files in the
 * data directory can be opened in between, when the storage has locked the directory.
 */
export class NodeAssembly {
  readonly #options: AssemblyOptions;
  #storage: NodeStorage | undefined;
  #transport: Transport | undefined;
  #node: Node | undefined;
  #space: DiskSpaceMonitor | undefined;
  #shipping: ShippingSettings | undefined;
  #isMultiRegion = false;
  /** The current and the removed member names, to which a transport binds certificates. */
  readonly names: {
    readonly members: () => readonly NamedMember[];
    readonly isBarred: (name: string, nodeId: number) => boolean;
  };

  /** @throws BackupError `RESTORE_REQUIRED` if `data` holds an unfinished restore or recovery. */
  constructor(options: AssemblyOptions) {
    const { data, members } = this.#options = options;
    if (data !== undefined) requireRestored(data);
    this.names = {
      members: namedMembers(members, () => this.#node),
      isBarred: (name, nodeId) => this.#node?.isBarred(name, nodeId) ?? false,
    };
  }

  /** Opens the storage. The caller must close it if it does not go on to `openNode`. */
  async openStorage(): Promise<NodeStorage> {
    const { id, cluster, data, storage, backup } = this.#options;
    if (backup !== undefined) this.#shipping = await shippingSettings(backup, data);
    if (storage !== undefined && data !== undefined) prepareDirectory(data);
    return this.#storage = storage === undefined
      ? await SqliteNodeStorage.open({ id, cluster, data: data! })
      : await storage.open({ id, cluster });
  }

  /**
   * Opens the node, and monitors its host until it stops. The node closes the storage, the transport
   * and the state machines, even if it fails to open.
   */
  async openNode(options: Omit<NodeOptions, "id" | "cluster" | "storage">): Promise<Node> {
    const { id, cluster, data, keyPaths, logger } = this.#options;
    this.#transport = options.transport;
    this.#isMultiRegion = options.replicas !== undefined;
    const node = this.#node = await Node.open({ ...options, id, cluster, storage: this.#storage! });
    try {
      const shipping = this.#shipping;
      if (shipping) node.attachBackup((log) => new Shipper({ ...log, logger }, shipping));
      warnOfEnvironment(data === undefined ? keyPaths : [data, ...keyPaths], logger);
    } catch (error) {
      await node.stop();
      throw error;
    }
    if (data !== undefined) {
      const space = this.#space = new DiskSpaceMonitor(data, logger);
      void node.stopped.then(() => space.stop());
    }
    return node;
  }

  /** Returns the open node's counters that have a value, keyed as `component.counter`. */
  counters(certificates: CounterSources["certificates"]): Readonly<Record<string, number>> {
    return countersOf(this.#sources(certificates));
  }

  /** Like `counters`, but includes those that have no value yet. */
  allCounters(certificates: CounterSources["certificates"]): Partial<Record<string, number>> {
    return allCountersOf(this.#sources(certificates));
  }

  /** Returns the storage's duration histograms by metric name. Only SQLite has any. */
  durations(): Record<string, Histogram> {
    const commits = this.#sqlite?.commitDurations();
    return commits === undefined ? {} : { etcd_disk_wal_fsync_duration_seconds: commits };
  }

  get #sqlite(): SqliteNodeStorage | undefined {
    return this.#storage instanceof SqliteNodeStorage ? this.#storage : undefined;
  }

  #sources(certificates: CounterSources["certificates"]): CounterSources {
    const node = this.#node!;
    return {
      node: { status: () => this.#isMultiRegion ? node.summary() : node.status() },
      storage: this.#sqlite,
      transport: this.#transport!,
      space: this.#space,
      certificates,
    };
  }
}
