/**
 * The storage of a continuous backup.
 *
 * @module
 */

import { BackupError } from "../../storage/backup_error.ts";

/** The content of an object, in chunks of any size. */
export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Exclusive bounds on the names in a listing. */
export interface NameRange {
  readonly after?: string | undefined;
  readonly before?: string | undefined;
}

/** A store of named objects. Names are ASCII paths, separated by `/`. */
export interface Destination {
  /** The path or URL, without credentials. */
  readonly url: string;
  /**
   * Number of deletions to run at once, by default 1. On a slow mount, each occupies one of the few
   * threads that also serve the process's other file I/O and its DNS lookups.
   */
  readonly concurrentDeletes?: number;
  /** Stores an object atomically and durably. After an error, it may or may not exist. */
  put(name: string, content: Chunks, signal?: AbortSignal): Promise<void>;
  /** Streams an object. Throws `DamagedObject` if it does not exist. */
  get(name: string, signal?: AbortSignal): AsyncIterable<Uint8Array>;
  /** Returns the sorted names of the objects at any depth below `folder`, which ends with `/`. */
  list(folder: string, range: NameRange, signal?: AbortSignal): Promise<string[]>;
  /** Deletes an object if it exists. */
  delete(name: string, signal?: AbortSignal): Promise<void>;
}

/** An object is missing or corrupt. Unlike an I/O error, this is final, so readers try another. */
export class DamagedObject extends BackupError {
  static {
    this.brand("DamagedObject");
  }

  constructor(name: string, problem: string) {
    super("BACKUP", `the object ${name} ${problem}`);
  }
}

/** Returns a `DamagedObject`, and throws any other error. */
export function asDamage(error: unknown): DamagedObject {
  if (error instanceof DamagedObject) return error;
  throw error;
}

/** Returns whether a name is within a range. */
export function isInRange(name: string, { after = "", before }: NameRange): boolean {
  return name > after && (before === undefined || name < before);
}
