/**
 * Pure functions that apply, restore and encode configuration changes.
 *
 * @module
 */

export * from "./codec.ts";
export * from "./changer.ts";
export * from "./restore.ts";
