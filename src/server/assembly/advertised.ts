/**
 * The addresses that a server advertises, including those known only after binding port 0.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import type { Member, Node } from "../../api/node.ts";
import { ConfigError, type Logger } from "../../api/raft.ts";
import { type Endpoint, endpointsOf, isWildcard, withPort } from "../../api/internal.ts";

/** Delay between attempts to publish the name and addresses, in milliseconds. */
const RETRY_MS = 100;

/** Returns an address without its wildcards, or undefined if nothing remains. */
export function withoutWildcards(address: string | readonly string[] = []): string | undefined {
  const usable = endpointsOf(address).filter(({ host }) => !isWildcard(host));
  return usable.map(({ text }) => text).join(",") || undefined;
}

/** Returns an address, or undefined, which keeps the stored one, if a port is not bound yet. */
export function ifBound(address: string | undefined): string | undefined {
  return endpointsOf(address ?? []).some(({ port }) => port === 0) ? undefined : address;
}

/** Returns the peer address to store. Other members dial it, so it has no wildcards. */
export function advertised(address: string | undefined): string | undefined {
  return ifBound(withoutWildcards(address));
}

/** Warns if the member list gives other machines no way to reach this member. */
export function warnOfUnreachable(
  { client, peer }: { client?: string; peer?: string },
  logger: Logger,
): void {
  const flags = { "--advertise-client-urls": client, "--initial-advertise-peer-urls": peer };
  for (const [flag, address] of Object.entries(flags)) {
    for (const { text, host } of endpointsOf(address ?? [])) {
      if (!isWildcard(host)) continue;
      logger.warn(
        `advertising the wildcard address ${text}, which other machines cannot connect to: ` +
          `set ${flag} to a reachable host`,
      );
    }
  }
  if (client !== undefined) return;
  logger.warn("advertising no client URL, as all are wildcards: set --advertise-client-urls");
}

/**
 * Warns if no peer listener has the scheme of the stored peer URL, which the other members dial.
 * This is no error, because a proxy may terminate TLS.
 */
export function warnOfSchemeMismatch(
  stored: string | undefined,
  listenUrls: readonly string[],
  logger: Logger,
): void {
  const served = endpointsOf(listenUrls).map(({ isSecure }) => isSecure);
  const isServed = ({ isSecure }: Endpoint) => isSecure === undefined || served.includes(isSecure);
  if (stored === undefined || endpointsOf(stored).some(isServed)) return;
  logger.warn(
    `the other members dial ${stored}, but this member listens on ${listenUrls}: ` +
      "restarting a majority like this loses the quorum; listen on both URLs",
  );
}

/**
 * Replaces each port 0 in `address` with the port of a listener that was configured with port 0.
 * Returns undefined if there is no port 0.
 *
 * @param bound The addresses of `listen` after binding.
 * @throws ConfigError if no listener matches.
 */
export function withBoundPorts(
  address: string | readonly string[],
  listen: readonly string[],
  bound: readonly string[],
): string | undefined {
  const endpoints = endpointsOf(address);
  if (endpoints.every(({ port }) => port !== 0)) return undefined;
  const ports = endpointsOf(bound).map(({ port }) => port);
  const free = endpointsOf(listen).map((endpoint, at) => ({ ...endpoint, boundPort: ports[at]! }))
    .filter(({ port }) => port === 0);
  return endpoints.map(({ text, port, isSecure }) => {
    if (port !== 0) return text;
    const listener = free.find((other) => other.text === text) ??
      free.find((other) => (other.isSecure ?? isSecure) === (isSecure ?? other.isSecure));
    if (listener === undefined) {
      throw new ConfigError(`cannot advertise ${text}: no matching listener has port 0`);
    }
    free.splice(free.indexOf(listener), 1);
    return withPort(text, listener.boundPort);
  }).join(",");
}

/**
 * Waits for a quorum, then replicates this node's name if it has changed, and the addresses in `own`.
 * Retries until that succeeds or `signal` aborts, and returns whether it succeeded.
 */
export async function publish(
  node: Node,
  own: Pick<Member, "address" | "clientAddress" | "name">,
  signal: AbortSignal,
): Promise<boolean> {
  while (!signal.aborted) {
    try {
      await node.read({ signal });
      const stored = node.members().find(({ nodeId }) => nodeId === node.nodeId);
      if (stored === undefined) throw new Error("this member has been removed");
      const { peerId, clientAddress } = stored;
      if (own.address ?? own.clientAddress ?? (own.name && own.name !== stored.name)) {
        await node.updateMember({
          ...own,
          peerId,
          clientAddress: own.clientAddress ?? clientAddress,
        });
      }
      return true;
    } catch {
      // There is no leader yet, or another membership change is in progress.
      await setTimeout(RETRY_MS, undefined, { signal }).catch(() => {});
    }
  }
  return false;
}
