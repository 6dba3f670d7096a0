/**
 * Models a disk after a power failure. Synced data survives. Each unsynced write is kept, lost or
 * torn at a 512-byte sector boundary, regardless of order. A real disk also keeps the order of writes
 * within a sector. The model grants that only for a file's first sector, where the log writer relies
 * on it. Each directory independently reverts its entries to some point at or after its last sync.
 *
 * @module
 */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { SeededRandom } from "./sweep.ts";

const SECTOR_BYTES = 512;

/** A recorded file operation or acknowledgement. Paths are relative to the root directory `.`. */
export type DiskEvent =
  | { readonly kind: "create" | "remove" | "make-directory" | "sync"; readonly path: string }
  | { readonly kind: "rename"; readonly path: string; readonly to: string }
  | {
    readonly kind: "write";
    readonly path: string;
    readonly at: number;
    readonly bytes: Uint8Array;
  }
  | { readonly kind: "truncate"; readonly path: string; readonly size: number }
  | { readonly kind: "acknowledged"; readonly step: number };

/** A recorded file operation. */
export type FileEvent = Exclude<DiskEvent, { readonly kind: "acknowledged" }>;

/**
 * Returns events that make the whole database file and the first `syncedBytes` of its WAL durable.
 */
export function partlySynced(
  directory: string,
  database: string,
  syncedBytes: number,
): FileEvent[] {
  const log = `${database}-wal`;
  const read = (name: string) => readFileSync(join(directory, name));
  return [
    { kind: "create", path: database },
    { kind: "write", path: database, at: 0, bytes: read(database) },
    { kind: "sync", path: database },
    { kind: "create", path: log },
    { kind: "write", path: log, at: 0, bytes: read(log).subarray(0, syncedBytes) },
    { kind: "sync", path: log },
    { kind: "sync", path: "." },
  ];
}

type FileChange = Extract<DiskEvent, { kind: "write" | "truncate" }>;

/** A file's durable content and unsynced changes. */
class DiskFile {
  #durable: Uint8Array = new Uint8Array(0);
  #changes: FileChange[] = [];

  change(event: FileChange): void {
    this.#changes.push(event);
  }

  sync(): void {
    for (const change of this.#changes.splice(0)) this.#durable = changed(this.#durable, change);
  }

  /** Writes the content that survives a power failure. Returns the number of lost changes. */
  cutPower(path: string, random: SeededRandom, keep: "all" | "none" | "some"): number {
    let content: Uint8Array = this.#durable;
    let lost = 0;
    const firstSectorWrites: FileChange[] = [];
    const persist = (change: FileChange): void => {
      if (change.kind === "write" && change.at < SECTOR_BYTES) {
        for (const earlier of firstSectorWrites.splice(0)) content = changed(content, earlier);
      }
      content = changed(content, change);
    };
    for (const change of this.#changes) {
      if (keep === "all" || (keep === "some" && random.once(2))) persist(change);
      else {
        lost++;
        if (keep === "some" && change.kind === "write" && random.once(4)) {
          persist(torn(change, random));
        }
        if (change.kind === "write" && change.at + change.bytes.length <= SECTOR_BYTES) {
          firstSectorWrites.push(change);
        }
      }
    }
    writeFileSync(path, content);
    return lost;
  }
}

function changed(content: Uint8Array, change: FileChange): Uint8Array {
  const size = change.kind === "truncate"
    ? change.size
    : Math.max(content.length, change.at + change.bytes.length);
  const result = new Uint8Array(size);
  result.set(content.subarray(0, size));
  if (change.kind === "write") result.set(change.bytes, change.at);
  return result;
}

/** Tears a write at a sector boundary, keeping either the prefix or the suffix. */
function torn(change: Extract<FileChange, { kind: "write" }>, random: SeededRandom): FileChange {
  const { at, bytes } = change;
  const first = SECTOR_BYTES - at % SECTOR_BYTES;
  const cut = Math.min(bytes.length, first + SECTOR_BYTES * random.below(8));
  return random.once(2)
    ? { ...change, bytes: bytes.subarray(0, cut) }
    : { ...change, at: at + cut, bytes: bytes.subarray(cut) };
}

type Names = Map<string, DiskFile | DiskDirectory>;

/** A directory's durable entries and unsynced changes. */
class DiskDirectory {
  #durable: Names = new Map();
  /** The directory's entries after each change since the last sync. */
  #history: Names[] = [];
  names: Names = new Map();

  rename(change: (names: Names) => void): void {
    this.names = new Map(this.names);
    change(this.names);
    this.#history.push(this.names);
  }

  sync(): void {
    this.#durable = this.names;
    this.#history = [];
  }

  cutPower(path: string, random: SeededRandom, keep: "all" | "none" | "some"): number {
    const kept = keep === "all"
      ? this.#history.length
      : keep === "none"
      ? 0
      : random.below(this.#history.length + 1);
    const names = kept === 0 ? this.#durable : this.#history[kept - 1];
    let lost = this.#history.length - kept;
    mkdirSync(path, { recursive: true });
    for (const [name, node] of names) {
      lost += node.cutPower(join(path, name), random, howToKeep(random));
    }
    return lost;
  }
}

/** Chooses how many unsynced changes survive, independently for each file and directory. */
function howToKeep(random: SeededRandom): "all" | "none" | "some" {
  return (["all", "none", "some", "some", "some"] as const)[random.below(5)];
}

/** A simulated disk built by replaying recorded events. */
export class Disk {
  readonly #root = new DiskDirectory();

  /** Replays one file operation. */
  apply(event: Exclude<DiskEvent, { kind: "acknowledged" }>): void {
    const { path } = event;
    const name = basename(path);
    const directory = this.#directory(dirname(path));
    switch (event.kind) {
      case "create":
        if (directory.names.has(name)) return;
        return directory.rename((names) => names.set(name, new DiskFile()));
      case "make-directory":
        return directory.rename((names) => names.set(name, new DiskDirectory()));
      case "remove":
        if (!directory.names.has(name)) return;
        return directory.rename((names) => names.delete(name));
      case "rename": {
        const node = directory.names.get(name);
        if (node === undefined || dirname(event.to) !== dirname(path)) {
          throw new Error(`unsupported rename of ${path} to ${event.to}`);
        }
        return directory.rename((names) => {
          names.delete(name);
          names.set(basename(event.to), node);
        });
      }
      case "sync":
        return (path === "." ? this.#root : directory.names.get(name))?.sync();
      default: {
        const file = directory.names.get(name);
        if (file instanceof DiskFile) file.change(event);
      }
    }
  }

  /** Writes a power-failure image to `target`. Returns the number of lost changes. */
  cutPower(target: string, random: SeededRandom): number {
    return this.#root.cutPower(target, random, howToKeep(random));
  }

  #directory(path: string): DiskDirectory {
    if (path === ".") return this.#root;
    const found = this.#directory(dirname(path)).names.get(basename(path));
    if (found instanceof DiskDirectory) return found;
    throw new Error(`${path} is not a directory`);
  }
}
