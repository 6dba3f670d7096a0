/**
 * The two lanes of a link between nodes. Each keeps its order, and neither waits for the other. See
 * `docs/contributing/links.md`.
 *
 * @module
 */

import type { RegionMessage } from "./wire/mod.ts";

/** `bulk` carries log entries. `control` carries everything else, which is small and urgent. */
export type Lane = "control" | "bulk";

/** Returns the lane of a message. */
export function laneOf({ message: { type, logTerm } }: RegionMessage): Lane {
  // A leadership probe (see `wire/signals.ts`) must test the path that entries would take.
  if (type === "heartbeat-response" && logTerm !== 0) return "bulk";
  // An empty append is bulk too. If it overtook the entries that it follows, the follower would
  // reject it, and the leader would send them all again.
  return type === "append" || type === "propose" || type === "snapshot" ? "bulk" : "control";
}

/** The state of the link to another node, which all regions share. */
export interface LinkStatus {
  /** Whether the connection for entries is open. */
  readonly isConnected: boolean;
  /** Whether entries have recently had to wait for the link, in either direction. */
  readonly isFull: boolean;
  /** The latest round trip on the connection for heartbeats, in milliseconds, if there is one. */
  readonly roundTripMs: number | undefined;
  /** Bytes of entries and forwarded proposals that are queued or in flight. */
  readonly queuedBytes: number;
  /** Total of such bytes that have arrived, including the parts of incomplete messages. */
  readonly deliveredBytes: number;
  /** Number of times that the connection for entries was lost. */
  readonly disconnects: number;
}
