/** Snapshot message fixtures. */

import { createConfState, createMessage, type Message } from "../../../src/raft/mod.ts";

/** Creates a snapshot message without data for voters 1, 2 and 3. */
export function snapshotMessage(
  fields: { from: number; to: number; index: number; term: number },
): Message {
  const { from, to, index, term } = fields;
  const confState = createConfState({ voters: [1, 2, 3] });
  const snapshot = { metadata: { index, term, confState }, data: new Uint8Array(0) };
  return createMessage({ type: "snapshot", from, to, term, snapshot });
}
