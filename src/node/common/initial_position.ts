/**
 * The log position at which a new region starts.
 *
 * @module
 */

/** Index of the empty snapshot that initial members start from. */
export const INITIAL_INDEX = 1;

/** Term of the empty snapshot that initial members start from. */
export const INITIAL_TERM = 1;
