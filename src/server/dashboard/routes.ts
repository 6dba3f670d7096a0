/**
 * Dashboard routes of the client and admin ports: the HTML at `/` and member state at
 * `/ui/members`. On the client port, the latter requires a user if authentication is enabled.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import type { HttpHandler } from "../etcd/mod.ts";
import type { Node } from "../../api/node.ts";
import type { MemberReports } from "./member_reports.ts";
import type { ServiceReport } from "./service_report.ts";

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
  return {
    "/": pageHandler(control),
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

/** Returns the handlers of an embedded service's read-only dashboard, keyed by path. */
export function serviceRoutes(
  clusterId: string,
  nodeId: number,
  report: () => ServiceReport,
): Record<string, HttpHandler> {
  return {
    "/": pageHandler(undefined),
    "/ui/members": async ({ method, reserve }) => {
      if (method !== "GET" && method !== "HEAD") return { status: 405, body: "" };
      await reserve(REPORT_BYTES);
      const body = JSON.stringify({
        clusterId,
        nodeId,
        voters: [],
        reports: [],
        service: report(),
      });
      return { status: 200, headers: { ...HEADERS, "content-type": "application/json" }, body };
    },
  };
}

function pageHandler(control: string | undefined): HttpHandler {
  let page: ReturnType<typeof loadPage> | undefined;
  return async ({ method, metadata, reserve }) => {
    if (method !== "GET" && method !== "HEAD") return { status: 405, body: "" };
    const { plain, gzip } = await (page ??= loadPage(control));
    const response = /\bgzip\b/.test(String(metadata["accept-encoding"])) ? gzip : plain;
    await reserve(response.body.length);
    return response;
  };
}

/** Estimated size of one member's report. */
const REPORT_BYTES = 8 * 1024;

const HEADERS = { "x-content-type-options": "nosniff", "cache-control": "no-store" };

/**
 * Imports the dashboard bundle and builds its responses. Called on the first request. Some clients,
 * such as plain `curl`, do not accept gzip.
 */
async function loadPage(control: string | undefined) {
  const { PAGE, POLICY } = await import("./dashboard_bundle.js");
  const origins = control === undefined ? "'self'" : `'self' ${new URL(control).origin}`;
  const headers = {
    ...HEADERS,
    "content-type": "text/html; charset=utf-8",
    "content-security-policy": `${POLICY}; connect-src ${origins}`,
    "referrer-policy": "no-referrer",
  };
  const body = gzipSync(PAGE, { level: 9 });
  return {
    plain: { status: 200, headers, body: Buffer.from(PAGE) },
    gzip: { status: 200, headers: { ...headers, "content-encoding": "gzip" }, body },
  };
}
