/**
 * The file system implementation of `NodeStorage.directory`.
 *
 * @module
 */

import { join } from "node:path";
import type { OpenBackup } from "../backup_format.ts";
import type { ApplyMarkers, StorageDirectory } from "../contract.ts";
import type { SnapshotStore } from "../snapshot_store.ts";
import { FileApplyMarkers, MARKER_FILE } from "./apply_markers.ts";
import { openBackup } from "./backup_file.ts";
import { FileSnapshotStore } from "./file_store.ts";
import { SNAPSHOT_DIRECTORY } from "./snapshot_file.ts";

/**
 * A node's data directory on a local file system. Snapshots are synced, checksummed files in its
 * `snapshots` subdirectory. A custom storage can set one as its `directory`, and delegate
 * `openSnapshots` to it.
 */
export class DataDirectory implements StorageDirectory {
  /** Path of the directory. */
  readonly path: string;

  /** Accesses no file. Only one node may use `path` at a time, which the storage must ensure. */
  constructor(path: string) {
    this.path = path;
  }

  /** Returns a new store of the directory's snapshot files, which the caller closes. */
  openSnapshots(): SnapshotStore {
    return new FileSnapshotStore(join(this.path, SNAPSHOT_DIRECTORY));
  }

  /** @internal */
  openApplyMarkers(): ApplyMarkers {
    return new FileApplyMarkers(join(this.path, MARKER_FILE));
  }

  /** @internal */
  openBackup(file: string): Promise<OpenBackup> {
    return openBackup(file);
  }
}
