/**
 * What changed between two values, line by line. Those that are no text are compared as hexadecimal rows.
 *
 * @module
 */

import { diffLines } from "diff";
import { type Bytes, hexDump, textOf } from "../bytes.ts";

const BYTES_MAX = 200_000;
const HEX_ROWS_MAX = 1000;
/** Lines that are shown around a change. */
const CONTEXT = 3;

/** The difference. */
export function Difference({ before, after }: { before: Bytes; after: Bytes }) {
  if (before === after) return <p class="note">These are the same.</p>;
  if (before.length + after.length > BYTES_MAX) {
    return <p class="note">These are too long to compare here.</p>;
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
          <i key={i}>{`  ${lines.length - head - tail} lines are the same\n`}</i>,
          ...lines.slice(lines.length - tail).map((line) => `  ${line}\n`),
        ];
      })}
    </pre>
  );
}

/** A value as lines. JSON without any is laid out, as a change would be hard to see in one long line. */
function linesOf(value: Bytes): string {
  const text = textOf(value);
  if (text === undefined) return `${hexDump(value, HEX_ROWS_MAX)}\n`;
  if (/^\s*[{[]/.test(text) && !text.trim().includes("\n")) {
    try {
      return `${JSON.stringify(JSON.parse(text), null, 2)}\n`;
    } catch {
      // It only looked like JSON.
    }
  }
  return text.endsWith("\n") ? text : `${text}\n`;
}
