/**
 * The caller's part in an upgrade of the runtime, and with it of the SQLite build.
 *
 * @module
 */

import type { Host } from "./host.ts";

/** Returns whether a member with another SQLite build may apply this member's entries. */
export function areBuildsMixed({ machine, builds }: Host): boolean {
  const { build, release, metadata: { lastWriteBuild = build } } = machine;
  return [lastWriteBuild, ...release.compatibleBuilds, ...builds()].some((it) => it !== build);
}
