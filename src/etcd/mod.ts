/**
 * The etcd v3 API over a replicated key-value store, and a small client of it.
 *
 * @module
 */

export type { AutoCompactionOptions } from "./server_options.ts";
export * from "./clients.ts";
export { CallTimes } from "./call_times.ts";
export type { Histogram } from "../base/histogram.ts";
export { clusterIdNumber } from "./handlers.ts";
export {
  type Call,
  type GrpcServerLimits,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type ServerTls,
} from "../grpc/mod.ts";
export type { JwtOptions } from "./jwt.ts";
export { EtcdServer } from "./server.ts";
export * from "./server_options.ts";
export { type OpenTelemetry, type Span, Tracing } from "./tracing.ts";
export {
  CertificateError,
  CertificateFiles,
  type CertificateFilesOptions,
  type Certificates,
  type CertificateSource,
  type ClientCertificates,
  type ClientCheck,
} from "../tls/mod.ts";
