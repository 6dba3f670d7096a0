/**
 * Overwrites a fixed set of keys for a long time. Auto-compaction must bound the store's size.
 *
 * @module
 */

import { join } from "node:path";
import { DevNode } from "../../../../src/server/cli/dev/node.ts";
import { EtcdClient } from "../../../../src/server/etcd/mod.ts";
import { reservePorts } from "../../reserved_ports.ts";

const KEYS = 10_000;

/** Number of writes in flight. */
const WRITERS = 256;

/** Interval between samples of the store's size. */
const SAMPLE_MS = 10_000;

/** Earliest time at which the baseline size is measured. */
const BASELINE_MS = 60_000;

/** Minimum revisions before the baseline is measured, so slow machines also reach steady state. */
const BASELINE_REVISIONS = 50 * KEYS;

/** Options for the compaction endurance run. */
export interface CompactionRun {
  /** Directory for the member's data. */
  readonly directory: string;
  /** Number of revisions to write. */
  readonly revisions: number;
  readonly log: (text: string) => void;
}

/** Runs the workload. Throws if the store grows beyond twice its baseline size. */
export async function runCompactionEndurance(
  { directory, revisions, log }: CompactionRun,
): Promise<void> {
  const [peer, client] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  let output = "";
  const child = new DevNode({
    ...{ id: 1, data: join(directory, "node"), client, peers: [peer] },
    extraArguments: [
      ...["--auto-compaction-mode", "revision"],
      ...["--auto-compaction-retention", String(KEYS)],
    ],
    log: (line) => output = `${output}${line}\n`.slice(-4_000),
  });
  const etcd = new EtcdClient({ endpoints: [client], timeoutMs: 60_000 });
  const start = performance.now();
  let [written, baselineBytes, nextSampleMs] = [0, 0, SAMPLE_MS];
  const checkSize = async (): Promise<void> => {
    const { dbSizeBytes } = await etcd.status();
    const isFirst = performance.now() - start >= BASELINE_MS && written >= BASELINE_REVISIONS;
    log(`${written} revisions: ${(dbSizeBytes / 2 ** 20).toFixed(1)} MiB`);
    if (baselineBytes === 0 && isFirst) baselineBytes = dbSizeBytes;
    if (baselineBytes > 0 && dbSizeBytes > 2 * baselineBytes) {
      throw new Error(`the store grew to ${dbSizeBytes} bytes from a baseline of ${baselineBytes}`);
    }
  };
  try {
    await Promise.all(Array.from({ length: WRITERS }, async () => {
      while (written < revisions) {
        const value = written++;
        await etcd.put(`key-${value % KEYS}`, String(value).padEnd(100, "."));
        if (performance.now() - start < nextSampleMs) continue;
        nextSampleMs += SAMPLE_MS;
        await checkSize();
      }
    }));
    await checkSize();
  } catch (error) {
    throw new Error(`${error}\n${output}`, { cause: error });
  } finally {
    etcd.close();
    await child.stop();
  }
}
