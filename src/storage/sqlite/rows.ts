/**
 * Row encoding for log entries and region state. Each CRC-32 also covers the region ID and index,
 * so it detects misplaced rows as well as modified ones.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type {
  ConfState,
  EntryType,
  PeerId,
  RaftLogEntry,
  SnapshotMetadata,
} from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import type { NodeIdentity, ReplicaFacts } from "../contract.ts";
import type { RegionState } from "../region_state.ts";
import type { SqlValue } from "../../base/sqlite.ts";
import { metadataFromJson, type MetadataJson, metadataToJson } from "../metadata_json.ts";

/** Entry types, indexed by their on-disk number, which matches eraftpb. */
const ENTRY_TYPES: readonly EntryType[] = ["normal", "conf-change", "conf-change-v2"];
const TYPE_NUMBERS: Readonly<Record<EntryType, number>> = {
  "normal": 0,
  "conf-change": 1,
  "conf-change-v2": 2,
};

const HEADER_BYTES = 36;

/** Input of an entry's checksum. One `crc32` call on a copy costs a third of three calls. */
const SCRATCH = new Uint8Array(2048);
const ENTRY_HEADER = new DataView(SCRATCH.buffer, 0, HEADER_BYTES);
/** Views of the start of `SCRATCH`, by length. */
const PREFIXES: Uint8Array[] = new Array(SCRATCH.length + 1);
const NO_CONTEXT_LENGTH = 0xffffffff;

/** Returns the on-disk number of an entry type. */
export function entryTypeNumber(type: EntryType): number {
  return TYPE_NUMBERS[type];
}

/** The checksum of a log row. */
export function entryChecksum(
  regionId: number,
  index: number,
  term: number,
  type: number,
  command: Uint8Array,
  context: Uint8Array | null | undefined,
): number {
  setUint64(0, regionId);
  setUint64(8, index);
  setUint64(16, term);
  ENTRY_HEADER.setUint32(24, type, true);
  ENTRY_HEADER.setUint32(28, command.length, true);
  const absent = context === null || context === undefined;
  ENTRY_HEADER.setUint32(32, absent ? NO_CONTEXT_LENGTH : context.length, true);
  const commandEnd = HEADER_BYTES + command.length;
  const end = commandEnd + (absent ? 0 : context.length);
  if (end <= SCRATCH.length) {
    SCRATCH.set(command, HEADER_BYTES);
    if (!absent) SCRATCH.set(context, commandEnd);
    return crc32(prefix(end));
  }
  let checksum = crc32(prefix(HEADER_BYTES));
  if (command.length > 0) checksum = crc32(command, checksum);
  if (!absent && context.length > 0) checksum = crc32(context, checksum);
  return checksum;
}

function prefix(length: number): Uint8Array {
  return PREFIXES[length] ??= SCRATCH.subarray(0, length);
}

function setUint64(offset: number, value: number): void {
  ENTRY_HEADER.setUint32(offset, value >>> 0, true);
  ENTRY_HEADER.setUint32(offset + 4, value / 0x100000000, true);
}

/** The columns of a log row as they are selected: index, term, type, command, context, checksum. */
export type EntryRow = [number, number, number, Uint8Array, Uint8Array | null, number];

/**
 * Decodes a log row, or returns undefined if it is corrupt. Column types are checked too, because
 * the checksum cannot distinguish a BLOB from the same bytes as TEXT, or 0 from NULL.
 */
export function decodeEntry(regionId: number, row: SqlValue[]): RaftLogEntry | undefined {
  const [index, term, number, command, context, checksum] = row as EntryRow;
  const type = ENTRY_TYPES[number];
  if (type === undefined || !isBytes(command) || context !== null && !isBytes(context)) {
    return undefined;
  }
  if (entryChecksum(regionId, index, term, number, command, context) !== checksum) return undefined;
  return { index, term, type, command, context: context ?? undefined };
}

function isBytes(value: SqlValue): boolean {
  return value instanceof Uint8Array;
}

/** The numbers that identify a region's rows. */
export interface RegionKey {
  /** Small integer that identifies the region in `raft_log` keys. */
  readonly slot: number;
  /** ID of the region (Raft group). */
  readonly regionId: number;
}

/** A row of `raft_state`, decoded. */
export interface RegionRow extends RegionKey {
  /** ID of this replica within the region. */
  readonly peerId: PeerId;
  /** Persistent state of the region. */
  readonly state: RegionState;
}

