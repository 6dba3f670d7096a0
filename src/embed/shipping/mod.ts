/**
 * Continuous backups: full backups and the log between them, in a directory or an S3 bucket. See
 * `docs/contributing/continuous-backups.md`.
 *
 * @module
 */

export type { History } from "./history.ts";
export { type BackupLocation, LOCATION_OPTIONS, openArchive } from "./options.ts";
export {
  approach,
  chooseHistory,
  openPoint,
  type RestorePoint,
  type RestoreTarget,
} from "./reader.ts";
