/**
 * Parsing of address arguments, and free port lookup.
 *
 * @module
 */

import { createServer } from "node:net";
import { isHostPort, parseEndpoint } from "../../../api/internal_client.ts";
import { toInteger } from "./command.ts";
import { UsageError } from "./errors.ts";

/** TCP address. */
export interface Address {
  /** A host name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  /** TCP port, 0 to 65,535. Listening on port 0 selects a free port. */
  readonly port: number;
}

/**
 * Parses `host:port` or `[IPv6]:port`. An `http://` or `https://` prefix is ignored, because the
 * certificate options determine whether TLS is used.
 *
 * @throws UsageError mentioning `name` if the address is invalid.
 */
export function parseAddress(name: string, text: string): Address {
  const bare = text.trim().replace(/^https?:\/\//, "").replace(/\/$/, "");
  const match = /^(?:\[(.+)\]|([^:[\]]+)):(\d+)$/.exec(bare);
  const port = parseInteger(`the port of ${name}`, match?.[3] ?? "0", 0, 65535);
  if (match === null || !isHostPort(bare)) {
    throw new UsageError(`${name} must be HOST:PORT, such as 127.0.0.1:2379: got "${text}"`);
  }
  return { host: match[1] ?? match[2], port };
}

/** Formats an address as `host:port`, with brackets around an IPv6 host. */
export function formatAddress({ host, port }: Address): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Parses a non-empty, comma-separated endpoint list. Keeps URL schemes and drops duplicates. */
export function parseEndpoints(name: string, text: string): string[] {
  const parts = text.split(",").map((part) => part.trim()).filter((part) => part !== "");
  if (parts.length === 0) throw new UsageError(`${name} must list at least one HOST:PORT`);
  return [
    ...new Set(parts.map((part) => {
      if (parseEndpoint(part)?.address.startsWith("unix://")) return part;
      const scheme = /^https?:\/\//.exec(part)?.[0] ?? "";
      return scheme + formatAddress(parseAddress(name, part));
    })),
  ];
}

function parseInteger(name: string, text: string, min: number, max: number): number {
  const value = toInteger(text, min, max);
  if (value !== undefined) return value;
  throw new UsageError(`${name} must be an integer from ${min} to ${max}: got "${text}"`);
}

/** Checks whether a TCP port can be bound. */
export function isPortFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Returns `count` distinct ports that are currently free. The ports are not reserved. */
export async function freePorts(host: string, count: number): Promise<number[]> {
  const servers = await Promise.all(
    Array.from({ length: count }, () => listenAnywhere(host)),
  );
  const ports = servers.map((server) => (server.address() as { port: number }).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

function listenAnywhere(host: string): Promise<ReturnType<typeof createServer>> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.listen({ host, port: 0 }, () => resolve(server));
  });
}
