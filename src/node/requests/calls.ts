/**
 * Dispatches API requests to regions and sets their deadlines. Requests are queued until bootstrap
 * completes and rejected after the node stops.
 *
 * @module
 */

import { checkInteger, ConfigError, type PeerId } from "../../raft/mod.ts";
import { CHECK_COMMAND } from "../common/envelope.ts";
import { throwIfCancelled } from "../common/cancellation.ts";
import { handles, unhandledError } from "../common/versions.ts";
import { handlerBlocker } from "../membership/upgrades.ts";
import { SessionError, StoppedError, UnknownRegionError } from "../contract/errors.ts";
import {
  type MemberChange,
  type MemberChangeResult,
  ProposalRequest,
  type ProposalResult,
  ReadRequest,
  type ReadResult,
  type WaitingCaller,
} from "../contract/events.ts";
import { typeOf } from "../contract/handlers.ts";
import type { ProposalOptions, ReadOptions, RequestOptions } from "../contract/options.ts";
import type { Call, MemberForwarding } from "../membership/forwarding.ts";
import type { Region } from "../region/region.ts";
import { encodeSessionEntry, type SessionOperation } from "../sessions/operation.ts";
import type { NodeContext } from "../context/node_context.ts";
import type { BootstrapCoordinator } from "../bootstrap/coordinator.ts";
import type { Scheduler } from "../scheduling/scheduler.ts";

const NO_COMMAND = new Uint8Array(0);

/** Dependencies of `Calls`. */
interface CallDeps extends NodeContext {
  readonly bootstrap: BootstrapCoordinator;
  readonly scheduler: Scheduler;
  readonly forwarding: MemberForwarding;
}

/** Starts a request on its region. */
type Begin<Result> = (region: Region, deadline: number) => Promise<Result>;

/** Implements the request methods of `Node`, where their errors are documented. */
export class Calls {
  readonly #deps: CallDeps;

  constructor(deps: CallDeps) {
    this.#deps = deps;
  }

  /** The monotonic clock, in milliseconds. */
  now(): number {
    return this.#deps.clock.now();
  }

