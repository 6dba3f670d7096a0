/**
 * TLS certificate loading, rotation and name checks. `ca.ts`, a separate entry point, issues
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
  pemBytes,
  serverContext,
} from "./certificates.ts";
export * from "./certificate_files.ts";
export { clientCertificateName, type ClientCheck, clientCheck } from "./client_name.ts";
export { CertificateError } from "./errors.ts";
export { certificateExpiryMs, EXPIRY_WARNING_DAYS, ExpiryMonitor } from "./expiry.ts";
export {
  certificateCommonName,
  certificateHasName,
  certificateIsForHost,
  certificateNames,
  nodeCertificateName,
} from "./node_name.ts";
