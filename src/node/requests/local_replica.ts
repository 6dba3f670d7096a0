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
import type { RequestOptions } from "../contract/options.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { Calls } from "./calls.ts";
import type { ClientSession, ClientSessions } from "./client_session.ts";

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
  /** Runs a call of the client, for which `Node.stop` waits. Refuses it if the node is stopping. */
  readonly accept: <Value>(call: () => Promise<Value>) => Promise<Value>;
  /** The steps of accepted calls. Unlike the methods of `Node`, they work while the node drains. */
  readonly steps: {
    read(options: RequestOptions): Promise<unknown>;
    propose(command: unknown, options: RequestOptions): Promise<unknown>;
    openSession(options: RequestOptions): Promise<ClientSession<unknown, unknown>>;
  };
}

interface LocalReplicaDeps extends NodeContext {
  readonly calls: Calls;
  readonly sessions: ClientSessions;
}

/** Implements `Node.localReplica`. */
export function localReplicaOf(
  { clock, logger, options, accepted, calls, sessions, regions }: LocalReplicaDeps,
  id: number | undefined,
): LocalReplica {
  let latest = calls.region(id);
  const { regionId, stateMachine: machine } = latest;
  // The bootstrap replaces a placeholder region, so only the state machine identifies the replica.
  const current = () => {
    const hosted = regions.get(regionId);
    if (hosted?.stateMachine === machine) latest = hosted;
    return latest;
  };
  return {
    regionId,
    machine,
    clock,
    logger,
    hasLogger: options.logger !== undefined,
    commandBytesMax: checkLimits(options.limits).commandBytesMax,
    wallMs: () => current().peer.wallMs(),
    randomId: () => crypto.randomUUID(),
    builds: () =>
      current().peer.members.records.flatMap(({ versions }) =>
        versions?.build ? [versions.build, ...versions.compatibleBuilds ?? []] : []
      ),
    accept: accepted.run,
    steps: {
      read: (options) => calls.read({ ...options, regionId }),
      propose: (command, options) => calls.propose(command, { ...options, regionId }),
      openSession: (options) => sessions.open({ ...options, regionId }, (step) => step()),
    },
    checkServing() {
      const region = current();
      if (calls.region(regionId) !== region) throw new UnknownRegionError(regionId);
      region.throwIfDiverged();
    },
  };
}
