/**
 * Separates errors that fail one command on every member from errors that stop this member.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { joinBytes } from "../../base/join_bytes.ts";
import { ApplyError, StateMachineError } from "../contract/errors.ts";
import { json } from "../contract/json.ts";
import type { Codec } from "../contract/state_machine.ts";

/**
 * Decodes a command. Failure is fatal: skipping a command that newer members apply would make the
 * replicas diverge.
 */
export function decodeCommand<Command>(
  codec: Codec<Command>,
  bytes: Uint8Array,
  index: number,
): Command {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw new StateMachineError(
      `cannot decode the command at index ${index}: ${errorMessage(cause)}; ` +
        "run an application version whose codec supports it",
      { cause },
    );
  }
}

/** Wraps an exception from `apply`, or rethrows it if it is specific to this member. */
export function toApplyError(error: unknown): ApplyError {
  if (isLocalFailure(error)) throw error;
  const text = `the state machine rejected the command: ${errorMessage(error)}`;
  return new ApplyError(text, { cause: error });
}

/** `RangeError` messages of JavaScript engines for stack or memory exhaustion. */
const RESOURCE_EXHAUSTED =
  /^(Maximum call stack size exceeded\.?|Array buffer allocation failed|Out of memory)$/;

/** System errors for an exhausted or broken resource. */
const SYSTEM_CODES = /^(ENOSPC|EIO|ENOMEM|EMFILE|ENFILE)$/;

/** System errors that applications also use for a quota or a read-only mode of their own. */
const AMBIGUOUS_SYSTEM_CODES = /^(EDQUOT|EROFS)$/;

/** SQLite's primary result codes for the same, by name: https://sqlite.org/rescode.html. */
const SQLITE_CODES: Readonly<Record<string, number>> = {
  BUSY: 5,
  NOMEM: 7,
  IOERR: 10,
  CORRUPT: 11,
  FULL: 13,
  PROTOCOL: 15,
  NOTADB: 26,
};

/** The same by message, because errors of `exec` have no `errcode` on Deno. */
const SQLITE_MESSAGES =
  /^(database is locked|out of memory|disk I\/O error|database disk image is malformed|database or disk is full|locking protocol|file is not a database)$/;

/** Limit on the chain of `cause`s, which may be cyclic. */
const CAUSES_MAX = 8;

/**
 * Returns whether an error or one of its causes is certainly specific to this member. An error that
 * a command can provoke on every member must not match, or the cluster would stop on every replay.
 */
function isLocalFailure(error: unknown): boolean {
  for (let depth = 0; depth < CAUSES_MAX && error instanceof Error; depth++) {
    if (error instanceof StateMachineError || isResourceFailure(error)) return true;
    error = error.cause;
  }
  return false;
}

function isResourceFailure(
  error: Error & { code?: unknown; errcode?: unknown; syscall?: unknown },
): boolean {
  const { code, errcode, syscall, message } = error;
  if (error instanceof RangeError && RESOURCE_EXHAUSTED.test(message)) return true;
  if (typeof code !== "string") return false;
  if (code === "ERR_SQLITE_ERROR") {
    if (errcode === undefined) return SQLITE_MESSAGES.test(message);
    return Object.values(SQLITE_CODES).includes(Number(errcode) & 0xff);
  }
  // better-sqlite3 and bun:sqlite report the name of the extended code: `SQLITE_IOERR_WRITE`.
  if (code.startsWith("SQLITE_")) return Object.hasOwn(SQLITE_CODES, code.split("_")[1]);
  // Errors of Deno's own file API have no `syscall`.
  const isFromSystem = syscall !== undefined || /\(os error \d+\)/.test(message);
  return SYSTEM_CODES.test(code) || (isFromSystem && AMBIGUOUS_SYSTEM_CODES.test(code));
}

/** The first byte of a cached result. */
const [RESULT, ERROR] = [0, 1];

/** A cached `ApplyError`. */
interface StoredError {
  readonly message: string;
  readonly cause?: { readonly message: string };
}

const ERRORS = json<StoredError>();

/** The properties of an exception that are cached with its message. Others differ by runtime. */
const CAUSE_KEYS = ["name", "code", "errcode"];

/**
 * Extends a result codec to cache `ApplyError`s, so that a retry fails the same way. A result that
 * cannot be encoded is cached as an error too; throwing would crash every member on every replay.
 */
export class CodecWithErrors implements Codec {
  readonly #codec: Codec;

  constructor(codec: Codec) {
    this.#codec = codec;
  }

  encode(value: unknown): Uint8Array {
    const body = value instanceof ApplyError ? value : this.tryEncode(value);
    return body instanceof ApplyError
      ? joinBytes([Uint8Array.of(ERROR), encodeError(body)])
      : joinBytes([Uint8Array.of(RESULT), body]);
  }

  decode(bytes: Uint8Array): unknown {
    const body = bytes.subarray(1);
    if (bytes[0] === RESULT) return this.#codec.decode(body);
    const { message, cause } = ERRORS.decode(body);
    return new ApplyError(message, cause && { cause: Object.assign(new Error(), cause) });
  }

  /** Returns an encoded result, or the error that is cached in its place. */
  tryEncode(result: unknown): Uint8Array | ApplyError {
    try {
      return this.#codec.encode(result);
    } catch (error) {
      if (isLocalFailure(error)) throw error;
      return new ApplyError(
        `the command took effect, but its result cannot be encoded: ${errorMessage(error)}`,
      );
    }
  }
}

function encodeError({ message, cause }: ApplyError): Uint8Array {
  if (cause === undefined) return ERRORS.encode({ message });
  const kept = CAUSE_KEYS.map((key) => [key, Object(cause)[key]])
    .filter(([, value]) => typeof value === "string" || typeof value === "number");
  const stored = { message: String(errorMessage(cause)), ...Object.fromEntries(kept) };
  return ERRORS.encode({ message, cause: stored });
}
