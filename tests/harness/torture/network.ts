/**
 * A faulty network between processes. A loopback proxy in front of each node identifies both ends
 * of a connection from its handshake. The path from A to B covers A's requests on connections that
 * A opened and A's responses on connections that B opened. Faults apply to a whole path.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { connect, createServer, type Server, type Socket } from "node:net";
import { Direction, Pipe } from "../../transport/loopback_proxy.ts";

const HOST = "127.0.0.1";

/** A fault on the one-way path between two nodes. */
export interface PathFault {
  readonly from: number;
  readonly to: number;
  /** Whether all traffic is blocked. */
  readonly held: boolean;
  readonly delayMs: number;
  readonly jitterMs: number;
}

/** Node IDs of a connection's initiator and target. */
interface Ends {
  readonly from: number;
  readonly to: number;
}

/** A connection through a proxy. */
interface Connection {
  readonly sockets: readonly [opener: Socket, target: Socket];
  /** Undefined until the handshake arrives. */
  ends: Ends | undefined;
}

/** The paths between nodes. */
export class TortureNetwork {
  /** For a node ID that replaced another, the original ID, by which faults name the node. */
  readonly aliases = new Map<number, number>();
  readonly #servers: Server[] = [];
  readonly #paths = new Map<string, Direction>();
  readonly #faults = new Set<PathFault>();
  readonly #connections = new Set<Connection>();

  /** Starts a proxy for the node listening at `target` and returns the proxy's port. */
  async listen(target: { readonly port: number }): Promise<number> {
    const server = createServer((socket) => this.#accept(socket, target.port));
    this.#servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, HOST, resolve));
    return (server.address() as { port: number }).port;
  }

  /** Adds faults to the active set and returns a function that removes them. */
  apply(faults: readonly PathFault[]): () => void {
    for (const fault of faults) this.#faults.add(fault);
    this.#update(faults);
    return () => {
      for (const fault of faults) this.#faults.delete(fault);
      this.#update(faults);
    };
  }

  /** Resets the connections between two nodes. */
  cut(first: number, second: number): void {
    for (const { sockets, ends } of this.#connections) {
      const isBetween = ends !== undefined && first !== second &&
        [ends.from, ends.to].every((id) => id === first || id === second);
      if (isBetween) { for (const socket of sockets) socket.resetAndDestroy(); }
    }
  }

  async close(): Promise<void> {
    for (const { sockets } of this.#connections) sockets.forEach((socket) => socket.destroy());
    await Promise.all(
      this.#servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve()))),
    );
  }

  /** Proxies a connection. No faults apply until the handshake identifies the nodes. */
  #accept(opener: Socket, port: number): void {
    const target = connect(port, HOST);
    const connection: Connection = { sockets: [opener, target], ends: undefined };
    this.#connections.add(connection);
    const forget = (): void => {
      if (opener.destroyed && target.destroyed) this.#connections.delete(connection);
    };
    const endBoth = (): void => connection.sockets.forEach((socket) => socket.destroy());
    for (const socket of connection.sockets) {
      socket.on("error", () => {}).on("close", forget).on("close", endBoth);
    }
    let handshake: Buffer = Buffer.alloc(0);
    const passBack = (chunk: Buffer): void => void opener.write(chunk);
    const pass = (chunk: Buffer): void => {
      handshake = Buffer.concat([handshake, chunk]);
      const ids = readHandshake(handshake);
      if (ids === undefined) return void target.write(chunk);
      const [from, to] = [ids.from, ids.to].map((id) => this.aliases.get(id) ?? id);
      connection.ends = { from, to };
      opener.off("data", pass).off("close", endBoth);
      target.off("data", passBack).off("close", endBoth);
      new Pipe(this.#path(from, to), opener, target).take(chunk);
      new Pipe(this.#path(to, from), target, opener);
    };
    opener.on("data", pass);
    target.on("data", passBack);
  }

  #path(from: number, to: number): Direction {
    let path = this.#paths.get(`${from}-${to}`);
    if (path === undefined) {
      path = new Direction();
      this.#paths.set(`${from}-${to}`, path);
    }
    return path;
  }

  #update(changed: readonly PathFault[]): void {
    for (const { from, to } of changed) {
      const faults = [...this.#faults].filter((fault) => fault.from === from && fault.to === to);
      const path = this.#path(from, to);
      path.delayMs = Math.max(0, ...faults.map((fault) => fault.delayMs));
      path.jitterMs = Math.max(0, ...faults.map((fault) => fault.jitterMs));
      if (faults.some((fault) => fault.held)) path.hold();
      else if (path.isHeld) path.release();
    }
  }
}

const VARINT = "([\\x80-\\xff]*[\\x00-\\x7f])";

/** Parses `from_node` and `to_node` from a `Hello`. Returns undefined if it is incomplete. */
function readHandshake(bytes: Buffer): Ends | undefined {
  const hello = new RegExp(`etcd-[0-9a-f]{16}\\x18${VARINT}\\x20${VARINT}`);
  const found = hello.exec(bytes.toString("latin1"));
  return found === null ? undefined : { from: readVarint(found[1]), to: readVarint(found[2]) };
}

function readVarint(text: string): number {
  const groups = Buffer.from(text, "latin1");
  return groups.reduceRight((value, group) => value * 128 + (group & 0x7f), 0);
}
