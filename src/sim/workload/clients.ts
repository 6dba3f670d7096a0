/**
 * Closed-loop simulated clients that send requests to random nodes and record the history. A write
 * with an unknown outcome may be retried, either deduplicated through its session or as a new
 * operation.
 *
 * @module
 */

import type { RequestError } from "../../node/mod.ts";
import { formatSessionId } from "../../node/simulation.ts";
import type { Call, PendingOperation } from "./calls.ts";
import { ClientSessions, type ClientSessionsOptions } from "./client_sessions.ts";
import type { HistoryOperation } from "../checks/history.ts";
import { violated } from "../errors.ts";
import type { Host } from "../cluster/host.ts";
import { inspectRead } from "../checks/effect_checks.ts";
import type { Operation, Workload } from "./machine.ts";
import type { Attempt } from "../checks/region_oracle.ts";

/** Per-mille probability that a read is serializable (served from local state). */
const SERIALIZABLE_PER_MILLE = 100;
/** Per-mille probability of retrying a session command whose outcome is unknown. */
const RETRY_PER_MILLE = 850;
const ATTEMPTS_MAX = 12;
/** Per-mille probability that a client cancels a request or disconnects. */
const INTERRUPT_PER_MILLE = 60;
/** Per-mille probability that a write requires the current or the next application version. */
const REQUIRES_PER_MILLE = 150;
/** Per-mille probability that a client starts a pause of all clients, and its maximum length. */
const PAUSE_PER_MILLE = 60;
const PAUSE_US_MAX = 500_000;

/** Options for a region's simulated clients. */
export interface ClientsOptions extends ClientSessionsOptions {
  readonly workload: Workload;
  readonly count: number;
  /** Whether all clients pause at times, so that the region can quiesce. */
  readonly pauses: boolean;
  /** Returns the running nodes that host the region. */
  readonly hosts: () => readonly Host[];
}

/** A history operation, with the data needed to place it in log order. */
interface Recorded {
  readonly operation: HistoryOperation;
  /** For a write, one record per proposal, including retries. */
  readonly attempts: readonly Attempt[];
  /** For a read, the applied index of the state that it observed. */
  readonly seenIndex: number | undefined;
}

/** Returns the index at which a write was applied, or 0. */
function appliedIndex({ attempts }: Recorded): number {
  return attempts.reduce((index, attempt) => Math.max(index, attempt.appliedIndex), 0);
}

function isInHistory(recorded: Recorded): boolean {
  return recorded.operation.return !== undefined || appliedIndex(recorded) > 0;
}

/** Returns an operation's position in the log. A read follows the write at its index. */
function logPosition(recorded: Recorded): number {
  return recorded.seenIndex === undefined ? appliedIndex(recorded) : recorded.seenIndex + 0.5;
}