  /**
   * Returns a request's deadline on the monotonic clock.
   *
   * @throws ConfigError if `timeoutMs` is invalid.
   */
  deadline({ timeoutMs = this.#deps.requestTimeoutMs }: RequestOptions): number {
    if (typeof timeoutMs === "number" && timeoutMs >= 0) return this.now() + timeoutMs;
    throw new ConfigError(
      `timeoutMs must be a number of milliseconds >= 0: current value is ${String(timeoutMs)}`,
    );
  }

  /**
   * Returns a region by ID, or the default region.
   *
   * @throws UnknownRegionError or StoppedError.
   */
  region(regionId: number | undefined): Region {
    const { shutdown, checked, regions } = this.#deps;
    if (shutdown.hasBegun) throw new StoppedError(false, { cause: shutdown.cause });
    const id = regionId ?? checked.regions[0]?.regionId;
    const region = regions.get(id);
    if (region === undefined) throw new UnknownRegionError(id);
    return region;
  }

  /** Returns whether a region exists, and an asynchronous `apply` of it is in progress. */
  isApplying(regionId: number | undefined): boolean {
    const { checked, regions } = this.#deps;
    return regions.get(regionId ?? checked.regions[0]?.regionId)?.isApplying ?? false;
  }

  /**
   * Proposes a command or a client session operation.
   *
   * @param deadlineMax See `ProposalRequest.deadlineMax`.
   */
  propose<Result>(
    command: unknown,
    options: ProposalOptions,
    operation?: SessionOperation,
    deadlineMax = 0,
  ): Promise<ProposalResult<Result>> {
    return this.#run("proposal", options, (region, deadline) => {
      if (operation !== undefined && region.sessions === undefined) {
        const text = "client sessions need a result codec: set one on every member";
        throw new SessionError("SESSIONS_UNSUPPORTED", text, false);
      }
      const isCommand = operation === undefined || operation.command !== undefined;
      const bytes = command === CHECK_COMMAND
        ? CHECK_COMMAND
        : isCommand
        ? region.encode(command)
        : NO_COMMAND;
      const session = operation && encodeSessionEntry(operation);
      const { regionId, signal, requires = 0 } = options;
      checkInteger("requires", requires, 0);
      const enqueue = ({ inbox }: Region) =>
        inbox.request<ProposalResult<Result>>("proposal", signal, (caller) => {
          const untypedCaller = caller as WaitingCaller<ProposalResult>;
          const proposal = new ProposalRequest(bytes, deadline, session, untypedCaller);
          proposal.requires = requires;
          proposal.deadlineMax = deadlineMax;
          proposal.startedAt = this.now();
          inbox.propose(proposal);
          return proposal;
        });
      const submit = operation?.command === undefined ? enqueue : async (target: Region) => {
        const applied = await enqueue(target);
        target.sessions?.checkResult(applied.result);
        return applied;
      };
      const agreed = region.peer.agreedVersions;
      const isTyped = agreed.handlers !== undefined && isCommand && command !== CHECK_COMMAND;
      if (isTyped && !handles(agreed, typeOf(command))) {
        return this.#awaitHandlers(typeOf(command), options, deadline).then(submit);
      }
      if (requires === 0 || requires <= agreed.version) return submit(region);
      // This member may not have applied the latest upgrade yet. Without the read, it would reject
      // a command that the cluster supports.
      return this.read(options).then(() => submit(this.region(regionId)));
    });
  }

  /** Waits for the members to agree on a command type, unless one is known to prevent that. */
  async #awaitHandlers(type: unknown, options: RequestOptions, deadline: number): Promise<Region> {
    const { clock, tickMs } = this.#deps;
    // This member's records of the others may be outdated.
    await this.read(options);
    for (;;) {
      const region = this.region(options.regionId);
      if (handles(region.peer.agreedVersions, type)) return region;
      const blocker = handlerBlocker(region.peer, type);
      if (blocker !== undefined || this.now() >= deadline) throw unhandledError(type, blocker);
      await new Promise<void>((resolve) => clock.after(tickMs, resolve));
      throwIfCancelled("proposal", options.signal);
    }
  }

  /** Resolves once the local state machine can serve a linearizable read. */
  read(options: ReadOptions): Promise<ReadResult> {
    return this.#run(
      "read",
      options,
      (region, deadline) =>
        region.inbox.request<ReadResult>("read", options.signal, (caller) => {
          const read = new ReadRequest(deadline, caller, options.waitForApply);
          region.inbox.read(read);
          return read;
        }),
    );
  }

  /** Submits a membership change. */
  changeMembers(change: MemberChange, options: RequestOptions): Promise<MemberChangeResult> {
    const { forwarding } = this.#deps;
    return this.atLeader("membership change", options, (call) => forwarding.change(call, change));
  }

  /** Transfers the leadership to a peer. */
  transferLeader(to: PeerId, options: RequestOptions): Promise<void> {
    const { forwarding } = this.#deps;
    return this.atLeader("leadership transfer", options, (call) => forwarding.transfer(call, to));
  }

  /** Runs a request that needs a leader, whose election therefore skips the queue. */
  atLeader<T>(
    name: string,
    options: RequestOptions,
    begin: (call: Call) => Promise<T>,
  ): Promise<T> {
    return this.#run(name, options, (region, deadline) => {
      this.#deps.scheduler.prioritize(region);
      return begin({ operation: name, region, deadline, signal: options.signal });
    });
  }

  #run<Result>(name: string, options: RequestOptions, begin: Begin<Result>): Promise<Result> {
    const { bootstrap } = this.#deps;
    try {
      const region = this.region(options.regionId);
      const deadline = this.deadline(options);
      if (bootstrap.isComplete) return begin(region, deadline);
      return bootstrap.wait(name, deadline, options.signal).then(() => {
        const timeoutMs = Math.max(0, deadline - this.now());
        return this.#run(name, { ...options, timeoutMs }, begin);
      });
    } catch (error) {
      return Promise.reject(error);
    }
  }
}
