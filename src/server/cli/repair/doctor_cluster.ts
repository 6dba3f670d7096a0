/**
 * Cluster checks of `flaredb doctor`: collects a report from each member and compares them.
 *
 * @module
 */

import {
  EtcdClient,
  type EtcdClientOptions,
  EtcdError,
  GrpcStatus,
  isEmbedded,
  type Member,
  type StatusResponse,
} from "../../etcd/client/mod.ts";
import { EXPIRY_WARNING_DAYS, FREE_FRACTION_MIN, majorityOf } from "../../../api/internal.ts";
import { describeFailure, explain } from "../common/endpoints.ts";
import { memberName } from "../common/member_id.ts";

/**
 * Replication lag, in entries, above which a member is reported. Matches the default log retention.
 */
const LAG_MAX = 10_000;

/** Fraction of the storage quota at which usage is reported. Matches the server's log warning. */
const QUOTA_FRACTION_MAX = 0.8;

/**
 * Fsync latency above which a disk is reported as slow: a fifth of the default heartbeat interval.
 */
export const SLOW_DISK_MS = 20;

/** Maximum tolerated clock skew in milliseconds. */
const CLOCK_MS_MAX = 1_000;

/** Time to wait while the members read all their data. The server ends a check that stalls. */
const CHECK_MS = 24 * 3_600_000;

/** Matches a divergence finding, which every member lists in its status errors. */
const FINDING = /^flaredb: member .+? (has diverged|differs from) /;

/** Diagnostic data collected from one member. */
export interface MemberReport {
  readonly member: Member;
  /** Error message if the member could not be queried. */
  readonly error?: string;
  readonly status?:
    & Pick<StatusResponse, "version" | "errors" | "raftIndex" | "raftAppliedIndex">
    & Pick<StatusResponse, "dbSizeBytes" | "dbSizeQuotaBytes" | "regions">
    & Partial<Pick<StatusResponse, "backupProblem">>;
  /** Result of `EtcdClient.counters()`. */
  readonly counters?: Readonly<Record<string, number | undefined>>;
  /** Lower and upper bounds on how far the member's clock is ahead of the local clock. */
  readonly aheadMs?: readonly [least: number, most: number];
  /** The reason why the member's data was not compared, although the cluster has a leader. */
  readonly uncompared?: string;
}

/**
 * Fetches the member list, then a report from each member.
 *
 * @throws CommandFailedError if the member list cannot be fetched.
 */
export async function examineCluster(options: EtcdClientOptions): Promise<MemberReport[]> {
  const client = new EtcdClient(options);
  try {
    const { members } = await client.memberList({ linearizable: false });
    const reports = await Promise.all(members.map((member) => examineMember(member, options)));
    return await compareMembers(reports, options);
  } catch (error) {
    throw error instanceof EtcdError ? explain(error, false) : error;
  } finally {
    client.close();
  }
}

/** Has a serving member compare the data of all members, and adds the results to their reports. */
async function compareMembers(
  reports: MemberReport[],
  options: EtcdClientOptions,
): Promise<MemberReport[]> {
  const serving = reports.find((report) =>
    report.status?.regions !== undefined ||
    report.status?.errors.every((text) => /alarm:/.test(text) || FINDING.test(text)) &&
      !hasDiverged(report)
  );
  if (serving === undefined || checkQuorum(reports).length > 0 && !isEmbedded(serving.status!)) {
    return reports;
  }
  const client = new EtcdClient({ ...options, endpoints: serving.member.clientUrls });
  try {
    const { unchecked } = await client.checkReplicas({ timeoutMs: CHECK_MS });
    // The status now includes the findings of this check.
    const status = await client.status();
    if (status.regions !== undefined) {
      const names = unchecked.map((nodeId) => `node-${nodeId}`).join(", ");
      const uncompared = names &&
        `regions on ${names} lack a quorum, or have a replica that is down, lags or has another digest format`;
      return [{ ...serving, status, uncompared: uncompared || undefined }];
    }
    return reports.map((report) => ({
      ...report,
      status: report === serving ? { ...report.status!, errors: status.errors } : report.status,
      uncompared: unchecked.includes(report.member.nodeId)
        ? "it lags, or no majority has a digest of the same format"
        : undefined,
    }));
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    if (error.status === GrpcStatus.UNIMPLEMENTED) return reports;
    const uncompared = describeFailure(error).replace(/\.$/, "");
    return reports.map((report) => report === serving ? { ...report, uncompared } : report);
  } finally {
    client.close();
  }
}

