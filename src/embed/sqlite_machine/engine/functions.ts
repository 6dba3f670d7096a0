/**
 * Deterministic replacements for the SQL functions that read the clock, randomness or connection
 * state. They also apply in column defaults, views and triggers.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import type { SqlParameter } from "../../../base/sqlite.ts";
import { notReplicable } from "./model.ts";
import { limitValueSize } from "./size_limits.ts";
import { indexedFunctions, type ParsedStatement } from "./statements.ts";
import { unquote } from "./tokens.ts";

/** Positions of the time values among each date function's arguments. Modifiers follow them. */
const TIME_ARGUMENTS: Readonly<Record<string, readonly number[]>> = {
  date: [0],
  time: [0],
  datetime: [0],
  julianday: [0],
  unixepoch: [0],
  strftime: [1],
  timediff: [0, 1],
};

/** Functions of the C library that IEEE 754 does not require to be correctly rounded. */
const INEXACT_MATH = (
  "acos acosh asin asinh atan atan2 atanh cos cosh exp ln log log10 log2 pow power sin sinh tan tanh"
).split(" ");

const RANDOM_BYTES_MAX = 16 * 1024 * 1024;
/** More than the length of any keyword or number. */
const KEYWORD_LENGTH_MAX = 64;
const DECODER = new TextDecoder();

/** The replaced functions of a connection. */
export class Functions {
  /** Functions used by an index or generated column, which a changing result would corrupt. */
  indexed = new Set<string>();
  readonly #replaced = new Map<string, (args: SqlParameter[]) => SqlParameter>();
  /** A connection that still has the built-in date functions. */
  readonly #builtIn = new DatabaseSync(":memory:");
  readonly #calls = new Map<string, StatementSync>();
  #seed = "";
  #timeMs = 0;
  #draws = 0;
  #error: unknown;

  constructor(connection: DatabaseSync) {
    limitValueSize(this.#builtIn);
    const define = (name: string, call: (args: SqlParameter[]) => SqlParameter): void => {
      this.#replaced.set(name, call);
      const deterministic = name in TIME_ARGUMENTS || INEXACT_MATH.includes(name);
      const options = { deterministic, varargs: true, useBigIntArguments: true };
      connection.function(name, options, (...args) => {
        try {
          return call(args);
        } catch (error) {
          this.#error ??= error;
          return null;
        }
      });
    };
    for (const name of Object.keys(TIME_ARGUMENTS)) define(name, (args) => this.#date(name, args));
    define("current_date", () => this.#now().slice(0, 10));
    define("current_time", () => this.#now().slice(11, 19));
    define("current_timestamp", () => this.#now().slice(0, 19));
    define("random", () => new DataView(this.#random(8).buffer).getBigInt64(0));
    define(
      "randomblob",
      ([bytes]) => this.#random(Math.max(1, Math.trunc(Number(keyword(bytes))) || 1)),
    );
    for (const name of ["changes", "total_changes"]) {
      define(name, () => {
        throw notReplicable(`${name}() is not deterministic: use RETURNING or the result of run`);
      });
    }
    for (const name of INEXACT_MATH) define(name, () => rejectMath(name));
    // FTS5 registers it with two arguments, which takes precedence over a variadic function.
    this.#replaced.set("fts5_locale", () => {
      throw localeError();
    });
    connection.function("fts5_locale", (_locale, _text) => {
      this.#error ??= localeError();
      return null;
    });
  }

  /** Records the functions that a definition indexes. Throws if it would bypass a replacement. */
  checkDefinition(statement: ParsedStatement): void {
    for (const name of indexedFunctions(statement)) {
      if (INEXACT_MATH.includes(name)) rejectMath(name);
      this.indexed.add(name);
    }
    const { tokens } = statement;
    const added = tokens.slice(tokens.indexOf("add") + 1);
    if (tokens[0] !== "alter" || (added[0] !== "constraint" && added[0] !== "check")) return;
    // SQLite checks the existing rows with its built-in functions.
    const name = added.map(unquote).find((name, at) =>
      this.#replaced.has(name) && (added[at + 1] === "(" || added[at].startsWith("current_"))
    );
    if (name === undefined) return;
    throw notReplicable(
      `ALTER TABLE cannot add a CHECK that uses ${name}, because members could disagree on the ` +
        "existing rows: rebuild the table with the constraint, or use a trigger",
    );
  }

  /** Throws if a write could not make this call. Not for use during an entry. */
  checkCall(name: string, args: SqlParameter[]): void {
    this.#replaced.get(name)?.(args);
  }

  /** Sets the time and the random seed for a log entry. */
  enter(seed: string, timeMs: number): void {
    this.#seed = seed;
    this.#timeMs = timeMs;
    this.#draws = 0;
    this.#error = undefined;
  }

  /** Returns and clears the first function error. The statement saw NULL and must be undone. */
  takeError(): unknown {
    const error = this.#error;
    this.#error = undefined;
    return error;
  }

  close(): void {
    this.#builtIn.close();
  }

  #now(): string {
    return new Date(this.#timeMs).toISOString().slice(0, -1).replace("T", " ");
  }

  #random(outputLength: number): Uint8Array {
    if (outputLength > RANDOM_BYTES_MAX) {
      throw notReplicable(`randomblob() is limited to ${RANDOM_BYTES_MAX} bytes: ${outputLength}`);
    }
    const seed = `${this.#seed} ${this.#draws++}`;
    return new Uint8Array(createHash("shake128", { outputLength }).update(seed).digest());
  }

  #date(name: string, args: SqlParameter[]): SqlParameter {
    const positions = TIME_ARGUMENTS[name];
    if (args.length === positions[0]) args.push("now");
    for (const [at, word] of args.map(keyword).entries()) {
      if (at > positions.at(-1)! && (word === "localtime" || word === "utc")) {
        throw notReplicable(`'${word}' depends on the member's time zone: use an explicit offset`);
      }
      if (!positions.includes(at) || !/^(now|subsec|subsecond)$/.test(word)) continue;
      if (this.indexed.has(name)) {
        throw notReplicable(
          `${name}() cannot read the clock because an index or generated column uses it: ` +
            "pass CURRENT_TIMESTAMP instead of 'now'",
        );
      }
      args[at] = this.#now();
      if (word !== "now" && name !== "timediff") args.push("subsec");
    }
    const sql = `SELECT ${name}(${args.map(() => "?")}) AS value`;
    let call = this.#calls.get(sql);
    if (call === undefined) {
      this.#calls.set(sql, call = this.#builtIn.prepare(sql));
      call.setReadBigInts(true);
    }
    return call.all(...args)[0].value;
  }
}

function localeError(): Error {
  return notReplicable("fts5_locale() differs between connections: pass the text without it");
}

function rejectMath(name: string): never {
  throw notReplicable(
    `${name}() depends on the member's processor and C library: pass the value as a parameter, ` +
      "or compute it when you read",
  );
}

/** Returns an argument as the date functions compare it: as a C string, ignoring case. */
function keyword(value: SqlParameter): string {
  const text = value instanceof Uint8Array
    ? DECODER.decode(value.subarray(0, KEYWORD_LENGTH_MAX))
    : String(value).slice(0, KEYWORD_LENGTH_MAX);
  return text.split("\0", 1)[0].toLowerCase();
}
