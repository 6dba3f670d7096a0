/**
 * SQLite's tokens. Literals and comments are scanned without regular expressions, whose
 * backtracking limits differ between runtimes and would make a long one fail on some members.
 *
 * @module
 */

/** A word, a parameter, the start of a comment, or any other character. */
const TOKEN_START = /--|\/\*|\?\d*|[:@#]?(?!\ufeff)[\w$\u0080-\uffff]+|\S/g;

const TERMINATORS = new Map([
  ["--", "\n"],
  ["/*", "*/"],
  ["[", "]"],
  ["'", "'"],
  ['"', '"'],
  ["`", "`"],
]);

/** Yields the tokens and comments of a text. An unterminated one extends to its end. */
export function* scan(sql: string): Generator<{ token: string; index: number }> {
  const pattern = new RegExp(TOKEN_START);
  for (let match; (match = pattern.exec(sql)) !== null;) {
    const { 0: start, index } = match;
    const terminator = TERMINATORS.get(start);
    if (terminator !== undefined) {
      let end = sql.indexOf(terminator, pattern.lastIndex);
      // A doubled quote stands for itself.
      while (end >= 0 && terminator === start && sql[end + 1] === start) {
        end = sql.indexOf(terminator, end + 2);
      }
      pattern.lastIndex = end < 0 ? sql.length : end + terminator.length;
    }
    yield { token: sql.slice(index, pattern.lastIndex), index };
  }
}

/** Returns whether a result of `scan` is a comment. */
export function isComment(token: string): boolean {
  return token.startsWith("--") || token.startsWith("/*");
}

/** Returns the name that a token stands for. */
export function unquote(token = ""): string {
  if (token[0] === "[") return token.slice(1, -1);
  return /^['"`]/.test(token) ? token.slice(1, -1).replaceAll(token[0].repeat(2), token[0]) : token;
}

/** Returns the set of the words in a text. */
export function words(text: string): ReadonlySet<string> {
  return new Set(text.trim().split(/\s+/));
}
