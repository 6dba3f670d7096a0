/**
 * The envelope of every object in a destination: a preamble, and then frames.
 *
 * | bytes | preamble |
 * |---|---|
 * | 8 | `flareobj` |
 * | 1 | version |
 * | 8 | ID of the encryption key, or zeros |
 * | 32 | random salt |
 * | 16 | checksum of the above, which tells corruption from a wrong key or a newer version |
 *
 * A frame is a length (4 bytes, big-endian), that many bytes, and a tag (16 bytes). The first frame
 * is a JSON header, and an empty frame ends the object. A tag covers the object's name, its preamble
 * and the frame's number, so nothing can be renamed, reordered or cut off. It is a truncated SHA-256
 * or, with a key, the tag of AES-256-GCM under a key that HKDF derives for this object.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createCipheriv, createDecipheriv, createHash, hkdfSync, randomBytes } from "node:crypto";
import { TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { BackupError } from "../../storage/backup_error.ts";
import { type Chunks, DamagedObject } from "./destination.ts";

const MAGIC = Buffer.from("flareobj");
/** Version of the envelope, the names, the headers and the content of segments. */
export const OBJECT_VERSION = 1;
const [VERSION_AT, KEY_ID_AT, SALT_AT, CHECKSUM_AT] = [8, 9, 17, 49];
const TAG_BYTES = 16;
const FRAME_BYTES = 256 * 1024;
/** Bounds the memory that a corrupt length can claim. Only a header can exceed `FRAME_BYTES`. */
const FRAME_BYTES_MAX = 16 * 1024 * 1024;
const NO_KEY_ID = "0".repeat(16);

/** Returns the public ID of an encryption key, as 16 hexadecimal digits. */
export function keyIdOf(key: Uint8Array | undefined): string {
  return key === undefined ? NO_KEY_ID : checksum(MAGIC, key).toString("hex", 0, 8);
}

/** Encodes an object. */
export async function* sealObject(
  name: string,
  key: Uint8Array | undefined,
  header: object,
  content: Chunks,
): AsyncGenerator<Uint8Array> {
  const keyId = Buffer.from(keyIdOf(key), "hex");
  const preamble = Buffer.concat([MAGIC, Uint8Array.of(OBJECT_VERSION), keyId, randomBytes(32)]);
  const frames = new Frames(name, preamble, key);
  const first = frames.seal(Buffer.from(JSON.stringify(header)));
  yield Buffer.concat([preamble, checksum(preamble), first]);
  for await (const chunk of content) {
    for (let at = 0; at < chunk.length; at += FRAME_BYTES) {
      yield frames.seal(chunk.subarray(at, at + FRAME_BYTES));
    }
  }
  yield frames.seal(new Uint8Array());
}

/**
 * Yields the header of an object, and then its content. Each chunk is verified first.
 *
 * @throws DamagedObject if the object is truncated or altered.
 * @throws BackupError if it needs another key or a newer release.
 */
export async function* openObject(
  name: string,
  keys: readonly Uint8Array[],
  stored: AsyncIterable<Uint8Array>,
): AsyncGenerator<Buffer> {
  const chunks = stored[Symbol.asyncIterator]();
  const corrupt = () => new DamagedObject(name, "is corrupt or was altered");
  let rest: Uint8Array = new Uint8Array();
  async function take(length: number): Promise<Buffer> {
    const bytes = Buffer.alloc(length);
    for (let at = 0;;) {
      const part = rest.subarray(0, length - at);
      bytes.set(part, at);
      rest = rest.subarray(part.length);
      if ((at += part.length) === length) return bytes;
      const next = await chunks.next();
      if (next.done) throw new DamagedObject(name, "is truncated");
      rest = next.value;
    }
  }
  try {
    const preamble = await take(CHECKSUM_AT);
    if (!checksum(preamble).equals(await take(TAG_BYTES))) throw corrupt();
    const frames = new Frames(name, preamble, keyFor(name, preamble, keys));
    for (;;) {
      const length = (await take(4)).readUInt32BE();
      if (length > FRAME_BYTES_MAX) throw corrupt();
      const content = frames.open(await take(length), await take(TAG_BYTES));
      if (content === undefined) throw corrupt();
      if (length === 0) break;
      yield content;
    }
    if (rest.length > 0 || !(await chunks.next()).done) throw corrupt();
  } finally {
    await chunks.return?.();
  }
}

/** Checks the version of an object, and returns its key. */
function keyFor(name: string, preamble: Buffer, keys: readonly Uint8Array[]) {
  const refuse = (problem: string) => new BackupError("BACKUP", `the object ${name} ${problem}`);
  const version = preamble[VERSION_AT];
  if (version !== OBJECT_VERSION) throw refuse(`has version ${version}; ${TOO_NEW_ADVICE}`);
  const id = preamble.toString("hex", KEY_ID_AT, SALT_AT);
  const key = keys.find((key) => keyIdOf(key) === id);
  if (key !== undefined || (id === NO_KEY_ID && keys.length === 0)) return key;
  // Accepting plaintext despite a key would let anyone with write access forge a backup.
  throw refuse(
    id === NO_KEY_ID
      ? "is not encrypted, but a key is set: omit the key, or use a new destination"
      : `is encrypted with the key ${id}, which was not given: supply that key`,
  );
}

/** Seals or opens the frames of one object, in order. */
class Frames {
  readonly #binding: Buffer;
  readonly #key: Uint8Array | undefined;
  #count = 0;

  constructor(name: string, preamble: Buffer, key: Uint8Array | undefined) {
    this.#binding = Buffer.concat([preamble, Buffer.from(name)]);
    this.#key = key && new Uint8Array(hkdfSync("sha256", key, preamble, name, 32));
  }

  seal(content: Uint8Array): Buffer {
    const [nonce, length] = [this.#nextNonce(), Buffer.alloc(4)];
    length.writeUInt32BE(content.length);
    if (this.#key === undefined) {
      return Buffer.concat([length, content, checksum(this.#binding, nonce, content)]);
    }
    const cipher = createCipheriv("aes-256-gcm", this.#key, nonce);
    return Buffer.concat([length, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }

  /** Returns undefined if the tag does not match. */
  open(stored: Buffer, tag: Buffer): Buffer | undefined {
    const nonce = this.#nextNonce();
    if (this.#key === undefined) {
      return checksum(this.#binding, nonce, stored).equals(tag) ? stored : undefined;
    }
    const cipher = createDecipheriv("aes-256-gcm", this.#key, nonce);
    cipher.setAuthTag(tag);
    try {
      return Buffer.concat([cipher.update(stored), cipher.final()]);
    } catch {
      return undefined;
    }
  }

  #nextNonce(): Buffer {
    const nonce = Buffer.alloc(12);
    nonce.writeUInt32BE(this.#count++, 8);
    return nonce;
  }
}

function checksum(...parts: Uint8Array[]): Buffer {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return hash.digest().subarray(0, TAG_BYTES);
}
