/**
 * Parsing and validation of addresses. Addresses come from untrusted input and appear in member
 * lists and logs, so their length and characters are restricted.
 *
 * An endpoint is `host:port` or a URL with one of etcd's schemes: `http`, `https`, `unix` or
 * `unixs`. A member's address is one endpoint, or several separated by commas.
 *
 * @module
 */

import { ConfigError } from "../raft/errors.ts";

const PORT_MAX = 65_535;

/** Maximum length of a DNS name. */
const HOST_LENGTH_MAX = 253;

/** Maximum number of endpoints in a member's address. */
const ENDPOINTS_MAX = 8;

/** Maximum length of a Unix socket path in bytes: `sun_path` on macOS, without its terminator. */
const PATH_BYTES_MAX = 103;

const HOST_NAME = /^[A-Za-z0-9._-]+$/;
const IP_V6 = /^[0-9a-fA-F:.]{2,45}(?:%[A-Za-z0-9._-]{1,32})?$/;

/** A parsed endpoint. */
export interface Endpoint {
  /** The endpoint as written, without a trailing slash. */
  readonly text: string;
  /** Socket address: `host:port` or `unix://path`. */
  readonly address: string;
  /** Whether the scheme selects TLS. Undefined without a scheme. */
  readonly isSecure: boolean | undefined;
  /**
   * Host without brackets. For a Unix socket, the name to expect in a certificate: the host of a
   * file named `host:port`, or else `localhost`.
   */
  readonly host: string;
  /** TCP port. Undefined for a Unix socket. */
  readonly port: number | undefined;
}

/** Parses one endpoint. Returns undefined if it is malformed. */
export function parseEndpoint(text: string): Endpoint | undefined {
  const [, scheme, address = text] = /^(https?):\/\/(.*?)\/?$/.exec(text) ?? [];
  const tcp = parseAddress(address);
  if (tcp.port <= PORT_MAX) {
    if (scheme === undefined) return { text, address, isSecure: undefined, ...tcp };
    return { text: `${scheme}://${address}`, address, isSecure: scheme === "https", ...tcp };
  }
  const [, unix, path] = /^(unixs?):(?:\/\/|(?!\/\/))([^\p{C}\s,]+)$/u.exec(text) ?? [];
  if (path === undefined || new TextEncoder().encode(path).length > PATH_BYTES_MAX) {
    return undefined;
  }
  const host = parseAddress(path.replace(/^.*\//, "")).host || "localhost";
  return { text, address: `unix://${path}`, isSecure: unix === "unixs", host, port: undefined };
}

/**
 * Parses the endpoints of one or more addresses.
 *
 * @param name The option to name in an error.
 * @throws ConfigError if an endpoint is malformed.
 */
export function endpointsOf(addresses: string | readonly string[], name = "address"): Endpoint[] {
  return [addresses].flat().flatMap((address) => String(address).split(",")).map((text) => {
    const endpoint = parseEndpoint(text);
    if (endpoint !== undefined) return endpoint;
    throw malformed(name, text, 0, true);
  });
}

/** Whether `text` is a valid member address. */
export function isAddress(text: string): boolean {
  const parts = String(text).split(",", ENDPOINTS_MAX + 1);
  return parts.length <= ENDPOINTS_MAX && parts.every((part) => parseEndpoint(part) !== undefined);
}

/** Replaces the port of a TCP endpoint. Returns a Unix socket unchanged. */
export function withPort(text: string, port: number): string {
  return parseEndpoint(text)?.port === undefined ? text : text.replace(/:\d+\/?$/, `:${port}`);
}

/**
 * Parses listen addresses.
 *
 * @throws ConfigError if there is none, one is malformed, or one needs TLS and `hasTls` is false.
 */
export function listenEndpoints(
  name: string,
  addresses: string | readonly string[],
  hasTls: boolean,
): Endpoint[] {
  const endpoints = endpointsOf(addresses, name);
  if (endpoints.length === 0) throw new ConfigError(`${name} must list at least one address`);
  const secure = endpoints.find(({ isSecure }) => isSecure);
  if (secure === undefined || hasTls) return endpoints;
  throw new ConfigError(
    `${name} has the TLS address ${secure.text} but no certificate: configure one, or use http`,
  );
}

/**
 * Validates a `host:port` address.
 *
 * @throws ConfigError if the address is malformed or its port is below `portMin`.
 */
export function checkAddress(name: string, address: string, portMin: number): void {
  const { port } = parseAddress(address);
  if (port >= portMin && port <= PORT_MAX) return;
  throw malformed(name, address, portMin, false);
}

function malformed(name: string, text: string, portMin: number, allowsUrl: boolean): ConfigError {
  const url = ", or an http, https, unix or unixs URL with a socket path of at most " +
    `${PATH_BYTES_MAX} bytes`;
  return new ConfigError(
    `${name} must be host:port with a port from ${portMin} to ${PORT_MAX}, the host a name of at ` +
      `most ${HOST_LENGTH_MAX} characters or an IP address${allowsUrl ? url : ""}: ` +
      `current value is ${JSON.stringify(text)}`,
  );
}

/**
 * Validates a member address that others will connect to.
 *
 * @throws ConfigError if the address is malformed, has port 0, or is a wildcard that is not allowed.
 */
export function checkReachable(name: string, address: string, allowsWildcard = false): void {
  const parts = String(address).split(",");
  if (parts.length > ENDPOINTS_MAX) {
    throw new ConfigError(`${name} must have at most ${ENDPOINTS_MAX} URLs: found ${parts.length}`);
  }
  for (const text of parts) {
    const endpoint = parseEndpoint(text);
    if (endpoint === undefined || endpoint.port === 0) throw malformed(name, text, 1, true);
    if (allowsWildcard || !isWildcard(endpoint.host)) continue;
    throw new ConfigError(
      `${name} must be an address that others can connect to: ${text} is a wildcard address`,
    );
  }
}

/** Whether every endpoint of an address is on loopback or a Unix socket. */
export function isLocal(address: string): boolean {
  return String(address).split(",").map(parseEndpoint).every((endpoint) =>
    endpoint !== undefined && (endpoint.port === undefined || isLoopback(endpoint.host))
  );
}

/**
 * Splits an address into its unbracketed host and its port. The port is NaN for invalid input. The
 * host may be an IPv4 address, a bracketed IPv6 address, or a name of up to 253 letters, digits,
 * `_`, `-` and dots.
 */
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
  // The URL parser and the resolver may interpret other characters differently, so the host that is
  // checked might not be the one that is dialed.
  if (!/^[\w.:-]+$/.test(host)) return "";
  const url = `http://${host.includes(":") ? `[${host}]` : host}`;
  return URL.canParse(url) ? new URL(url).hostname : "";
}

/** Whether two member addresses have a socket address in common. */
export function sharesEndpoint(left: string, right: string | undefined): boolean {
  const sockets = endpointsOf(right ?? []).map(socketOf);
  return endpointsOf(left).some((endpoint) => sockets.includes(socketOf(endpoint)));
}

/** Returns an endpoint without its scheme. Host names are case-insensitive. */
export function socketOf({ address, port }: Endpoint): string {
  return port === undefined ? address : address.toLowerCase();
}
