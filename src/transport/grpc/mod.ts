/**
 * The gRPC peer transport: {@linkcode GrpcTransport} and its options.
 *
 * The public entry point, `src/api/transport_grpc.ts`, documents its use.
 *
 * @module
 */

export { GrpcTransport } from "./transport.ts";
export { type GrpcTransportOptions, PROTOCOL_VERSION } from "./options.ts";
export type { TlsOptions } from "./trust.ts";
export {
  type AllowedNames,
  CertificateError,
  CertificateFiles,
  type CertificateFilesOptions,
  type Certificates,
  type CertificateSource,
  nodeCertificateName,
  type TlsProtocol,
} from "../tls/mod.ts";