/** Returns whether a member reports that a majority has stopped it. */
function hasDiverged({ member, status }: MemberReport): boolean {
  const prefix = `flaredb: member ${memberName(member)} has diverged `;
  return status?.errors.some((text) => text.startsWith(prefix)) ?? false;
}

async function examineMember(member: Member, options: EtcdClientOptions): Promise<MemberReport> {
  if (member.clientUrls.length === 0) return { member };
  const client = new EtcdClient({ ...options, endpoints: member.clientUrls });
  try {
    const status = await client.status();
    const requestedAt = Date.now();
    const counters = await client.counters();
    const { "node.unixMsNow": now } = counters;
    const aheadMs = now === undefined ? undefined : [now - Date.now(), now - requestedAt] as const;
    return { member, status, counters, aheadMs };
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const unreachable = error.unreachable.map(({ endpoint, text }) => `${endpoint}: ${text}`).join(
      "; ",
    );
    return { member, error: unreachable || describeFailure(error).replace(/\.$/, "") };
  } finally {
    client.close();
  }
}

/** Returns the problems found, each with a suggested fix. Cluster-wide problems come first. */
export function diagnoseCluster(reports: readonly MemberReport[]): string[] {
  // A multi-region node judges its regions itself, and knows no other node's admin port.
  const hosts = reports.filter(({ status }) => status?.regions !== undefined);
  if (hosts.length > 0) {
    return [
      ...checkClocks(hosts),
      ...hosts.flatMap((report) => [...checkData(report), ...checkMember(report, 0, false)]),
    ];
  }
  const newest = Math.max(...reports.map(({ status }) => status?.raftIndex ?? 0));
  // The admin port of an embedded node is optional, so a member without one may well be running.
  const unchecked = reports.some(({ status }) => status !== undefined && isEmbedded(status))
    ? reports.filter(({ member }) => member.clientUrls.length === 0)
    : [];
  const hasLeader = reports.some(({ status }) =>
    status?.errors.every((text) => FINDING.test(text))
  );
  const quorum = unchecked.length > 0 && hasLeader ? [] : checkQuorum(reports);
  // Deduplicate, because every member reports all of the cluster's alarms and findings.
  return [
    ...new Set([
      ...quorum,
      ...reports.flatMap(checkData),
      ...checkVersions(reports),
      ...checkClocks(reports),
      ...reports.flatMap((report) =>
        unchecked.includes(report)
          ? describeUnchecked(report)
          // A diverged member applies no entries, so its lag is no separate problem.
          : checkMember(report, hasDiverged(report) ? 0 : newest, quorum.length === 0)
      ),
    ]),
  ];
}

function checkData({ member, status, uncompared }: MemberReport): string[] {
  if (uncompared === undefined || status === undefined) return [];
  return [`Member ${memberName(member)} could not be compared with the others: ${uncompared}.`];
}

function describeUnchecked({ member }: MemberReport): string {
  return `Member ${memberName(member)} has not advertised an admin port and cannot be checked: ` +
    "start it with the `admin` option of open().";
}

/**
 * Checks for a quorum. A joint configuration needs a majority of both the old and the new voters.
 */
function checkQuorum(reports: readonly MemberReport[]): string[] {
  for (const others of ["old", "new"]) {
    const voters = reports.filter(({ member }) =>
      !member.isLearner && member.votesOnlyAmong !== others
    );
    const responding = voters.filter(({ status }) => status !== undefined).length;
    if (responding >= majorityOf(voters.length)) continue;
    return [
      `Only ${responding} of ${voters.length} voters respond: the cluster has no quorum. Start the ` +
      "others. If they are permanently lost, stop all nodes and use `flaredb recover`.",
    ];
  }
  return [];
}

function checkVersions(reports: readonly MemberReport[]): string[] {
  const versions = new Set(reports.flatMap(({ status }) => status?.version ?? []));
  if (versions.size < 2) return [];
  const list = [...versions].sort().join(", ");
  return [`Members run different versions: ${list}. Complete the rolling upgrade.`];
}

