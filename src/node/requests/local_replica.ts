/**
 * A replica, as a client inside its process sees it. The SQL database is such a client.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { Clock } from "../contract/clock.ts";
import { UnknownRegionError } from "../contract/errors.ts";
import { checkLimits } from "../contract/limits.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { Calls } from "./calls.ts";

/** The state machine of a replica, and the node's services for it. */
export interface LocalReplica {
  readonly regionId: number;
  readonly machine: DurableStateMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether the application has set a logger. Otherwise `logger` discards its messages. */
  readonly hasLogger: boolean;
  readonly commandBytesMax: number;
  /** Returns the cluster's time in Unix milliseconds, as far as this member knows it. */
  readonly wallMs: () => number;
  /** Returns an unpredictable ID. */
  readonly randomId: () => string;
  /** Returns the builds that the members have published, as their own or as compatible. */
  readonly builds: () => readonly string[];
  /** Throws `StoppedError`, `UnknownRegionError` or `DivergedError` if the state must not be read. */
  readonly checkServing: () => void;
}

/** Implements `Node.localReplica`. */
export function localReplicaOf(
  { clock, logger, options }: NodeContext,
  calls: Calls,
  id: number | undefined,
): LocalReplica {
  const region = calls.region(id);
  const { regionId, peer } = region;
  return {
    regionId,
    machine: region.stateMachine,
    clock,
    logger,
    hasLogger: options.logger !== undefined,
    commandBytesMax: checkLimits(options.limits).commandBytesMax,
    wallMs: () => peer.wallMs(),
    randomId: () => crypto.randomUUID(),
    builds: () =>
      peer.members.records.flatMap(({ versions }) =>
        versions?.build ? [versions.build, ...versions.compatibleBuilds ?? []] : []
      ),
    checkServing() {
      if (calls.region(regionId) !== region) throw new UnknownRegionError(regionId);
      region.throwIfDiverged();
    },
  };
}
