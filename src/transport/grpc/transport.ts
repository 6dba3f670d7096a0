/**
 * The transport over gRPC.
 *
 * @module
 */

import { checkInteger } from "../../raft/mod.ts";
import type {
  OutgoingSnapshot,
  RegionMessage,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "../contract.ts";
import { checkReachable } from "../address.ts";
import type { TransportCounters } from "../counters.ts";
import { NoResponseError, TransportError } from "../errors.ts";
import { Context } from "./context.ts";
import { IncomingStreams } from "./incoming.ts";
import { checkOptions, type GrpcTransportOptions } from "./options.ts";
import { OutgoingLink } from "./outgoing.ts";
import { RequestClient, serveRequest } from "./requests.ts";
import { failedTransfer } from "../failed_transfer.ts";
import { PeerServer } from "./server.ts";
import { SnapshotReceiver } from "./snapshot_receiving.ts";
import { SnapshotSender } from "./snapshot_sending.ts";

/**
 * Exchanges messages over gRPC, as `proto/raft_service.proto` describes: one long-lived stream from
 * each node to each node it sends to. What is sent together leaves as one frame; while the connection
 * takes no more, messages collect into larger ones.
 *
 * While a node cannot be reached, messages for it are dropped and it is tried again after a delay
 * that doubles up to `backoffMsMax`, or as soon as it connects to this node itself.
 */
export class GrpcTransport implements Transport {
  private readonly context: Context;
  private readonly incoming: IncomingStreams;
  private readonly links = new Map<number, { address: string; link: OutgoingLink }>();
  private readonly snapshots: SnapshotReceiver;
  private readonly requestClient: RequestClient;
  private readonly senders = new Set<SnapshotSender>();
  private server: PeerServer | undefined;
  private listening: Promise<number> | undefined;
  private boundAddress: string | undefined;
  private closing: Promise<void> | undefined;

  /**
   * Creates a transport that does nothing yet.
   *
   * @throws ConfigError naming the option that is wrong. CertificateError when the certificates cannot
   *   be used.
   */
  constructor(options: GrpcTransportOptions) {
    this.context = new Context(checkOptions(options), (nodeId) => this.links.has(nodeId));
    this.incoming = new IncomingStreams(
      this.context,
      (nodeId) => this.links.get(nodeId)?.link.wake(),
    );
    this.snapshots = new SnapshotReceiver(this.context);
    this.requestClient = new RequestClient(this.context);
  }

  /**
   * Starts listening.
   *
   * @throws TransportError `LISTEN_FAILED` (by rejection), or `TRANSPORT_STATE`.
   */
  async start(handler: TransportHandler): Promise<void> {
    if (this.server !== undefined || this.closing !== undefined) {
      throw new TransportError("TRANSPORT_STATE", "A transport must be started once");
    }
    const { listen } = this.context.options;
    this.server = new PeerServer(this.context, {
      deliver: (call) => this.incoming.serve(call),
      sendSnapshot: (call) => this.snapshots.serve(call),
      ask: (call, callback) => serveRequest(this.context, call, callback),
    }, (peer, status) => this.incoming.refused(peer, status));
    this.context.handler = handler;
    this.listening = this.server.listen(listen);
    let port: number;
    try {
      port = await this.listening;
    } catch (cause) {
      const text = `Cannot listen on ${listen}: ${(cause as Error).message}`;
      throw new TransportError("LISTEN_FAILED", text, { cause });
    }
    this.boundAddress = listen.replace(/:\d+$/, `:${port}`);
    this.connect();
  }

  /**
   * Where it listens, `host:port` with the port in use.
   *
   * @throws TransportError `TRANSPORT_STATE` before it was started.
   */
  address(): string {
    if (this.boundAddress === undefined) {
      throw new TransportError("TRANSPORT_STATE", "A transport has no address before it listens");
    }
    return this.boundAddress;
  }

  /**
   * Makes a node known, or changes its address. Connects when there is something to send, or as soon as
   * this node listens and knows its cluster to be founded.
   *
   * @throws ConfigError when the id is no integer from 1, or the address is not `host:port`, or one
   *   such as `0.0.0.0:2380`, where a node listens and nobody reaches it.
   */
  addNode(nodeId: number, address: string): void {
    checkInteger("nodeId", nodeId, 1);
    checkReachable("address", address);
    const known = this.links.get(nodeId);
    if (this.closing !== undefined || known?.address === address) return;
    known?.link.close();
    this.links.set(nodeId, { address, link: new OutgoingLink(this.context, nodeId, address) });
    this.connect();
  }

  /** Names the cluster as it was founded, in every connection from now on, and connects to its nodes. */
  identify(identity: string): void {
    this.context.identity = identity;
    this.incoming.identified();
    this.connect();
  }

  /** Connects to all nodes, once this one may: nobody lets in who does not name the cluster. */
  private connect(): void {
    if (this.boundAddress === undefined || this.context.identity === "") return;
    for (const { link } of this.links.values()) link.open();
  }

  /** Forgets a node: closes its connection and drops what waits for it. */
  removeNode(nodeId: number): void {
    this.links.get(nodeId)?.link.close();
    this.links.delete(nodeId);
  }

  /** Sends messages to a node. */
  send(nodeId: number, batch: readonly RegionMessage[]): void {
    if (batch.length === 0) return;
    const known = this.links.get(nodeId);
    if (known !== undefined) {
      known.link.send(batch);
      return;
    }
    this.context.counters.droppedUnknownNode += batch.length;
    this.context.reportUnsent(nodeId, batch);
    if (this.closing !== undefined) return;
    this.context.log.warn(
      `unknown:${nodeId}`,
      `Messages for node ${nodeId} are dropped as its address is not known`,
    );
  }

  /** Streams a snapshot to a node, over a connection of its own. */
  sendSnapshot(nodeId: number, snapshot: OutgoingSnapshot): SnapshotTransfer {
    const known = this.links.get(nodeId);
    if (known === undefined) {
      this.context.counters.snapshotsFailed++;
      return failedTransfer(snapshot, `the address of node ${nodeId} is not known`);
    }
    const sender = new SnapshotSender(this.context, nodeId, known.address, snapshot);
    this.senders.add(sender);
    void sender.released.then(() => this.senders.delete(sender));
    return sender;
  }

  /** Sends a node a request, over a connection of its own. @throws NoResponseError by rejection */
  request(nodeId: number, request: Uint8Array, deadlineMs: number): Promise<Uint8Array> {
    const address = this.links.get(nodeId)?.address;
    if (address !== undefined) {
      return this.requestClient.request(nodeId, address, request, deadlineMs);
    }
    return Promise.reject(new NoResponseError(nodeId, "its address is not known", false));
  }

  /** The features that a node has named when it was connected to last. */
  featuresOf(nodeId: number): readonly string[] | undefined {
    return this.links.get(nodeId)?.link.features;
  }

  /** What it has done so far: a copy. */
  counters(): TransportCounters {
    return { ...this.context.counters };
  }

  /** Sends what waits, for at most `drainMs`, then closes everything. The handler is not called afterwards. */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  /** Closes the links first, so that what they hold can leave, then the server. */
  private async shutDown(): Promise<void> {
    const links = [...this.links.values()];
    this.links.clear();
    for (const sender of this.senders) sender.close();
    this.snapshots.close();
    this.requestClient.close();
    await Promise.all(links.map(({ link }) => link.drain(this.context.options.drainMs)));
    // Only a server that listens can be told to stop.
    await this.listening?.catch(() => {});
    this.server?.close();
    this.context.handler = undefined;
  }
}
