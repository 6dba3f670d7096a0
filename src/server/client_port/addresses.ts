/**
 * Identifies clients by IP address, so that one client cannot exhaust the server.
 *
 * @module
 */

import { isIPv4, type Socket } from "node:net";
import { UNIX_ADDRESS } from "../../api/internal.ts";

/**
 * Returns the key for per-client limits: the IPv4 address, or the IPv6 /64 prefix, because one
 * client typically controls a whole /64.
 */
export function addressKey(remoteAddress: string): string {
  if (remoteAddress === UNIX_ADDRESS) return remoteAddress;
  const mapped = /^::ffff:([\d.]+)$/i.exec(remoteAddress)?.[1];
  if (mapped !== undefined || isIPv4(remoteAddress)) return mapped ?? remoteAddress;
  const [head, tail] = remoteAddress.replace(/%.*$/, "").split("::");
  const before = head!.split(":").filter((group) => group !== "");
  const after = tail?.split(":").filter((group) => group !== "") ?? [];
  const gap = new Array<string>(Math.max(0, 8 - before.length - after.length)).fill("0");
  return [...before, ...gap, ...after].slice(0, 4).map((group) => parseInt(group, 16).toString(16))
    .join(":");
}

/**
 * Identifies a connection among those of all listeners. The remote address alone does not, because
 * a client can use one source port for different destinations.
 */
export function connectionKey(socket: Partial<Pick<Socket, AddressField>>): string {
  const remote = `${socket.remoteAddress}:${socket.remotePort}`;
  if (socket.remoteAddress === UNIX_ADDRESS) return remote;
  return `${remote} ${socket.localAddress}:${socket.localPort}`;
}

type AddressField = "remoteAddress" | "remotePort" | "localAddress" | "localPort";
