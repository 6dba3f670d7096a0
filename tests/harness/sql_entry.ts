/** Log entries of a `SqliteMachine`, for tests that choose the session or region themselves. */

import { localBuild } from "../../src/embed/sqlite_machine/build.ts";
import type { Entry, SqlValue } from "../../src/embed/sqlite_machine/mod.ts";

const BUILD = localBuild();

/** Returns a batch, to propose in a group. Each statement is its text, followed by its arguments. */
export function sqlEntry(...statements: [sql: string, ...args: SqlValue[]][]): Entry {
  return {
    id: crypto.randomUUID(),
    kind: "batch",
    statements: statements.map(([sql, ...args]) => ({ sql, args })),
    timeMs: 0,
    term: 0,
    isBackground: false,
    doubleQuotedStrings: false,
    allowsRecursion: false,
    build: BUILD,
  };
}
