/**
 * Protects text that the library did not write, such as an exception or a path, from the rewriting
 * that turns `node 2` into a member's name.
 *
 * @module
 */

/** A Unicode noncharacter, which is reserved for use within a process. */
const MARK = "\uFDD0";

/** Marks a part of a log line or `problem`. The result must not be stored or thrown. */
export function verbatim(text: string): string {
  return text.replace(/(?<=(?:node|peer|region)s? )(?=\d)/g, MARK);
}

/** Reverses {@linkcode verbatim}. */
export function unmarked(text: string): string {
  return text.replaceAll(MARK, "");
}
