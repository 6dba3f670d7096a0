/**
 * `@flaredb/raft/internal`: what the `flaredb` package needs beyond the public API. **Unstable**:
 * any release may change it, which is why `flaredb` depends on the exact library version. Add a
 * name only if no public one can do the job.
 *
 * @module
 */

export * from "./internal_client.ts";

export { ChurnMap } from "../base/churn_map.ts";
export {
  createPrivateFile,
  databaseFilesCheck,
  isOpenToOthers,
  readInto,
  rewriteFile,
  syncDirectory,
} from "../base/files.ts";
export { freeBytes, freeWritten } from "../base/free_bytes.ts";
export { Histogram } from "../base/histogram.ts";
export { joinBytes } from "../base/join_bytes.ts";
export { TOO_NEW_ADVICE } from "../base/library_version.ts";
export type { OptionNames } from "../base/option_names.ts";
export { runtimeWarning } from "../base/runtime.ts";
export {
  changedTables,
  connect,
  type Connection,
  failureOf,
  integrityProblems,
  PAGE_BYTES,
  RowWriter,
  type SqlParameter,
  type Statement,
  useJournal,
  type WriteSettings,
  writeSettings,
} from "../base/sqlite.ts";
export { startWorker } from "../base/worker.ts";
export {
  checkRecovery,
  type MachineVerifier,
  recoverWith,
  RESTORE_OPTIONS,
  restoreWith,
  survivorOf,
  timeOf,
  verifyWith,
} from "../embed/backup/mod.ts";
export { replaceFile } from "../embed/backup/save.ts";
export { storageChecks } from "../embed/backup/verify.ts";
export { FREE_FRACTION_MIN, readSpace } from "../embed/monitor/disk_space.ts";
export { allDivergences, type Labels, type Metrics, raftMetrics } from "../embed/monitor/mod.ts";
export { warnOfOpenPaths } from "../embed/monitor/warnings.ts";
export { type AdminTarget, NodeAssembly, StoredIdentity } from "../embed/open/mod.ts";
export { type BackupChunk, backupChunks, type OpenBackup } from "../storage/backup_format.ts";
export { COMPACTION_OPTIONS } from "../node/contract/limits.ts";
export { BACKUP_OPTIONS, NODE_OPTIONS } from "../node/contract/options.ts";
export type { DigestChunk } from "../node/contract/state_machine.ts";
export {
  NAME_LENGTH_MAX,
  type NamedReplica,
  SYSTEM_CLOCK,
  wasBootstrappedAlone,
} from "../node/mod.ts";
export {
  DashboardReport,
  PeerRequest,
  type TraceContext,
  TraceContexts,
} from "../proto/generated/raft.ts";
export { type DecodeOptions, fieldRule } from "../proto/mod.ts";
export {
  applyOptionTable,
  checkInteger,
  majorityOf,
  type OptionTable,
  SILENT_LOGGER,
} from "../raft/mod.ts";
export {
  checkWal,
  type DumpRecord,
  dumpStorage,
  readStoredNode,
  withReadOnlyPath,
} from "../storage/sqlite/mod.ts";
export {
  checkAddress,
  checkReachable,
  type Endpoint,
  endpointsOf,
  isAddress,
  isLocal,
  listenEndpoints,
  socketOf,
  urlsOf,
  withPort,
} from "../base/address.ts";
export { Budget, PIECE_BYTES, Share } from "../transport/net/budget.ts";
export {
  type ClientCheck,
  connectionKey,
  Listener,
  type ServerTls,
  UNIX_ADDRESS,
} from "../transport/net/listener.ts";
export { ThrottledLog } from "../transport/throttled_log.ts";
export type { GrpcStatusName, StatusError } from "../transport/net/status.ts";
export {
  allowListRejection,
  certificateCommonName,
  certificateDnsNames,
  CertificateError,
  certificateExpiryMs,
  certificateSource,
  checkCertificates,
  EXPIRY_WARNING_DAYS,
  nameInCluster,
  nodeCertificateName,
  parseNodeName,
  protocolOptions,
  serverContext,
} from "../transport/tls/mod.ts";
export { openBackup } from "../storage/directory/mod.ts";
