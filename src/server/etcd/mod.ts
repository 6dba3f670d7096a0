/**
 * An etcd v3 server over a replicated key-value store, and a small etcd client.
 *
 * @module
 */

export * from "./client/mod.ts";
export { RequestLatency } from "./telemetry/call_metrics.ts";
export type { Histogram } from "../../api/internal.ts";
export type { HttpHandler, HttpRequest, HttpResponse } from "../client_port/mod.ts";
export type { JwtOptions } from "./auth/jwt.ts";
export { EtcdServer } from "./server.ts";
export type { AutoCompactionOptions, EtcdApiOptions } from "./api_options.ts";
export * from "./options.ts";
export { Tracing } from "./telemetry/tracing.ts";
export { CertificateFiles } from "../../api/transport_grpc.ts";
