/**
 * Measures the round-trip time to the other members, for `/metrics`.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { Histogram, PeerRequest } from "../../api/internal.ts";
import type { PeerMetrics } from "../etcd/mod.ts";
import type { Node } from "../../api/node.ts";
import type { GrpcTransport } from "../../api/transport_grpc.ts";

/** Interval between probes, and their timeout, in milliseconds. */
const PROBE_MS = 15_000;

/** Bucket bounds in seconds: doubling from 0.1 ms, as in etcd. */
const BOUNDS = Array.from({ length: 16 }, (_, i) => 2 ** i / 10_000);

/** Probes the connected members with empty status requests. */
export class PeerProbe {
  readonly #node: Node;
  readonly #transport: GrpcTransport;
  #roundTrips = new Map<number, Histogram>();

  constructor(node: Node, transport: GrpcTransport) {
    this.#node = node;
    this.#transport = transport;
  }

  /** Returns the metrics of each other member whose address is known. */
  peers(): PeerMetrics[] {
    const peers = this.#node.members().flatMap(({ nodeId }) => {
      const traffic = nodeId === this.#node.nodeId ? undefined : this.#transport.traffic(nodeId);
      if (traffic === undefined) return [];
      const isActive = this.#transport.connectedMs(nodeId) !== undefined;
      const roundTrips = this.#roundTrips.get(nodeId) ?? new Histogram(BOUNDS);
      return [{ ...traffic, nodeId, isActive, roundTrips }];
    });
    this.#roundTrips = new Map(peers.map(({ nodeId, roundTrips }) => [nodeId, roundTrips]));
    return peers;
  }

  /** Probes until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // A probe that fails, or a node that is stopping, yields no sample.
      await this.#probeAll().catch(() => {});
      await setTimeout(PROBE_MS, undefined, { signal }).catch(() => {});
    }
  }

  async #probeAll(): Promise<void> {
    const request = PeerRequest.encode({ memberStatus: {} });
    const active = this.peers().filter(({ isActive }) => isActive);
    await Promise.all(active.map(async ({ nodeId, roundTrips }) => {
      const ping = () =>
        this.#transport.request(nodeId, request, PROBE_MS, { reuseConnection: true });
      // The first request may have to connect.
      await ping();
      const startedAt = performance.now();
      await ping();
      roundTrips.observe((performance.now() - startedAt) / 1000);
    }));
  }
}
