/**
 * What `flaredb doctor` finds in a cluster that runs: each member is asked for itself, and what they say is
 * judged together.
 *
 * @module
 */

import {
  EtcdClient,
  type EtcdClientOptions,
  EtcdError,
  type Member,
  type StatusResponse,
} from "../../etcd/client/mod.ts";
import { EXPIRY_WARNING_DAYS } from "../../tls/mod.ts";
import { FREE_PART_MIN } from "../../server/disk_space.ts";
import { explain, sentenceOf } from "../common/endpoints.ts";
import { memberName } from "../common/member_id.ts";

/** From how many entries on a member lags. A leader keeps that many for members that are a little behind. */
const LAG_MAX = 10_000;

/** The part of the quota from which on there is too little room, as in the log. */
const QUOTA_PART_MAX = 0.8;

/** From when on a synced write is slow, in milliseconds: a fifth of the time between heartbeats. */
export const SLOW_DISK_MS = 20;

/** How far clocks may differ, in milliseconds. */
const CLOCK_MS_MAX = 1_000;

/** What one member says, or why it says nothing. */
export interface MemberReport {
  readonly member: Member;
  /** Why it does not respond. */
  readonly error?: string;
  readonly status?:
    & Pick<StatusResponse, "version" | "errors" | "raftIndex" | "raftAppliedIndex">
    & Pick<StatusResponse, "dbSizeBytes" | "dbSizeQuotaBytes">;
  /** See `EtcdClient.counters`. */
  readonly counters?: Readonly<Record<string, number | undefined>>;
  /** How far its clock is ahead of the one here, in milliseconds: at least and at most. */
  readonly aheadMs?: readonly [least: number, most: number];
}

/** Requests the member list from one member, and a report from each. @throws CommandFailedError when the first fails */
export async function examineCluster(options: EtcdClientOptions): Promise<MemberReport[]> {
  const client = new EtcdClient(options);
  try {
    const { members } = await client.memberList({ linearizable: false });
    return await Promise.all(members.map((member) => examineMember(member, options)));
  } catch (error) {
    throw error instanceof EtcdError ? explain(error, false) : error;
  } finally {
    client.close();
  }
}

async function examineMember(member: Member, options: EtcdClientOptions): Promise<MemberReport> {
  if (member.clientUrls.length === 0) return { member };
  const client = new EtcdClient({ ...options, endpoints: member.clientUrls });
  try {
    const status = await client.status();
    const askedAt = Date.now();
    const counters = await client.counters();
    const { "node.unixMsNow": now } = counters;
    const aheadMs = now === undefined ? undefined : [now - Date.now(), now - askedAt] as const;
    return { member, status, counters, aheadMs };
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const unreached = error.unreached.map(({ endpoint, text }) => `${endpoint}: ${text}`).join(
      "; ",
    );
    return { member, error: unreached || sentenceOf(error).replace(/\.$/, "") };
  } finally {
    client.close();
  }
}

/** What is wrong, as sentences that say what to do; what concerns all of them comes first. */
export function judgeCluster(reports: readonly MemberReport[]): string[] {
  const newest = Math.max(...reports.map(({ status }) => status?.raftIndex ?? 0));
  const quorum = judgeQuorum(reports);
  // Members repeat the alarms of the whole cluster.
  return [
    ...new Set([
      ...quorum,
      ...judgeVersions(reports),
      ...judgeClocks(reports),
      ...reports.flatMap((report) => judgeMember(report, newest, quorum.length === 0)),
    ]),
  ];
}

/** While a voter takes the place of another, a majority of the old and one of the new voters must respond. */
function judgeQuorum(reports: readonly MemberReport[]): string[] {
  for (const others of ["old", "new"]) {
    const voters = reports.filter(({ member }) =>
      !member.isLearner && member.votesOnlyAmong !== others
    );
    const responding = voters.filter(({ status }) => status !== undefined).length;
    if (2 * responding > voters.length) continue;
    return [
      `Only ${responding} of ${voters.length} voters respond: nothing can be written. Start the others. If ` +
      "a majority is lost for good, stop what runs and use `flaredb recover`.",
    ];
  }
  return [];
}

function judgeVersions(reports: readonly MemberReport[]): string[] {
  const versions = new Set(reports.flatMap(({ status }) => status?.version ?? []));
  if (versions.size < 2) return [];
  const list = [...versions].sort().join(", ");
  return [`The members run different versions: ${list}. Upgrade the others as well, one by one.`];
}

