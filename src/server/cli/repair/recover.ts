/**
 * `flaredb recover`: rebuilds a cluster from one member after permanent loss of quorum.
 *
 * @module
 */

import { resolve } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { checkRecovery } from "../../../api/internal.ts";
import { recoverRegions, type Survivor } from "../../../api/backup.ts";
import { inspectSurvivor, recoverCluster } from "../../backup/mod.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { attempt, CommandFailedError, failureOf, UsageError } from "../common/errors.ts";
import { boundedTable, table } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { addBumpOptions, type BumpFlags, bumpOf, warnWithoutBump } from "./revision_bump.ts";

/** Defines `flaredb recover`. */
export function defineRecover(command: Command, terminal: Terminal): void {
  addBumpOptions(command)
    .description(
      "Create a new single-member cluster from a surviving member after permanent loss of " +
        "quorum. The member keeps its ID and its original directory is not modified. Without " +
        "--yes, only report which writes may be lost. All surviving nodes must be stopped. " +
        "With --lost-nodes, recover a multi-region node in place: only its regions that have " +
        "no quorum without those nodes are changed. It needs the directories of all survivors.",
    )
    .argument("<dir>", "data directory to recover from; must have the most up-to-date log")
    .argument("[other-dirs...]", "data directories of other survivors, for comparison")
    .option("--data-dir <dir>", "new data directory; must not contain data", nonEmpty)
    .option(
      "--to-index <index>",
      "discard the commands after this index, if one stalls every member",
      integer(1),
    )
    .option("--lost-nodes <ids>", "multi-region only: IDs of the lost nodes, comma-separated")
    .option("--all-nodes-listed", "multi-region only: confirm that the cluster has no other nodes")
    .option("--yes", "confirm recovery; acknowledged writes may be lost")
    .option("--scratch <dir>", "directory for temporary copies (default: system temp directory)")
    .addHelpText(
      "after",
      examples(
        "flaredb recover /var/lib/flaredb",
        "flaredb recover /var/lib/flaredb --data-dir /var/lib/flaredb-recovered --yes \\",
        "    --bump-revision 1000000000 --mark-compacted",
        "flaredb recover /var/lib/tenants --lost-nodes 2,3 --all-nodes-listed --yes",
      ),
    )
    .action((directory, others, flags) =>
      flags.lostNodes === undefined
        ? runRecover([directory, ...others], flags, terminal)
        : runRecoverRegions([directory, ...others], flags.lostNodes, flags, terminal)
    );
}

type RecoverFlags = BumpFlags & {
  dataDir?: string;
  toIndex?: number;
  yes?: boolean;
  scratch?: string;
  allNodesListed?: boolean;
};

async function runRecoverRegions(
  directories: readonly string[],
  lost: string,
  flags: RecoverFlags,
  terminal: Terminal,
): Promise<void> {
  if (!/^[1-9]\d*(,[1-9]\d*)*$/.test(lost)) {
    throw new UsageError(`--lost-nodes must be node IDs such as 2,3: got "${lost}"`);
  }
  if (flags.dataDir !== undefined || bumpOf(flags)) {
    throw new UsageError("--lost-nodes recovers in place: remove --data-dir and --bump-revision");
  }
  if (flags.toIndex !== undefined) {
    throw new UsageError("--lost-nodes keeps the whole log: remove --to-index");
  }
  const [data, ...others] = directories.map((directory) => resolve(directory));
  const regions = await recoverRegions({
    data,
    others,
    lostNodes: lost.split(",").map(Number),
    allNodesListed: flags.allNodesListed,
    dryRun: !flags.yes,
    scratchDirectory: flags.scratch,
  }).catch((error) => {
    throw failureOf("cannot recover", error);
  });
  if (regions.length === 0) {
    return terminal.out("No region of this node needs recovery: start it normally.\n");
  }
  const rows = regions.map((it) => [it.regionId, it.nodeId, it.lastIndex].map(String));
  const nodes = [...new Set(regions.map(({ nodeId }) => nodeId))].sort((a, b) => a - b);
  terminal.out(
    `${boundedTable(["REGION", "CONTINUES ON NODE", "LAST INDEX"], rows)}\n` +
      `Regions without a quorum: ${regions.length}. Their writes after the last index are lost.\n` +
      `Each is recovered by running this command on the node that continues it (${nodes}).\n`,
  );
  if (!flags.yes) {
    throw new CommandFailedError(
      `no changes were made. If the nodes ${lost} are permanently lost, and the directories of ` +
        "all others are listed, including recently added ones, add --all-nodes-listed --yes",
    );
  }
  terminal.out(`Recovered ${data}. Start the node, then add replicas with \`node.addLearner\`.\n`);
}