/** The clients of a region. */
export class Clients {
  readonly #recorded: Recorded[] = [];
  readonly #options: ClientsOptions;
  readonly #sessions: ClientSessions;
  readonly #open = new Set<Call>();
  /** Operations with an unknown outcome that are waiting to be retried. */
  readonly #retrying = new Set<PendingOperation>();
  /** The node at which each client is opening or closing its session. */
  readonly #preparing = new Map<number, Host>();
  #logicalTime = 0;
  #pausedUntil = 0;
  #isOver = false;

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#sessions = new ClientSessions(options);
    for (let client = 0; client < options.count; client++) this.#think(() => this.#next(client));
  }

  /**
   * The client-observed history. Writes with an unknown outcome that were never applied are
   * omitted; if such a write had been visible, the linearizability check would fail.
   */
  get history(): HistoryOperation[] {
    return this.#recorded.filter(isInHistory).map(({ operation }) => operation);
  }

  /**
   * The history in log order: each write at its applied index, and each read after the last write
   * that it could observe.
   */
  get historyByLog(): HistoryOperation[] {
    return this.#recorded.filter(isInHistory)
      .sort((a, b) => logPosition(a) - logPosition(b) || a.operation.call - b.operation.call)
      .map(({ operation }) => operation);
  }

  /** Stops the clients and records in-flight writes as having an unknown outcome. */
  end(): void {
    this.#isOver = true;
    for (const call of [...this.#open]) this.#abandon(call);
    for (const pending of [...this.#retrying]) this.#recordUncertain(pending);
  }

  /** Abandons the in-flight requests to a crashed node. */
  hostEnded(host: Host): void {
    for (const call of [...this.#open]) if (call.host === host) this.#abandon(call);
    for (const [client, at] of [...this.#preparing]) if (at === host) this.#prepared(client);
  }

  #think(action: () => void): void {
    const { world, random, pauses } = this.#options;
    if (pauses && this.#pausedUntil < world.now && random.hits(PAUSE_PER_MILLE)) {
      this.#pausedUntil = world.now + random.below(PAUSE_US_MAX);
    }
    const pauseUs = Math.max(0, this.#pausedUntil - world.now);
    world.schedule(pauseUs + random.between(100, world.environment.thinkMaxUs), () => {
      if (!this.#isOver) action();
    });
  }

  /** Starts a client's next session request or workload operation. */
  #next(client: number): void {
    const hosts = this.#options.hosts();
    if (hosts.length === 0) return this.#think(() => this.#next(client));
    const host = this.#choose(hosts);
    if (this.#sessions.prepare(client, host, () => this.#prepared(client))) {
      this.#preparing.set(client, host);
    } else this.#begin(client, undefined);
  }

  #prepared(client: number): void {
    this.#preparing.delete(client);
    // After a failure, proceed without a session: opening the first one needs every member.
    this.#think(() => this.#begin(client, undefined));
  }

  /** Starts a workload operation, or reissues `again` as a new operation. */
  #begin(client: number, again: Operation | undefined): void {
    const { random, workload } = this.#options;
    const operation = again ?? workload.next(random, client);
    const isWrite = operation.kind === "write";
    this.#issue({
      client,
      operation,
      calledAt: this.#logicalTime++,
      attempts: [],
      session: isWrite ? this.#sessions.command(client) : undefined,
      isUncertain: false,
    });
  }

  #issue(pending: PendingOperation): void {
    const { random, oracle, workload } = this.#options;
    const { operation, client, session } = pending;
    const hosts = this.#options.hosts();
    if (hosts.length === 0) return this.#think(() => this.#issue(pending));
    const host = this.#choose(hosts);
    const isRead = operation.kind === "read";
    if (isRead && host.isAwake && random.hits(SERIALIZABLE_PER_MILLE)) {
      this.#readSerializably(host, operation);
      return this.#think(() => this.#next(client));
    }
    const attempt = isRead ? undefined : oracle.propose(workload.encode(operation.input), session);
    const call: Call = { pending, host, floor: oracle.commitIndex, attempt };
    this.#open.add(call);
    this.#send(call);
  }

  #send(call: Call): void {
    const { regionId, world, random } = this.#options;
    const { attempt, host, pending } = call;
    const request = {
      regionId,
      timeoutMs: random.between(20, world.environment.requestTimeoutMs),
      signal: random.hits(INTERRUPT_PER_MILLE) ? this.#interruptLater(call) : undefined,
      reject: (error: RequestError) => this.#rejected(call, error),
    };
    if (attempt === undefined) {
      this.#noteEarlyRead(host);
      return void host.call({
        ...request,
        name: "read",
        run: (node, options) => node.read(options),
        resolve: ({ index }) => this.#readable(call, index),
      });
    }
    this.#retrying.delete(pending);
    if (pending.attempts.push(attempt) > 1) world.coverage.add("session commands retried");
    const session = pending.session && {
      id: formatSessionId(pending.session.session),
      sequence: pending.session.sequence,
      acknowledged: pending.session.acknowledged,
    };
    const { committed } = this.#options.oracle.versions;
    const isGated = committed > 0 && random.hits(REQUIRES_PER_MILLE);
    const requires = attempt.requires = isGated ? committed + random.below(2) : undefined;
    host.call({
      ...request,
      name: "propose",
      run: (node, options) => node.propose(attempt.command, { ...options, session, requires }),
      reject(error) {
        if (error.code === "VERSION_UNSUPPORTED") {
          world.coverage.add("proposals rejected for their version");
          if (requires! <= committed) violated("version", `version ${requires} was rejected`);
        }
        request.reject(error);
      },
      resolve: ({ index, result }) => this.#written(call, index, result),
    });
  }

  /** Reads a member's local state, which may be stale but must have been committed. */
  #readSerializably(host: Host, { input }: Operation): void {
    const { workload, oracle, world, regionId } = this.#options;
    const { state } = host.replicas.get(regionId)!;
    const index = state.lastApplied();
    if (index > 0) oracle.checkDigest(index, state.digest());
    world.coverage.add("serializable reads served");
    if (index < oracle.commitIndex) world.coverage.add("stale serializable reads");
    workload.read(state.machine, input);
  }

  /** Picks a random node, with a bias toward nodes that consider themselves leader. */
  #choose(hosts: readonly Host[]): Host {
    const { random, regionId } = this.#options;
    if (!random.hits(350)) return random.pick(hosts);
    const leading = hosts.filter((host) => host.replicas.get(regionId)?.peer?.state === "leader");
    return random.pick(leading.length > 0 ? leading : hosts);
  }

  /** Records coverage for a read sent to a leader that has not yet committed in its term. */
  #noteEarlyRead(host: Host): void {
    const { regionId, world } = this.#options;
    const { peer, written } = host.replicas.get(regionId)!;
    if (peer?.state === "leader" && written.termAt(peer.commitIndex) < peer.term) {
      world.coverage.add("reads issued before the term's first commit");
    }
  }

  /** Drops the client's connection, or returns a signal that aborts, after a random delay. */
  #interruptLater(call: Call): AbortSignal | undefined {
    const { world, random } = this.#options;
    if (random.hits(400)) return call.host.abortAfter(random.hits(200) ? 0 : random.below(20_000));
    world.schedule(random.below(20_000), () => {
      if (!this.#open.has(call)) return;
      world.coverage.add("client connections lost");
      this.#abandon(call);
    });
  }

  #written(call: Call, index: number, result: unknown): void {
    const { world, oracle } = this.#options;
    const { pending, attempt } = call;
    const isRetained = index < attempt!.committedIndex;
    world.trace.addEvent(isRetained ? "kept" : "applied", index);
    oracle.checkResponse(attempt!, index, result);
    if (isRetained) world.coverage.add("retained results returned");
    world.coverage.add("writes acknowledged");
    this.#return(call, this.#options.workload.output(result, pending.operation.input), undefined);
  }

  #readable(call: Call, index: number): void {
    const { workload, world, regionId } = this.#options;
    const replica = call.host.replicas.get(regionId)!;
    world.trace.addEvent("readable", index);
    inspectRead(replica, index, call.floor);
    world.coverage.add("reads served");
    if (replica.peer?.state !== "leader") world.coverage.add("reads served by followers");
    const { operation } = call.pending;
    const { machine } = replica.state;
    this.#return(call, workload.read(machine, operation.input), machine.lastApplied());
  }

  #rejected(call: Call, { mayHaveTakenEffect, code }: RequestError): void {
    const { world, oracle } = this.#options;
    world.trace.addEvent(code, 0);
    const { attempt, pending } = call;
    if (code === "OVERLOADED") world.coverage.add("requests rejected by limits");
    if (code === "TIMED_OUT") world.coverage.add("requests timed out");
    const isRejection = code === "SESSION_EXPIRED" || code === "SEQUENCE_PASSED" ||
      code === "SEQUENCE_AHEAD";
    if (code === "RESULT_FORGOTTEN") {
      oracle.checkRejection(attempt!, code);
      world.coverage.add("results too large to retain");
      // The command took effect, but its result is no longer available.
      pending.isUncertain = true;
    } else if (isRejection) {
      oracle.checkRejection(attempt!, code);
      if (code === "SESSION_EXPIRED") this.#sessions.lost(pending.client, pending.session!.session);
    } else if (mayHaveTakenEffect) {
      return this.#abandon(call);
    } else if (attempt !== undefined) {
      oracle.dropped(attempt);
    }
    if (!this.#open.delete(call)) return;
    // This attempt had no effect; an earlier one may have.
    if (pending.isUncertain) this.#recordUncertain(pending);
    this.#think(() => this.#next(pending.client));
  }

  #return(call: Call, output: unknown, seenIndex: number | undefined): void {
    // Ignore a late response to a request that the client has already abandoned.
    if (!this.#open.delete(call)) return;
    const { client, calledAt, operation, attempts } = call.pending;
    const { input } = operation;
    this.#countComparison(input, output);
    const returned = { client, call: calledAt, return: this.#logicalTime++, input, output };
    this.#recorded.push({ operation: returned, attempts, seenIndex });
    this.#think(() => this.#next(client));
  }

  /** Handles a request with an unknown outcome, possibly by retrying it. */
  #abandon(call: Call): void {
    if (!this.#open.delete(call)) return;
    const { pending } = call;
    const { random, world } = this.#options;
    if (pending.operation.kind === "read") {
      return this.#think(() => this.#next(pending.client));
    }
    pending.isUncertain = true;
    world.coverage.add("writes of unknown outcome");
    const shouldRetry = pending.session !== undefined && !this.#isOver &&
      pending.attempts.length < ATTEMPTS_MAX && random.hits(RETRY_PER_MILLE);
    if (shouldRetry) {
      this.#retrying.add(pending);
      return this.#think(() => this.#issue(pending));
    }
    this.#recordUncertain(pending);
    const { client, operation } = pending;
    this.#think(() => this.#begin(client, random.hits(300) ? operation : undefined));
  }

  #recordUncertain(uncertain: PendingOperation): void {
    this.#retrying.delete(uncertain);
    const { client, calledAt: call, operation: { input }, attempts } = uncertain;
    const operation = { client, call, return: undefined, input, output: undefined };
    this.#recorded.push({ operation, attempts, seenIndex: undefined });
  }

  #countComparison(input: unknown, output: unknown): void {
    const { compare } = input as { compare?: readonly unknown[] };
    if (compare === undefined || compare.length === 0) return;
    const { succeeded } = output as { succeeded?: unknown };
    const { coverage } = this.#options.world;
    coverage.add(succeeded === true ? "comparisons succeeded" : "comparisons failed");
  }
}
