/**
 * Advice in terms of the server's flags, for problems that the library detects.
 *
 * @module
 */

import { BackupError } from "../../api/backup.ts";
import { isEtcdDirectory } from "../../api/internal.ts";

/** Tells a node that was rejected for its cluster ID how to join. */
export const JOIN_ADVICE =
  "run `flaredb member add`, then start without data, with --initial-cluster-state existing";

/**
 * Refuses a data directory of etcd, as the library would, but with the commands that migrate it.
 *
 * @throws BackupError `RESTORE_REQUIRED`.
 */
export function refuseEtcdDirectory(path: string): void {
  if (!isEtcdDirectory(path)) return;
  throw new BackupError(
    "RESTORE_REQUIRED",
    `${path} is a data directory of etcd, and was not modified. To migrate, run ` +
      "`etcdctl snapshot save etcd.db` against the etcd cluster, and then on each member " +
      "`flaredb snapshot restore etcd.db --data-dir NEW-DIR --name NAME --initial-cluster LIST " +
      "--initial-advertise-peer-urls URLS`",
  );
}
