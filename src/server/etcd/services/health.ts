/**
 * The standard gRPC health service. As in etcd, only the empty service name is known, and it
 * reports `SERVING` while the server runs. `/readyz` provides a real readiness check.
 *
 * @module
 */

import { once } from "node:events";
import { CallRejection, GrpcStatus } from "../../client_port/mod.ts";
import type { MemberHandlers } from "../member/handlers.ts";
import * as pb from "../../proto/generated/etcd.ts";

const SERVING: pb.HealthCheckResponse = { status: 1 };

/** Sent on streams instead of an error status. */
const SERVICE_UNKNOWN: pb.HealthCheckResponse = { status: 3 };

const UNKNOWN_SERVICE = { code: GrpcStatus.NOT_FOUND, details: "unknown service" };

/** Registers the methods of the health service. */
export function addHealthMethods(handlers: MemberHandlers): void {
  handlers.add(pb.HealthService.Check, ({ service }) => {
    if (service !== "") throw new CallRejection(UNKNOWN_SERVICE);
    return SERVING;
  });
  handlers.add(pb.HealthService.List, () => ({ statuses: [{ key: "", value: SERVING }] }));
  handlers.addStream(pb.HealthService.Watch, async ({ service }, call) => {
    await call.send(service === "" ? SERVING : SERVICE_UNKNOWN);
    // The status never changes, so hold the stream open until it is cancelled.
    if (!call.signal.aborted) await once(call.signal, "abort");
  });
}
