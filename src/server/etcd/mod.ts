/**
 * An etcd v3 server over a replicated key-value store, and a small etcd client.
 *
 * @module
 */

export * from "./client/mod.ts";
export { RequestLatency } from "./telemetry/call_metrics.ts";
export {
  CertificateError,
  type ClientCertificates,
  type Histogram,
  type TlsProtocol,
} from "../../api/internal.ts";
export { clusterIdNumber } from "./member/handlers.ts";
export {
  type Call,
  type GrpcServerLimits,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type ServerTls,
} from "../client_port/mod.ts";
export type { JwtOptions } from "./auth/jwt.ts";
export { EtcdServer } from "./server.ts";
export * from "./options.ts";
export { Tracing } from "./telemetry/tracing.ts";
export {
  CertificateFiles,
  type CertificateFilesOptions,
  type Certificates,
  type CertificateSource,
} from "../../api/transport_grpc.ts";
