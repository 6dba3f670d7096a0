/**
 * `flaredb snapshot`: saves, restores, lists, verifies and exports backups.
 *
 * @module
 */

import { resolve } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { BackupError, saveBackup } from "../../../api/backup.ts";
import type { EtcdClient } from "../../etcd/client/mod.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { addCallOptions, withClient } from "../common/endpoints.ts";
import { failureOf } from "../common/errors.ts";
import { byteSize } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { defineRestore } from "./restore.ts";
import { defineList, defineVerify } from "./snapshot_inspect.ts";

/** Defines `flaredb snapshot`. */
export function defineSnapshot(command: Command, terminal: Terminal): void {
  command
    .description("Save, restore, list, verify or export a backup.")
    .addHelpText(
      "after",
      examples(
        "flaredb snapshot save backup.db --endpoints 127.0.0.1:2379",
        "flaredb snapshot restore backup.db --data-dir /var/lib/flaredb --name a \\",
        "    --initial-cluster a=https://10.0.0.1:2380,b=https://10.0.0.2:2380,c=https://10.0.0.3:2380",
        "flaredb snapshot export etcd.db --endpoints 127.0.0.1:2379",
      ),
    );

  addCallOptions(command.command("save"))
    .summary("Save a snapshot of a running member")
    .description(
      "Save a snapshot from the first available endpoint. The file appears only once it is " +
        "complete and durable. `etcdctl snapshot save` produces the same file.",
    )
    .argument("<file>", "output file")
    .option("--region <id>", "region to save, on a multi-region node", integer(1))
    .action(async (path, flags) => {
      const file = resolve(path);
      const save = (etcd: EtcdClient) => saveBackup(etcd, file, { regionId: flags.region });
      const { bytes, index } = await withClient(flags, terminal, save).catch(failTo("save"));
      terminal.out(`saved ${byteSize(bytes)} in ${file}, as of index ${index}\n`);
    });

  defineRestore(command.command("restore"), terminal);
  defineList(command.command("list"), terminal);
  defineVerify(command.command("verify"), terminal);

  addCallOptions(command.command("export"))
    .summary("Save a snapshot in etcd's format")
    .description(
      "Write a file for `etcdutl snapshot restore` (etcd 3.4 to 3.7), with all revisions, " +
        "leases, users and roles. Without --from, a snapshot of the first available endpoint is " +
        "saved next to the file and deleted afterwards.",
    )
    .argument("<file>", "output file")
    .option("--from <snapshot>", "convert this file from `flaredb snapshot save`", nonEmpty)
    .action(async (path, flags) => {
      const { exportEtcdSnapshot } = await import("../../backup/mod.ts");
      const file = resolve(path);
      const exportFrom = (source: EtcdClient | string) =>
        exportEtcdSnapshot(source, file, { signal: terminal.signal });
      const exporting = flags.from === undefined
        ? withClient(flags, terminal, exportFrom)
        : exportFrom(resolve(flags.from));
      const { bytes, revision } = await exporting.catch(failTo("export"));
      terminal.out(`exported ${byteSize(bytes)} to ${file}, as of revision ${revision}\n`);
    });
}

function failTo(action: string): (error: unknown) => never {
  return (error) => {
    const isSaved = error instanceof BackupError && error.code === "BACKUP_NOT_DURABLE";
    throw isSaved ? error : failureOf(`cannot ${action} the snapshot`, error);
  };
}
