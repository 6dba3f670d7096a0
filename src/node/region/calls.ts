/**
 * Dispatches API requests to regions and sets their deadlines. Requests are queued until bootstrap
 * completes and rejected after the node stops.
 *
 * @module
 */

import { checkInteger, ConfigError, type MemberRecord, type PeerId } from "../../raft/mod.ts";
import { cancellable } from "../common/cancellation.ts";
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
import type { ReadOptions, RequestOptions } from "../contract/options.ts";
import type { MemberForwarding } from "../membership/forwarding.ts";
import { requestMemberRole } from "../membership/request_codec.ts";
import type { Region } from "./region.ts";
import {
  encodeSessionOperation,
  REGION_SESSIONS_FEATURE,
  type SessionOperation,
  SESSIONS_FEATURE,
} from "../sessions/operation.ts";
import type { NodeMembers } from "./node_members.ts";
import type { NodeContext } from "./node_context.ts";

const NO_COMMAND = new Uint8Array(0);

/** Interval between checks for a member's handshake, in milliseconds. */
const HANDSHAKE_POLL_MS = 20;

/** Dependencies of `Calls`. */
export interface CallDeps extends NodeContext {
  readonly regions: ReadonlyMap<number, Region>;
  readonly members: NodeMembers;
  readonly bootstrap: {
    readonly isComplete: boolean;
    wait(name: string, deadline: number, signal: AbortSignal | undefined): Promise<void>;
  };
  /** Default region, for requests without a `regionId`. */
  readonly defaultRegionId: number | undefined;
  /** Moves a leaderless region to the front of the election queue. */
  readonly prioritize: (region: Region) => void;
  /** Default request timeout. */
  readonly requestTimeoutMs: number;
  /** Maximum wait for the members' features before a region's first session, in milliseconds. */
  readonly handshakeWaitMs: number;
  readonly forwarding: MemberForwarding;
}

/** Starts a request on its region. */
type Begin<Result> = (region: Region, deadline: number) => Promise<Result>;

/** Implements the request methods of `Node`, where their errors are documented. */
export class Calls {
  readonly #deps: CallDeps;
  #ended: { readonly cause: unknown } | undefined;

  constructor(deps: CallDeps) {
    this.#deps = deps;
  }

  /** Whether the node has stopped accepting requests. */
  get isStopped(): boolean {
    return this.#ended !== undefined;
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
    if (this.#ended !== undefined) throw new StoppedError(false, this.#ended);
    const id = regionId ?? this.#deps.defaultRegionId;
    const region = id === undefined ? undefined : this.#deps.regions.get(id);
    if (region === undefined) throw new UnknownRegionError(id);
    return region;
  }

  /** Proposes a command or a client session operation. */
  propose<Result>(
    command: unknown,
    options: RequestOptions,
    operation?: SessionOperation,
  ): Promise<ProposalResult<Result>> {
    return this.#run("proposal", options, (region, deadline) => {
      const isCommand = operation === undefined || operation.kind === "command";
      const bytes = isCommand ? region.encode(command) : NO_COMMAND;
      const session = operation && encodeSessionOperation(operation);
      const submit = () =>
        region.inbox.request<ProposalResult<Result>>("proposal", options.signal, (caller) => {
          const untypedCaller = caller as WaitingCaller<ProposalResult>;
          const proposal = new ProposalRequest(bytes, deadline, session, untypedCaller);
          region.inbox.propose(proposal);
          return proposal;
        });
      if (operation === undefined || this.#unconfirmedNode(region, operation) === undefined) {
        return submit();
      }
      return this.#whenSessionsConfirmed(operation, options, deadline, submit);
    });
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

