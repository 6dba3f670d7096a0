/**
 * Version history of one key. New versions arrive through a watch; older versions load on demand.
 *
 * @module
 */

import { useEffect, useState } from "preact/hooks";
import { type KeyValue, range, type WatchEvent } from "./api.ts";
import type { Bytes } from "./bytes.ts";
import { follow, useTask } from "./feed.ts";

const BATCH_SIZE = 8;

/** The loaded versions of a key. */
export interface Versions {
  /** Versions, newest first. Empty if the key does not exist; undefined while loading. */
  readonly known: readonly KeyValue[] | undefined;
  /** Error message if the key cannot be read, otherwise empty. */
  readonly problem: string;
  /** Reason why no older versions can be loaded (`"first"` or a message), otherwise empty. */
  readonly end: string;
  /** Loads the next batch of older versions. */
  readonly readOlder: () => Promise<void>;
}

/** Applies a watch event to a version list. Resets the list if versions were missed. */
export function withEvent(known: readonly KeyValue[], { type, kv }: WatchEvent): KeyValue[] {
  if (type === "DELETE") return [];
  const isNext = Number(kv.version) === Number(known[0]?.version) + 1;
  return isNext ? [kv, ...known] : [kv];
}

/** Tracks a key's versions while the component is mounted. */
export function useVersions(name: Bytes): Versions {
  const [known, setKnown] = useState<readonly KeyValue[]>();
  const [problem, setProblem] = useState("");
  const [compacted, setCompacted] = useState("");
  useTask((signal) => {
    let newestEvent = 0;
    const read = async (): Promise<void> => {
      try {
        const { kvs = [], header: { revision } } = await range(name);
        setProblem("");
        if (Number(revision) < newestEvent) return;
        const isSame = (now: typeof known): boolean =>
          now?.[0]?.mod_revision === kvs[0]?.mod_revision;
        setKnown((now) => now !== undefined && isSame(now) ? now : kvs);
      } catch (error) {
        setProblem((error as Error).message);
      }
    };
    void read();
    void follow(name, undefined, signal, (events) => {
      // An empty batch marks a new watch. Reload the key, because events may have been missed.
      if (events.length === 0) return void read();
      newestEvent = Number(events.at(-1)!.kv.mod_revision);
      setKnown((now) => events.reduce(withEvent, [...now ?? []]));
    });
  }, [name]);
  const oldest = known?.at(-1);
  const readOlder = async (): Promise<void> => {
    const older: KeyValue[] = [];
    try {
      for (let next = oldest; next?.version !== "1" && older.length < BATCH_SIZE;) {
        const revision = String(BigInt(next!.mod_revision!) - 1n);
        next = (await range(name, { revision })).kvs![0]!;
        older.push(next);
      }
      setCompacted("");
    } catch (error) {
      const { message } = error as Error;
      setCompacted(/compacted/.test(message) ? "Older versions were compacted." : message);
    }
    setKnown((now) => now?.at(-1) === oldest ? [...now ?? [], ...older] : now);
  };
  useEffect(() => {
    if (known?.length === 1) void readOlder();
  }, [oldest]);
  return { known, problem, end: oldest?.version === "1" ? "first" : compacted, readOlder };
}
