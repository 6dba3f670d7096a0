/**
 * Protection against cross-site requests and DNS rebinding.
 *
 * @module
 */

import type { IncomingHttpHeaders } from "node:http2";
import { isIP } from "node:net";
import { type HttpResponse, textResponse } from "./http_messages.ts";

/** Maximum number of characters of a rejected host to quote. */
const HOST_LENGTH_SHOWN = 260;

/** Returns the lowercase host of `host[:port]`, or undefined if the input is malformed. */
function hostOf(authority: string): string | undefined {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([^:[\]/@\s]+))(?::\d{1,5})?$/.exec(authority);
  return (match?.[1] ?? match?.[2])?.toLowerCase();
}

/** Decides which host names a listener accepts without TLS. */
export interface HostPolicy {
  /** Returns whether a request target, such as `/health?a=b`, is served under a lowercase name. */
  isKnown(name: string, path: string): boolean;
  /** Logs a rejection. */
  log(text: string): void;
}

/**
 * Returns an error response for a cross-site request, or undefined if the request is allowed.
 *
 * An `Origin` header must match this server's scheme, host and port, and a POST with one must be
 * JSON, which browsers do not send across origins without a preflight. Without TLS, `Host` must be
 * an IP address or a known name, which prevents DNS rebinding. With TLS, the certificate does so.
 */
export function rejectCrossSite(
  method: string,
  path: string,
  headers: IncomingHttpHeaders,
  isSecure: boolean,
  hosts: HostPolicy,
): HttpResponse | undefined {
  const isKnown = (name: string) => hosts.isKnown(name, path);
  const authority = headers[":authority"] ?? headers.host ?? "";
  const host = hostOf(authority);
  if (authority !== "" && !isSecure) {
    const isOurs = host !== undefined &&
      (isIP(host) !== 0 || /(^|\.)localhost$/.test(host) || isKnown(host));
    if (!isOurs) {
      const text = `host ${JSON.stringify(authority.slice(0, HOST_LENGTH_SHOWN))} is not a ` +
        "known name of this server: add it to --host-whitelist";
      hosts.log(`rejected an HTTP request: ${text}`);
      return textResponse(421, `${text}\n`);
    }
  }
  const { origin } = headers;
  if (origin === undefined) return undefined;
  // A known name may belong to a proxy that terminates TLS.
  const schemes = isSecure ? ["https"] : host && isKnown(host) ? ["http", "https"] : ["http"];
  if (!schemes.some((scheme) => origin === URL.parse(`${scheme}://${authority}`)?.origin)) {
    return textResponse(403, `cross-origin requests from ${origin} are not allowed\n`);
  }
  const isJson = /^application\/json\s*(;|$)/i.test(headers["content-type"] ?? "");
  if (method !== "POST" || isJson) return undefined;
  return textResponse(415, "a request with an Origin must have Content-Type application/json\n");
}
