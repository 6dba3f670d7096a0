/**
 * Line-oriented logger for `flaredb start`, with text and JSON formats.
 *
 * @module
 */

import type { Logger } from "../../../api/raft.ts";

/** Log levels in ascending severity. */
export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;

/** Severity of a log message. */
export type LogLevel = (typeof LOG_LEVELS)[number];

/** Characters that can break a line, move the cursor or reorder displayed text. */
const CONTROL = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Formats a single-line message as a log line, without the trailing newline. */
export type LogFormat = (at: Date, level: LogLevel, text: string) => string;

/** Text log format: UTC time of day, level and message. */
export const textFormat: LogFormat = (at, level, text) =>
  `${at.toISOString().slice(11, 23)} ${level.padEnd(5)} ${text}`;

/**
 * Returns the JSON log format, with the fields `time`, `level`, `node` and `message`.
 *
 * @param node Node ID or member name.
 */
export function jsonFormat(node: number | string): LogFormat {
  return (time, level, message) => JSON.stringify({ time, level, node, message });
}

/** Creates a logger that passes messages at or above `level` to `write`, one line each. */
export function lineLogger(
  level: LogLevel,
  write: (line: string) => void,
  format: LogFormat = textFormat,
  now: () => Date = () => new Date(),
): Logger {
  const threshold = LOG_LEVELS.indexOf(level);
  const at = (name: LogLevel) => (text: string): void => {
    if (LOG_LEVELS.indexOf(name) < threshold) return;
    // Prevent log injection: messages can contain text from peers and clients.
    write(`${format(now(), name, text.replace(CONTROL, " "))}\n`);
  };
  return { debug: at("debug"), info: at("info"), warn: at("warn"), error: at("error") };
}
