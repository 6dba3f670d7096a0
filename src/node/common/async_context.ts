/**
 * Keeps the application's async context (`AsyncLocalStorage`, and thus trace spans) out of shared
 * work. One batch serves many requests, and a peer stream lasts as long as its connection, so
 * callbacks must not inherit the context of whichever happened to trigger them.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";

/** Calls a function in the async context in which this module was loaded, outside any request. */
export const inRootContext: <Result>(run: () => Result) => Result = AsyncLocalStorage.snapshot();
