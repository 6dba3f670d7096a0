/**
 * Validation of `host:port` addresses. Addresses come from untrusted input and appear in member
 * lists and logs, so their length and characters are restricted.
 *
 * @module
 */

import { ConfigError } from "../raft/errors.ts";

const PORT_MAX = 65_535;

/** Maximum length of a DNS name. */
const HOST_LENGTH_MAX = 253;

const HOST_NAME = /^[A-Za-z0-9._-]+$/;
const IP_V6 = /^[0-9a-fA-F:.]{2,45}(?:%[A-Za-z0-9._-]{1,32})?$/;

/**
 * Whether `text` is a valid `host:port`. The host may be an IPv4 address, a bracketed IPv6 address,
 * or a name of up to 253 letters, digits, `_`, `-` and dots.
 */
export function isAddress(text: string): boolean {
  const { port } = parseAddress(text);
  return port >= 0 && port <= PORT_MAX;
}

/**
 * Validates a `host:port` address.
 *
 * @throws ConfigError if the address is malformed or its port is below `portMin`.
 */
export function checkAddress(name: string, address: string, portMin: number): void {
  const { port } = parseAddress(address);
  if (port >= portMin && port <= PORT_MAX) return;
  throw new ConfigError(
    `${name} must be host:port with a port from ${portMin} to ${PORT_MAX}, the host a name of at most ` +
      `${HOST_LENGTH_MAX} characters or an IP address: current value is ${JSON.stringify(address)}`,
  );
}

/**
 * Validates an address that other nodes will connect to.
 *
 * @throws ConfigError if the address is malformed, has port 0, or is a wildcard.
 */
export function checkReachable(name: string, address: string): void {
  checkAddress(name, address, 1);
  if (!isWildcard(parseAddress(address).host)) return;
  throw new ConfigError(
    `${name} must be an address that others can connect to: ${address} is a wildcard address`,
  );
}

/** Whether `host:port` is a loopback address. */
export function isLocal(address: string): boolean {
  return isLoopback(parseAddress(address).host);
}

/** Splits an address into its unbracketed host and its port. The port is NaN for invalid input. */
function parseAddress(address: string): { host: string; port: number } {
  const [, inBrackets, name = "", port] = /^(?:\[(.+)\]|(.+)):(\d{1,5})$/.exec(String(address)) ??
    [];
  const isHost = inBrackets === undefined
    ? name.length <= HOST_LENGTH_MAX && HOST_NAME.test(name)
    : IP_V6.test(inBrackets);
  return isHost ? { host: inBrackets ?? name, port: Number(port) } : { host: "", port: NaN };
}

/** Whether a host is a wildcard listen address, such as `0.0.0.0`. */
export function isWildcard(host: string): boolean {
  return /^(0\.0\.0\.0|\[::(ffff:0:0)?\])$/.test(canonicalHost(host));
}

/** Whether a host is `localhost` or a loopback IP address. */
export function isLoopback(host: string): boolean {
  return /^(localhost\.?|127\.\d+\.\d+\.\d+|\[::1\]|\[::ffff:7f[0-9a-f]{2}:[0-9a-f]+\])$/
    .test(canonicalHost(host));
}

/** Normalizes a host with the URL parser: `127.1` becomes `127.0.0.1`. */
function canonicalHost(host: string): string {
  // The URL parser and the resolver may interpret other characters differently.
  if (!/^[\w.:-]+$/.test(host)) return "";
  const url = `http://${host.includes(":") ? `[${host}]` : host}`;
  return URL.canParse(url) ? new URL(url).hostname : "";
}

/** Returns true if the host of a `host:port` address is a wildcard, such as `0.0.0.0` or `[::]`. */
export function isWildcardAddress(address: string): boolean {
  return isWildcard(address.replace(/^\[|\]?:\d+$/g, ""));
}
