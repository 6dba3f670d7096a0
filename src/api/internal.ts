/**
 * `@flaredb/raft/internal`: what the `flaredb` package needs beyond the public API. **Unstable**:
 * any release may change it, which is why `flaredb` depends on the exact library version. Add a
 * name only if no public one can do the job.
 *
 * @module
 */

export * from "./internal_client.ts";

export { isName } from "../base/member_name.ts";
export { ChurnMap } from "../base/churn_map.ts";
export {
  createPrivateFile,
  databaseFilesCheck,
  isOpenToOthers,
  readInto,
  rewriteFile,
  syncDirectory,
} from "../base/files.ts";
export { freeBytes } from "../base/free_bytes.ts";
export { Histogram } from "../base/histogram.ts";
export { joinBytes } from "../base/join_bytes.ts";
export { TOO_NEW_ADVICE } from "../base/library_version.ts";
export type { OptionNames } from "../base/option_names.ts";
export { runtimeWarning } from "../base/runtime.ts";
export {
  connect,
  type Connection,
  failureOf,
  PAGE_BYTES,
  RowWriter,
  type SqlParameter,
  type Statement,
  type WriteSettings,
  writeSettings,
} from "../base/sqlite.ts";
export { startWorker } from "../base/worker.ts";
export {
  checkRecovery,
  describeSource,
  dumpDataDirectory,
  type MachineVerifier,
  recoverWith,
  type Replayer,
  RESTORE_OPTIONS,
  restoreWith,
  sourceOf,
  survivorOf,
  verifyBackupWith,
  verifyWith,
} from "../embed/backup/mod.ts";
export { replaceFile } from "../embed/backup/save.ts";
export { FREE_FRACTION_MIN } from "../embed/monitor/disk_space.ts";
export { type Labels, type Metrics, raftMetrics } from "../embed/monitor/mod.ts";
export { warnOfOpenPaths } from "../embed/monitor/warnings.ts";
export { type AdminTarget, NodeAssembly, StoredIdentity } from "../embed/open/mod.ts";
export {
  decodeResults,
  decodeStatements,
  encodeStatements,
  REMOTE_REQUEST_BYTES_MAX,
} from "../embed/sqlite_machine/engine/remote_format.ts";
export { batchOfScript, completeStatements } from "../embed/sqlite_machine/scripts.ts";
export { type BackupChunk, backupChunks } from "../storage/backup_format.ts";
export { COMPACTION_OPTIONS } from "../node/contract/limits.ts";
export { BACKUP_OPTIONS, NODE_OPTIONS } from "../node/contract/options.ts";
export { NAME_LENGTH_MAX, type NamedReplica, SYSTEM_CLOCK } from "../node/mod.ts";
export { PeerRequest } from "../proto/generated/raft.ts";
export { fieldRule } from "../proto/mod.ts";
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
  prepareDirectory,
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
  withPort,
} from "../base/address.ts";
export { Budget, PIECE_BYTES, Share } from "../transport/net/budget.ts";
export {
  checkServerTls,
  Listener,
  type ServerTls,
  UNIX_ADDRESS,
} from "../transport/net/listener.ts";
export { ThrottledLog } from "../transport/throttled_log.ts";
export {
  allowListRejection,
  certificateCommonName,
  certificateDnsNames,
  EXPIRY_WARNING_DAYS,
  nameInCluster,
  nodeCertificateName,
  parseNodeName,
  protocolOptions,
} from "../transport/tls/mod.ts";
export { isEtcdDirectory, openBackup } from "../storage/directory/mod.ts";
export { replayOffline, SupersededError } from "../node/mod.ts";
