/**
 * `flaredb snapshot`: backs up a running member and restores a new cluster from the backup.
 *
 * @module
 */

import { resolve } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { saveBackup } from "../../backup/save.ts";
import { BackupError } from "../../node/backup/errors.ts";
import { parseMembers } from "../common/addresses.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { addCallOptions, type CallFlags, withClient } from "../common/endpoints.ts";
import { failureOf, UsageError } from "../common/errors.ts";
import { byteSize } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb snapshot`. */
export function defineSnapshot(command: Command, terminal: Terminal): void {
  command
    .description("Save or restore a snapshot.")
    .addHelpText(
      "after",
      examples(
        "flaredb snapshot save backup.db --endpoints 127.0.0.1:2379",
        "flaredb snapshot restore backup.db --data /var/lib/flaredb --id 1 --cluster-id shop-2 \\",
        "    --members 1=10.0.0.1:2380,2=10.0.0.2:2380,3=10.0.0.3:2380",
      ),
    );

  addCallOptions(command.command("save"))
    .summary("Save a snapshot of a running member")
    .description(
      "Save a snapshot from the first available endpoint. The file appears only once it is " +
        "complete and durable. `etcdctl snapshot save` produces the same file.",
    )
    .argument("<file>", "output file")
    .action((file, flags) => save(flags, resolve(file), terminal));

  command.command("restore")
    .summary("Create a data directory from a snapshot")
    .description(
      "Create the data directory for one node of a new cluster. Run this for every node " +
        "with the same file and --members, then start the nodes. The state is preserved; " +
        "membership and the Raft log are reset.",
    )
    .argument("<file>", "snapshot file")
    .requiredOption("--id <id>", "node ID (required)", integer(1))
    .requiredOption(
      "--cluster-id <name>",
      "cluster ID; must differ from the original (required)",
      nonEmpty,
    )
    .requiredOption("--members <list>", "initial members, as for `flaredb start` (required)")
    .requiredOption(
      "--data <dir>",
      "new data directory; must not contain data (required)",
      nonEmpty,
    )
    .action((file, flags) => restore(flags, resolve(file), terminal));
}

async function save(flags: CallFlags, file: string, terminal: Terminal): Promise<void> {
  try {
    const { bytes, index } = await withClient(flags, terminal, (etcd) => saveBackup(etcd, file));
    terminal.out(`saved ${byteSize(bytes)} in ${file}, as of index ${index}\n`);
  } catch (error) {
    const isSaved = error instanceof BackupError && error.code === "BACKUP_NOT_DURABLE";
    throw isSaved ? error : failureOf("cannot save the snapshot", error);
  }
}

async function restore(
  flags: { id: number; clusterId: string; members: string; data: string },
  file: string,
  terminal: Terminal,
): Promise<void> {
  const { id: nodeId, clusterId } = flags;
  const data = resolve(flags.data);
  const voters = parseMembers(flags.members).map((member) => member.nodeId);
  if (!voters.includes(nodeId)) throw new UsageError(`--id ${nodeId} is not listed in --members`);
  // Imported on demand, so that `snapshot save` does not load the storage engine.
  const { restoreBackup } = await import("../../backup/mod.ts");
  try {
    const index = await restoreBackup({ file, data, nodeId, clusterId, voters });
    terminal.out(
      `restored node ${nodeId} of cluster ${clusterId} in ${data}: its log begins after index ` +
        `${index}\n`,
    );
  } catch (error) {
    throw failureOf("cannot restore", error);
  }
}
