/**
 * A simulated node's transport. It sends Raft messages in batches (as objects or wire-encoded),
 * snapshots as streams, and peer RPCs individually.
 *
 * @module
 */

import type {
  OutgoingSnapshot,
  RegionMessage,
  SnapshotOutcome,
  SnapshotSink,
  SnapshotTransfer,
  Transport,
  TransportHandler,
} from "../../transport/contract.ts";
import { laneOf, type LinkStatus, NoResponseError } from "../../transport/contract.ts";
import { NO_PROCESS, Processes, SECOND_PROCESS } from "../../transport/processes.ts";
import { collect } from "./machines.ts";
import type { Network, Stream } from "./network.ts";
import { overTheWire, type Packet, type Sender } from "./packet.ts";
import type { World } from "../world/world.ts";

/** Microtask rounds after a delivery to a pod that has not joined a cluster yet. */
const STARTUP_ROUNDS = 100;

/** Ticks to wait for a response before timing out. */
const RESPONSE_TIMEOUT_TICKS = 6;

/** Options for a `HostTransport`. */
export interface HostTransportOptions extends Sender {
  readonly world: World;
  readonly network: Network;
  /** Returns a node's transport, or undefined if the node is not running. */
  readonly transportOf: (nodeId: number) => HostTransport | undefined;
  /** Returns the transport of the process at an address, if any. Only pods have addresses. */
  readonly transportAt: ((address: string) => HostTransport | undefined) | undefined;
  /** Runs an action in the node's process: deferred while paused, dropped after a crash. */
  readonly enter: (action: () => void) => void;
  /** Called when the node learns its cluster identity. */
  readonly identified: (identity: string) => void;
}

function byLane(batch: readonly RegionMessage[]): Iterable<readonly RegionMessage[]> {
  return batch.length === 1 ? [batch] : Map.groupBy(batch, laneOf).values();
}

/** `Transport` backed by the virtual network. */
export class HostTransport implements Transport {
  /** Cluster identity. Empty until bootstrap completes. */
  identity = "";
  readonly #options: HostTransportOptions;
  /** Features of the nodes that this process has been able to reach. */
  readonly #features = new Map<number, readonly string[] | undefined>();
  readonly #processes: Processes;
  readonly #addresses = new Map<number, string>();
  #handler: TransportHandler | undefined;

