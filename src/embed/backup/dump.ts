/**
 * A dump of a stopped node's data directory, for diagnosis.
 *
 * @module
 */

import { timeOf } from "../../node/mod.ts";
import { type DumpOptions, type DumpRecord, dumpStorage } from "../../storage/sqlite/mod.ts";
import { type DataDirectoryOptions, type MachineVerifier, storageChecks } from "./verify.ts";

/**
 * Verifies the log and the state machine, then emits the records of `dumpStorage`, whose errors it
 * throws.
 *
 * @param emit Also receives the leader's time of an entry in Unix milliseconds, or 0 if there is none.
 */
export function dumpDataDirectory(
  directory: string,
  options: DataDirectoryOptions & Pick<DumpOptions, "regionId" | "from" | "to" | "limit">,
  verifier: MachineVerifier,
  emit: (record: DumpRecord, timeMs: number) => void,
): void {
  const { regionId, from, to, limit, ...checks } = options;
  dumpStorage(
    { ...storageChecks(directory, checks, verifier), regionId, from, to, limit },
    (record) => emit(record, record.kind === "entry" ? timeOf(record.context) : 0),
  );
}
