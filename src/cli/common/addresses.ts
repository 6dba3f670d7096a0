/**
 * Parsing of address and member list arguments, and free port lookup.
 *
 * @module
 */

import { createServer } from "node:net";
import { isHostPort, isWildcard, parseEndpoint } from "../../transport/address.ts";
import { toInteger } from "./command.ts";
import { UsageError } from "./errors.ts";

/** TCP address. */
export interface Address {
  /** A host name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  /** TCP port, 0 to 65,535. Listening on port 0 selects a free port. */
  readonly port: number;
}

/** One entry of `--members`. */
export interface MemberAddress {
  readonly nodeId: number;
  /** Advertised peer address. */
  readonly peer: Address;
  /** Advertised client address, if specified. */
  readonly client: Address | undefined;
}

/** Maximum number of entries in `--members`. */
export const MEMBERS_MAX = 31;
const NODE_ID_MAX = Number.MAX_SAFE_INTEGER;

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

/**
 * Returns an error message if an advertised address is a wildcard such as `0.0.0.0:2380`.
 *
 * @param option Listen flag to suggest for the wildcard address.
 */
export function rejectWildcard(address: Address, option: string): string | undefined {
  if (!isWildcard(address.host)) return undefined;
  const text = formatAddress(address);
  return `cannot advertise wildcard address ${text}: specify a reachable host here and start ` +
    `the node with ${option} ${text}`;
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

/**
 * Parses `1=host:peer-port,2=host:peer-port/host:client-port,…` and sorts it by node ID.
 *
 * @throws UsageError if an entry is malformed, or an ID or peer address is duplicated.
 */
export function parseMembers(text: string): MemberAddress[] {
  const members: MemberAddress[] = [];
  for (const part of text.split(",").map((item) => item.trim()).filter((item) => item !== "")) {
    const match = /^(\d+)=([^/]+)(?:\/(.+))?$/.exec(part);
    if (match === null) {
      throw new UsageError(
        `--members must be ID=HOST:PORT[/CLIENT-HOST:PORT],…: got "${part}"`,
      );
    }
    const peer = parseAddress("an address in --members", match[2]);
    const client = match[3] === undefined
      ? undefined
      : parseAddress("a client address in --members", match[3]);
    const problem = rejectWildcard(peer, "--peer-listen") ??
      (client && rejectWildcard(client, "--client-listen"));
    if (problem !== undefined) throw new UsageError(`in --members, ${problem}`);
    members.push({
      nodeId: parseInteger("an ID in --members", match[1], 1, NODE_ID_MAX),
      peer,
      client,
    });
  }
  if (members.length === 0 || members.length > MEMBERS_MAX) {
    throw new UsageError(
      `--members must list from 1 to ${MEMBERS_MAX} members: got ${members.length}`,
    );
  }
  rejectRepeated("ID", members.map((member) => String(member.nodeId)));
  rejectRepeated("address", members.map((member) => formatAddress(member.peer)));
  return members.sort((a, b) => a.nodeId - b.nodeId);
}

function parseInteger(name: string, text: string, min: number, max: number): number {
  const value = toInteger(text, min, max);
  if (value !== undefined) return value;
  throw new UsageError(`${name} must be an integer from ${min} to ${max}: got "${text}"`);
}

function rejectRepeated(what: string, values: readonly string[]): void {
  const seen = new Set<string>();
  for (const value of values) {
    if (seen.has(value)) throw new UsageError(`--members contains duplicate ${what} ${value}`);
    seen.add(value);
  }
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
