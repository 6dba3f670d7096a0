/**
 * Makes command timestamps non-decreasing. The log holds each leader's clock reading, which can go
 * backwards. The running maximum is part of the state machine's state, so it is the same after a
 * restart, a snapshot install or a restore from backup.
 *
 * @module
 */

import type { ApplyBatch, DurableStateMachine } from "../contract/state_machine.ts";

/**
 * Applies a batch, raising each timestamp to at least that of the previous command. Must run after
 * session filtering: an entry that the machine never sees would count only within its own batch.
 */
export function applyInTimeOrder(
  machine: Pick<DurableStateMachine, "apply" | "lastTimeMs">,
  batch: ApplyBatch,
): unknown[] | Promise<unknown[]> {
  if (machine.lastTimeMs === undefined) return machine.apply(batch);
  let timeMs = machine.lastTimeMs();
  const commands = batch.commands.map((command) => {
    timeMs = Math.max(timeMs, command.timeMs);
    return timeMs === command.timeMs ? command : { ...command, timeMs };
  });
  return machine.apply({ ...batch, commands });
}
