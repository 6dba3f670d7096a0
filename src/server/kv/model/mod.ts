/**
 * Requests, results and errors of the store, for clients that do not load the store itself.
 *
 * @module
 */

export * from "./auth_messages.ts";
export * from "./errors.ts";
export { TXN_DEPTH_MAX } from "./request_codec.ts";
export * from "./requests.ts";
export * from "./types.ts";
