/**
 * Log entries of the SQLite state machine.
 *
 * | bytes | content |
 * |---|---|
 * | 0 | 1 for a command, 2 for a migration |
 * | 1-16 | the proposer's SQLite build, padded with spaces |
 * | 17-24 | fingerprint of the proposer's initial schema |
 * | 25- | the encoded command, or a `Migration` as JSON |
 *
 * @module
 */

import { createHash } from "node:crypto";
import { type Codec, json, StateMachineError } from "../../node/mod.ts";

const [COMMAND, MIGRATION] = [1, 2];
/** Maximum length of a SQLite build identifier. */
export const BUILD_BYTES = 16;
const HEADER_BYTES = 25;

/**
 * Runs `script` unless the schema has reached `version`, and records the proposer's SQLite build.
 */
export class Migration {
  readonly version: number;
  readonly script: string;

  constructor(version: number, script: string) {
    this.version = version;
    this.script = script;
  }
}

/** Properties that must be equal on all members. */
export interface Origin {
  readonly build: string;
  /** Fingerprint of the initial schema. */
  readonly schema: string;
}

/** Returns 8 hexadecimal digits that detect an accidental change of `text`. */
export function fingerprint(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 8);
}

/** Returns whether an entry holds a command of the application. */
export function isCommand(bytes: Uint8Array): boolean {
  return bytes[0] === COMMAND;
}

/** Returns the SQLite build and schema fingerprint of the member that proposed an entry. */
export function originOf(bytes: Uint8Array): Origin {
  const text = new TextDecoder().decode(bytes.subarray(1, HEADER_BYTES));
  return { build: text.slice(0, BUILD_BYTES).trimEnd(), schema: text.slice(BUILD_BYTES) };
}

/**
 * Returns the codec for entries proposed by a member with this SQLite build and schema fingerprint.
 */
export function entryCodec<Command>(
  commands: Codec<Command>,
  { build, schema }: Origin,
): Codec<Command | Migration> {
  const origin = new TextEncoder().encode(build.padEnd(BUILD_BYTES) + schema);
  const migrations = json<Migration>();
  return {
    encode(value) {
      const body = value instanceof Migration
        ? migrations.encode({ ...value })
        : commands.encode(value);
      const bytes = new Uint8Array(HEADER_BYTES + body.length);
      bytes[0] = value instanceof Migration ? MIGRATION : COMMAND;
      bytes.set(origin, 1);
      bytes.set(body, HEADER_BYTES);
      return bytes;
    },
    decode(bytes) {
      // Copy the bytes: they are shared, and their offset in the buffer differs between members.
      const body = new Uint8Array(bytes.subarray(HEADER_BYTES));
      if (bytes[0] === COMMAND) return commands.decode(body);
      if (bytes[0] !== MIGRATION) throw new StateMachineError(`unknown entry type ${bytes[0]}`);
      const { version, script } = migrations.decode(body);
      return new Migration(version, script);
    },
  };
}
