/**
 * The gRPC implementation of `Transport`.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import { checkInteger } from "../../raft/mod.ts";
import type {
  LinkStatus,
  OutgoingSnapshot,
  RegionMessage,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "../contract.ts";
import { checkReachable } from "../../base/address.ts";
import type { TransportCounters } from "../counters.ts";
import { NoResponseError, TransportError } from "../errors.ts";
import { Processes } from "../processes.ts";
import { ANY_NODE, Context, NodeTraffic } from "./context.ts";
import { IncomingStreams } from "./incoming.ts";
import { checkOptions, type GrpcTransportOptions } from "./options.ts";
import { OutgoingLink } from "./link.ts";
import { RequestClient, serveRequest } from "./requests.ts";
import { PeerServer } from "./server.ts";
import { IncomingSnapshots } from "./snapshot_receiving.ts";
import { GrpcSnapshotTransfer } from "./snapshot_sending.ts";

/** Time after which a silent process is replaced by a new one with its node ID. */
const PROBE_TIMEOUT_MS = 1_000;

/**
 * Exchanges Raft messages over two long-lived gRPC streams per peer and direction: one for entries,
 * and one for all other messages, which therefore never wait for them. The protocol is specified in
 * `proto/raft_service.proto`. Messages are batched into frames, which grow under backpressure.
 *
 * Messages for an unreachable node are dropped. The transport reconnects with exponential backoff
 * up to `backoffMsMax`, or immediately when that node connects to this node.
 */
export class GrpcTransport implements Transport {
  readonly #context: Context;
  readonly #incoming: IncomingStreams;
  readonly #links = new Map<number, OutgoingLink>();
  readonly #snapshots: IncomingSnapshots;
  readonly #requestClient: RequestClient;
  readonly #senders = new Set<GrpcSnapshotTransfer>();
  #server: PeerServer | undefined;
  #listening: Promise<string[]> | undefined;
  #bound: readonly string[] | undefined;
  #closing: Promise<void> | undefined;

