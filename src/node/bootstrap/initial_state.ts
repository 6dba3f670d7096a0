/**
 * Checks of the state that a node starts from. Raft replicates only changes, so initial members
 * that start from different states would differ forever.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { isAbsolute, relative, resolve, sep } from "node:path";
import { errorMessage } from "../../base/error_message.ts";
import type { InitialState } from "../../proto/generated/raft.ts";
import type { NodeStorage } from "../../storage/contract.ts";
import { BootstrapError, StateMachineError } from "../contract/errors.ts";
import type { DurableStateMachine, MachineDescriptor } from "../contract/state_machine.ts";
import type { CheckedRegion } from "../context/resolved_options.ts";

/** Returns the name of a state machine's data format. */
export function formatOf(machine: DurableStateMachine): string {
  return machine.descriptor?.format ?? "custom";
}

/** Describes a node's state machine. The path is relative if it is inside the data directory. */
export function describeMachine(
  regions: readonly CheckedRegion[],
  directory: string,
  createsRegions: boolean,
): MachineDescriptor {
  if (regions.length !== 1 || createsRegions) return { format: "multi-region" };
  const [{ stateMachine }] = regions;
  const format = formatOf(stateMachine);
  const path = stateMachine.descriptor?.path;
  if (path === undefined) return { format };
  const inside = relative(directory, path);
  const isOutside = isAbsolute(inside) || inside.split(sep)[0] === "..";
  return { format, path: isOutside ? resolve(path) : inside };
}

/**
 * Hashes the state of each region that this node bootstraps together with other members.
 *
 * @throws StateMachineError if `digest` or `snapshot` throws.
 */
export async function initialStates(regions: readonly CheckedRegion[]): Promise<InitialState[]> {
  const states: InitialState[] = [];
  for (const { regionId, stateMachine, join, members } of regions) {
    if (join || members.length === 1) continue;
    const hash = createHash("sha256");
    // The session table is part of the state, and exists only with a result codec. Without this
    // byte, a member that lacks the codec would bootstrap, and stop at the first session entry.
    hash.update(Uint8Array.of(stateMachine.resultCodec === undefined ? 0 : 1));
    try {
      if (stateMachine.digest !== undefined) hash.update(stateMachine.digest());
      else for await (const chunk of stateMachine.snapshot()) hash.update(chunk);
    } catch (cause) {
      throw new StateMachineError(
        `cannot read the initial state of region ${regionId}: ${errorMessage(cause)}`,
        { cause },
      );
    }
    states.push({ regionId, digest: hash.digest("hex") });
  }
  return states.sort((a, b) => a.regionId - b.regionId);
}

/**
 * Returns one hash of all initial states, for the bootstrap record.
 *
 * @param recorded The hash in an incomplete record, on which other members may already rely.
 * @throws BootstrapError if it differs.
 */
export function checkUnchanged(states: readonly InitialState[], recorded?: string): string {
  const digest = createHash("sha256").update(JSON.stringify(states)).digest("hex");
  if (recorded === undefined || recorded === digest) return digest;
  throw new BootstrapError(
    "INITIAL_STATE_DIFFERS",
    "the state machine's initial state has changed since bootstrap began: start with the " +
      "original state, or delete the data directory and restart",
  );
}

/**
 * Checks that the state machines of a restored node can start from its backup.
 *
 * @throws BootstrapError if one has another format, or state that is newer than the backup.
 */
export function checkRestored(
  regions: readonly CheckedRegion[],
  storage: NodeStorage,
  format: string | undefined,
): void {
  for (const { regionId, stateMachine } of regions) {
    const log = storage.region(regionId);
    const problem = log === undefined
      ? `the backup does not contain region ${regionId}: configure the region that was backed up`
      : formatOf(stateMachine) !== format
      ? `the backup has format "${format}", but the state machine has format ` +
        `"${formatOf(stateMachine)}": start the application that created the backup`
      : stateMachine.lastApplied() >= log.firstIndex()
      ? `the state machine has applied index ${stateMachine.lastApplied()}, which is after the ` +
        "backup: start with an empty state machine"
      : undefined;
    if (problem !== undefined) throw new BootstrapError("INITIAL_STATE_DIFFERS", problem);
  }
}
