/**
 * What one process of a simulated node has of the network: messages leave in batches, as objects or as the
 * bytes that would travel, snapshots as streams, requests and their responses one by one.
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
import { NoResponseError } from "../../transport/contract.ts";
import { collect } from "./machines.ts";
import type { Network, Stream } from "./network.ts";
import { encodePacket, messagesOf, type Packet } from "./packet.ts";
import type { World } from "../world/world.ts";

/** Ticks until a node gives up a response that does not come. */
const PATIENCE_TICKS = 6;

/** What a `HostTransport` is made of. */
export interface HostTransportParts {
  readonly nodeId: number;
  readonly world: World;
  readonly network: Network;
  /** The network as the process that runs on a node has it. */
  readonly transportOf: (nodeId: number) => HostTransport | undefined;
  /** Lets something happen to the process, when it is awake and if it still runs. */
  readonly enter: (action: () => void) => void;
  /** The node takes part in the cluster of this name. */
  readonly identified: (identity: string) => void;
}

/** The network of a process. */
export class HostTransport implements Transport {
  /** Names the cluster; "" while the node takes no part. */
  identity = "";
  readonly #parts: HostTransportParts;
  #handler: TransportHandler | undefined;

  constructor(parts: HostTransportParts) {
    this.#parts = parts;
  }

  start(handler: TransportHandler): Promise<void> {
    this.#handler = handler;
    return Promise.resolve();
  }

  identify(identity: string): void {
    this.identity = identity;
    this.#parts.identified(identity);
  }

  /** Every node finds every other one. */
  addNode(): void {}

  removeNode(): void {}

  featuresOf(): undefined {}

  counters(): never {
    throw new Error("a simulated network counts nothing");
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  send(to: number, batch: readonly RegionMessage[]): void {
    const { nodeId: from, network, world } = this.#parts;
    const { batched, encodesMessages } = world.environment;
    for (const messages of batched ? [batch] : batch.map((item) => [item])) {
      const packet = { identity: this.identity, from, to, batch: messages, frame: undefined };
      network.send(encodesMessages ? encodePacket(packet) : packet);
    }
  }

  /** Messages arrived. */
  receive(packet: Packet): void {
    if (packet.identity !== this.identity) return;
    this.#parts.enter(() => this.#handler?.receive(packet.from, messagesOf(packet)));
  }

  /** Lets its node handle something else that comes from the network, and promises of its process go on. */
  deliver(action: (handler: TransportHandler) => void): void {
    this.#parts.enter(() => {
      this.#parts.world.stir();
      if (this.#handler !== undefined) action(this.#handler);
    });
  }

  sendSnapshot(to: number, { regionId, message, chunks }: OutgoingSnapshot): SnapshotTransfer {
    const { nodeId: from, network, world, transportOf } = this.#parts;
    let settle = (_: SnapshotOutcome): void => {};
    const done = new Promise<SnapshotOutcome>((resolve) => settle = resolve);
    const fail = (reason: string): void => this.deliver(() => settle({ ok: false, reason }));
    let state = new Uint8Array(0);
    let receiver: HostTransport | undefined;
    let sink: SnapshotSink | undefined;
    const stream: Stream = {
      from,
      to,
      begin: () => {
        receiver = transportOf(to);
        if (receiver?.identity !== this.identity) return fail("nobody listens");
        receiver.deliver((handler) => {
          const response = handler.receiveSnapshot!(from, { regionId, message });
          if (typeof response !== "string") return void (sink = response);
          world.coverage.add("snapshots refused by their receiver");
          fail(response);
        });
      },
      arrive: () => {
        receiver?.deliver(async () => {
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
        });
        world.schedule(
          PATIENCE_TICKS * world.environment.tickUs,
          () => fail("no answer came"),
        );
      },
      cut: (reason) => {
        receiver?.deliver(() => sink?.abort(reason));
        fail(reason);
      },
    };
    world.stir();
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

  request(to: number, request: Uint8Array, deadlineMs: number): Promise<Uint8Array> {
    const { nodeId: from, network, world, transportOf } = this.#parts;
    return new Promise((resolve, reject) => {
      const fail = (reason: string): void =>
        this.deliver(() => reject(new NoResponseError(to, reason, true)));
      const patienceUs = Math.min(deadlineMs * 1_000, PATIENCE_TICKS * world.environment.tickUs);
      world.schedule(patienceUs, () => fail("no answer came"));
      network.carry(from, to, () => {
        const other = transportOf(to);
        if (other === undefined) return fail("nobody listens");
        if (this.identity !== "" && other.identity !== this.identity) return;
        const back = (action: () => void): void => network.carry(to, from, action);
        other.deliver((handler) => {
          handler.respond!(from, request).then(
            (response) => back(() => this.deliver(() => resolve(response))),
            (error) => back(() => fail(String(error))),
          );
        });
      });
    });
  }
}
