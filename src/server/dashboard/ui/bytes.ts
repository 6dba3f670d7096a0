/**
 * Conversions for keys and values. The dashboard holds them as binary strings, which can be sorted
 * and compared directly, and displays them as text where possible.
 *
 * @module
 */

/** A binary string: one character per byte. */
export type Bytes = string;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Encodes text as UTF-8. */
export function bytesOf(text: string): Bytes {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

/** Decodes UTF-8. Returns undefined for invalid UTF-8 or unprintable control characters. */
export function textOf(bytes: Bytes): string | undefined {
  try {
    const text = decoder.decode(Uint8Array.from(bytes, (character) => character.charCodeAt(0)));
    // deno-lint-ignore no-control-regex
    return /[\0-\x08\x0e-\x1f\x7f]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/**
 * Returns the text's line ending, or undefined if a textarea would not preserve its line endings.
 */
export function lineEndOf(text: string): "\n" | "\r\n" | undefined {
  if (!text.includes("\r")) return "\n";
  return text.replaceAll("\r\n", "").search(/[\r\n]/) < 0 ? "\r\n" : undefined;
}

/** Formats a key for display, with escapes such as `\x00` if the key is binary. */
export function keyText(key: Bytes): string {
  return textOf(key) ?? key.replaceAll(
    /[^ -~]/g,
    (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}

/** Returns the `range_end` for a prefix query; `\0` if the range is unbounded. */
export function endOf(prefix: Bytes): Bytes {
  const rest = prefix.replace(/\xff+$/, "");
  if (rest === "") return "\0";
  return rest.slice(0, -1) + String.fromCharCode(rest.charCodeAt(rest.length - 1) + 1);
}

/** Formats a hex dump with 16 bytes per row: offset, hexadecimal and ASCII. */
export function hexDump(bytes: Bytes, rowsMax: number): string {
  const rows: string[] = [];
  for (let at = 0; at < bytes.length && rows.length < rowsMax; at += 16) {
    const row = bytes.slice(at, at + 16);
    const digits = Array.from(row, (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0"));
    rows.push(
      `${at.toString(16).padStart(6, "0")}  ${digits.join(" ").padEnd(47)}  ` +
        row.replaceAll(/[^ -~]/g, "·"),
    );
  }
  return rows.join("\n");
}
