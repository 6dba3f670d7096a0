/**
 * The names and headers of the objects in a destination. A history is the backup of one cluster,
 * from its creation or restore onwards. See `docs/contributing/continuous-backups.md`.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { joinBytes } from "../../base/join_bytes.ts";
import type { MemberList } from "../../base/members.ts";
import type { RaftLogEntry } from "../../raft/mod.ts";
import type { BackupDescription } from "../../storage/backup_format.ts";
import { asDamage, type Chunks, DamagedObject, type Destination } from "./destination.ts";
import { openObject, sealObject } from "./object_format.ts";
import { decodeEntries, type Position } from "./segment.ts";

/** A destination, with what is needed to use it. */
export interface Archive {
  readonly destination: Destination;
  /** The first key encrypts, and all of them decrypt. */
  readonly keys: readonly Uint8Array[];
  readonly signal?: AbortSignal | undefined;
}

/** A full backup, as its name describes it. */
export interface Full {
  readonly name: string;
  readonly index: number;
  /** When it was taken, in Unix milliseconds. */
  readonly timeMs: number;
  readonly bytes: number;
}

/** The header of a full backup, whose content is a snapshot of the state machine. */
export interface FullHeader {
  readonly description: BackupDescription;
  readonly position: Position;
  /** SHA-256 of the description and the content, in hexadecimal. */
  readonly sha256: string;
  readonly keyId: string;
  /** `CommittedLog.build` when the backup began. */
  readonly build: string;
}

/** A segment, as its name describes it. It holds the entries in `(after, index]`. */
export interface Segment {
  readonly name: string;
  readonly after: number;
  readonly index: number;
  readonly bytes: number;
}

/** The header of a segment. */
export interface SegmentHeader extends Pick<MemberList, "removedNames" | "upgrades"> {
  readonly start: Position;
  readonly end: Position;
}

/** A lower bound on the end of a history, by which a reader notices that segments are missing. */
export interface Head {
  readonly index: number;
  /** When the history last held every committed entry and could be restored, or 0. */
  readonly completeMs: number;
}

/** Returns the histories of a destination, oldest first. */
export async function listHistories(archive: Archive): Promise<History[]> {
  const names = await archive.destination.list("histories/", {}, archive.signal);
  const ids = names.flatMap((name) =>
    /\/(\d{6}-\w{8}-\w{16})\.(start|head)$/.exec(name)?.[1] ?? []
  );
  return [...new Set(ids)].map((id) => new History(archive, id));
}

/** Returns the part of a history's ID that stands for the name of its cluster. */
export function clusterTag(clusterId: string): string {
  return createHash("sha256").update(clusterId).digest("hex").slice(0, 8);
}

/** Returns the index up to which `segments`, in ascending order, continue the log after `index`. */
export function reach(index: number, segments: readonly Segment[]): number {
  return segments.reduce((end, it) => it.after <= end ? Math.max(end, it.index) : end, index);
}

/** Reads and writes the objects of one history. */
export class History {
  readonly archive: Archive;
  /** `GENERATION-CLUSTER-FINGERPRINT`. */
  readonly id: string;
  readonly generation: number;
  readonly clusterTag: string;
  readonly fingerprint: string;

  constructor(archive: Archive, id: string) {
    this.archive = archive;
    this.id = id;
    this.generation = parseInt(id, 10);
    [, this.clusterTag, this.fingerprint] = id.split("-");
  }

  /** Starts the history after `previous`. Members that do so at once choose the same ID. */
  static async create(
    archive: Archive,
    previous: History | undefined,
    { clusterId, fingerprint }: { clusterId: string; fingerprint: string },
  ): Promise<History> {
    const generation = pad((previous?.generation ?? 0) + 1, 6);
    const history = new History(archive, `${generation}-${clusterTag(clusterId)}-${fingerprint}`);
    await history.#put(history.markers.start, {}, []);
    return history;
  }

  /** Either object reveals the history, so that losing one does not expose its predecessor. */
  get markers(): { start: string; head: string } {
    return { start: `histories/${this.id}.start`, head: `histories/${this.id}.head` };
  }

  /** Lists the full backups by ascending index. */
  async fulls(): Promise<Full[]> {
    const { destination, signal } = this.archive;
    return (await destination.list(`${this.id}/full/`, {}, signal)).flatMap((name) => {
      const match = /\/(\d{16})-(\d+)-(\d+)$/.exec(name);
      return match ? { name, index: +match[1], timeMs: +match[2], bytes: +match[3] } : [];
    });
  }

  /** Lists the segments whose last index is in `[from, to)`, by ascending last index. */
  async segments(from: number, to = Number.MAX_SAFE_INTEGER): Promise<Segment[]> {
    const { destination, signal } = this.archive;
    const range = { after: this.#segmentPrefix(from), before: this.#segmentPrefix(to) };
    return (await destination.list(`${this.id}/log/`, range, signal)).flatMap((name) => {
      const match = /\/(\d{9})\/(\d{3})\/(\d{4})-(\d+)-(\d+)$/.exec(name);
      if (match === null) return [];
      return { name, index: +match.slice(1, 4).join(""), after: +match[4], bytes: +match[5] };
    });
  }

  head(): Promise<Head | DamagedObject> {
    return this.header<Head>(this.markers.head);
  }

  /** Reads only the header of an object. */
  async header<Header>(name: string): Promise<Header | DamagedObject> {
    try {
      for await (const frame of this.#frames(name)) return JSON.parse(frame.toString());
      return new DamagedObject(name, "has no header");
    } catch (error) {
      return asDamage(error);
    }
  }

  /** Streams the content of an object. */
  async *content(name: string): AsyncGenerator<Uint8Array> {
    const frames = this.#frames(name);
    await frames.next();
    yield* frames;
  }

  async readSegment(
    { name, after }: Segment,
  ): Promise<SegmentHeader & { entries: RaftLogEntry[] }> {
    const frames = [];
    for await (const frame of this.#frames(name)) frames.push(frame);
    const entries = decodeEntries(joinBytes(frames.slice(1)), after);
    return { ...JSON.parse(frames[0].toString()), entries };
  }

  putHead(head: Head): Promise<void> {
    return this.#put(this.markers.head, head, []);
  }

  async putFull(full: Omit<Full, "name">, header: FullHeader, state: Chunks): Promise<void> {
    const name = `${this.id}/full/${pad(full.index, 16)}-${pad(full.timeMs, 15)}-${full.bytes}`;
    await this.#put(name, header, state);
  }

  putSegment(header: SegmentHeader, entries: Uint8Array): Promise<void> {
    const name = `${this.#segmentPrefix(header.end.index)}-${header.start.index}-${entries.length}`;
    return this.#put(name, header, [entries]);
  }

  /** Splits the index into folders, so that a directory can list a range without reading it all. */
  #segmentPrefix(index: number): string {
    return `${this.id}/log/${pad(index, 16).replace(/(.{9})(.{3})/, "$1/$2/")}`;
  }

  #frames(name: string) {
    const { destination, keys, signal } = this.archive;
    return openObject(name, keys, destination.get(name, signal));
  }

  #put(name: string, header: object, content: Chunks): Promise<void> {
    const { destination, keys, signal } = this.archive;
    signal?.throwIfAborted();
    return destination.put(name, sealObject(name, keys.at(0), header, content), signal);
  }
}

function pad(value: number, digits: number): string {
  return String(value).padStart(digits, "0");
}
