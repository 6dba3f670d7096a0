/**
 * Warnings, metrics and the admin port of an embedded node. The application supplies the admin
 * port, so that its code is loaded and bundled only if it is used.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import {
  allDivergences,
  CertificateMonitor,
  type CounterSources,
  type MetricsRegistry,
  PROCESS_WARNINGS,
  raftMetrics,
  registerMetrics,
} from "../monitor/mod.ts";
import { type Divergence, type Node, StoppedError } from "../../node/mod.ts";
import { ConfigError, type Logger, SILENT_LOGGER } from "../../raft/mod.ts";
import {
  CertificateFiles,
  type Certificates,
  type CertificateSource,
  certificateSource,
} from "../../transport/tls/mod.ts";
import type { TlsOptions } from "../../transport/grpc/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import type { NodeAssembly } from "./assembly.ts";

/** The node that an admin port serves. */
export interface AdminTarget {
  /** The open node. */
  readonly node: Node;
  /** Whether the node was opened with `openMultiRegion`. */
  readonly isMultiRegion: boolean;
  /** Returns whether the node has a connection to another node. */
  readonly isConnected: (nodeId: number) => boolean;
  /** Returns the divergence findings of all regions. */
  readonly divergences: () => Divergence[];
  /** Cluster name. */
  readonly cluster: string;
  /** Data directory, if the node has one. */
  readonly data: string | undefined;
  /** Peer TLS settings, or undefined for plaintext. */
  readonly tls: TlsOptions | undefined;
  /** Whether plaintext peers may have non-loopback addresses. */
  readonly insecure: boolean;
  /** Log destination. */
  readonly logger: Logger;
  /** Returns the node's counters, keyed as `component.counter`. */
  readonly counters: () => Readonly<Record<string, number>>;
  /** Returns the node's duration histograms by metric name. */
  readonly durations: () => Readonly<Record<string, Histogram>>;
}

/** An admin port, created by `adminPort` of `flaredb/admin`. */
export interface AdminPort {
  /** Advertised address, as `host:port`. */
  readonly address: string;
  /**
   * Certificates of the port, or undefined for plaintext.
   * @internal
   */
  readonly certificates: Certificates | CertificateSource | undefined;
  /**
   * Starts listening and returns a function that closes the port. Called by `open`.
   * @internal
   */
  serve(target: AdminTarget): Promise<() => Promise<void>>;
}

/** The options of `open` that monitoring uses. */
interface MonitoringOptions extends Partial<Pick<AdminTarget, "tls" | "insecure" | "logger">> {
  readonly id: number | string;
  readonly cluster: string;
  readonly data?: string | undefined;
  readonly metrics?: MetricsRegistry;
  readonly admin?: AdminPort;
}

interface Components {
  readonly assembly: NodeAssembly;
  readonly transport: Transport;
  readonly node: Node;
  readonly isMultiRegion: boolean;
}

/** Owns the monitoring resources of one node. */
export class Monitoring {
  readonly #options: MonitoringOptions;
  readonly #cleanups: (() => void | Promise<void>)[] = [];
  #starting: Promise<void> | undefined;
  #isStopped = false;

  /** @throws ConfigError if `metrics` or `admin` has the wrong type. */
  constructor(options: MonitoringOptions) {
    const { metrics, admin } = this.#options = options;
    if (metrics !== undefined && typeof metrics?.registerMetric !== "function") {
      throw new ConfigError(
        "metrics must be a prom-client Registry, such as its `register` export",
      );
    }
    if (admin !== undefined && typeof admin?.serve !== "function") {
      throw new ConfigError('admin must be the result of adminPort() from "flaredb/admin"');
    }
  }

  /** Paths of the private keys of the peer port and the admin port. */
  get keyPaths(): string[] {
    const { tls, admin } = this.#options;
    return [tls?.certificates, admin?.certificates]
      .flatMap((source) => source instanceof CertificateFiles ? source.privateKeyPath : []);
  }

  /** Starts monitoring, unless the node has already failed. Call `stop` even after an error. */
  async start(components: Components): Promise<void> {
    if (this.#isStopped) return;
    this.#starting = this.#start(components).catch((error) => {
      // `Node.stopped` reports why the node failed.
      if (!(error instanceof StoppedError)) throw error;
    });
    await this.#starting;
  }

  /** Releases all resources, including a port that is still being bound. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.allSettled([this.#starting]);
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
  }

  async #start(components: Components): Promise<void> {
    const { id, cluster, data, tls, metrics, admin } = this.#options;
    const { node, assembly, transport, isMultiRegion } = components;
    const status = () => isMultiRegion ? node.summary() : node.status();
    const certificates = this.#monitorCertificates();
    const durations = () => ({
      ...assembly.durations(),
      flaredb_proposal_duration_seconds: node.proposalDurations,
    });
    if (metrics !== undefined) {
      const labels = { raft_cluster: cluster, raft_node: String(id) };
      this.#cleanups.push(registerMetrics(metrics, labels, () => {
        try {
          const state = { ...status(), divergences: allDivergences(node) };
          return raftMetrics(state, assembly.allCounters(certificates), durations());
        } catch (error) {
          // A node that is shutting down must not fail the application's scrape.
          if (!(error instanceof StoppedError)) throw error;
        }
      }));
    }
    if (admin === undefined) return;
    const { insecure = false, logger = SILENT_LOGGER } = this.#options;
    const counters = () => assembly.counters(certificates);
    // A transport that does not report connections would otherwise fail every health check.
    const isConnected = (nodeId: number) =>
      transport.connectedMs === undefined || transport.connectedMs(nodeId) !== undefined;
    const target = { node, isMultiRegion, isConnected, cluster, data, tls, insecure, logger };
    this.#cleanups.push(
      await admin.serve({
        ...target,
        counters,
        durations,
        divergences: () => allDivergences(node),
      }),
    );
  }

  #monitorCertificates(): CounterSources["certificates"] {
    const { tls, admin, logger = PROCESS_WARNINGS } = this.#options;
    const watch = (name: string, certificates: AdminPort["certificates"]) => {
      if (certificates === undefined) return undefined;
      const monitor = new CertificateMonitor(name, certificateSource(certificates), logger);
      this.#cleanups.push(() => monitor.stop());
      return monitor;
    };
    const peer = watch("of the peer port", tls?.certificates);
    const client = watch("of the admin port", admin?.certificates);
    return { peer, client };
  }
}
