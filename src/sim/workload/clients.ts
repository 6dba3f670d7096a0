/**
 * The clients of one region: each asks, waits, thinks, and asks again, on any node; what it asked for
 * and what it was answered becomes the history. After an unknown outcome it asks for the same again: as
 * the same command of its session, which takes effect once, or without one as another operation.
 *
 * @module
 */

import {
  encodeSessionOperation,
  ProposalRequest,
  ReadRequest,
  type RequestError,
  type SessionKey,
} from "../../node/mod.ts";
import { answerOnce, type Call, isUndertaking, type Purpose, type Undertaking } from "./calls.ts";
import type { Chance } from "../world/random.ts";
import { ClientSessions } from "./client_sessions.ts";
import { traceResponse } from "../world/fingerprint.ts";
import type { HistoryOperation } from "../checks/history.ts";
import type { Host } from "../cluster/host.ts";
import { inspectRead } from "../checks/effect_checks.ts";
import type { Operation, Workload } from "./machine.ts";
import type { Attempt, RegionOracle } from "../checks/region_oracle.ts";
import type { World } from "../world/world.ts";

/** How many of a thousand reads are of a member's own state, without a barrier. */
const SERIALIZABLE_PER_MILLE = 100;
/** How many of a thousand uncertain commands of a session are repeated, and how often at most. */
const REPEATED_PER_MILLE = 850;
const ATTEMPTS_MAX = 12;
/** How many of a thousand requests a client does not wait for to the end. */
const IMPATIENT_PER_MILLE = 60;
const NO_COMMAND = new Uint8Array(0);

/** What clients are made of. */
export interface ClientParts {
  readonly world: World;
  readonly chance: Chance;
  readonly oracle: RegionOracle;
  readonly regionId: number;
  readonly workload: Workload;
  readonly count: number;
  /** Nodes that host the region and run. */
  readonly hosts: () => readonly Host[];
}

/** An operation of the history. */
interface Recorded {
  readonly operation: HistoryOperation;
  /** The attempts of a write. */
  readonly attempts: readonly Attempt[];
  /** Of a read: up to which index the state was applied that it saw. */
  readonly seenIndex: number | undefined;
}

/** Where a write was applied; 0: nowhere. */
function appliedIndex({ attempts }: Recorded): number {
  return attempts.reduce((index, attempt) => Math.max(index, attempt.appliedIndex), 0);
}

function isInHistory(recorded: Recorded): boolean {
  return recorded.operation.return !== undefined || appliedIndex(recorded) > 0;
}

function byPlaceInLog(a: Recorded & { place: number }, b: Recorded & { place: number }): number {
  if (a.place !== b.place) return a.place - b.place;
  const isRead = ({ seenIndex }: Recorded): number => seenIndex === undefined ? 0 : 1;
  return isRead(a) - isRead(b) || a.operation.call - b.operation.call;
}

