/**
 * Continuous backups: full backups and the log between them, in a directory or an S3 bucket. See
 * `docs/contributing/continuous-backups.md`.
 *
 * @module
 */

export { DamagedObject } from "./destination.ts";
export { type BackupRange, entriesAround, problemsOf, rangesOf } from "./inventory.ts";
export { type Archive, type FullHeader, type History, listHistories } from "./history.ts";
export {
  type BackupLocation,
  type ContinuousBackupOptions,
  LOCATION_OPTIONS,
  openArchive,
  type ShippingSettings,
  shippingSettings,
} from "./options.ts";
export {
  approach,
  chooseHistory,
  openPoint,
  type RestorePoint,
  type RestoreTarget,
} from "./reader.ts";
export { Shipper } from "./shipper.ts";
