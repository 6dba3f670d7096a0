/**
 * The gRPC peer transport: {@linkcode GrpcTransport} and its options.
 *
 * The public entry point, `src/api/transport_grpc.ts`, documents its use.
 *
 * @module
 */

export { GrpcTransport } from "./transport.ts";
export { type GrpcTransportOptions } from "./options.ts";
export type { TlsOptions } from "./trust.ts";
export { nodeCertificateName } from "../tls/mod.ts";