async function runRecover(
  directories: readonly string[],
  flags: RecoverFlags,
  terminal: Terminal,
): Promise<void> {
  const bumpRevision = bumpOf(flags);
  const survivors = directories.map((directory) =>
    attempt("cannot recover", () => inspectSurvivor(resolve(directory), flags.scratch))
  );
  const [chosen] = survivors;
  terminal.out(`${table([HEADING, ...survivors.map(row)])}\n`);
  const { toIndex } = flags;
  checkRecovery(survivors, toIndex);
  terminal.out(toIndex === undefined ? lossesOf(chosen) : discardsOf(chosen, toIndex));
  warnWithoutBump(flags, chosen.format, terminal);
  if (!flags.yes) {
    const condition = toIndex === undefined
      ? "If the other members are permanently lost"
      : "To discard them";
    throw new CommandFailedError(
      `no changes were made. ${condition}, add --data-dir NEW-DIR --yes`,
    );
  }
  if (flags.dataDir === undefined) throw new UsageError("--data-dir is required with --yes");
  const target = resolve(flags.dataDir);
  try {
    await recoverCluster(survivors, target, { bumpRevision, toIndex });
  } catch (error) {
    throw failureOf("cannot recover", error);
  }
  const { id: nodeId, cluster: clusterId } = chosen.identity;
  terminal.out(
    `\nNode ${nodeId} is the only member of the new cluster "${clusterId}" in ${target}.\n` +
      "Start it with this data directory, then add members with `flaredb member add` or " +
      "`node.addLearner`.\n",
  );
}

const HEADING = ["DIRECTORY", "CLUSTER", "NODE", "VOTERS", "LAST TERM", "LAST INDEX"];

function row({ directory, identity, region }: Survivor): string[] {
  const { voters } = region.confState;
  const { lastTerm, lastIndex } = region;
  const { cluster: clusterId, id: nodeId } = identity;
  return [directory, clusterId, `${nodeId}`, voters.join(" "), `${lastTerm}`, `${lastIndex}`];
}

function discardsOf({ directory, region, notes }: Survivor, toIndex: number): string {
  return `Discarded: the commands from index ${
    toIndex + 1
  } to ${region.lastIndex}, and all later ones.\n` +
    notes.map((note) => `${note}.\n`).join("") +
    `Never restart the other members with their old data. ${directory} is not modified.\n`;
}

/** Describes which acknowledged writes recovery may lose and which uncommitted entries it keeps. */
function lossesOf({ directory, identity: { id: nodeId }, region, notes }: Survivor): string {
  const { hardState: { commitIndex, currentTerm }, lastIndex, lastTerm, confState } = region;
  const known = [...confState.voters, ...confState.votersOutgoing, ...confState.learners];
  const others = [...new Set(known)].filter((id) => id !== nodeId).join(", ");
  const lines = [
    `Missing: every write after index ${lastIndex}. The other members (${others}) may have ` +
    "acknowledged an unknown number of writes that this member never received.",
  ];
  if (currentTerm > lastTerm) {
    lines.push(
      `This member has seen term ${currentTerm} but has no entry from it: it may be far behind.`,
    );
  }
  if (region.hasLostEntries) {
    lines.push(
      "This member has lost acknowledged log entries: its disk was rolled back or dropped writes.",
    );
  }
  if (!known.includes(nodeId)) {
    lines.push("This member was removed from the cluster: all later writes are missing.");
  }
  if (lastIndex > commitIndex) {
    lines.push(
      `In doubt: entries ${commitIndex + 1} to ${lastIndex}. They are kept, as they may have ` +
        "been acknowledged. Clients that got no response may find that their writes took effect.",
    );
  }
  lines.push(
    ...notes.map((note) => `${note}.`),
    `Never restart the other members with their old data. ${directory} is not modified.`,
  );
  return `${lines.join("\n")}\n`;
}