/** Checks for clock skew among the members and the local host, whose clock may also be wrong. */
function checkClocks(reports: readonly MemberReport[]): string[] {
  const clocks = reports.flatMap(({ aheadMs }) => aheadMs === undefined ? [] : [aheadMs]);
  const skewMs = Math.max(0, ...clocks.map(([least]) => least)) -
    Math.min(0, ...clocks.map(([, most]) => most));
  if (skewMs <= CLOCK_MS_MAX) return [];
  const list = reports.filter(({ aheadMs }) => aheadMs !== undefined)
    .map(({ member, aheadMs }) => `member ${memberName(member)} ${seconds(aheadMs![0])}`);
  return [
    `Clock skew relative to this host: ${list.join(", ")}. Data is safe, but certificates ` +
    "and JWTs may be rejected. Synchronize all hosts with NTP.",
  ];
}

function seconds(ms: number): string {
  return `${ms < 0 ? "-" : "+"}${(Math.abs(ms) / 1000).toFixed(1)} s`;
}

function checkMember(
  { member, error, status, counters = {} }: MemberReport,
  newestIndex: number,
  hasQuorum: boolean,
): string[] {
  const name = memberName(member);
  const subject = `Member ${name}`;
  // Distinguish a TLS failure, such as an expired certificate, from a node that is down.
  if (error !== undefined && /TLS handshake failed|requires a client certificate/.test(error)) {
    return [
      `${subject} has a TLS problem: ${error}. Check its certificates, --cacert and --cert.`,
    ];
  }
  if (error !== undefined) {
    const advice = ` If its data is lost, run \`flaredb member replace ${name} HOST:PORT\`.`;
    return [`${subject} does not respond: ${error}. Start its node.${hasQuorum ? advice : ""}`];
  }
  if (status === undefined) {
    return [`${subject} was added and never started: start it, or remove it.`];
  }
  const checks = [...checkStatus(member, status, newestIndex), ...checkHost(counters)];
  return [
    ...status.errors.map((text) => describeStatusError(subject, text)),
    ...status.backupProblem ? [describeStatusError(subject, status.backupProblem)] : [],
    ...checks.filter(([failed]) => failed).map(([, text]) => `${subject} ${text}`),
  ];
}

/** Result of one member check, with the message to print if it failed. */
type Check = readonly [failed: boolean, text: string];

function checkStatus(
  member: Member,
  { raftAppliedIndex, dbSizeBytes, dbSizeQuotaBytes }: NonNullable<MemberReport["status"]>,
  newestIndex: number,
): Check[] {
  const promote = `\`flaredb member promote ${memberName(member)}\``;
  const lag = newestIndex - raftAppliedIndex;
  const usedFraction = dbSizeQuotaBytes <= 0 ? 0 : dbSizeBytes / dbSizeQuotaBytes;
  const used = `${Math.floor(100 * usedFraction)} %`;
  return [
    [member.isLearner, `is a learner and cannot vote: run ${promote} once it has caught up.`],
    [lag > LAG_MAX, `lags by ${lag} entries: check its disk, CPU and network.`],
    [
      usedFraction >= QUOTA_FRACTION_MAX,
      `has used ${used} of its quota: run \`flaredb compact\` and \`flaredb defrag\`, or ` +
      "increase --quota-backend-bytes.",
    ],
  ];
}

function checkHost(counters: NonNullable<MemberReport["counters"]>): Check[] {
  const { "storage.transactionMsNow": writeMs = 0, "node.diskPercentLeft": diskLeft = 100 } =
    counters;
  return [
    [
      writeMs > SLOW_DISK_MS,
      `has a slow disk: a synced write takes ${writeMs} ms. Check for disk or CPU ` +
      "contention.",
    ],
    [
      diskLeft < 100 * FREE_FRACTION_MIN,
      `has ${diskLeft} % of its disk left: free some space, as a full disk stops the node.`,
    ],
    ...["peer", "client"].map((side): Check => {
      const days = counters[`certificates.${side}DaysLeft`] ?? Infinity;
      return [
        days < EXPIRY_WARNING_DAYS,
        `has a ${side} certificate or CA that expires in ${days} days: replace the file.`,
      ];
    }),
  ];
}

function describeStatusError(subject: string, text: string): string {
  if (/alarm:NOSPACE/.test(text)) {
    return "The storage quota is exceeded and writes are rejected: run `flaredb compact`, " +
      "`flaredb defrag`, then `flaredb alarm disarm`.";
  }
  if (/alarm:CORRUPT/.test(text)) {
    return `A client has activated an alarm (${text}), and writes are rejected: run ` +
      "`flaredb alarm disarm` once the data is known to be correct.";
  }
  if (FINDING.test(text)) return `${text.replace("flaredb: member", "Member")}.`;
  return `${subject} reports: ${text.replace(/^(etcdserver|flaredb): /, "")}.`;
}
