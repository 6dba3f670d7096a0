/**
 * The page at `/` of the client port, and the state of the members, which the API does not have. That state
 * holds nothing that `/metrics` does not, so it needs no user either.
 *
 * @module
 */

import { gunzipSync, gzipSync } from "node:zlib";
import type { HttpHandler, HttpResponse } from "../../etcd/mod.ts";
import type { Node } from "../../node/mod.ts";
import type { ReportingTransport } from "./member_reports.ts";

/** Options of the page. */
export interface LivePageOptions {
  /** On `flaredb dev`: the URL that stops and starts its processes. */
  readonly control?: string;
}

/** The handlers of the page, by path. */
export function livePage(
  { control }: LivePageOptions,
  clusterId: string,
  node: Node,
  transport: ReportingTransport,
): Record<string, HttpHandler> {
  let page: Promise<HttpResponse> | undefined;
  return {
    "/": async ({ method, metadata }) => {
      if (method !== "GET" && method !== "HEAD") return { status: 405, body: "" };
      const packed = await (page ??= loadPage(control));
      return /\bgzip\b/.test(String(metadata["accept-encoding"])) ? packed : unpacked(packed);
    },
    "/ui/members": async () => {
      const members = node.members();
      const reports = await transport.reports(members.map(({ nodeId }) => nodeId), node.nodeId);
      const voters = members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
      const body = JSON.stringify({ clusterId, nodeId: node.nodeId, voters, control, reports });
      return { status: 200, headers: { ...HEADERS, "content-type": "application/json" }, body };
    },
  };
}

const HEADERS = { "x-content-type-options": "nosniff", "cache-control": "no-store" };

/** The page for those who do not ask for gzip, as `curl` without options. */
function unpacked({ status, headers, body }: HttpResponse): HttpResponse {
  const { "content-encoding": _, ...others } = headers ?? {};
  return { status, headers: others, body: gunzipSync(body as Uint8Array) };
}

/** Loads the page at the first request for it. It is kept as gzip, which every browser reads. */
async function loadPage(control: string | undefined): Promise<HttpResponse> {
  const { PAGE, POLICY } = await import("./dashboard_bundle.js");
  const origins = control === undefined ? "'self'" : `'self' ${new URL(control).origin}`;
  return {
    status: 200,
    headers: {
      ...HEADERS,
      "content-type": "text/html; charset=utf-8",
      "content-encoding": "gzip",
      "content-security-policy": `${POLICY}; connect-src ${origins}`,
      "referrer-policy": "no-referrer",
    },
    body: gzipSync(PAGE, { level: 9 }),
  };
}