  /** Resolves once this node sees `to` as the leader. */
  transferLeader(to: PeerId, options: RequestOptions): Promise<void> {
    return this.#run("leadership transfer", options, (region, deadline) => {
      checkInteger("to", to, 1);
      this.#deps.prioritize(region);
      return this.#deps.forwarding.transfer(region, to, deadline, options.signal);
    });
  }

  /** Starts an election if bootstrap has completed. */
  campaign(regionId: number | undefined): void {
    const region = this.region(regionId);
    if (this.#deps.bootstrap.isComplete) region.inbox.push({ type: "campaign" });
  }

  /** Submits a membership change. */
  changeMembers(change: MemberChange, options: RequestOptions): Promise<MemberChangeResult> {
    return this.#run("membership change", options, (region, deadline) => {
      this.#deps.prioritize(region);
      return this.#deps.forwarding.change(region, change, deadline, options.signal);
    });
  }

  /** Adds a learner and resolves once it has replaced the voter `member.replaces`. */
  replace(member: MemberRecord, options: RequestOptions): Promise<MemberChangeResult> {
    return this.#run("replacement", options, (region, deadline) => {
      this.#deps.prioritize(region);
      return this.#deps.forwarding.replace(region, member, deadline, options.signal);
    });
  }

  /** Rejects all future requests with `StoppedError`. */
  stop(cause: unknown): void {
    this.#ended = { cause };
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

  /**
   * Returns a node that must confirm session support before `operation` is proposed. Any session
   * entry permanently stops a member without support, so a region's first one needs confirmation
   * from all members. Later ones do not: sessions must stay available while a member is down.
   *
   * @param answers Responses of the nodes whose support depends on the region. Pass it only once
   * the replica's member list is current.
   * @throws SessionError if a member is known to lack support.
   */
  #unconfirmedNode(
    { regionId, sessions, peer }: Region,
    operation: SessionOperation,
    answers?: ReadonlyMap<number, boolean>,
  ): number | undefined {
    if (sessions === undefined) {
      const text = "client sessions are not supported: the state machine has no resultCodec";
      throw new SessionError("SESSIONS_UNSUPPORTED", text, false);
    }
    if (sessions.wasUsed && operation.kind !== "open") return undefined;
    const { members, transport } = this.#deps;
    const supports = (nodeId: number): boolean | undefined => {
      const features = transport.featuresOf(nodeId);
      if (!features?.includes(REGION_SESSIONS_FEATURE)) return features?.includes(SESSIONS_FEATURE);
      // A node that is known but not a member may have no replica that could answer.
      return answers && (!members.hasMemberOn(peer, nodeId) || answers.get(nodeId));
    };
    const nodes = members.otherNodes(peer);
    const lacking = nodes.find((nodeId) => supports(nodeId) === false);
    if (lacking === undefined) {
      return sessions.wasUsed ? undefined : nodes.find((nodeId) => !supports(nodeId));
    }
    const text = `node ${lacking} does not support client sessions in region ${regionId}: ` +
      "upgrade or remove it";
    throw new SessionError("SESSIONS_UNSUPPORTED", text, false);
  }

  /** Calls `submit` once session support is confirmed, allowing time for handshakes in flight. */
  async #whenSessionsConfirmed<Result>(
    operation: SessionOperation,
    options: RequestOptions,
    deadline: number,
    submit: () => Promise<Result>,
  ): Promise<Result> {
    const { clock, transport, handshakeWaitMs } = this.#deps;
    // This replica may not have applied an earlier session or the member's removal yet.
    await this.read(options);
    // Leave the caller half of its remaining time to write without a session.
    const end = this.now() + Math.min(handshakeWaitMs, (deadline - this.now()) / 2);
    const answers = new Map<number, boolean>();
    for (;;) {
      const region = this.region(options.regionId);
      const nodeId = this.#unconfirmedNode(region, operation, answers);
      // `submit` rejects a cancelled call without proposing it.
      if (nodeId === undefined || options.signal?.aborted) return await submit();
      if (transport.featuresOf(nodeId)?.includes(REGION_SESSIONS_FEATURE)) {
        const { regionId, peerId } = region;
        const timeoutMs = Math.max(1, Math.ceil(end - this.now()));
        const query = requestMemberRole(transport, nodeId, regionId, peerId, timeoutMs)
          .catch(() => undefined);
        const response = await cancellable("proposal", query, options.signal, () => false);
        if (response !== undefined) {
          answers.set(nodeId, response.servesSessions === true);
          continue;
        }
      }
      if (this.now() >= end) {
        const text = `node ${nodeId} is unreachable and may not support client sessions: ` +
          "start or remove it before opening the first session";
        throw new SessionError("SESSIONS_UNSUPPORTED", text, false);
      }
      await new Promise<void>((resolve) => clock.after(HANDSHAKE_POLL_MS, resolve));
    }
  }
}
