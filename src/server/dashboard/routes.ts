/**
 * Dashboard routes on the client port: the HTML at `/` and member state at `/ui/members`. The
 * latter requires a user if authentication is enabled.
 *
 * @module
 */

import { gunzipSync, gzipSync } from "node:zlib";
import type { HttpHandler, HttpResponse } from "../etcd/mod.ts";
import type { Node } from "../../api/node.ts";
import type { MemberReports } from "./member_reports.ts";

/** Dashboard options. */
export interface DashboardOptions {
  /** URL of the `flaredb dev` control server. Enables the buttons that stop and start nodes. */
  readonly control?: string;
}

/** Returns the dashboard's HTTP handlers, keyed by path. */
export function dashboardRoutes(
  { control }: DashboardOptions,
  clusterId: string,
  node: Node,
  memberReports: MemberReports,
): Record<string, HttpHandler> {
  let page: Promise<HttpResponse> | undefined;
  let plainPage: HttpResponse | undefined;
  return {
    "/": async ({ method, metadata, reserve }) => {
      if (method !== "GET" && method !== "HEAD") return { status: 405, body: "" };
      const compressed = await (page ??= loadPage(control));
      const acceptsGzip = /\bgzip\b/.test(String(metadata["accept-encoding"]));
      const response = acceptsGzip ? compressed : plainPage ??= decompress(compressed);
      await reserve((response.body as Uint8Array).length);
      return response;
    },
    "/ui/members": async ({ reserve }) => {
      const members = node.members();
      await reserve(members.length * REPORT_BYTES);
      const reports = await memberReports.of(members.map(({ nodeId }) => nodeId), node.nodeId);
      const voters = members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
      const body = JSON.stringify({ clusterId, nodeId: node.nodeId, voters, control, reports });
      return { status: 200, headers: { ...HEADERS, "content-type": "application/json" }, body };
    },
  };
}

/** Estimated size of one member's report. */
const REPORT_BYTES = 8 * 1024;

const HEADERS = { "x-content-type-options": "nosniff", "cache-control": "no-store" };

/** Decompresses a response for clients that do not accept gzip, such as plain `curl`. */
function decompress({ status, headers, body }: HttpResponse): HttpResponse {
  const { "content-encoding": _, ...others } = headers ?? {};
  return { status, headers: others, body: gunzipSync(body as Uint8Array) };
}

/** Imports the dashboard bundle and builds its gzip response. Called on the first request. */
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
