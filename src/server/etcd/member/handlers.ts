/**
 * Member status, response headers and error mapping, for any state machine.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { type Call, CallRejection, type StatusError } from "../../client_port/mod.ts";
import type { NodeSummary } from "../../../api/node.ts";
import { givenName, memberIdOf } from "../protocol/member_id.ts";
import { isEmbedded } from "../protocol/embedded.ts";
import type { Member, ResponseHeader, StatusResponse } from "../protocol/messages.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { describeFinding, otherProblem } from "./divergence.ts";
import { knowsLeader } from "./leader_lookup.ts";
import {
  type ClusterMember,
  type MemberOptions,
  type ReplicatedNodeStatus,
  STORAGE_VERSION,
} from "../options.ts";
import { InternalErrors, statusOfError } from "../rpc/status_errors.ts";

/** Maximum age of the cached Raft term in the headers of read responses. */
const TERM_AGE_MS_MAX = 100;

/** The properties of the state machine that responses report. */
interface ReportedState {
  readonly revision: number;
  size(): { readonly bytes: number; readonly inUseBytes: number };
}

/** Handler for `Maintenance.Status`, with helpers for all services. */
export class MemberHandlers {
  readonly #options: MemberOptions;
  readonly #state: ReportedState;
  readonly #clusterId: bigint;
  readonly #memberId: bigint;
  readonly #internalErrors: InternalErrors;
  #term = 0;
  #termReadAt = Number.NEGATIVE_INFINITY;

  constructor(options: MemberOptions, state: ReportedState) {
    this.#options = options;
    this.#state = state;
    this.#internalErrors = new InternalErrors(options.logger);
    this.#clusterId = clusterIdNumber(options.clusterId);
    this.#memberId = memberIdOf(options.clusterId, options.node.status().nodeId);
  }

  /** `Maintenance.Status`, from this member's local state. */
  status(): StatusResponse {
    const status = this.#options.node.status();
    const size = this.#state.size();
    const { regions } = this.#options;
    return {
      header: this.header(status.term),
      version: this.#options.version,
      dbSizeBytes: size.bytes,
      dbSizeInUseBytes: size.inUseBytes,
      dbSizeQuotaBytes: 0,
      leader: status.leaderNodeId === 0
        ? 0n
        : memberIdOf(this.#options.clusterId, status.leaderNodeId),
      raftIndex: status.commitIndex,
      raftTerm: status.term,
      raftAppliedIndex: status.lastApplied,
      errors: errorsOf(status, this.#options),
      isLearner: status.learners.includes(status.peerId),
      storageVersion: isEmbedded(this.#options) ? "" : STORAGE_VERSION,
      // Clients expect this field even when no downgrade is in progress.
      downgradeInfo: { enabled: false, targetVersion: "" },
      nodeId: status.nodeId,
      name: regions ? "" : nameOf(this.#options, status.nodeId) ?? "",
      leaderNodeId: status.leaderNodeId,
      appVersion: status.version ?? 0,
      clusterAppVersion: status.clusterVersion ?? 0,
      rollbackAppVersion: status.rollbackLimit?.version ?? 0,
      rollbackMachineVersion: status.rollbackLimit?.machineVersion ?? 0,
      rollbackLibraryVersion: status.rollbackLimit?.libraryVersion ?? 0,
      upgradeBlockers: (status.upgradeBlockers ?? [])
        .map(({ peerId, name, reason }) => `${name ?? peerId} is ${reason}`),
      ...(regions && { regions: countsOf(regions.summary()) }),
    };
  }

  /** Maps an error to the gRPC status that the client receives. */
  statusOf(error: unknown): StatusError {
    if (error instanceof CallRejection) return error.status;
    return statusOfError(error, () => knowsLeader(this.#options.node)) ??
      this.#internalErrors.status(error);
  }

  /** Returns the milliseconds until a call's deadline, capped at `requestTimeoutMs`. */
  remaining({ deadline }: Pick<Call, "deadline">): number {
    return Math.max(0, Math.min(deadline - Date.now(), this.#options.requestTimeoutMs));
  }

  /** Builds a response header, by default with the current term and revision. */
  header(
    raftTerm: number = this.#recentTerm(),
    revision: number = this.#state.revision,
  ): ResponseHeader {
    return { clusterId: this.#clusterId, memberId: this.#memberId, revision, raftTerm };
  }

  /** Builds the header of a Cluster response, whose revision is 0 as in etcd. */
  memberHeader(): ResponseHeader {
    return this.header(undefined, 0);
  }

  /** Returns a cached Raft term, because `node.status()` is too expensive for every read. */
  #recentTerm(): number {
    const now = Date.now();
    if (Math.abs(now - this.#termReadAt) > TERM_AGE_MS_MAX) {
      this.#term = this.#options.node.status().term;
      this.#termReadAt = now;
    }
    return this.#term;
  }
}

/** Derives the numeric cluster ID in response headers: the first 53 bits of the ID's SHA-256. */
export function clusterIdNumber(clusterId: string): bigint {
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

function toMember(clusterId: string, member: ClusterMember): Member {
  return {
    id: memberIdOf(clusterId, member.nodeId),
    name: member.name,
    peerUrls: member.peerUrls,
    clientUrls: member.clientUrls,
    isLearner: member.isLearner ?? false,
    nodeId: member.nodeId,
    votesOnlyAmong: member.votesOnlyAmong ?? "",
  };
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