  constructor(options: HostTransportOptions) {
    this.#options = options;
    const { world } = options;
    this.#processes = new Processes({
      probe: (nodeId) => [this.#probe(nodeId)],
      // As in production with default timing.
      timeoutMs: world.electionTimeoutUs / 1_000,
      sleep: (delayMs) =>
        new Promise((resolve) =>
          world.schedule(delayMs * 1_000, () => this.deliver(() => resolve()))
        ),
    });
  }

  get nodeId(): number {
    return this.#options.nodeId;
  }

  get #sender(): Sender {
    const { nodeId, isRunning, clone } = this.#options;
    return { nodeId, process: this.#process, isRunning, clone };
  }

  get #process(): string {
    return this.identity === "" ? NO_PROCESS : this.#options.process;
  }

  start(handler: TransportHandler): Promise<void> {
    this.#handler = handler;
    return Promise.resolve();
  }

  identify(identity: string): void {
    this.identity = identity;
    if (this.#options.isRunning()) this.#options.identified(identity);
  }

  addNode(nodeId: number, address: string): void {
    this.#addresses.set(nodeId, address);
  }

  removeNode(): void {}

  featuresOf(nodeId: number): readonly string[] | undefined {
    const other = this.#options.transportOf(nodeId);
    const isConnected = this.#options.network.link(this.#options.nodeId, nodeId).cuts === 0;
    if (other !== undefined && other.#handler !== undefined && isConnected) {
      this.#features.set(nodeId, other.#handler.features);
    }
    return this.#features.get(nodeId);
  }

  linkStatus(nodeId: number): LinkStatus {
    return this.#options.network.status(this.nodeId, nodeId);
  }

  counters(): never {
    throw new Error("the simulated transport does not support counters");
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  send(to: number, batch: readonly RegionMessage[]): void {
    const { network, world } = this.#options;
    if (!this.#options.isRunning()) return;
    for (
      const messages of world.environment.batched ? byLane(batch) : batch.map((item) => [item])
    ) {
      network.send({ sender: this.#sender, identity: this.identity, to, batch: messages });
    }
  }

  /** Delivers a packet's messages, unless it comes from another cluster. */
  receive({ sender, identity, batch }: Packet): void {
    if (identity !== this.identity) return;
    const messages = this.#options.world.environment.encodesMessages ? overTheWire(batch) : batch;
    const receive = (): void => this.#handler?.receive(sender.nodeId, messages);
    // Raft must tolerate late messages of an ended process, which other transports may deliver.
    if (sender.clone === undefined && !sender.isRunning()) this.#options.enter(receive);
    else this.#admit(sender, receive);
  }

  /** Runs `accept` in this process if the production rule accepts the sender's process. */
  #admit(sender: Sender, accept: () => void, reject?: (reason: string) => void): void {
    const { nodeId, process, clone } = sender;
    const { enter } = this.#options;
    enter(() => {
      if (this.#handler === undefined) return;
      clone?.seen(this);
      this.#processes.check(nodeId, process, false, (isAccepted) =>
        enter(() => {
          clone?.decided(this, isAccepted);
          if (!isAccepted) reject?.(SECOND_PROCESS);
          else if (clone === undefined) accept();
        }));
    });
  }

  /** Asks which process runs on a node's host. Like TCP, it survives packet loss but no partition. */
  #probe(to: number): Promise<string> {
    const { nodeId: from, network, world, transportOf } = this.#options;
    const cross = (from: number, to: number, arrive: () => void): void => {
      const link = network.link(from, to);
      world.schedule(world.environment.delayMinUs * link.delayFactor, () => {
        if (link.cuts === 0) arrive();
      });
    };
    return new Promise((resolve) => {
      const respond = (process: string): void =>
        cross(to, from, () => this.deliver(() => resolve(process)));
      cross(from, to, () => {
        const other = transportOf(to);
        if (other === undefined) respond(NO_PROCESS);
        else other.#options.enter(() => respond(other.#process));
      });
    });
  }

  /** Like `deliver`, for a snapshot or request of another process. */
  #deliverFrom(
    sender: HostTransport,
    action: (handler: TransportHandler) => void,
    reject: (reason: string) => void,
  ): void {
    this.#admit(sender.#sender, () => this.deliver(action), reject);
  }

  /** Runs a transport callback in the node's process and schedules a microtask flush. */
  deliver(action: (handler: TransportHandler) => void): void {
    this.#options.enter(() => {
      // Engines differ in the microtasks that the long promise chains of `init` and placement take.
      // If one continued during a later event, a seed would have another trace on each runtime.
      this.#options.world.requestFlush(
        this.#options.transportAt && this.identity === "" ? STARTUP_ROUNDS : undefined,
      );
      if (this.#handler !== undefined) action(this.#handler);
    });
  }

  sendSnapshot(to: number, { regionId, message, chunks }: OutgoingSnapshot): SnapshotTransfer {
    const { nodeId: from, network, world, transportOf } = this.#options;
    let settle = (_: SnapshotOutcome): void => {};
    const done = new Promise<SnapshotOutcome>((resolve) => settle = resolve);
    const fail = (reason: string): void => this.deliver(() => settle({ ok: false, reason }));
    let state = new Uint8Array(0);
    let receiver: HostTransport | undefined;
    let sink: SnapshotSink | undefined;
    let isCut = false;
    const stream: Stream = {
      from,
      to,
      begin: () => {
        receiver = transportOf(to);
        if (receiver?.identity !== this.identity) return fail("the target node is unavailable");
        receiver.#deliverFrom(this, (handler) => {
          if (isCut) return;
          const response = handler.receiveSnapshot!(from, { regionId, message });
          if (typeof response !== "string") return void (sink = response);
          world.coverage.add("snapshots rejected by the receiver");
          fail(response);
        }, fail);
      },
      arrive: () => {
        if (receiver !== undefined) {
          receiver.#deliverFrom(this, async () => {
            if (sink === undefined) return;
            const reply = (outcome: SnapshotOutcome): void =>
              network.carry(to, from, () => this.deliver(() => settle(outcome)));
            try {
              await sink.write(state);
              await sink.finish();
              reply({ ok: true, bytes: state.length });
            } catch (error) {
              reply({ ok: false, reason: String(error) });
            }
          }, stream.cut);
        }
        world.schedule(
          RESPONSE_TIMEOUT_TICKS * world.environment.tickUs,
          () => fail("timed out waiting for a response"),
        );
      },
      cut: (reason) => {
        receiver?.deliver(() => {
          isCut = true;
          sink?.abort(reason);
        });
        fail(reason);
      },
    };
    world.requestFlush();
    collect(chunks).then((bytes) => {
      state = bytes as Uint8Array<ArrayBuffer>;
      network.stream(stream);
    }, (error) => fail(String(error)));
    return {
      done,
      progress: () => ({ storedBytes: 0, resumptions: 0 }),
      abort: (reason) => network.cut(stream, reason),
    };
  }

  request(to: number, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { transportOf, transportAt } = this.#options;
    const receiver = () => {
      const address = this.#addresses.get(to);
      const own = transportOf(to);
      // A member is reached by ID, as for Raft messages. Otherwise any pod may have its address.
      return own?.identity || address === undefined ? own : transportAt?.(address) ?? own;
    };
    return this.#ask(to, receiver, timeoutMs, (other, handler) => {
      if (this.identity !== "" && other.identity !== this.identity) handler.misdirected?.(request);
      if (other.#options.nodeId !== to) return Promise.reject("another node has its address");
      if (this.identity !== "" && other.identity !== this.identity) return undefined;
      return handler.respond?.(this.#options.nodeId, request) ?? Promise.reject("it has no ID");
    });
  }

  discover(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const other = this.#options.transportAt?.(address);
    const to = other === undefined ? 0 : other.#options.nodeId;
    const receiver = () => other === this.#options.transportOf(to) ? other : undefined;
    return this.#ask(
      to,
      receiver,
      timeoutMs,
      (_, handler) => handler.describe!(request, () => true),
    );
  }

  /** @param respond Returns the receiver's response, or undefined to drop the request. */
  #ask(
    to: number,
    receiver: () => HostTransport | undefined,
    timeoutMs: number,
    respond: (other: HostTransport, handler: TransportHandler) => Promise<Uint8Array> | undefined,
  ): Promise<Uint8Array> {
    const { nodeId: from, network, world } = this.#options;
    return new Promise((resolve, reject) => {
      if (!this.#options.isRunning()) return;
      // Most requests time out after their response, and an error is expensive to create.
      let hasResponse = false;
      const fail = (reason: string): void =>
        this.deliver(() => hasResponse || reject(new NoResponseError(to, reason, true)));
      const succeed = (response: Uint8Array): void => {
        hasResponse = true;
        resolve(response);
      };
      const timeoutUs = Math.min(
        timeoutMs * 1_000,
        RESPONSE_TIMEOUT_TICKS * world.environment.tickUs,
      );
      world.schedule(timeoutUs, () => fail("timed out waiting for a response"));
      network.carry(from, to, () => {
        const other = receiver();
        if (other === undefined) return fail("the target node is unavailable");
        const sendReply = (action: () => void): void => network.carry(to, from, action);
        other.#deliverFrom(this, (handler) => {
          respond(other, handler)?.then(
            (response) => sendReply(() => this.deliver(() => succeed(response))),
            (error) => sendReply(() => fail(String(error))),
          );
        }, (reason) => sendReply(() => fail(reason)));
      });
    });
  }
}
