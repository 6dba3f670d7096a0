/**
 * Puts on the same keys for very long, with auto-compaction: the store must not go on growing.
 *
 * @module
 */

import { join } from "node:path";
import { formatAddress } from "../../../../src/cli/common/addresses.ts";
import { ChildNode } from "../../../../src/cli/dev/child_node.ts";
import { EtcdClient } from "../../../../src/etcd/mod.ts";
import { reservePorts } from "../../reserved_ports.ts";

const KEYS = 10_000;

/** Writes under way at a time. */
const WRITERS = 256;

/** How often it is looked how large the store is, in milliseconds. */
const LOOK_MS = 10_000;

/** When the size is taken that later ones are compared with, in milliseconds. */
const FIRST_MS = 60_000;

/** How much must be written by then, as the size depends on the rate as well; a slow machine takes longer. */
const FIRST_REVISIONS = 50 * KEYS;

/** What is to be written, and where. */
export interface CompactionRun {
  /** Holds the data of the member. */
  readonly folder: string;
  /** How many revisions are written. */
  readonly revisions: number;
  readonly log: (text: string) => void;
}

/** Runs it. @throws Error when the store has more than twice the size that it had after a minute */
export async function putForLong({ folder, revisions, log }: CompactionRun): Promise<void> {
  const [peer, client] = (await reservePorts(2)).map((port) => ({ host: "127.0.0.1", port }));
  let output = "";
  const child = new ChildNode({
    ...{ id: 1, clusterId: "endurance", data: join(folder, "node"), peer, client, peers: [peer] },
    members: `1=${formatAddress(peer)}/${formatAddress(client)}`,
    extraArguments: [
      ...["--auto-compaction-mode", "revision"],
      ...["--auto-compaction-retention", String(KEYS)],
    ],
  }, (line) => output = `${output}${line}\n`.slice(-4_000));
  const etcd = new EtcdClient({ endpoints: [formatAddress(client)], deadlineMs: 60_000 });
  const start = performance.now();
  let [written, firstBytes, nextLook] = [0, 0, LOOK_MS];
  const look = async (): Promise<void> => {
    const { dbSizeBytes } = await etcd.status();
    const isFirst = performance.now() - start >= FIRST_MS && written >= FIRST_REVISIONS;
    log(`${written} revisions: ${(dbSizeBytes / 2 ** 20).toFixed(1)} MiB`);
    if (firstBytes === 0 && isFirst) firstBytes = dbSizeBytes;
    if (firstBytes > 0 && dbSizeBytes > 2 * firstBytes) {
      throw new Error(`the store has ${dbSizeBytes} bytes: ${firstBytes} after the first minute`);
    }
  };
  try {
    await Promise.all(Array.from({ length: WRITERS }, async () => {
      while (written < revisions) {
        const value = written++;
        await etcd.put(`key-${value % KEYS}`, String(value).padEnd(100, "."));
        if (performance.now() - start < nextLook) continue;
        nextLook += LOOK_MS;
        await look();
      }
    }));
    await look();
  } catch (error) {
    throw new Error(`${error}\n${output}`, { cause: error });
  } finally {
    etcd.close();
    await child.stop(20_000);
  }
}
