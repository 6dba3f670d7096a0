/**
 * TLS certificate loading, rotation and name checks. A separate entry point, `ca.ts`, issues
 * certificates.
 *
 * @module
 */

export {
  type Certificates,
  type CertificateSource,
  certificateSource,
  checkCertificates,
  type ClientCertificates,
  closeWhenRevoked,
  isRevoked,
  pemBytes,
  serverContext,
} from "./certificates.ts";
export * from "./certificate_files.ts";
export { CertificateError, tlsErrorMessage } from "./errors.ts";
export { type AllowedNames, allowListRejection, sourceRejection } from "./etcd_trust.ts";
export { MemberNames, type NamedMember } from "./member_names.ts";
export { protocolOptions, type TlsProtocol } from "./protocol.ts";
export { certificateExpiryMs, EXPIRY_WARNING_DAYS, ExpiryMonitor } from "./expiry.ts";
export {
  certificateCommonName,
  certificateDnsNames,
  certificateHasName,
  certificateIsForHost,
  certificateNames,
  certificateProblem,
  nameInCluster,
  nodeCertificateName,
  parseNodeName,
} from "./node_name.ts";
