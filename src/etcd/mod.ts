/**
 * An etcd v3 server over a replicated key-value store, and a small etcd client.
 *
 * @module
 */

export type { AutoCompactionOptions } from "./member/options.ts";
export * from "./client/mod.ts";
export { RequestLatency } from "./member/request_latency.ts";
export type { Histogram } from "../base/histogram.ts";
export { clusterIdNumber } from "./member/handlers.ts";
export {
  type Call,
  type GrpcServerLimits,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type ServerTls,
} from "../grpc/mod.ts";
export type { JwtOptions } from "./auth/jwt.ts";
export { EtcdServer } from "./server.ts";
export * from "./member/options.ts";
export { type OpenTelemetry, type Span, Tracing } from "./member/tracing.ts";
export {
  CertificateError,
  CertificateFiles,
  type CertificateFilesOptions,
  type Certificates,
  type CertificateSource,
  type ClientCertificates,
  type ClientCheck,
  type TlsProtocol,
} from "../tls/mod.ts";