/** The immutable columns of `raft_state`. */
export type RegionIds = Omit<RegionRow, "state">;

/** The columns of `raft_state`, in the order of {@linkcode encodeRegion}. */
export const REGION_COLUMNS: readonly string[] = [
  "slot",
  "region_id",
  "peer_id",
  "current_term",
  "voted_for",
  "commit_index",
  "conf_state",
  "conf_state_index",
  "members",
  "truncated_index",
  "truncated_term",
  "last_index",
  "last_term",
  "facts",
  "snapshot",
  "checksum",
];

type JsonColumn = ConfState | MemberList | SnapshotMetadata | ReplicaFacts;

const jsonCache = new WeakMap<JsonColumn, string>();

/** Serializes the value of a JSON column, cached per object. */
function toJson(value: JsonColumn): string {
  let text = jsonCache.get(value);
  if (text === undefined) {
    text = JSON.stringify(
      "confState" in value
        ? metadataFields(value)
        : "voters" in value
        ? confStateFields(value)
        : value,
    );
    jsonCache.set(value, text);
  }
  return text;
}

function confStateFields(confState: ConfState): ConfState {
  const { voters, learners, votersOutgoing, learnersNext, autoLeave } = confState;
  return { voters, learners, votersOutgoing, learnersNext, autoLeave };
}

function metadataFields(metadata: SnapshotMetadata): MetadataJson {
  return { ...metadataToJson(metadata), confState: confStateFields(metadata.confState) };
}

/** Encodes a region as a `raft_state` row, with the checksum last. */
export function encodeRegion(
  { slot, regionId, peerId }: RegionIds,
  state: RegionState,
): SqlValue[] {
  const row: SqlValue[] = [
    slot,
    regionId,
    peerId,
    state.hardState.currentTerm,
    state.hardState.votedFor,
    state.hardState.commitIndex,
    toJson(state.confState),
    state.confStateIndex,
    toJson(state.members),
    state.truncatedIndex,
    state.truncatedTerm,
    state.lastIndex,
    state.lastTerm,
    toJson(state.facts),
    state.snapshot === undefined ? null : toJson(state.snapshot),
  ];
  row.push(crc32(row.join("\n")));
  return row;
}

/** Decodes a row of {@linkcode REGION_COLUMNS}, or returns undefined if it is corrupt. */
export function decodeRegion(row: SqlValue[]): RegionRow | undefined {
  if (crc32(row.slice(0, -1).join("\n")) !== row[row.length - 1]) return undefined;
  const [slot, regionId, peerId, currentTerm, votedFor, commitIndex] = row as number[];
  const [truncatedIndex, truncatedTerm, lastIndex, lastTerm] = row.slice(9, 13) as number[];
  const snapshot = row[14] as string | null;
  return {
    slot,
    regionId,
    peerId,
    state: {
      hardState: { currentTerm, votedFor, commitIndex },
      confState: JSON.parse(row[6] as string),
      confStateIndex: row[7] as number,
      members: JSON.parse(row[8] as string),
      truncatedIndex,
      truncatedTerm,
      lastIndex,
      lastTerm,
      facts: JSON.parse(row[13] as string),
      snapshot: snapshot === null ? undefined : metadataFromJson(JSON.parse(snapshot)),
    },
  };
}

/** Returns a snapshot row's checksum, or NaN (which never matches) if `data` is not a BLOB. */
export function snapshotChecksum(regionId: number, index: number, data: Uint8Array): number {
  if (!isBytes(data)) return NaN;
  const head = crc32(`${regionId}\n${index}\n${data.length}`);
  // On Node 22, `crc32` returns 0 for an empty blob read from SQLite, so an intact row would fail
  // its checksum.
  return data.length > 0 ? crc32(data, head) : head;
}

/** Returns the checksum of the `node_identity` row. */
export function identityChecksum(identity: NodeIdentity, formatVersion: number): number {
  return crc32(`${identity.cluster}\n${identity.id}\n${formatVersion}`);
}

/** Returns the bootstrap record's checksum, or NaN if corruption turned the record into a BLOB. */
export function bootstrapChecksum(record: string): number {
  return isBytes(record) ? NaN : crc32(record);
}

/** The checksum of a row of `raft_tombstone`. */
export function tombstoneChecksum(regionId: SqlValue, peerId: SqlValue): number {
  return crc32(`${regionId}\n${peerId}`);
}
