/**
 * The standard gRPC health service. As in etcd, only the empty service name is known, and it
 * reports `SERVING` while the server runs. `/readyz` provides a real readiness check.
 *
 * @module
 */

import {
  GrpcStatus,
  type Method,
  type Methods,
  type StreamMethod,
  type UnaryMethod,
} from "../../client_port/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";

const SERVING: pb.HealthCheckResponse = { status: 1 };

/** Sent on streams instead of an error status. */
const SERVICE_UNKNOWN: pb.HealthCheckResponse = { status: 3 };

const UNKNOWN_SERVICE = { code: GrpcStatus.NOT_FOUND, details: "unknown service" };

const codec = {
  decode: (bytes: Uint8Array) => pb.HealthCheckRequest.decode(bytes).service,
  encode: (response: pb.HealthCheckResponse) => pb.HealthCheckResponse.encode(response),
};

const check: UnaryMethod<string, pb.HealthCheckResponse> = {
  ...codec,
  kind: "unary",
  handle: (service, _call, respond) => {
    if (service === "") respond(null, SERVING);
    else respond(UNKNOWN_SERVICE);
  },
};

const list: UnaryMethod<pb.HealthListRequest, pb.HealthListResponse> = {
  decode: (bytes) => pb.HealthListRequest.decode(bytes),
  encode: (response) => pb.HealthListResponse.encode(response),
  kind: "unary",
  handle: (_request, _call, respond) => respond(null, { statuses: [{ key: "", value: SERVING }] }),
};

const watch: StreamMethod<string, pb.HealthCheckResponse> = {
  ...codec,
  kind: "stream",
  handle: async (call) => {
    for await (const service of call.requests) {
      await call.send(service === "" ? SERVING : SERVICE_UNKNOWN);
      // The status never changes, so hold the stream open until it is cancelled.
      await new Promise<void>((resolve) => call.signal.addEventListener("abort", () => resolve()));
    }
  },
};

/** The methods of the health service, by their paths. */
export const HEALTH_METHODS: Methods = new Map<string, Method>([
  [pb.HealthService.Check.path, check],
  [pb.HealthService.List.path, list],
  [pb.HealthService.Watch.path, watch],
]);
