/**
 * TSV and JSON Lines parsing for `flaredb load`. TSV keys and values are passed through as raw
 * bytes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { CommandFailedError, errorMessage } from "../common/errors.ts";

/** Input file format. */
export type LoadFormat = "tsv" | "jsonl";

/** Key-value pair to write, with its position in the input. */
export interface LoadRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** 1-based line number. */
  readonly line: number;
  /** Input offset of the end of the record's line. */
  readonly inputBytes: number;
}

/** Maximum length of an input line in bytes. */
export const LINE_BYTES_MAX: number = 16 * 1024 * 1024;

/** Infers the input format from the file extension. */
export function detectFormat(file: string): LoadFormat {
  return /\.(jsonl|ndjson|json)$/i.test(file) ? "jsonl" : "tsv";
}

/**
 * Yields the input's records in order, skipping empty lines.
 *
 * @throws CommandFailedError with the line number if a line is malformed.
 */
export async function* readRecords(
  input: AsyncIterable<Uint8Array>,
  format: LoadFormat,
): AsyncGenerator<LoadRecord, void, void> {
  const parse = format === "tsv" ? parseTsv : parseJsonLine;
  let line = 0;
  let inputBytes = 0;
  for await (const bytes of linesOf(input)) {
    line += 1;
    inputBytes += bytes.length + 1;
    const content = bytes.at(-1) === 0x0d ? bytes.subarray(0, -1) : bytes;
    if (content.length === 0) continue;
    const [key, value] = parse(content, line);
    if (key.length === 0) throw new CommandFailedError(`line ${line}: the key is empty`);
    yield { key, value, line, inputBytes };
  }
}

async function* linesOf(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  let rest: Uint8Array[] = [];
  let restBytes = 0;
  for await (const chunk of input) {
    let start = 0;
    for (let end = chunk.indexOf(0x0a); end >= 0; end = chunk.indexOf(0x0a, start)) {
      const segment = chunk.subarray(start, end);
      checkLine(restBytes + segment.length);
      yield restBytes === 0 ? segment : Buffer.concat([...rest, segment]);
      rest = [];
      restBytes = 0;
      start = end + 1;
    }
    if (start < chunk.length) {
      // Copy the partial line, because the stream may reuse the chunk's buffer.
      rest.push(chunk.slice(start));
      restBytes += chunk.length - start;
    }
    checkLine(restBytes);
  }
  if (restBytes > 0) yield Buffer.concat(rest);
}

function checkLine(lineBytes: number): void {
  if (lineBytes <= LINE_BYTES_MAX) return;
  throw new CommandFailedError(`an input line exceeds the limit of ${LINE_BYTES_MAX} bytes`);
}

const EMPTY = new Uint8Array();

/** Splits a line into key and value at the first tab. Without a tab, the value is empty. */
function parseTsv(bytes: Uint8Array): [Uint8Array, Uint8Array] {
  const tab = bytes.indexOf(0x09);
  if (tab < 0) return [bytes, EMPTY];
  return [bytes.subarray(0, tab), bytes.subarray(tab + 1)];
}

/** Rejects invalid UTF-8, because replacement characters would silently alter the data. */
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function parseJsonLine(bytes: Uint8Array, line: number): [Uint8Array, Uint8Array] {
  let parsed: unknown;
  try {
    parsed = JSON.parse(UTF8.decode(bytes));
  } catch (error) {
    throw new CommandFailedError(`line ${line} is not JSON: ${errorMessage(error)}`, {
      cause: error,
    });
  }
  if (typeof parsed !== "object" || parsed === null) {
    throw new CommandFailedError(`line ${line} must be a JSON object with a key and a value`);
  }
  const fields = parsed as Record<string, unknown>;
  return [jsonBytes(fields, "key", line), jsonBytes(fields, "value", line)];
}

function jsonBytes(fields: Record<string, unknown>, name: string, line: number): Uint8Array {
  const text = fields[name];
  const base64 = fields[`${name}Base64`];
  if (typeof text === "string" && base64 === undefined) {
    if (/\p{Surrogate}/u.test(text)) {
      throw new CommandFailedError(`line ${line}: "${name}" contains an unpaired surrogate`);
    }
    return Buffer.from(text, "utf8");
  }
  if (typeof base64 === "string" && text === undefined) {
    const decoded = Buffer.from(base64, "base64");
    // Validate by round trip: Buffer ignores invalid base64 characters and anything after padding.
    if (decoded.toString("base64") === base64) return decoded;
    throw new CommandFailedError(`line ${line}: "${name}Base64" is not base64 with padding`);
  }
  throw new CommandFailedError(
    `line ${line} must have either a string "${name}" or a string "${name}Base64"`,
  );
}
