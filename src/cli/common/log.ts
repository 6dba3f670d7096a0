/**
 * The log of a node on the command line: one line a message, for people or as JSON.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";

/** Log levels in ascending severity. */
export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;

/** How important a message must be to be written. */
export type LogLevel = (typeof LOG_LEVELS)[number];

/** What could end a line, move the cursor, or show a text in another order than it has. */
const CONTROL = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Makes a line, without its end, of a text that is one already. */
export type LogFormat = (at: Date, level: LogLevel, text: string) => string;

/** For people: the time of day, the level and the text. */
export const textFormat: LogFormat = (at, level, text) =>
  `${at.toISOString().slice(11, 23)} ${level.padEnd(5)} ${text}`;

/** Returns the JSON log format, with the fields `time`, `level`, `node` and `message`. */
export function jsonFormat(node: number): LogFormat {
  return (time, level, message) => JSON.stringify({ time, level, node, message });
}

/** A logger that writes messages of at least `level` as lines, by `write`. */
export function lineLogger(
  level: LogLevel,
  write: (line: string) => void,
  format: LogFormat = textFormat,
  now: () => Date = () => new Date(),
): Logger {
  const least = LOG_LEVELS.indexOf(level);
  const at = (name: LogLevel) => (text: string): void => {
    if (LOG_LEVELS.indexOf(name) < least) return;
    // Texts of other nodes and clients are among them.
    write(`${format(now(), name, text.replace(CONTROL, " "))}\n`);
  };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}
