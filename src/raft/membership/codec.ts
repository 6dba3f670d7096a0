/**
 * Encodes configuration changes as eraftpb `ConfChange` and `ConfChangeV2` protobufs, so other
 * implementations can read the log. Tests check the encoding against the .proto file. `update-node`
 * cannot be encoded: eraftpb has no such value (2 means add-learner).
 *
 * @module
 */

import { ConfChangeError } from "../errors.ts";
import {
  type ConfChange,
  type ConfChangeSingle,
  type ConfChangeTransition,
  type ConfChangeType,
  type ConfChangeV2,
  type EntryType,
  PEER_ID_MAX,
  type PeerId,
} from "../types.ts";

const CHANGE_TYPES: readonly ConfChangeType[] = ["add-node", "remove-node", "add-learner"];
const TRANSITIONS: readonly ConfChangeTransition[] = ["auto", "joint-implicit", "joint-explicit"];

const WIRE_VARINT = 0;
const WIRE_FIXED64 = 1;
const WIRE_BYTES = 2;
const WIRE_FIXED32 = 5;

/** A field number and its value. 0 and undefined are not encoded. */
type Field = readonly [number, number | Uint8Array | undefined];

/** Whether `change` is a `ConfChangeV2`. */
export function isConfChangeV2(change: ConfChange | ConfChangeV2): change is ConfChangeV2 {
  return "changes" in change;
}

/** Converts a `ConfChange` to the equivalent `ConfChangeV2`. */
export function toConfChangeV2(change: ConfChange | ConfChangeV2): ConfChangeV2 {
  if (isConfChangeV2(change)) return change;
  return {
    transition: "auto",
    changes: [{ type: change.type, peerId: change.peerId }],
    context: change.context,
  };
}

/**
 * Encodes a single-peer change.
 *
 * @throws ConfChangeError for an unsupported type or an ID out of range.
 */
export function encodeConfChange(change: ConfChange): Uint8Array {
  return encodeFields([
    [2, changeTypeNumber(change.type)],
    [3, checkedPeerId(change.peerId)],
    [4, change.context?.length ? change.context : undefined],
  ]);
}

/**
 * Encodes a multi-peer change. An empty change encodes to zero bytes.
 *
 * @throws ConfChangeError for an unsupported type or transition, or an ID out of range.
 */
export function encodeConfChangeV2(change: ConfChangeV2): Uint8Array {
  const transition = TRANSITIONS.indexOf(change.transition);
  if (transition < 0) {
    throw new ConfChangeError(`cannot encode transition ${String(change.transition)}`);
  }
  const steps = change.changes.map(({ type, peerId }): Field => [
    2,
    encodeFields([[1, changeTypeNumber(type)], [2, checkedPeerId(peerId)]]),
  ]);
  const context = change.context?.length ? change.context : undefined;
  return encodeFields([[1, transition], ...steps, [3, context]]);
}

/**
 * Decodes the command of an entry of type `conf-change` or `conf-change-v2`. Unknown fields are
 * skipped.
 *
 * @throws ConfChangeError when the bytes are malformed or name an unknown type, or when `type` is
 * not a configuration change.
 */
export function decodeConfChange(type: EntryType, bytes: Uint8Array): ConfChange | ConfChangeV2 {
  if (type === "conf-change") return decodeV1(bytes);
  if (type === "conf-change-v2") return decodeV2(bytes);
  throw new ConfChangeError(`cannot decode a configuration change from an entry of type ${type}`);
}

function decodeV1(bytes: Uint8Array): ConfChange {
  const { varints, blobs } = decodeFields(bytes);
  return {
    type: changeType(varints.get(2) ?? 0),
    peerId: checkedPeerId(varints.get(3) ?? 0),
    context: blobs.get(4)?.at(-1)?.slice(),
  };
}

function decodeV2(bytes: Uint8Array): ConfChangeV2 {
  const { varints, blobs } = decodeFields(bytes);
  return {
    transition: transitionOf(varints.get(1) ?? 0),
    changes: blobs.get(2)?.map(decodeSingle) ?? [],
    context: blobs.get(3)?.at(-1)?.slice(),
  };
}

function decodeSingle(bytes: Uint8Array): ConfChangeSingle {
  const { varints } = decodeFields(bytes);
  return { type: changeType(varints.get(1) ?? 0), peerId: checkedPeerId(varints.get(2) ?? 0) };
}

function changeTypeNumber(type: ConfChangeType): number {
  const number = CHANGE_TYPES.indexOf(type);
  if (number < 0) throw new ConfChangeError(`cannot encode a change of type ${String(type)}`);
  return number;
}

function changeType(number: number): ConfChangeType {
  const type = CHANGE_TYPES[number];
  if (type === undefined) throw new ConfChangeError(`unexpected conf type ${number}`);
  return type;
}

function transitionOf(number: number): ConfChangeTransition {
  const transition = TRANSITIONS[number];
  if (transition === undefined) throw new ConfChangeError(`unexpected transition ${number}`);
  return transition;
}

function checkedPeerId(id: PeerId): PeerId {
  if (!Number.isSafeInteger(id) || id < 0 || id > PEER_ID_MAX) {
    throw new ConfChangeError(
      `peer id must be an integer from 0 to ${PEER_ID_MAX}: current value is ${String(id)}`,
    );
  }
  return id;
}

function writeVarint(out: number[], value: number): void {
  while (value >= 128) {
    out.push((value % 128) | 128);
    value = Math.floor(value / 128);
  }
  out.push(value);
}

function encodeFields(fields: readonly Field[]): Uint8Array {
  const out: number[] = [];
  for (const [field, value] of fields) {
    if (value === undefined || value === 0) continue;
    const isVarint = typeof value === "number";
    out.push((field << 3) | (isVarint ? WIRE_VARINT : WIRE_BYTES));
    writeVarint(out, isVarint ? value : value.length);
    if (!isVarint) { for (const byte of value) out.push(byte); }
  }
  return Uint8Array.from(out);
}

/**
 * Splits a protobuf message, with bounds checks, into the last value of each varint field and all
 * values of each length-delimited field. The caller must check that a value is in range.
 */
function decodeFields(bytes: Uint8Array) {
  const varints = new Map<number, number>();
  const blobs = new Map<number, Uint8Array[]>();
  let offset = 0;
  const take = (length: number): Uint8Array => {
    if (offset + length > bytes.length) throw malformed("truncated field");
    return bytes.subarray(offset, offset += length);
  };
  const varint = (): number => {
    let value = 0;
    for (let i = 0; i < 10; i++) {
      if (offset === bytes.length) throw malformed("truncated number");
      const byte = bytes[offset++];
      value += (byte & 127) * 128 ** i;
      if (byte < 128) return value;
    }
    throw malformed("varint longer than ten bytes");
  };
  while (offset < bytes.length) {
    const tag = varint();
    if (!Number.isSafeInteger(tag)) throw malformed("tag beyond 2^53-1");
    const [field, wireType] = [Math.floor(tag / 8), tag % 8];
    if (field === 0) throw malformed("field number 0");
    if (wireType === WIRE_VARINT) varints.set(field, varint());
    else if (wireType === WIRE_BYTES) {
      if (!blobs.has(field)) blobs.set(field, []);
      blobs.get(field)!.push(take(varint()));
    } else if (wireType === WIRE_FIXED64) take(8);
    else if (wireType === WIRE_FIXED32) take(4);
    else throw malformed(`wire type ${wireType}`);
  }
  return { varints, blobs };
}

function malformed(reason: string): ConfChangeError {
  return new ConfChangeError(`cannot decode a configuration change: ${reason}`);
}
