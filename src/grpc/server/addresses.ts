/**
 * What the connections of each address hold together, so that no address takes all there is.
 *
 * @module
 */

import { isIPv4 } from "node:net";
import { newShares, type Shares } from "./connection.ts";

/**
 * Who counts as one address: an IPv4 address, and with IPv6 a network of 64 bits, since whoever has one
 * of its addresses has all.
 */
export function addressKey(remoteAddress: string): string {
  const mapped = /^::ffff:([\d.]+)$/i.exec(remoteAddress)?.[1];
  if (mapped !== undefined || isIPv4(remoteAddress)) return mapped ?? remoteAddress;
  const [head, tail] = remoteAddress.replace(/%.*$/, "").split("::");
  const before = head!.split(":").filter((group) => group !== "");
  const after = tail?.split(":").filter((group) => group !== "") ?? [];
  const gap = new Array<string>(Math.max(0, 8 - before.length - after.length)).fill("0");
  return [...before, ...gap, ...after].slice(0, 4).map((group) => parseInt(group, 16).toString(16))
    .join(":");
}

/** The shares of the addresses that have connections. */
export class Addresses {
  readonly #shares = new Map<string, Shares>();

  /** What an address holds. */
  sharesOf(remoteAddress: string): Shares {
    const key = addressKey(remoteAddress);
    let shares = this.#shares.get(key);
    if (shares === undefined) this.#shares.set(key, shares = newShares());
    return shares;
  }

  /** Forgets an address once it has no connection. */
  forget(remoteAddress: string): void {
    const key = addressKey(remoteAddress);
    if (this.#shares.get(key)?.connections.used === 0) this.#shares.delete(key);
  }
}
