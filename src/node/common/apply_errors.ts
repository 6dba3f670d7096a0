/**
 * Separates errors that fail one command on every member from errors that stop this member.
 *
 * @module
 */

import { constants } from "node:os";
import { errorMessage } from "../../base/error_message.ts";
import { RaftError } from "../../raft/mod.ts";
import { ApplyError, StateMachineError } from "../contract/errors.ts";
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

/**
 * Returns whether an error is specific to this member: stack, memory, disk or a library bug.
 * Deterministic application errors must not match, or every member would crash on every replay.
 */
function isLocalFailure(error: unknown): boolean {
  if (error instanceof RaftError) return !(error instanceof ApplyError);
  if (!(error instanceof Error)) return false;
  const code = String((error as { code?: unknown }).code);
  // System errors such as ENOSPC, and SQLite errors.
  if (Object.hasOwn(constants.errno, code) || code === "ERR_SQLITE_ERROR") return true;
  return error instanceof RangeError && RESOURCE_EXHAUSTED.test(error.message);
}

/**
 * Extends a result codec to cache `ApplyError`s, so that a retry fails the same way. A result that
 * cannot be encoded is cached as an error too; throwing would crash every member on every replay.
 */
export function codecWithErrors(codec: Codec): Codec {
  const [isResult, isError] = [0, 1];
  const write = (kind: number, body: Uint8Array): Uint8Array => {
    const bytes = new Uint8Array(1 + body.length);
    bytes[0] = kind;
    bytes.set(body, 1);
    return bytes;
  };
  const writeError = (text: string) => write(isError, new TextEncoder().encode(text));
  return {
    encode(value) {
      if (value instanceof ApplyError) return writeError(value.message);
      try {
        return write(isResult, codec.encode(value));
      } catch (error) {
        if (isLocalFailure(error)) throw error;
        return writeError(
          `the command took effect, but its result cannot be encoded: ${errorMessage(error)}`,
        );
      }
    },
    decode(bytes) {
      const body = bytes.subarray(1);
      return bytes[0] === isError
        ? new ApplyError(new TextDecoder().decode(body))
        : codec.decode(body);
    },
  };
}
