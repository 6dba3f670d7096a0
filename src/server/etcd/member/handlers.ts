/**
 * The method table, member status, response headers and error mapping, for any state machine.
 *
 * @module
 */

import { createHash } from "node:crypto";
import {
  type Call,
  CallRejection,
  GrpcStatus,
  type Method,
  type Respond,
  type StatusError,
  type StreamCall,
} from "../../client_port/mod.ts";
import type { NodeSummary } from "../../../api/node.ts";
import { givenName, memberIdOf } from "../protocol/member_id.ts";
import { isEmbedded } from "../protocol/embedded.ts";
import type { Member, ResponseHeader, StatusResponse } from "../protocol/messages.ts";
import { API_METHODS } from "../protocol/services.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { describeFinding, otherProblem } from "./divergence.ts";
import { knowsLeader, runningStatus } from "./leader_lookup.ts";
import {
  type ClusterMember,
  type MemberOptions,
  type ReplicatedNodeStatus,
  STORAGE_VERSION,
} from "../options.ts";
import { statusOfError } from "../rpc/status_errors.ts";

/** Maximum age of the cached Raft term in the headers of read responses. */
const TERM_AGE_MS_MAX = 100;

/** etcd's statuses for a call that the client half-closes without a request. */
const NO_UNARY_REQUEST = { code: GrpcStatus.UNKNOWN, details: "EOF" };
const NO_STREAM_REQUEST = {
  code: GrpcStatus.INTERNAL,
  details: "cardinality violation: received no request message from non-client-streaming RPC",
};

/** The properties of the state machine that responses report. */
interface ReportedState {
  readonly revision: number;
  size(): { readonly bytes: number; readonly inUseBytes: number };
}

/** The path and codecs of a method, as a server needs them. */
interface Served<Request, Response, Bytes = Uint8Array | readonly Uint8Array[]> {
  readonly path: string;
  readonly request: { decode(bytes: Uint8Array): Request };
  readonly response: { readonly encode: (response: Response) => Bytes };
}

/** Handler for `Maintenance.Status`, with helpers for all services. */
export class MemberHandlers<Options extends MemberOptions = MemberOptions> {
  readonly options: Options;
  /** The registered methods, by path. */
  readonly methods: Map<string, Method> = new Map();
  readonly #state: ReportedState;
  readonly #clusterId: bigint;
  readonly #memberId: bigint;
  #internalErrors = 0;
  #term = 0;
  #termReadAt = Number.NEGATIVE_INFINITY;

  constructor(options: Options, state: ReportedState) {
    this.options = options;
    this.#state = state;
    this.#clusterId = clusterIdNumber(options.clusterId);
    this.#memberId = memberIdOf(options.clusterId, options.node.status().nodeId);
  }

  /** Registers a unary method on the hot path, where a promise per call would cost too much. */
  addCallback<Request, Response>(
    { path, request, response }: Served<Request, Response>,
    handle: (request: Request, call: Call, respond: Respond<Response>) => void,
  ): void {
    const decode = (bytes: Uint8Array) => request.decode(bytes);
    this.methods.set(path, { kind: "unary", decode, encode: (it) => response.encode(it), handle });
  }

  /** Registers a unary method. `handle` may throw a {@linkcode CallRejection}. */
  add<Request, Response>(
    method: Served<Request, Response>,
    handle: (request: Request, call: Call) => Response | Promise<Response>,
  ): void {
    this.addCallback(method, (request, call, respond) => {
      new Promise<Response>((resolve) => resolve(handle(request, call))).then(
        (response) => respond(null, response),
        (error) => respond(this.statusOf(error)),
      );
    });
  }

  /** Registers a method with one request, and any number of responses or a long wait for one. */
  addStream<Request, Response>(
    { path, request, response }: Served<Request, Response, Uint8Array>,
    serve: (request: Request, call: StreamCall<Request, Response>) => Promise<void>,
  ): void {
    const isUnary = API_METHODS.get(path)?.responseStream === false;
    const handle = async (call: StreamCall<Request, Response>): Promise<void> => {
      try {
        for await (const message of call.requests) return await serve(message, call);
        throw new CallRejection(isUnary ? NO_UNARY_REQUEST : NO_STREAM_REQUEST);
      } catch (error) {
        if (!call.signal.aborted) throw error;
      }
    };
    const decode = (bytes: Uint8Array) => request.decode(bytes);
    this.methods.set(path, { kind: "stream", decode, encode: (it) => response.encode(it), handle });
  }

  /** Linearizable read barrier: waits until the local store has all acknowledged writes. */
  barrier(call: Call): Promise<unknown> {
    return this.options.node.read({ timeoutMs: this.remaining(call) });
  }

