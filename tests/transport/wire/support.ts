/** Message generators, and a reference codec that protobufjs builds from `proto/`. */

import { fileURLToPath } from "node:url";
import protobuf from "protobufjs";
import * as fc from "fast-check";
import type {
  ConfState,
  EntryType,
  Message,
  MessageType,
  RaftLogEntry,
  Snapshot,
  SnapshotMetadata,
} from "../../../src/raft/mod.ts";
import { encodeMemberList, type MemberRecord } from "../../../src/base/members.ts";
import { createMessage } from "../../../src/raft/mod.ts";

/** Network message types with their `eraftpb.MessageType` values. */
export const KINDS: readonly (readonly [MessageType, number])[] = [
  ["propose", 2],
  ["append", 3],
  ["append-response", 4],
  ["vote", 5],
  ["vote-response", 6],
  ["snapshot", 7],
  ["heartbeat", 8],
  ["heartbeat-response", 9],
  ["transfer-leader", 13],
  ["timeout-now", 14],
  ["read-index", 15],
  ["read-index-response", 16],
  ["pre-vote", 17],
  ["pre-vote-response", 18],
];

/** Local-only message types. */
export const LOCAL_KINDS: readonly MessageType[] = [
  "hup",
  "beat",
  "unreachable",
  "snapshot-status",
  "check-quorum",
  "forget-leader",
  "storage-append",
  "storage-append-response",
  "storage-apply",
  "storage-apply-response",
];

/** Like `fc.record`, but without null prototypes, which would fail strict equality. */
export function record<T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record(model, { noNullPrototype: true }) as fc.Arbitrary<T>;
}

const ENTRY_TYPES: readonly EntryType[] = ["normal", "conf-change", "conf-change-v2"];

/** Integers of every varint length, including boundary values. */
export const uint: fc.Arbitrary<number> = fc.oneof(
  fc.constantFrom(0, 1, 127, 128, 2 ** 28 - 1, 2 ** 28, 2 ** 31 - 1, 2 ** 31, 2 ** 32 - 1, 2 ** 32),
  fc.integer({ min: 0, max: 53 }).map((bits) => 2 ** bits - 1),
  fc.maxSafeNat(),
);

/** Byte arrays with a one-byte or two-byte length prefix. */
export const bytes: fc.Arbitrary<Uint8Array> = fc.oneof(
  fc.uint8Array({ maxLength: 20 }),
  fc.uint8Array({ minLength: 100, maxLength: 300 }),
);

/** An absent or non-empty context. Empty contexts do not round-trip. */
export const context: fc.Arbitrary<Uint8Array | undefined> = fc.option(
  fc.uint8Array({ minLength: 1, maxLength: 40 }),
  { nil: undefined },
);

export const entry: fc.Arbitrary<RaftLogEntry> = record({
  index: uint,
  term: uint,
  type: fc.constantFrom(...ENTRY_TYPES),
  command: bytes,
  context,
});

const ids = fc.array(uint, { maxLength: 5 });

export const confState: fc.Arbitrary<ConfState> = record({
  voters: ids,
  learners: ids,
  votersOutgoing: ids,
  learnersNext: ids,
  autoLeave: fc.boolean(),
});

const address = fc.string({ minLength: 1, maxLength: 30, unit: "grapheme" });

const memberRecord: fc.Arbitrary<MemberRecord> = fc.record({
  peerId: uint.filter((id) => id > 0),
  nodeId: uint.filter((id) => id > 0),
  address,
  clientAddress: address,
  becomesVoter: fc.constant(true),
  replaces: fc.integer({ min: 1 }),
  joinToken: address,
  isSelfAdded: fc.constant(true),
}, { requiredKeys: ["peerId", "nodeId"], noNullPrototype: true });

const metadata: fc.Arbitrary<SnapshotMetadata> = fc.record({
  index: uint,
  term: uint,
  confState,
  members: fc.record({
    records: fc.array(memberRecord, { maxLength: 3 }),
    removed: ids,
    removedNames: fc.array(address, { minLength: 1, maxLength: 3 }),
  }, { requiredKeys: ["records", "removed"], noNullPrototype: true }).map(encodeMemberList),
}, { requiredKeys: ["index", "term", "confState"], noNullPrototype: true });

