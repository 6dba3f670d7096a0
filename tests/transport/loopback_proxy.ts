/**
 * A TCP proxy for network fault injection. It can delay or block each direction independently, and
 * reset connections.
 */

import type { Buffer } from "node:buffer";
import { connect, createServer, type Server, type Socket } from "node:net";

/** Bytes buffered per connection and direction before the proxy applies backpressure. */
const QUEUE_BYTES_MAX = 4 * 1024 * 1024;

/** Fault settings for one direction of all proxied connections. Byte order is preserved. */
export class Direction {
  /** Base latency in milliseconds. */
  delayMs = 0;
  /** Maximum additional random latency in milliseconds. */
  jitterMs = 0;
  /** Bandwidth of all connections together. They wait for it in one queue, which drops nothing. */
  bytesPerSecond = Infinity;
  /** A connection that gets a larger chunk forwards nothing more, and stays open. */
  chunkBytesMax = Infinity;
  /** Bytes forwarded. */
  bytes = 0;
  /** Called after each forwarded chunk. */
  onBytes: () => void = () => {};
  #idleAt = 0;
  #isHeld = false;
  readonly #waiting = new Set<() => void>();

  /** Whether this direction is blocked. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Blocks all data and connection closes in this direction. */
  hold(): void {
    this.#isHeld = true;
  }

  /** Unblocks this direction and forwards the buffered data. */
  release(): void {
    this.#isHeld = false;
    for (const resume of [...this.#waiting]) resume();
  }

  /** Calls `resume` after each `release`, until the returned function is called. */
  whenReleased(resume: () => void): () => void {
    this.#waiting.add(resume);
    return () => void this.#waiting.delete(resume);
  }

  /** Queues bytes for the bandwidth, and returns the time at which they have passed. */
  reserve(bytes: number): number {
    const startAt = Math.max(this.#idleAt, performance.now());
    return this.#idleAt = startAt + 1000 * bytes / this.bytesPerSecond;
  }

  /** Returns the latency for the next chunk, including jitter. */
  draw(): number {
    return this.delayMs + Math.random() * this.jitterMs;
  }
}

/** Forwards data between two sockets, subject to a `Direction`'s faults. */
export class Pipe {
  readonly #direction: Direction;
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #queue: { readonly chunk: Buffer; readonly at: number }[] = [];
  readonly #unsubscribe: () => void;
  #queuedBytes = 0;
  #lastAt = 0;
  #hasEnded = false;
  #isFull = false;
  #isDead = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(direction: Direction, from: Socket, to: Socket) {
    this.#direction = direction;
    this.#from = from;
    this.#to = to;
    this.#unsubscribe = direction.whenReleased(() => this.#pump());
    from.on("data", (chunk: Buffer) => this.take(chunk));
    from.on("close", () => {
      this.#hasEnded = true;
      this.#pump();
    });
    to.on("drain", () => {
      this.#isFull = false;
      this.#pump();
    });
    to.on("close", () => this.#discard());
  }

  /** Queues a chunk from the source socket for forwarding. */
  take(chunk: Buffer): void {
    this.#isDead ||= chunk.length > this.#direction.chunkBytesMax;
    if (this.#to.destroyed || this.#isDead) return;
    const at = Math.max(
      this.#lastAt,
      this.#direction.reserve(chunk.length) + this.#direction.draw(),
    );
    this.#lastAt = at;
    this.#queue.push({ chunk, at });
    this.#queuedBytes += chunk.length;
    this.#pump();
    if (this.#queuedBytes >= QUEUE_BYTES_MAX) this.#from.pause();
  }

  /** Forwards the chunks whose delay has elapsed. */
  #pump(): void {
    clearTimeout(this.#timer);
    while (this.#queue.length > 0 && !this.#direction.isHeld && !this.#isFull) {
      if (this.#to.destroyed) return this.#discard();
      const leftMs = this.#queue[0].at - performance.now();
      if (leftMs > 0) {
        this.#timer = setTimeout(() => this.#pump(), Math.ceil(leftMs));
        return;
      }
      const { chunk } = this.#queue.shift()!;
      this.#queuedBytes -= chunk.length;
      this.#isFull = !this.#to.write(chunk);
      this.#direction.bytes += chunk.length;
      this.#direction.onBytes();
    }
    if (this.#isFull) this.#from.pause();
    else if (this.#queuedBytes < QUEUE_BYTES_MAX) this.#from.resume();
    if (!this.#hasEnded || this.#queue.length > 0 || this.#direction.isHeld) return;
    this.#unsubscribe();
    this.#to.end(() => this.#to.destroy());
  }

  /** Drops queued data after the destination closed. The opposite pipe propagates the close. */
  #discard(): void {
    clearTimeout(this.#timer);
    this.#queue.length = 0;
    this.#queuedBytes = 0;
    this.#from.resume();
    if (this.#hasEnded) this.#unsubscribe();
  }
}

/** Forwards connections to one address. */
export class LoopbackProxy {
  /** Client-to-server direction. */
  readonly forward: Direction = new Direction();
  /** Server-to-client direction. */
  readonly backward: Direction = new Direction();
  readonly #target: { readonly host: string; readonly port: number };
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #address = "";

  private constructor(target: string) {
    const [host, port] = target.split(":");
    this.#target = { host, port: Number(port) };
    this.#server = createServer((socket) => this.#accept(socket));
  }

  /** Starts a proxy for `target` (`host:port`). */
  static async start(target: string): Promise<LoopbackProxy> {
    const proxy = new LoopbackProxy(target);
    await new Promise<void>((resolve) => proxy.#server.listen(0, "127.0.0.1", resolve));
    const bound = proxy.#server.address() as { port: number };
    proxy.#address = `127.0.0.1:${bound.port}`;
    return proxy;
  }

  get address(): string {
    return this.#address;
  }

  /** Resets all connections and drops in-flight data. New connections are still accepted. */
  cut(): void {
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }

  async close(): Promise<void> {
    this.cut();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  /** Accepts a client, and connects to the target once neither direction is blocked. */
  #accept(socket: Socket): void {
    this.#track(socket);
    let opened = false;
    const open = (): void => {
      if (opened || socket.destroyed || this.forward.isHeld || this.backward.isHeld) return;
      opened = true;
      const out = connect(this.#target.port, this.#target.host);
      this.#track(out);
      new Pipe(this.forward, socket, out);
      new Pipe(this.backward, out, socket);
    };
    const subscriptions = [this.forward.whenReleased(open), this.backward.whenReleased(open)];
    socket.on("close", () => subscriptions.forEach((unsubscribe) => unsubscribe()));
    open();
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("error", () => {});
    socket.on("close", () => this.#sockets.delete(socket));
  }
}
