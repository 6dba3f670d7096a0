/** The continuous backups among the fixtures: `SAVED` in a full backup, and `TAIL` in the log. */
import { join } from "node:path";
import { type BackupSource, listBackup } from "../../src/api/backup.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { until } from "../harness/wait.ts";
import { withResource } from "../harness/with_resource.ts";
import { openMemory, SAVED, TAIL } from "./machines.ts";

/** The key of each backup, by the name of its directory. */
export const CONTINUOUS = { continuous: undefined, encrypted: "0123456789abcdef".repeat(4) };

export async function untilFullBackup(backup: BackupSource): Promise<void> {
  await until(
    "a full backup",
    () => listBackup({ from: backup }).then(({ ranges }) => ranges.length > 0, () => false),
  );
}

export async function recordContinuous(root: string): Promise<void> {
  for (const [name, key] of Object.entries(CONTINUOUS)) {
    const backup = { url: join(root, name), key };
    await withDirectory(async (data) => {
      await withResource(await openMemory(data), async ({ node }) => {
        for (const word of SAVED) await node.propose(word);
      });
      await withResource(await openMemory(data, { backup }), async ({ node }) => {
        await untilFullBackup(backup);
        for (const word of TAIL) await node.propose(word);
        await node.stop();
      });
    });
  }
}
