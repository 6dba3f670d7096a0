/**
 * Makes untrusted text safe for a terminal or a log line.
 *
 * @module
 */

const SHORT_FORMS: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Replaces control characters, line separators and bidirectional controls with JSON escapes. */
export function escapeControls(text: string): string {
  return text.replace(
    /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu,
    (it) => SHORT_FORMS[it] ?? `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
