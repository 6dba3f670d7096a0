/**
 * A replicated SQL database inside the application's process. See `docs/library/sqlite.md`.
 *
 * @module
 */

export { ConflictError, Database, openDatabase, SqlError } from "../embed/database/mod.ts";
export { SqliteMachine } from "../embed/sqlite_machine/mod.ts";

export type * from "./types/database.ts";
export type { OpenDatabaseOptions } from "../embed/database/mod.ts";
export type { MetricsRegistry } from "../embed/monitor/mod.ts";
export type {
  AdminPort,
  OpenNodeOptions,
  StorageProvider,
  TransportSettings,
} from "../embed/open/mod.ts";
export type { SqliteMachineOptions } from "../embed/sqlite_machine/mod.ts";
export type { RequestError } from "../node/mod.ts";
export type { TlsOptions } from "../transport/grpc/mod.ts";
export type { Certificates, CertificateSource, NamedMember } from "../transport/tls/mod.ts";
export type { BackupLocation, ContinuousBackupOptions } from "../embed/shipping/mod.ts";
