/**
 * `flaredb snapshot`: backs up a running member and restores a new cluster from the backup.
 *
 * @module
 */

import { rename, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { createPrivateFile, syncDirectory } from "../../base/files.ts";
import { type EtcdClient, EtcdError, openBackup } from "../../etcd/client/mod.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { addCallOptions, type CallFlags, withClient } from "../common/endpoints.ts";
import { CommandFailedError, errorMessage, failureOf } from "../common/errors.ts";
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
        "with the same file and --members, then start the nodes. Revisions are preserved; " +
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
    .action(async (file, flags) => {
      const { restore } = await import("../../server/restore.ts");
      await restore(flags, resolve(file), terminal);
    });
}

async function save(flags: CallFlags, file: string, terminal: Terminal): Promise<void> {
  const partial = `${file}.part`;
  try {
    const bytes = await withClient(
      flags,
      terminal,
      (client) => saveFromAny(client, partial),
    );
    // Reads it whole: what is damaged must not be found out when it is needed.
    const { index } = await openBackup(partial);
    await rename(partial, file);
    syncName(file);
    terminal.out(`saved ${byteSize(bytes)} in ${file}, as of index ${index}\n`);
  } catch (error) {
    await rm(partial, { force: true });
    throw failureOf("cannot save the snapshot", error);
  }
}

/** Makes the name of a file durable, whose content is. */
function syncName(file: string): void {
  try {
    syncDirectory(dirname(file));
  } catch (cause) {
    throw new CommandFailedError(
      `${file} is whole, but a power cut may lose its name: cannot sync ${dirname(file)}: ` +
        errorMessage(cause),
      { cause },
    );
  }
}

/** A large state takes long; a member that hangs must not keep the command forever. */
const SAVE_DEADLINE_MS = 86_400_000;

/** Saves what one endpoint has; when that breaks off, it begins anew at the next. */
async function saveFromAny(client: EtcdClient, path: string): Promise<number> {
  for (let left = client.endpoints.length - 1;; left--) {
    try {
      return await saveTo(client, path);
    } catch (error) {
      if (left === 0 || !(error instanceof EtcdError) || !error.retryable) throw error;
    }
  }
}

async function saveTo(client: EtcdClient, path: string): Promise<number> {
  const handle = await createPrivateFile(path);
  try {
    let bytes = 0;
    for await (const chunk of client.snapshot({ deadlineMs: SAVE_DEADLINE_MS })) {
      await handle.writeFile(chunk);
      bytes += chunk.length;
    }
    await handle.sync();
    return bytes;
  } finally {
    await handle.close();
  }
}
