/**
 * A simulated cluster whose members run the production `Database`, and its clients.
 *
 * @module
 */

import { RESULT_CODEC } from "../../../../src/embed/sqlite_machine/results.ts";
import type { DurableStateMachine } from "../../../../src/node/mod.ts";
import { Cluster, type ClusterOptions } from "../../../../src/sim/cluster/cluster.ts";
import type { Host } from "../../../../src/sim/cluster/host.ts";
import type { MachineOptions } from "../../../../src/sim/cluster/machines.ts";
import type { Replica } from "../../../../src/sim/cluster/replica.ts";
import { InvariantViolation } from "../../../../src/sim/errors.ts";
import { hashValue } from "../../../../src/sim/world/trace.ts";
import { type Response, SqlHistory } from "../../sql/history.ts";
import { PROGRAMS } from "../../sql/transactions.ts";
import { type Caller, OPERATION_KINDS, type OperationKind, perform } from "../../sql/workload.ts";
import type { SqlMachine } from "./sql_machine.ts";
import { PARKING_ROUNDS, type SqlWorld, STEP_ROUNDS } from "./sql_world.ts";

const ABORT_PER_MILLE = 50;
/** How often a client considers a member without a leader, where most calls would only time out. */
const LEADERLESS_PER_MILLE = 50;

/** Receives the response to an operation, or nothing if its member could not give one. */
type Done = (response?: Response) => void;

/** Returns a replica's state machine. */
export function machineOf({ state }: Replica): SqlMachine {
  return state.machine as SqlMachine;
}

/** A cluster with one region, which records the history of its SQL operations. */
export class SqlCluster extends Cluster {
  readonly history: SqlHistory = new SqlHistory();
  /** Whether the clients have stopped. */
  isOver = false;
  readonly #sql: SqlWorld;
  readonly #inFlight = new Map<number, { readonly host: Host; readonly done: Done }>();

  constructor(options: ClusterOptions, sql: SqlWorld) {
    super(options);
    this.#sql = sql;
    this.region(1).oracle.sessions.retained.codec = RESULT_CODEC;
  }

  /** Describes an operation that is still in flight, if any. */
  get unanswered(): string | undefined {
    const [id] = this.#inFlight.keys();
    return id === undefined ? undefined : `operation ${id} has no response`;
  }

  override hostedMachine(options: MachineOptions): DurableStateMachine {
    return machineOf(options.replica).extend(super.hostedMachine(options), options);
  }

  override stopped(host: Host): void {
    super.stopped(host);
    void machineOf(host.replicas.get(1)!).dispose();
    for (const [id, operation] of this.#inFlight) {
      if (operation.host !== host) continue;
      this.#sql.count("operations lost in a crash");
      this.#inFlight.delete(id);
      operation.done();
    }
  }

  /** Starts a client that makes one operation at a time, with a weight for each kind. */
  startClient(weights: readonly number[]): void {
    const { world, random } = this.#sql;
    const think: Done = (response) => {
      const backoffUs = response?.type === "failed" ? world.electionTimeoutUs / 2 : 0;
      world.schedule(backoffUs + random.between(100, world.environment.thinkMaxUs), next);
    };
    const next = (): void => {
      if (this.isOver) return;
      const replicas = this.liveReplicas(this.region(1))
        .filter(({ peer }) => peer!.leader !== 0 || random.hits(LEADERLESS_PER_MILLE));
      if (replicas.length === 0) return world.schedule(world.electionTimeoutUs, next);
      this.perform(random.pick(replicas), OPERATION_KINDS[random.weighted(weights)], think);
    };
    think();
  }

  /** Starts an operation on a live replica. */
  perform(replica: Replica, kind: OperationKind, done: Done): void {
    const { world, random, pace } = this.#sql;
    const host = this.hostOf(replica);
    const id = this.history.call();
    // The node counts the same timeout on its own, slower clock.
    const timeoutMs = Math.min(pace, 3) * random.between(20, world.environment.requestTimeoutMs);
    const signal = random.hits(ABORT_PER_MILLE) ? host.abortAfter(random.below(30_000)) : undefined;
    const end: Done = (response) => {
      this.#inFlight.delete(id);
      if (response !== undefined) this.#record(id, kind, response);
      done(response);
    };
    this.#inFlight.set(id, { host, done });
    world.log?.(`operation ${id} (${kind}) starts on node ${host.id}`);
    host.call({
      name: `operation ${id}`,
      run: async (node) => {
        const options = this.isOver ? {} : { timeoutMs, signal };
        const db = machineOf(replica).database(node).with(options);
        return await perform(db, { id, kind, seed: random.epoch() }, this.#callerOn(host));
      },
      resolve: end,
      reject: (error) => {
        // `Database.of` throws these. `perform` has already handled all errors that faults explain.
        if (error.code !== "STOPPED" && error.code !== "UNKNOWN_REGION") throw error;
        end();
      },
    });
  }

  #callerOn(host: Host): Caller {
    const { world, count } = this.#sql;
    return {
      sleep(delayMs) {
        count("waits inside transactions");
        world.requestFlush(PARKING_ROUNDS);
        const timer = host.abortAfter(delayMs * 1_000);
        return new Promise((wake) => timer.addEventListener("abort", () => wake()));
      },
      mixed: (problem) => world.fail(new InvariantViolation("serializability", problem)),
      progressed(event) {
        count(event);
        world.requestFlush(STEP_ROUNDS);
      },
    };
  }

  #record(id: number, kind: OperationKind, response: Response): void {
    const { world, count } = this.#sql;
    this.history.respond(id, response);
    world.trace.add(hashValue(response));
    world.log?.(`operation ${id} returns ${JSON.stringify(response)}`);
    count(`operations ${response.type}`);
    if ("code" in response) {
      if (response.code === "CONFLICT") count("deadlines passed after conflicts");
      return;
    }
    count(kind);
    if (kind in PROGRAMS || kind === "read-only transactions") count("transactions completed");
    if (response.type === "committed" && response.position === undefined && kind !== "migrations") {
      count("results replaced by a snapshot");
    }
  }
}
