/**
 * Log entries of the SQLite state machine.
 *
 * | bytes | content |
 * |---|---|
 * | 0 | 1 for a command, 2 for a migration |
 * | 1-16 | the proposer's SQLite build, padded with spaces |
 * | 17-24 | fingerprint of the proposer's schema and migrations |
 * | 25-28 | the proposer's number of migrations, in decimal, padded with spaces |
 * | 29- | the encoded command, or a `Migration` as JSON |
 *
 * A command whose type only an earlier release handles has that release's fingerprint and number.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { type Codec, json, StateMachineError } from "../../node/mod.ts";

const [COMMAND, MIGRATION] = [1, 2];
/** Maximum length of a SQLite build identifier. */
export const BUILD_BYTES = 16;
const FINGERPRINT_BYTES = 8;
const VERSION_BYTES = 4;
const HEADER_BYTES = 1 + BUILD_BYTES + FINGERPRINT_BYTES + VERSION_BYTES;

/**
 * Runs the scripts that follow schema `version`, except those already applied, and records the
 * proposer's SQLite build. They share one entry, so that no command runs at a schema between two
 * releases, for which no `apply` was written.
 */
export class Migration {
  readonly version: number;
  readonly scripts: readonly string[];

  constructor(version: number, scripts: readonly string[]) {
    this.version = version;
    this.scripts = scripts;
  }
}

/** The proposer's release. That of the first entry decides how the cluster starts. */
export interface Origin {
  readonly build: string;
  /** Fingerprint of the schema and the migrations. */
  readonly schema: string;
  /** Number of migrations. */
  readonly version: number;
}

/** Returns 8 hexadecimal digits that detect an accidental change of `texts`. */
export function fingerprint(...texts: string[]): string {
  return createHash("sha256").update(texts.join("\0")).digest("hex").slice(0, FINGERPRINT_BYTES);
}

/** Returns whether an entry holds a command of the application. */
export function isCommand(bytes: Uint8Array): boolean {
  return bytes[0] === COMMAND;
}

/** Returns the release of the member that proposed an entry. */
export function originOf(bytes: Uint8Array): Origin {
  const text = new TextDecoder().decode(bytes.subarray(1, HEADER_BYTES));
  return {
    build: text.slice(0, BUILD_BYTES).trimEnd(),
    schema: text.slice(BUILD_BYTES, -VERSION_BYTES),
    version: Number(text.slice(-VERSION_BYTES)),
  };
}

/** Returns the codec for entries proposed by a member with this release. */
export function entryCodec<Command>(
  commands: Codec<Command>,
  { build, schema, version }: Origin,
): Codec<Command | Migration> {
  const text = build.padEnd(BUILD_BYTES) + schema + String(version).padEnd(VERSION_BYTES);
  const origin = new TextEncoder().encode(text);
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
      const { version, scripts } = migrations.decode(body);
      return new Migration(version, scripts);
    },
  };
}
