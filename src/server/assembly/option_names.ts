/**
 * Rejects unknown options of `startEtcd`. A misspelled TLS restriction would leave a port open.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../../api/internal.ts";
import { GRPC_SERVER_LIMITS } from "../etcd/mod.ts";
import type { EtcdOptions } from "./options.ts";
import type { ServerTls, TlsFiles } from "./security.ts";

const ETCD_OPTIONS: OptionNames<EtcdOptions> = {
  name: true,
  initialCluster: true,
  initialClusterToken: true,
  initialAdvertisePeerUrls: true,
  data: true,
  initialClusterState: true,
  autoJoin: true,
  insecureAutoJoin: true,
  advertiseClientUrls: true,
  tls: true,
  signal: true,
  peerListen: true,
  clientListen: true,
  clientHttpListen: true,
  metricsListen: true,
  strictReconfigCheck: true,
  holdVersion: true,
  tickMs: true,
  electionTick: true,
  heartbeatTick: true,
  compaction: true,
  ui: true,
  requestBytesMax: true,
  responseBytesMax: true,
  ignoreValueBytesMax: true,
  backupWalBytesMax: true,
  quotaBackendBytes: true,
  autoCompaction: true,
  corruptCheckMs: true,
  txnOperationsMax: true,
  limits: true,
  watchProgressMs: true,
  authToken: true,
  authTokenTtlMs: true,
  logger: true,
};

const TLS_OPTIONS: OptionNames<ServerTls> = {
  trust: true,
  peer: true,
  peerClient: true,
  peerCertificates: true,
  peerCommonNames: true,
  peerNames: true,
  peerSkipAddressCheck: true,
  peerAuto: true,
  client: true,
  clientAuto: true,
  autoValidityYears: true,
  clientCertificates: true,
  clientNames: true,
  clientCommonNames: true,
  minVersion: true,
  maxVersion: true,
  cipherSuites: true,
  hostNames: true,
};

// The size of a message follows from `requestBytesMax`.
const { messageBytesMax: _, ...LIMITS } = GRPC_SERVER_LIMITS;

const TLS_FILES: OptionNames<TlsFiles> = {
  certificate: true,
  privateKey: true,
  ca: true,
  crl: true,
};

/** @throws ConfigError that suggests the closest name if an option is unknown. */
export function checkEtcdOptionNames(options: EtcdOptions): void {
  checkOptionNames(options, ETCD_OPTIONS);
  checkOptionNames(options.limits, LIMITS, "limits");
  checkOptionNames(options.tls, TLS_OPTIONS, "tls");
  checkOptionNames(options.tls?.peer, TLS_FILES, "tls.peer");
  checkOptionNames(options.tls?.peerClient, TLS_FILES, "tls.peerClient");
  checkOptionNames(options.tls?.client, TLS_FILES, "tls.client");
}
