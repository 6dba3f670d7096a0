/**
 * Generates benchmark requests and verifies responses. Each client owns its keys, so it knows their
 * current values. A value is derived from its key and version, which exposes stale, misplaced and
 * corrupt values.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import * as pb from "../../../src/proto/generated/etcd.ts";

/** Minimum value size: the header that holds client, key and version. */
export const VALUE_BYTES_MIN = 16;

const KEYS_TOTAL = 10_000;
const PUT_VALUE_TAG = 0x12;
const KEY_TAG = 0x0a;
const FILLER = makeFiller();

/** One client's keys and their expected values. */
export class ClientWorkload {
  readonly #prefix: string;
  readonly #client: number;
  readonly #valueBytes: number;
  /** Number of acknowledged writes per key. */
  readonly #versions: Uint32Array;
  /** Keys whose value is unknown because the last write failed. */
  readonly #uncertain = new Set<number>();
  readonly #written: number[] = [];
  #random: number;
  #revision = 0;

  constructor(prefix: string, client: number, clients: number, valueBytes: number) {
    this.#prefix = prefix;
    this.#client = client;
    this.#valueBytes = valueBytes;
    this.#versions = new Uint32Array(Math.max(1, Math.ceil(KEYS_TOTAL / clients)));
    this.#random = 0x9e3779b9 ^ Math.imul(client + 1, 0x85ebca6b);
  }

  /** Picks a random key to write, skipping keys whose value is unknown. */
  keyToWrite(): number {
    for (;;) {
      const key = this.#below(this.#versions.length);
      if (!this.#uncertain.has(key)) return key;
    }
  }

  /** Picks a random written key, or returns -1 if there is none. */
  keyToRead(): number {
    if (this.#written.length === 0) return -1;
    return this.#written[this.#below(this.#written.length)];
  }

  /** Encodes a `PutRequest` for the key's next version. */
  putRequest(key: number): Uint8Array {
    return putRequest(this.nameOf(key), this.#value(key, this.#versions[key] + 1));
  }

  /** Encodes a `RangeRequest` for the key. */
  rangeRequest(key: number): Uint8Array {
    return field(KEY_TAG, this.nameOf(key));
  }

  /** Records a successful put. Throws if the revision did not increase. */
  acknowledge(key: number, response: Uint8Array): void {
    const { revision } = pb.PutResponse.decode(response).header;
    if (revision <= this.#revision) {
      throw new Error(`revision ${revision} was returned after revision ${this.#revision}`);
    }
    this.#revision = revision;
    if (this.#versions[key]++ === 0) this.#written.push(key);
  }

  /** Excludes a key after a failed put, whose outcome is unknown. */
  forget(key: number): void {
    this.#uncertain.add(key);
    if (this.#uncertain.size === this.#versions.length) {
      throw new Error("every key has a write of unknown outcome");
    }
    const index = this.#written.indexOf(key);
    if (index >= 0) this.#written.splice(index, 1);
  }

  /** Throws unless a range response contains the key's last written value. */
  check(key: number, response: Uint8Array): void {
    const { kvs } = pb.RangeResponse.decode(response);
    if (kvs.length !== 1) {
      throw new Error(`${this.nameOf(key)}: expected 1 pair, found ${kvs.length}`);
    }
    this.checkValue(key, kvs[0].value);
  }

  /** Throws unless `value` is the key's last written value. */
  checkValue(key: number, value: Uint8Array): void {
    const expected = this.#value(key, this.#versions[key]);
    if (Buffer.compare(expected, value) === 0) return;
    const found = Buffer.from(value).subarray(0, VALUE_BYTES_MIN).toString("hex");
    throw new Error(
      `${this.nameOf(key)}: expected the value of write ${this.#versions[key]}, found ${found}…`,
    );
  }

  /** Numbers of the keys that can be verified: their last put was acknowledged. */
  get written(): readonly number[] {
    return this.#written;
  }

  /** Returns the key bytes for a key number. */
  nameOf(key: number): Buffer {
    const name = `${this.#prefix}/${String(this.#client).padStart(4, "0")}/`;
    return Buffer.from(name + String(key).padStart(6, "0"), "latin1");
  }

  #value(key: number, version: number): Buffer {
    const value = Buffer.allocUnsafe(this.#valueBytes);
    value.writeUInt32BE(this.#client, 0);
    value.writeUInt32BE(key, 4);
    value.writeDoubleBE(version, 8);
    const start = (this.#client * 31 + key * 7 + version * 13) % (FILLER.length / 2);
    for (let at = VALUE_BYTES_MIN; at < value.length; at += FILLER.length / 2) {
      FILLER.copy(value, at, start, start + FILLER.length / 2);
    }
    return value;
  }

  #below(bound: number): number {
    // Xorshift keeps the load generator's CPU usage low.
    this.#random ^= this.#random << 13;
    this.#random ^= this.#random >>> 17;
    this.#random ^= this.#random << 5;
    return (this.#random >>> 0) % bound;
  }
}

/** Encodes a `PutRequest`. */
export function putRequest(key: Uint8Array, value: Uint8Array): Uint8Array {
  return Buffer.concat([field(KEY_TAG, key), field(PUT_VALUE_TAG, value)]);
}

function field(tag: number, bytes: Uint8Array): Buffer {
  const length = bytes.length < 0x80
    ? [tag, bytes.length]
    : bytes.length < 0x4000
    ? [tag, bytes.length & 0x7f | 0x80, bytes.length >> 7]
    : [tag, bytes.length & 0x7f | 0x80, bytes.length >> 7 & 0x7f | 0x80, bytes.length >> 14];
  return Buffer.concat([Buffer.from(length), bytes]);
}

/** Generates pseudorandom bytes, so that compression gives no advantage. */
function makeFiller(): Buffer {
  const filler = Buffer.alloc(128 * 1024);
  let state = 0x2545f491;
  for (let at = 0; at < filler.length; at += 4) {
    state = Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 0x9e3779b9 | 0;
    filler.writeInt32LE(state, at);
  }
  return filler;
}
