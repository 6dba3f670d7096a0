/**
 * Applies committed entries to a state machine without a node, for exports and verification.
 *
 * @module
 */

import type { RaftLogEntry } from "../../raft/mod.ts";
import { sessionPartOf, timeOf } from "../common/envelope.ts";
import type { DurableStateMachine, LogCommand } from "../contract/state_machine.ts";
import { carriesCommand } from "../peer/apply_queue.ts";
import { SessionMachine } from "../sessions/machine.ts";

/**
 * Applies the entries that follow the machine's state, as a member would: a command that a client
 * session has retried takes effect once.
 *
 * @param batches Consecutive entries. No call of `apply` spans two batches.
 * @param versionAt Returns the cluster's application version at an index.
 */
export async function replayOffline(
  machine: DurableStateMachine,
  batches: AsyncIterable<readonly RaftLogEntry[]> | Iterable<readonly RaftLogEntry[]>,
  versionAt: (index: number) => number,
): Promise<void> {
  const sessions = new SessionMachine(machine);
  const pending: LogCommand[] = [];
  const flush = async (): Promise<void> => {
    const lastApplied = pending.at(-1)?.index;
    if (lastApplied === undefined) return;
    await sessions.apply({ commands: pending.splice(0), lastApplied });
  };
  for await (const entries of batches) {
    for (const { index, term, command: bytes, context } of entries.filter(carriesCommand)) {
      const isAlone = machine.appliesAlone?.(bytes);
      if (isAlone) await flush();
      const [timeMs, session] = [timeOf(context), sessionPartOf(index, context)];
      pending.push({ index, term, timeMs, version: versionAt(index), bytes, session });
      if (isAlone) await flush();
    }
    await flush();
  }
}
