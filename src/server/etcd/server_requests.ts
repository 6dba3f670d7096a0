/**
 * Serves the requests of other members' servers: `ServerRequest` of `proto/etcd/server.proto`.
 *
 * @module
 */

import * as pb from "../proto/generated/etcd.ts";
import type { Lessor } from "./lease/lessor.ts";
import type { ReplicatedNode } from "./options.ts";

/**
 * Sets the node's request handler. It stays until the node stops, as the node may still be leader.
 *
 * @param report Returns this member's encoded `DashboardReport`.
 */
export function serveServerRequests(
  node: ReplicatedNode,
  lessor: Lessor,
  report?: () => Uint8Array,
): void {
  const respond = async (bytes: Uint8Array): Promise<Uint8Array> => {
    const { request = "unknown", leases, dashboard } = pb.ServerRequest.decode(bytes);
    if (leases) return pb.LeaseReports.encode({ reports: await lessor.serve(leases.queries) });
    if (dashboard && report) return report();
    throw new Error(`unsupported kind of ServerRequest: ${request}`);
  };
  // Otherwise the dashboard could not show what a member's bootstrap waits for. Such a member is
  // not the leader, so it reports no leases.
  node.serveRequests(respond, { beforeBootstrap: true });
}
