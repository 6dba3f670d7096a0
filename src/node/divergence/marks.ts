/**
 * Remembers across restarts that a replica has diverged.
 *
 * @module
 */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rewriteFile, syncDirectory } from "../../base/files.ts";
import type { NodeStorage } from "../../storage/contract.ts";
import type { ReplicaId } from "../contract/options.ts";

/** The index at which each replica of a node diverged, or 0. Writes are durable on return. */
export interface DivergenceMarks {
  get(replica: ReplicaId): number;
  set(replica: ReplicaId, index: number): void;
}

/** Marks of storages without a directory, which last as long as the object. */
const IN_MEMORY = new WeakMap<object, Map<string, number>>();

/** Returns marks that are files in the data directory, if the storage has one. */
export function marksOf(storage: NodeStorage): DivergenceMarks {
  const { directory } = storage;
  if (directory === undefined) return memoryMarks(storage);
  return {
    get(replica) {
      try {
        // A crash may have left the file empty.
        return Number.parseInt(readFileSync(join(directory, nameOf(replica)), "utf8")) || 1;
      } catch (error) {
        if ((error as { code?: unknown }).code === "ENOENT") return 0;
        throw error;
      }
    },
    set(replica, index) {
      const path = join(directory, nameOf(replica));
      if (index === 0) rmSync(path, { force: true });
      else {
        writeFileSync(path, `${index}\n`, { mode: 0o600 });
        rewriteFile(path);
      }
      syncDirectory(directory);
    },
  };
}

/** Returns marks that last as long as `owner`. */
export function memoryMarks(owner: object): DivergenceMarks {
  const marks = IN_MEMORY.get(owner) ?? new Map<string, number>();
  IN_MEMORY.set(owner, marks);
  return {
    get: (replica) => marks.get(nameOf(replica)) ?? 0,
    set: (replica, index) => void marks.set(nameOf(replica), index),
  };
}

function nameOf({ regionId, peerId }: ReplicaId): string {
  return `diverged-${regionId}-${peerId}`;
}