  /**
   * Creates a transport without listening yet.
   *
   * @throws ConfigError if an option is invalid.
   * @throws CertificateError if the certificates are invalid.
   */
  constructor(options: GrpcTransportOptions) {
    const wake = (nodeId: number): void => this.#links.get(nodeId)?.wake();
    const processes = new Processes({
      probe: (nodeId, skipsAddress) => this.#probe(nodeId, skipsAddress),
      timeoutMs: PROBE_TIMEOUT_MS,
      sleep: (delayMs) => sleep(delayMs, undefined, { ref: false }),
      onAccepted: wake,
    });
    const isKnown = (nodeId: number): boolean => this.#links.has(nodeId);
    this.#context = new Context(checkOptions(options), isKnown, processes);
    this.#incoming = new IncomingStreams(this.#context, {
      accepted: wake,
      ended: (nodeId) => this.#reportIfGone(nodeId),
      full: (nodeId) => {
        const link = this.#links.get(nodeId);
        if (link !== undefined) link.fullAtMs = this.#context.options.nowMs();
      },
    });
    this.#snapshots = new IncomingSnapshots(this.#context);
    this.#requestClient = new RequestClient(this.#context);
  }

  /**
   * Starts listening.
   *
   * @throws TransportError `LISTEN_FAILED`, or `TRANSPORT_STATE` if already started or closed.
   */
  async start(handler: TransportHandler): Promise<void> {
    if (this.#server !== undefined || this.#closing !== undefined) {
      throw new TransportError("TRANSPORT_STATE", "the transport is already started or closed");
    }
    this.#server = new PeerServer(this.#context, {
      deliver: (call) => this.#incoming.serve(call),
      sendSnapshot: (call) => this.#snapshots.serve(call),
      ask: (call, callback) =>
        serveRequest(this.#context, call, callback, (nodeId) => this.#links.get(nodeId)?.wake()),
    });
    this.#context.handler = handler;
    this.#listening = this.#server.listen();
    this.#bound = await this.#listening;
    this.#connect();
  }

  /**
   * Returns the first listen address, with the bound port.
   *
   * @throws TransportError `TRANSPORT_STATE` if the transport has not started.
   */
  address(): string {
    return this.addresses()[0];
  }

  /**
   * Returns all listen addresses, with the bound ports.
   *
   * @throws TransportError `TRANSPORT_STATE` if the transport has not started.
   */
  addresses(): readonly string[] {
    if (this.#bound === undefined) {
      throw new TransportError(
        "TRANSPORT_STATE",
        "the transport has no address yet: call start() first",
      );
    }
    return this.#bound;
  }

  /**
   * Adds a node or updates its address. Connects on the first message, or as soon as the transport
   * is listening and has a cluster identity. Several comma-separated URLs are tried in turn.
   *
   * @throws ConfigError if the ID is not a positive integer, or if the address is malformed or a
   * wildcard such as `0.0.0.0:2380`.
   */
  addNode(nodeId: number, address: string): void {
    checkInteger("nodeId", nodeId, 1);
    checkReachable("address", address);
    const known = this.#links.get(nodeId);
    if (this.#closing !== undefined || known?.address === address) return;
    known?.close();
    if (known === undefined) this.#context.traffic.set(nodeId, new NodeTraffic());
    const link = new OutgoingLink(this.#context, nodeId, address, () => this.#reportIfGone(nodeId));
    this.#links.set(nodeId, link);
    this.#connect();
  }

  /** @internal The cluster identity; empty until the node has bootstrapped or joined. */
  get identity(): string {
    return this.#context.identity;
  }

  /** Sets the cluster identity for future handshakes and connects to all known nodes. */
  identify(identity: string): void {
    this.#context.identity = identity;
    this.#incoming.identified();
    this.#connect();
  }

  /** Connects to all peers once listening and identified. Peers would reject an earlier attempt. */
  #connect(): void {
    if (this.#bound === undefined || this.#context.identity === "") return;
    for (const link of this.#links.values()) link.open();
  }

  /** A closed connection alone proves nothing: a proxy may have reset it. */
  #reportIfGone(nodeId: number): void {
    const isRefused = this.#links.get(nodeId)?.isRefused;
    if (!isRefused || this.#incoming.has(nodeId)) return;
    // A slow link still delivers the entries of an ended process, which would restore it as the leader.
    this.#incoming.endBulk(nodeId);
    this.#context.report((handler) => handler.gone?.(nodeId));
  }

  #probe(nodeId: number, skipsAddress: boolean): Promise<string>[] {
    const known = skipsAddress ? undefined : this.#links.get(nodeId);
    // Reconnect meanwhile, so that the probe does not delay a restarted node.
    known?.wake();
    const dialed = known && this.#requestClient.probe(nodeId, known.address);
    return [this.#incoming.probe(nodeId), dialed].filter((probe) => probe !== undefined);
  }

  /** Removes a node, closes its connection and drops its queued messages. */
  removeNode(nodeId: number): void {
    this.#links.get(nodeId)?.close();
    this.#links.delete(nodeId);
    this.#context.traffic.delete(nodeId);
  }

  /** Sends messages to a node. */
  send(nodeId: number, batch: readonly RegionMessage[]): void {
    if (batch.length === 0) return;
    const known = this.#links.get(nodeId);
    if (known !== undefined) return known.send(batch);
    this.#context.counters.droppedUnknownNode += batch.length;
    this.#context.reportUnsent(nodeId, batch);
    if (this.#closing !== undefined) return;
    this.#context.log.warn(
      `unknown:${nodeId}`,
      `dropped messages for ${this.#context.describe(nodeId)}: its address is not known`,
    );
  }

  /** Streams a snapshot to a node on a dedicated connection. */
  sendSnapshot(nodeId: number, snapshot: OutgoingSnapshot): SnapshotTransfer {
    const known = this.#links.get(nodeId);
    if (known === undefined) {
      this.#context.counters.snapshotsFailed++;
      snapshot.chunks[Symbol.asyncIterator]().return?.()?.then(undefined, () => {});
      return {
        done: Promise.resolve({
          ok: false,
          reason: `the address of ${this.#context.describe(nodeId)} is not known`,
        }),
        progress: () => ({ storedBytes: 0, resumptions: 0 }),
        abort: () => {},
      };
    }
    const sender = new GrpcSnapshotTransfer(this.#context, known, snapshot);
    this.#senders.add(sender);
    void sender.released.then(() => this.#senders.delete(sender));
    return sender;
  }

  /**
   * Sends a request to a node on a dedicated connection.
   *
   * @throws NoResponseError if the request fails or times out.
   */
  request(
    nodeId: number,
    request: Uint8Array,
    timeoutMs: number,
    options?: { readonly reuseConnection?: boolean },
  ): Promise<Uint8Array> {
    const address = this.#links.get(nodeId)?.address;
    if (address === undefined) {
      return Promise.reject(new NoResponseError(nodeId, "its address is not known", false));
    }
    const reuse = options?.reuseConnection;
    return this.#requestClient.request(nodeId, address, request, timeoutMs, reuse);
  }

  /**
   * Sends a request to whichever node listens at `address`. Fails if certificates must carry node IDs.
   *
   * @throws NoResponseError if the request fails or takes more than `timeoutMs` milliseconds.
   */
  discover(
    address: string,
    request: Uint8Array,
    timeoutMs: number,
    options?: { readonly reuseConnection?: boolean },
  ): Promise<Uint8Array> {
    return this.#requestClient.request(
      ANY_NODE,
      address,
      request,
      timeoutMs,
      options?.reuseConnection,
    );
  }

  /** Returns the age of the connection to a node in milliseconds, or undefined if there is none. */
  connectedMs(nodeId: number): number | undefined {
    return this.#links.get(nodeId)?.connectedMs;
  }

  /**
   * Returns the bytes exchanged with a node since `addNode`, the messages dropped because it was
   * unreachable or slow, and the connections lost. Undefined for an unknown node.
   */
  traffic(
    nodeId: number,
  ):
    | Readonly<Record<"sentBytes" | "receivedBytes" | "sendFailures" | "disconnects", number>>
    | undefined {
    return this.#context.traffic.get(nodeId);
  }

  /** Returns the state of the link to a node. Undefined if it is unknown or has a single stream. */
  linkStatus(nodeId: number): LinkStatus | undefined {
    return this.#links.get(nodeId)?.status();
  }

  /** Returns the features from a node's latest handshake. */
  featuresOf(nodeId: number): readonly string[] | undefined {
    return this.#links.get(nodeId)?.features;
  }

  /** Returns a copy of the transport's counters. */
  counters(): TransportCounters {
    return { ...this.#context.counters };
  }

  /**
   * Sends queued messages for up to `drainMs`, then closes. The handler is not called afterwards.
   */
  close(): Promise<void> {
    this.#closing ??= this.#shutDown();
    return this.#closing;
  }

  /** Drains the outbound links, then closes the server. */
  async #shutDown(): Promise<void> {
    const links = [...this.#links.values()];
    this.#links.clear();
    this.#incoming.announceStop();
    for (const sender of this.#senders) sender.close();
    this.#snapshots.close();
    this.#requestClient.close();
    await Promise.all(links.map((link) => link.drain(this.#context.options.drainMs)));
    // Wait for a pending `listen`, because the server cannot be closed before it completes.
    await this.#listening?.catch(() => {});
    this.#server?.close();
    this.#context.handler = undefined;
  }
}
