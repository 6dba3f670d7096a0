/**
 * Pure calculations for majority and joint quorums.
 *
 * @module
 */

export * from "./majority.ts";
export * from "./joint.ts";
