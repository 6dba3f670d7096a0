/**
 * Validation of member names.
 *
 * @module
 */

/** Maximum length of a member's name: that of a host name. */
export const NAME_LENGTH_MAX = 253;

/** Returns whether a value is a valid member name. */
export function isName(name: unknown): name is string {
  return typeof name === "string" && name !== "" && name.length <= NAME_LENGTH_MAX;
}