export const snapshot: fc.Arbitrary<Snapshot> = record({ metadata, data: bytes });

export const message: fc.Arbitrary<Message> = record({
  type: fc.constantFrom(...KINDS.map(([type]) => type)),
  to: uint,
  from: uint,
  term: uint,
  logTerm: uint,
  index: uint,
  entries: fc.array(entry, { maxLength: 4 }),
  commit: uint,
  snapshot: fc.option(snapshot, { nil: undefined }),
  reject: fc.boolean(),
  rejectHint: uint,
  context,
  priority: fc.oneof(uint, fc.maxSafeInteger()),
  requestSnapshot: uint,
  commitTerm: uint,
}).map(createMessage);

/** The peer protocol schema, loaded by protobufjs. */
export const schema: protobuf.Root = loadSchema();

function loadSchema(): protobuf.Root {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) =>
    fileURLToPath(new URL(`../../../proto/${target.split("/").at(-1)}`, import.meta.url));
  return root.loadSync("raft_service.proto");
}

/** Verifies and encodes `value` with protobufjs. */
export function encodeBySchema(type: string, value: Record<string, unknown>): Uint8Array {
  const found = schema.lookupType(type);
  const problem = found.verify(value);
  if (problem !== null) throw new Error(problem);
  return Uint8Array.from(found.encode(value).finish());
}

/** Decodes with protobufjs. 64-bit integers become strings, and absent fields are omitted. */
export function decodeBySchema(type: string, value: Uint8Array): Record<string, unknown> {
  const found = schema.lookupType(type);
  return found.toObject(found.decode(value), { longs: String });
}

/** Converts an entry to protobufjs input. */
export function entryFields(entry: RaftLogEntry): Record<string, unknown> {
  return withoutZeros({
    entryType: ENTRY_TYPES.indexOf(entry.type),
    term: entry.term,
    index: entry.index,
    data: entry.command,
    context: entry.context,
  });
}

/** Converts a `ConfState` to protobufjs input. */
export function confStateFields(state: ConfState): Record<string, unknown> {
  return withoutZeros({ ...state });
}

/** Converts a snapshot to protobufjs input. */
export function snapshotFields(snapshot: Snapshot): Record<string, unknown> {
  const { confState, index, term, members } = snapshot.metadata;
  return withoutZeros({
    data: snapshot.data,
    metadata: {
      ...withoutZeros({
        confState: confStateFields(confState),
        index,
        term,
      }),
      ...(members && { members }),
    },
  });
}

/** Converts a Raft message to protobufjs input. */
export function messageFields(message: Message): Record<string, unknown> {
  return withoutZeros({
    msgType: KINDS.find(([type]) => type === message.type)![1],
    to: message.to,
    from: message.from,
    term: message.term,
    logTerm: message.logTerm,
    index: message.index,
    entries: message.entries.map(entryFields),
    commit: message.commit,
    snapshot: message.snapshot === undefined ? undefined : snapshotFields(message.snapshot),
    reject: message.reject,
    rejectHint: message.rejectHint,
    context: message.context,
    requestSnapshot: message.requestSnapshot,
    deprecatedPriority: message.priority > 0 ? message.priority : 0,
    commitTerm: message.commitTerm,
    priority: message.priority,
  });
}

function withoutZeros(fields: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).filter(([, value]) =>
      value !== undefined && value !== 0 && value !== false &&
      !(value instanceof Uint8Array && value.length === 0)
    ),
  );
}

/** Normalizes a value for comparison with `decodeBySchema`: integers become strings. */
export function asText(value: unknown): unknown {
  if (typeof value === "number") return String(value);
  if (value instanceof Uint8Array) return [...value];
  if (Array.isArray(value)) return value.map(asText);
  if (typeof value === "object" && value !== null) {
    return Object.fromEntries(
      Object.entries(value).filter(([, part]) => !(Array.isArray(part) && part.length === 0))
        .map(([name, part]) => [name, asText(part)]),
    );
  }
  return value;
}
