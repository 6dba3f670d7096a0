/**
 * Routing by URL fragment, so that views can be linked to and the back button works.
 *
 * @module
 */

import type { Bytes } from "./bytes.ts";

/** View titles by route name. */
export const VIEWS = { overview: "Overview", keys: "Keys", leases: "Leases", changes: "Changes" };

/** The name of a view. */
export type ViewName = keyof typeof VIEWS;

/** Returns the URL fragment for a view and, optionally, a selected key. */
export function address(view: ViewName, key?: Bytes): string {
  return `#${view}${key === undefined ? "" : `/${encodeURIComponent(key)}`}`;
}

/** Parses the view and selected key from the current URL. */
export function current(): { view: ViewName; key: Bytes | undefined } {
  const [, name = "", key] = /^#(\w*)(?:\/(.*))?$/.exec(location.hash) ?? [];
  const view = Object.hasOwn(VIEWS, name) ? name as ViewName : "overview";
  return { view, key: key === undefined ? undefined : decodeURIComponent(key) };
}