/** The clients of a region. */
export class Clients {
  readonly #recorded: Recorded[] = [];
  readonly #parts: ClientParts;
  readonly #sessions: ClientSessions;
  readonly #open = new Set<Call>();
  /** What is uncertain and will be asked for again. */
  readonly #repeating = new Set<Undertaking>();
  #moment = 0;
  #isOver = false;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#sessions = new ClientSessions(parts.world.environment, parts.chance);
    for (let client = 0; client < parts.count; client++) this.#think(() => this.#next(client));
  }

  /**
   * What the clients saw. A write of unknown outcome that was never applied is left out: if it had
   * taken effect nevertheless, what others saw would have no valid order.
   */
  get history(): HistoryOperation[] {
    return this.#recorded.filter(isInHistory).map(({ operation }) => operation);
  }

  /**
   * The same in the order in which the log has it: a write where it was applied first, and a read after
   * the last write that it could see.
   */
  get historyByLog(): HistoryOperation[] {
    return this.#recorded.filter(isInHistory)
      .map((recorded) => ({ ...recorded, place: recorded.seenIndex ?? appliedIndex(recorded) }))
      .sort(byPlaceInLog).map(({ operation }) => operation);
  }

  /** Ends the clients: what is under way stays of unknown outcome. */
  end(): void {
    this.#isOver = true;
    for (const call of [...this.#open]) this.#lose(call);
    for (const undertaking of [...this.#repeating]) this.#recordUncertain(undertaking);
  }

  /** Calls the node's process leaves without a response. */
  hostEnded(host: Host): void {
    for (const call of [...this.#open]) if (call.host === host) this.#lose(call);
  }

  #think(action: () => void): void {
    const { world, chance } = this.#parts;
    world.schedule(chance.between(100, world.environment.thinkMaxUs), () => {
      if (!this.#isOver) action();
    });
  }

  /** A client begins something new. */
  #next(client: number): void {
    const session = this.#sessions.prepare(client);
    if (session === undefined) this.#begin(client, undefined);
    else this.#ask({ client, session });
  }

  /** A client begins an operation; `again`: one that it has begun before, as a new one. */
  #begin(client: number, again: Operation | undefined): void {
    const { chance, workload } = this.#parts;
    const operation = again ?? workload.next(chance, client);
    const isWrite = operation.kind === "write";
    this.#ask({
      client,
      operation,
      calledAt: this.#moment++,
      attempts: [],
      session: isWrite ? this.#sessions.command(client) : undefined,
      isUncertain: false,
    });
  }

  #ask(purpose: Purpose): void {
    const { chance, oracle, world } = this.#parts;
    const hosts = this.#parts.hosts();
    if (hosts.length === 0) return this.#think(() => this.#ask(purpose));
    const host = this.#choose(hosts);
    const isRead = isUndertaking(purpose) && purpose.operation.kind === "read";
    if (isRead && host.isAwake && chance.hits(SERIALIZABLE_PER_MILLE)) {
      this.#readSerializably(host, purpose.operation);
      return this.#think(() => this.#next(purpose.client));
    }
    const call: Call = {
      purpose,
      host,
      floor: oracle.commitIndex,
      attempt: isRead ? undefined : oracle.propose(this.#encode(purpose), purpose.session),
      request: undefined,
      isAnswered: false,
    };
    const deadline = host.clock.nowMs + chance.between(20, world.environment.requestTimeoutMs);
    this.#open.add(call);
    if (chance.hits(IMPATIENT_PER_MILLE)) this.#leaveLater(call);
    this.#send(call, deadline);
  }

  #encode(purpose: Purpose): Uint8Array {
    if (!isUndertaking(purpose)) return NO_COMMAND;
    return this.#parts.workload.encode(purpose.operation.input);
  }

  #send(call: Call, deadline: number): void {
    const { regionId, world } = this.#parts;
    const { attempt, host, purpose } = call;
    if (attempt === undefined) {
      const read = new ReadRequest(deadline, {
        resolve: ({ index }) => this.#readable(call, index),
        reject: (error) => this.#rejected(call, error),
      });
      call.request = read;
      this.#noteEarlyRead(host);
      return host.read(regionId, read);
    }
    if (isUndertaking(purpose)) {
      this.#repeating.delete(purpose);
      purpose.attempts.push(attempt);
      if (purpose.attempts.length > 1) {
        world.coverage.add("commands repeated through a session");
      }
    }
    const { session } = purpose;
    const operation = session && encodeSessionOperation(session);
    const proposal = new ProposalRequest(attempt.command, deadline, operation, {
      resolve: ({ index, result }) => this.#written(call, index, result),
      reject: (error) => this.#rejected(call, error),
    });
    call.request = proposal;
    host.propose(regionId, proposal);
  }

  /** A read of a member's own state: not the newest, but one that was committed. */
  #readSerializably(host: Host, { input }: Operation): void {
    const { workload, oracle, world, regionId } = this.#parts;
    const { state } = host.replicas.get(regionId)!;
    const index = state.lastApplied();
    if (index > 0) oracle.checkDigest(index, state.digest());
    world.coverage.add("serializable reads answered");
    if (index < oracle.commitIndex) world.coverage.add("serializable reads of an old state");
    workload.read(state.machine, input);
  }

  /** Any node, or one that believes to lead, as clients keep to the leader they know. */
  #choose(hosts: readonly Host[]): Host {
    const { chance, regionId } = this.#parts;
    if (!chance.hits(350)) return chance.pick(hosts);
    const leading = hosts.filter((host) => host.replicas.get(regionId)?.peer?.state === "leader");
    return chance.pick(leading.length > 0 ? leading : hosts);
  }

  /** A leader that has not committed in its term makes reads wait. */
  #noteEarlyRead(host: Host): void {
    const { regionId, world } = this.#parts;
    const { peer, written } = host.replicas.get(regionId)!;
    if (peer?.state === "leader" && written.termAt(peer.commitIndex) < peer.term) {
      world.coverage.add("reads asked for before the term's first commit");
    }
  }

  /** A client cancels, or loses its connection and never hears the response. */
  #leaveLater(call: Call): void {
    const { world, chance, regionId } = this.#parts;
    const { incarnation } = call.host;
    const cancels = chance.hits(400);
    world.schedule(chance.below(20_000), () => {
      const { host, request } = call;
      if (!this.#open.has(call) || host.incarnation !== incarnation) return;
      if (cancels) return host.push(regionId, { type: "cancel", request: request! });
      world.coverage.add("connections of clients lost");
      this.#lose(call);
    });
  }

  #written(call: Call, index: number, result: unknown): void {
    const { world, oracle } = this.#parts;
    const { purpose, attempt } = call;
    const isKept = index < attempt!.committedIndex;
    traceResponse(world.trace, isKept ? "kept" : "applied", index);
    answerOnce(call);
    oracle.answered(attempt!, index, result);
    if (isKept) world.coverage.add("answers that were kept");
    if (isUndertaking(purpose)) {
      world.coverage.add("writes answered");
      return this.#return(
        call,
        this.#parts.workload.output(result, purpose.operation.input),
        undefined,
      );
    }
    if (!this.#open.delete(call)) return;
    if (purpose.session.kind === "open") {
      this.#sessions.opened(purpose.client, result as SessionKey);
    }
    this.#think(() => this.#next(purpose.client));
  }

  #readable(call: Call, index: number): void {
    const { workload, world, regionId } = this.#parts;
    const replica = call.host.replicas.get(regionId)!;
    traceResponse(world.trace, "readable", index);
    answerOnce(call);
    inspectRead(replica, index, call.floor);
    world.coverage.add("reads answered");
    if (replica.peer!.state !== "leader") world.coverage.add("reads answered by followers");
    const { operation } = call.purpose as Undertaking;
    const { machine } = replica.state;
    this.#return(call, workload.read(machine, operation.input), machine.lastApplied());
  }

  #rejected(call: Call, { mayHaveTakenEffect, code }: RequestError): void {
    const { world, oracle } = this.#parts;
    traceResponse(world.trace, code, 0);
    answerOnce(call);
    const { attempt, purpose } = call;
    if (code === "OVERLOADED") world.coverage.add("requests refused by limits");
    if (code === "TIMED_OUT") world.coverage.add("deadlines that passed");
    const isRejection = code === "SESSION_EXPIRED" || code === "SEQUENCE_PASSED" ||
      code === "SEQUENCE_AHEAD";
    if (code === "RESULT_FORGOTTEN") {
      oracle.refused(attempt!, code);
      world.coverage.add("answers too large to be kept");
      // It took effect, and nobody can say what it answered.
      (purpose as Undertaking).isUncertain = true;
    } else if (isRejection) {
      oracle.refused(attempt!, code);
      const operation = purpose.session;
      if (code === "SESSION_EXPIRED" && operation!.kind !== "open") {
        this.#sessions.lost(purpose.client, operation!.session);
      }
    } else if (mayHaveTakenEffect) {
      return this.#lose(call);
    } else if (attempt !== undefined) {
      oracle.dropped(attempt);
    }
    if (!this.#open.delete(call)) return;
    // This attempt had no effect; an earlier one may have.
    if (isUndertaking(purpose) && purpose.isUncertain) this.#recordUncertain(purpose);
    this.#think(() => this.#next(purpose.client));
  }

  #return(call: Call, output: unknown, seenIndex: number | undefined): void {
    // It was given up when its process ended, or the clients did; the response is true all the same.
    if (!this.#open.delete(call)) return;
    const { client, calledAt, operation, attempts } = call.purpose as Undertaking;
    const { input } = operation;
    this.#note(input, output);
    const returned = { client, call: calledAt, return: this.#moment++, input, output };
    this.#recorded.push({ operation: returned, attempts, seenIndex });
    this.#think(() => this.#next(client));
  }

  /** Nobody knows whether it took effect. */
  #lose(call: Call): void {
    if (!this.#open.delete(call)) return;
    const { purpose } = call;
    const { chance, world } = this.#parts;
    if (!isUndertaking(purpose) || purpose.operation.kind === "read") {
      return this.#think(() => this.#next(purpose.client));
    }
    purpose.isUncertain = true;
    world.coverage.add("writes of unknown outcome");
    const isRepeated = purpose.session !== undefined && !this.#isOver &&
      purpose.attempts.length < ATTEMPTS_MAX && chance.hits(REPEATED_PER_MILLE);
    if (isRepeated) {
      this.#repeating.add(purpose);
      return this.#think(() => this.#ask(purpose));
    }
    this.#recordUncertain(purpose);
    const { client, operation } = purpose;
    this.#think(() => this.#begin(client, chance.hits(300) ? operation : undefined));
  }

  #recordUncertain(uncertain: Undertaking): void {
    this.#repeating.delete(uncertain);
    const { client, calledAt: call, operation: { input }, attempts } = uncertain;
    const operation = { client, call, return: undefined, input, output: undefined };
    this.#recorded.push({ operation, attempts, seenIndex: undefined });
  }

  #note(input: unknown, output: unknown): void {
    const { compare } = input as { compare?: readonly unknown[] };
    if (compare === undefined || compare.length === 0) return;
    const { succeeded } = output as { succeeded?: unknown };
    const { coverage } = this.#parts.world;
    coverage.add(succeeded === true ? "conditions that held" : "conditions that failed");
  }
}