/** The clock here is one among them: it may be the one that is wrong. */
function judgeClocks(reports: readonly MemberReport[]): string[] {
  const clocks = reports.flatMap(({ aheadMs }) => aheadMs === undefined ? [] : [aheadMs]);
  const differMs = Math.max(0, ...clocks.map(([least]) => least)) -
    Math.min(0, ...clocks.map(([, most]) => most));
  if (differMs <= CLOCK_MS_MAX) return [];
  const list = reports.filter(({ aheadMs }) => aheadMs !== undefined)
    .map(({ member, aheadMs }) => `member ${memberName(member)} ${seconds(aheadMs![0])}`);
  return [
    `The clocks differ, from the one here: ${list.join(", ")}. Data is safe, but certificates ` +
    "and signed tokens may be refused. Let all machines set their clocks by NTP.",
  ];
}

function seconds(ms: number): string {
  return `${ms < 0 ? "-" : "+"}${(Math.abs(ms) / 1000).toFixed(1)} s`;
}

function judgeMember(
  { member, error, status, counters = {} }: MemberReport,
  newestIndex: number,
  hasQuorum: boolean,
): string[] {
  const name = memberName(member);
  const who = `Member ${name}`;
  // A node whose certificate has ended must not be taken for a dead one.
  if (error !== undefined && /no secure connection|show a certificate/.test(error)) {
    return [
      `${who} cannot be asked: ${error}. Look at its certificates, and at --cacert and --cert.`,
    ];
  }
  if (error !== undefined) {
    const advice = ` If its data is lost, \`flaredb member replace ${name} HOST:PORT\`.`;
    return [`${who} does not respond: ${error}. Start its node.${hasQuorum ? advice : ""}`];
  }
  if (status === undefined) {
    return [`${who} was added and never started: start it with --join, or remove it.`];
  }
  const facts = [...judgeStatus(member, status, newestIndex), ...judgeMachine(counters)];
  return [
    ...status.errors.map((text) => judgeError(who, text)),
    ...facts.filter(([isWrong]) => isWrong).map(([, text]) => `${who} ${text}`),
  ];
}

/** What may be wrong with a member, whether it is, and how that is told. */
type Fact = readonly [isWrong: boolean, text: string];

function judgeStatus(
  member: Member,
  { raftAppliedIndex, dbSizeBytes, dbSizeQuotaBytes }: NonNullable<MemberReport["status"]>,
  newestIndex: number,
): Fact[] {
  const promote = `\`flaredb member promote ${memberName(member)}\``;
  const lag = newestIndex - raftAppliedIndex;
  const usedPart = dbSizeQuotaBytes === 0 ? 0 : dbSizeBytes / dbSizeQuotaBytes;
  const used = `${Math.floor(100 * usedPart)} %`;
  return [
    [member.isLearner, `is a learner and has no vote: ${promote}, once it has caught up.`],
    [lag > LAG_MAX, `lags by ${lag} entries: look at its disk, its processor and its network.`],
    [
      usedPart >= QUOTA_PART_MAX,
      `has used ${used} of its quota: \`flaredb compact\`, then \`flaredb defrag\`, or start it with a ` +
      "larger --quota-backend-bytes.",
    ],
  ];
}

function judgeMachine(counters: NonNullable<MemberReport["counters"]>): Fact[] {
  const { "storage.transactionMsNow": writeMs = 0, "node.diskPercentLeft": diskLeft = 100 } =
    counters;
  return [
    [
      writeMs > SLOW_DISK_MS,
      `has a slow disk: a synced write takes ${writeMs} ms. Do others use that disk, or is ` +
      "the processor busy?",
    ],
    [
      diskLeft < 100 * FREE_PART_MIN,
      `has ${diskLeft} % of its disk left: free some, as a full one stops it.`,
    ],
    ...["peer", "client"].map((side): Fact => {
      const days = counters[`certificates.${side}DaysLeft`] ?? Infinity;
      return [
        days < EXPIRY_WARNING_DAYS,
        `has a ${side} certificate or authority that ends in ${days} days: copy a new one over it.`,
      ];
    }),
  ];
}

function judgeError(who: string, text: string): string {
  if (/alarm:NOSPACE/.test(text)) {
    return "The store is full, and no member takes writes: `flaredb compact`, `flaredb defrag`, then " +
      "`flaredb alarm disarm`.";
  }
  if (/alarm:CORRUPT/.test(text)) {
    return `The members do not hold the same data (${text}): replace that member, then ` +
      "`flaredb alarm disarm`.";
  }
  return `${who} says: ${text.replace(/^(etcdserver|flaredb): /, "")}.`;
}
