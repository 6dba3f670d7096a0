/**
 * The gRPC peer transport: {@linkcode GrpcTransport} and its options.
 *
 * @example
 * ```ts
 * import { GrpcTransport } from "@flaredb/raft/transport/grpc";
 *
 * const transport = new GrpcTransport({
 *   id: 1,
 *   cluster: "example",
 *   listen: "127.0.0.1:0",
 *   insecure: true,
 * });
 * await transport.start({ receive() {}, unreachable() {} });
 * await transport.close();
 * ```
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
  type Revocations,
  type TlsProtocol,
} from "../../tls/mod.ts";