  /** `Maintenance.Status`, from this member's local state. */
  status(): StatusResponse {
    const status = this.options.node.status();
    const preferred = status.preferredLeader;
    const size = this.#state.size();
    const { regions } = this.options;
    return {
      header: this.header(status.term),
      version: this.options.version,
      dbSizeBytes: size.bytes,
      dbSizeInUseBytes: size.inUseBytes,
      dbSizeQuotaBytes: 0,
      leader: status.leaderNodeId === 0
        ? 0n
        : memberIdOf(this.options.clusterId, status.leaderNodeId),
      raftIndex: status.commitIndex,
      raftTerm: status.term,
      raftAppliedIndex: status.lastApplied,
      errors: errorsOf(status, this.options),
      backupProblem: status.backup?.problem ?? "",
      isLearner: status.learners.includes(status.peerId),
      storageVersion: isEmbedded(this.options) ? "" : STORAGE_VERSION,
      // Clients expect this field even when no downgrade is in progress.
      downgradeInfo: { enabled: false, targetVersion: "" },
      nodeId: status.nodeId,
      name: regions ? "" : nameOf(this.options, status.nodeId) ?? "",
      leaderNodeId: status.leaderNodeId,
      appVersion: status.version ?? 0,
      clusterAppVersion: status.clusterVersion ?? 0,
      rollbackAppVersion: status.rollbackLimit?.version ?? 0,
      rollbackLibraryVersion: status.rollbackLimit?.libraryVersion ?? 0,
      upgradeBlockers: (status.upgradeBlockers ?? [])
        .map(({ peerId, name, reason }) => `${name ?? peerId} is ${reason}`),
      leaderPriority: status.leaderPriority ?? 0,
      preferredLeader: preferred
        ? `${preferred.name ?? preferred.peerId} (${preferred.reason})`
        : "",
      ...(regions && { regions: countsOf(regions.summary()) }),
    };
  }

  /**
   * Maps an error to the gRPC status that the client receives. Internal errors are hidden, because
   * their messages may contain paths and SQL. The client receives only a number that identifies the
   * full error in the server log.
   */
  statusOf(error: unknown): StatusError {
    if (error instanceof CallRejection) return error.status;
    const { node, logger } = this.options;
    const status = statusOfError(error, () => knowsLeader(node));
    if (status !== undefined) return status;
    const name = `internal error ${++this.#internalErrors}`;
    logger.error(`${name}: ${error instanceof Error ? error.stack : error}`);
    const details = `etcdserver: ${name}; see this member's log for details`;
    return { code: GrpcStatus.UNKNOWN, details };
  }

  /** Returns the milliseconds until a call's deadline, capped at `requestTimeoutMs`. */
  remaining({ deadline }: Pick<Call, "deadline">): number {
    return Math.max(0, Math.min(deadline - Date.now(), this.options.requestTimeoutMs));
  }

  /** Builds a response header, by default with the current term and revision. */
  header(
    raftTerm: number = this.#recentTerm(),
    revision: number = this.#state.revision,
  ): ResponseHeader {
    return { clusterId: this.#clusterId, memberId: this.#memberId, revision, raftTerm };
  }

  /** Returns a cached Raft term, because `node.status()` is too expensive for every read. */
  #recentTerm(): number {
    const now = Date.now();
    if (Math.abs(now - this.#termReadAt) > TERM_AGE_MS_MAX) {
      // Timers also build headers, and must not throw once the node has stopped.
      this.#term = runningStatus(this.options.node)?.term ?? this.#term;
      this.#termReadAt = now;
    }
    return this.#term;
  }
}

/** Derives the numeric cluster ID in response headers: the first 53 bits of the ID's SHA-256. */
function clusterIdNumber(clusterId: string): bigint {
  return createHash("sha256").update(clusterId).digest().readBigUInt64BE(0) >> 11n;
}

/** Lists the current members in node ID order. */
export function listMembers({ clusterId, members }: MemberOptions): Member[] {
  return members().map((member) => toMember(clusterId, member)).sort((a, b) => a.nodeId - b.nodeId);
}

/** Returns the name of the member on a node, if it has one. */
export function nameOf({ members }: MemberOptions, nodeId: number): string | undefined {
  return givenName(members().find((member) => member.nodeId === nodeId));
}

/** Completes a member's description for the API. */
export function toMember(clusterId: string, member: ClusterMember): Member {
  const { isLearner = false, votesOnlyAmong = "" } = member;
  return { ...member, id: memberIdOf(clusterId, member.nodeId), isLearner, votesOnlyAmong };
}

/** Lists the problems that prevent a member from serving requests, and the cluster's findings. */
function errorsOf(status: ReplicatedNodeStatus, options: MemberOptions) {
  const { regions } = options;
  const { waitsFor, leaderNodeId, divergences = [] } = status;
  const problem = otherProblem(status);
  if (waitsFor !== undefined) return [`flaredb: the cluster is not bootstrapped: ${waitsFor}`];
  if (regions !== undefined) return regions.problems().map((text) => `flaredb: ${text}`);
  return [
    ...(leaderNodeId === 0 ? [EtcdStatus.noLeader.details] : []),
    ...(problem === undefined ? [] : [`flaredb: ${problem}`]),
    ...divergences.map((finding) =>
      `flaredb: ${describeFinding(finding, (id) => nameOf(options, id))}`
    ),
  ];
}

function countsOf({ regions, leaders, quiesced, leaderless, failures }: NodeSummary) {
  return { open: regions, led: leaders, quiesced, leaderless, failed: failures.size };
}
