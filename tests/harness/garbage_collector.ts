/** Forced garbage collection on every runtime. */

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Returns a function that forces garbage collection. On Bun it always runs a full collection. */
export function garbageCollector(): (type: "minor" | "full") => void {
  const { Bun } = globalThis as { Bun?: { gc(force: boolean): void } };
  if (Bun !== undefined) return () => Bun.gc(true);
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc") as (options?: { type: "minor" }) => void;
  return (type) => type === "minor" ? gc({ type }) : gc();
}
