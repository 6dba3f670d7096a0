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

export { CertificateError, CertificateFiles } from "../transport/tls/mod.ts";
export { GrpcTransport } from "../transport/grpc/mod.ts";

export type * from "./types/transport.ts";
export type { Logger, RaftError } from "../raft/mod.ts";
export type {
  CertificateFilesOptions,
  Certificates,
  CertificateSource,
  NamedMember,
} from "../transport/tls/mod.ts";
export type { GrpcTransportOptions, TlsOptions } from "../transport/grpc/mod.ts";
export type { TransportCounters } from "../transport/mod.ts";
