/**
 * Checks tracked files for paraphrases of standard technical terms.
 *
 * @module
 */

import { conclude, readSource, trackedFiles } from "../project_files.ts";

const BANNED: readonly (readonly [pattern: RegExp, advice: string])[] = [
  [/\b(whoever|nobody|somebody|everybody)\b/i, "name the subject, such as the caller"],
  [/\banew\b/i, 'write "again"'],
  [/\bunder way\b/i, 'write "in flight" or "in progress"'],
  [/\b(founding|founders?)\b/i, 'write "bootstrap" or "initial member"'],
  [/\bupkeep\b/i, 'write "maintenance"'],
  [/\byardsticks?\b/i, 'write "baseline"'],
  [/\bprocessor time\b/i, 'write "CPU time"'],
  [/\/\*\*[\s*]*(What|Who)\b/, "start with a noun phrase or a verb"],
];

const CHECKED = /\.(tsx?|md|proto|sh|go|rs|py|mjs)$/;
const EXEMPT = ["scripts/check/words.ts"];

/** Returns a message for each banned phrase. A word in quotes or backticks is data, and allowed. */
export function wordViolations(path: string, text: string): string[] {
  const prose = text.replace(/(["`])\w+\1/g, '""');
  return BANNED.flatMap(([pattern, advice]) =>
    [...prose.matchAll(new RegExp(pattern, `${pattern.flags}g`))].map((match) => {
      const line = prose.slice(0, match.index).split("\n").length;
      return `${path}:${line}: "${match[1] ?? match[0]}": ${advice}`;
    })
  );
}

if (import.meta.main) {
  const paths = trackedFiles().filter((path) => CHECKED.test(path) && !EXEMPT.includes(path));
  conclude("words", paths.flatMap((path) => wordViolations(path, readSource(path))));
}
