/**
 * Parsing of address arguments, and free port lookup.
 *
 * @module
 */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { parseEndpoint } from "../../../api/internal_client.ts";
import { UsageError } from "./errors.ts";

/**
 * Parses `host:port`, `[IPv6]:port` or a URL.
 *
 * @throws UsageError mentioning `name` if the address is invalid.
 */
export function parseAddress(name: string, text: string) {
  const endpoint = parseEndpoint(text.trim());
  if (endpoint !== undefined) return endpoint;
  throw new UsageError(
    `${name} must be HOST:PORT with a port up to 65535, such as 127.0.0.1:2379: got "${text}"`,
  );
}

/** Parses a non-empty, comma-separated endpoint list. Keeps URL schemes and drops duplicates. */
export function parseEndpoints(name: string, text: string): string[] {
  const parts = text.split(",").filter((part) => part.trim() !== "");
  if (parts.length === 0) throw new UsageError(`${name} must list at least one HOST:PORT`);
  return [...new Set(parts.map((part) => parseAddress(name, part).text))];
}

/**
 * Returns those of `ports` that can be bound, with a distinct free port in place of each 0. The
 * ports are not reserved.
 */
export async function freePorts(host: string, ports: readonly number[]): Promise<number[]> {
  const servers = ports.map((port) => createServer().listen({ host, port, exclusive: true }));
  const results = await Promise.allSettled(servers.map((server) => once(server, "listening")));
  const bound = servers.filter((_, at) => results[at].status === "fulfilled");
  const free = bound.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(bound.map((server) => once(server.close(), "close")));
  return free;
}
