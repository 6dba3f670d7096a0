/**
 * Line diff of two values. Binary values are compared as hex dumps.
 *
 * @module
 */

import { diffLines } from "diff";
import { type Bytes, hexDump, textOf } from "../bytes.ts";

const BYTES_MAX = 200_000;
const HEX_ROWS_MAX = 1000;
/** Number of context lines around each change. */
const CONTEXT = 3;

/** Renders a unified diff of two values. */
export function Difference({ before, after }: { before: Bytes; after: Bytes }) {
  if (before === after) return <p class="note">The values are identical.</p>;
  if (before.length + after.length > BYTES_MAX) {
    return <p class="note">The values are too large to compare.</p>;
  }
  const parts = diffLines(linesOf(before), linesOf(after));
  return (
    <pre class="difference" tabIndex={0} aria-label="Difference">
      {parts.map(({ value, added, removed }, i) => {
        const lines = value.replace(/\n$/, "").split("\n");
        if (added || removed) {
          const Tag = added ? "ins" : "del";
          const text = lines.map((line) => `${added ? "+" : "−"} ${line}\n`).join("");
          return <Tag key={i}>{text}</Tag>;
        }
        const [head, tail] = [i === 0 ? 0 : CONTEXT, i === parts.length - 1 ? 0 : CONTEXT];
        if (lines.length <= head + tail + 2) return lines.map((line) => `  ${line}\n`);
        return [
          ...lines.slice(0, head).map((line) => `  ${line}\n`),
          <i key={i}>{`  ${lines.length - head - tail} unchanged lines\n`}</i>,
          ...lines.slice(lines.length - tail).map((line) => `  ${line}\n`),
        ];
      })}
    </pre>
  );
}

/** Converts a value to text for diffing. Single-line JSON is pretty-printed. */
function linesOf(value: Bytes): string {
  const text = textOf(value);
  if (text === undefined) return `${hexDump(value, HEX_ROWS_MAX)}\n`;
  if (/^\s*[{[]/.test(text) && !text.trim().includes("\n")) {
    try {
      return `${JSON.stringify(JSON.parse(text), null, 2)}\n`;
    } catch {
      // Not valid JSON: compare as plain text.
    }
  }
  return text.endsWith("\n") ? text : `${text}\n`;
}
