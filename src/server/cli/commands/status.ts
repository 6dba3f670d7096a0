/**
 * `flaredb status`: prints the status of each endpoint.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { EtcdClient, EtcdError, formatMemberId, isEmbedded } from "../../etcd/client/mod.ts";
import { jsonOption, type OutputFlags } from "../common/actions.ts";
import { examples, type SetExitCode } from "../common/command.ts";
import { addCallOptions, type CallFlags, connectionOf, explain } from "../common/endpoints.ts";
import { EXIT_CODE } from "../common/errors.ts";
import { byteSize, table } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

/** Short timeout: the table is printed only after every endpoint has responded or timed out. */
const TIMEOUT_MS_DEFAULT = 3_000;

/** Defines `flaredb status`. */
export function defineStatus(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addCallOptions(command, TIMEOUT_MS_DEFAULT)
    .description(
      "Print the status of each endpoint. Exits with 1 if any endpoint fails, or 3 if none " +
        "responds.",
    )
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("flaredb status", "flaredb status --endpoints 127.0.0.1:2379,127.0.0.1:2381 --json"),
    )
    .action(async (flags) => setExitCode(await runStatus(flags, terminal)));
}

/** Status of one endpoint, or the error from requesting it. */
type EndpointReport = Awaited<ReturnType<typeof fetchStatus>>;

async function runStatus(flags: CallFlags & OutputFlags, terminal: Terminal): Promise<number> {
  const connection = await connectionOf(flags, terminal);
  const reports = await Promise.all(
    connection.endpoints.map((endpoint) =>
      fetchStatus(endpoint, new EtcdClient({ ...connection, endpoints: [endpoint] }))
    ),
  );
  const plain = reports.map((report) =>
    report.error === undefined ? report : { ...report, error: report.error.message }
  );
  terminal.out(flags.json ? JSON.stringify(plain) + "\n" : table(rows(reports)));
  const failures = reports.flatMap(({ error }) => error ?? []);
  for (const { message } of failures) terminal.error(`${message}\n`);
  if (failures.length === 0) return EXIT_CODE.ok;
  const isReached = failures.length < reports.length ||
    failures.some(({ exitCode }) => exitCode !== EXIT_CODE.unavailable);
  return isReached ? EXIT_CODE.failed : EXIT_CODE.unavailable;
}

/** Requests the status of one endpoint, then closes the client. */
async function fetchStatus(endpoint: string, client: EtcdClient) {
  try {
    const { header, leader, ...status } = await client.status();
    return {
      endpoint,
      name: status.name || undefined,
      nodeId: status.nodeId,
      memberId: formatMemberId(header.memberId),
      isLeader: leader !== 0n && leader === header.memberId,
      leaderId: formatMemberId(leader),
      leaderPriority: status.leaderPriority,
      backupProblem: status.backupProblem || undefined,
      preferredLeader: status.preferredLeader || undefined,
      version: status.version,
      appVersion: status.appVersion,
      clusterAppVersion: status.clusterAppVersion,
      rollbackLimit: {
        version: status.rollbackAppVersion,
        libraryVersion: status.rollbackLibraryVersion,
      },
      upgradeBlockers: status.upgradeBlockers,
      dbSizeBytes: status.dbSizeBytes,
      revision: isEmbedded(status) ? undefined : header.revision,
      raftTerm: status.raftTerm,
      raftIndex: status.raftIndex,
      raftAppliedIndex: status.raftAppliedIndex,
      regions: status.regions,
      errors: status.errors,
    };
  } catch (error) {
    if (error instanceof EtcdError) return { endpoint, error: explain(error, false) };
    throw error;
  } finally {
    client.close();
  }
}

type Status = Exclude<EndpointReport, { error: Error }>;

/** Heading of a column, and its cell for an endpoint that has responded. */
type Column = readonly [heading: string, cellOf: (status: Status) => string | number | undefined];

const PRIORITY_COLUMNS: readonly Column[] = [
  ["PRIORITY", (it) => it.leaderPriority],
  ["PREFERRED LEADER", (it) => it.preferredLeader ?? ""],
];

const VERSION_COLUMNS: readonly Column[] = [
  [
    "APP VERSION",
    (it) => it.appVersion ? `${it.appVersion} (cluster ${it.clusterAppVersion})` : "",
  ],
  [
    "ROLLBACK LIMIT",
    ({ rollbackLimit: { version, libraryVersion: library } }) =>
      [version, library && `library ${library}`].filter(Boolean)
        .join(", "),
  ],
  ["UPGRADE BLOCKERS", (it) => it.upgradeBlockers.join(", ")],
];

function rows(reports: readonly EndpointReport[]): string[][] {
  // Only a key-value store has revisions. Its version matters only during an upgrade.
  const statuses = reports.flatMap((report) => "error" in report ? [] : [report]);
  const isStore = statuses.every(({ revision }) => revision !== undefined);
  const hasVersions = !isStore ||
    statuses.some((it) => it.appVersion !== it.clusterAppVersion || it.upgradeBlockers.length > 0);
  const columns: Column[] = [
    ["NODE", (it) => it.name ?? (it.nodeId || "")],
    ["MEMBER", (it) => it.memberId],
    ["ROLE", roleOf],
    ...PRIORITY_COLUMNS.filter(([, cellOf]) => statuses.some(cellOf)),
    ["VERSION", (it) => it.version],
    ...VERSION_COLUMNS.filter(([, cellOf]) => hasVersions && statuses.some(cellOf)),
    ["DB SIZE", (it) => byteSize(it.dbSizeBytes)],
    ...isStore ? [["REVISION", (it) => it.revision] satisfies Column] : [],
    ["TERM", (it) => it.regions ? "" : it.raftTerm],
    ["INDEX", (it) => it.regions ? "" : it.raftIndex],
    ["APPLIED", (it) => it.regions ? "" : it.raftAppliedIndex],
  ];
  const row = (report: EndpointReport) => [
    report.endpoint,
    ...columns.map(([, cellOf]) => "error" in report ? "-" : `${cellOf(report)}` || "-"),
    "error" in report
      ? "status unavailable"
      : report.errors.concat(report.backupProblem ?? []).join("; ") || "-",
  ];
  return [["ENDPOINT", ...columns.map(([heading]) => heading), "ERRORS"], ...reports.map(row)];
}

function roleOf({ regions, isLeader, leaderId }: Status): string {
  if (regions) {
    return `leads ${regions.led} of ${regions.open} regions, ${regions.quiesced} quiesced`;
  }
  return isLeader ? "leader" : leaderId === "0" ? "no leader" : "follower";
}
