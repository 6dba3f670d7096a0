/**
 * `flaredb recover`: rebuilds a cluster from one member after permanent loss of quorum.
 *
 * The rule is that of Raft for elections: the log with the highest last term, and then the highest last
 * index, holds every committed entry that any of the compared ones holds. All of it is kept. Its end may
 * not be committed, but nobody left can tell, and to drop it might drop writes that were acknowledged.
 *
 * @module
 */

import { resolve } from "node:path";
import type { Command } from "@commander-js/extra-typings";
import { JointQuorum, MajorityQuorum } from "../../raft/mod.ts";
import type { NodeIdentity } from "../../storage/mod.ts";
import type { RegionReport } from "../../storage/sqlite/mod.ts";
import { examples, nonEmpty } from "../common/command.ts";
import { CommandFailedError, failureOf, UsageError } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { continueAlone } from "../../server/single_member.ts";
import { newDataDirectory, nodeData, STORE_REGION } from "../../server/verify.ts";
import { verifyNode } from "./storage_verify.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb recover`. */
export function defineRecover(command: Command, terminal: Terminal): void {
  command
    .description(
      "Create a new single-member cluster from a surviving member after permanent loss of " +
        "quorum. The member keeps its ID and its original directory is not modified. Without " +
        "--yes, only report which writes may be lost. All surviving nodes must be stopped.",
    )
    .argument("<dir>", "data directory to recover from; must have the most up-to-date log")
    .argument("[other-dirs...]", "data directories of other survivors, for comparison")
    .option("--data <dir>", "new data directory; must not contain data", nonEmpty)
    .option("--yes", "confirm recovery; acknowledged writes may be lost")
    .option("--scratch <dir>", "directory for temporary copies (default: system temp directory)")
    .addHelpText(
      "after",
      examples(
        "flaredb recover /var/lib/flaredb",
        "flaredb recover /var/lib/flaredb --data /var/lib/flaredb-recovered --yes",
      ),
    )
    .action((directory, others, flags) => runRecover([directory, ...others], flags, terminal));
}

/** What one member has. */
interface Survivor {
  readonly directory: string;
  readonly identity: NodeIdentity;
  readonly region: RegionReport;
}

async function runRecover(
  directories: readonly string[],
  flags: { data?: string; yes?: boolean; scratch?: string },
  terminal: Terminal,
): Promise<void> {
  const survivors = directories.map((directory) => survivorOf(resolve(directory), flags.scratch));
  const [chosen] = survivors;
  terminal.out(`${table([HEADING, ...survivors.map(row)])}\n`);
  requireLostQuorum(survivors);
  requireMost(survivors);
  terminal.out(lossesOf(chosen));
  if (!flags.yes) {
    throw new CommandFailedError(
      "nothing was done yet. If the others are lost for good, give --data NEW-DIR --yes as well",
    );
  }
  if (flags.data === undefined) throw new UsageError("--data is required with --yes");
  const target = newDataDirectory(flags.data);
  try {
    await continueAlone(chosen.directory, target, chosen.identity);
  } catch (error) {
    throw failureOf("cannot recover", error);
  }
  const { nodeId, clusterId } = chosen.identity;
  terminal.out(
    `\nNode ${nodeId} is the only member of the new cluster "${clusterId}" in ${target}.\n` +
      "Start it as before, with that --data, and add the others with `flaredb member add`.\n",
  );
}

/** What is in a folder. @throws CommandFailedError when a cluster cannot go on from it */
function survivorOf(directory: string, scratchDirectory: string | undefined): Survivor {
  const { sound, locked, problems, identity, regions } = verifyNode(
    nodeData(directory, scratchDirectory),
  );
  if (locked) throw new CommandFailedError(problems[0]);
  if (!sound) {
    throw new CommandFailedError(
      `${directory} is not sound: ${problems[0]}. \`flaredb storage verify\` lists all. If it is ` +
        "damaged, use the folder of another member, or restore a backup",
    );
  }
  const region = regions.find(({ regionId }) => regionId === STORE_REGION);
  if (identity === undefined || region === undefined || region.lastIndex === 0) {
    throw new CommandFailedError(`${directory} holds nothing yet that a cluster could go on from`);
  }
  return { directory, identity, region };
}

const HEADING = ["DIRECTORY", "CLUSTER", "NODE", "VOTERS", "LAST TERM", "LAST INDEX"];

function row({ directory, identity, region }: Survivor): string[] {
  const { voters } = region.confState;
  const { lastTerm, lastIndex } = region;
  const { clusterId, nodeId } = identity;
  return [directory, clusterId, `${nodeId}`, voters.join(" "), `${lastTerm}`, `${lastIndex}`];
}

/** @throws CommandFailedError when those that are left can elect a leader: they lose nothing then */
function requireLostQuorum(survivors: readonly Survivor[]): void {
  const votes = new Map(survivors.map(({ region }) => [region.peerId, true]));
  for (const { region: { confState } } of survivors) {
    const [incoming, outgoing] = [confState.voters, confState.votersOutgoing];
    const quorum = new JointQuorum(new MajorityQuorum(incoming), new MajorityQuorum(outgoing));
    if (incoming.length === 0 || quorum.voteResult(votes) !== "won") continue;
    throw new CommandFailedError(
      "these are a majority of the voters. Start them as usual: they elect a leader, and no " +
        "acknowledged write is lost",
    );
  }
}

/** @throws CommandFailedError when another folder has more than the first, or is of another cluster */
function requireMost([chosen, ...others]: readonly Survivor[]): void {
  for (const { directory, identity, region } of others) {
    if (identity.clusterId !== chosen.identity.clusterId) {
      throw new CommandFailedError(`${directory} is of another cluster than ${chosen.directory}`);
    }
    const { lastTerm, lastIndex } = chosen.region;
    if ((region.lastTerm - lastTerm || region.lastIndex - lastIndex) <= 0) continue;
    throw new CommandFailedError(
      `${directory} has more than ${chosen.directory}: the highest last term counts, then the ` +
        "highest last index. Name that folder first",
    );
  }
}

/** What may be missing, and what may be there that nobody was promised. */
function lossesOf({ directory, identity: { nodeId }, region }: Survivor): string {
  const { hardState: { commitIndex, currentTerm }, lastIndex, lastTerm, confState } = region;
  const known = [...confState.voters, ...confState.votersOutgoing, ...confState.learners];
  const others = [...new Set(known)].filter((id) => id !== nodeId).join(", ");
  const lines = [
    `Missing: every write after index ${lastIndex}. The others (${others}) may have acknowledged some ` +
    "that this member never saw. Nobody can tell how many.",
  ];
  if (currentTerm > lastTerm) {
    lines.push(
      `It knows of term ${currentTerm}, of which it has no entry: the others may have gone on alone.`,
    );
  }
  if (region.hasLostEntries) {
    lines.push(
      "Part of its log is lost, which it had acknowledged: its disk was put back, or forgot.",
    );
  }
  if (!known.includes(nodeId)) {
    lines.push("This member was removed from the cluster: all that came after that is missing.");
  }
  if (lastIndex > commitIndex) {
    lines.push(
      `In doubt: entries ${commitIndex + 1} to ${lastIndex}. They are kept, as they may have ` +
        "been acknowledged. Clients that got no response may find that their writes took effect.",
    );
  }
  lines.push(
    `The others must never run again with their old data. ${directory} stays as it is.`,
  );
  return `${lines.join("\n")}\n`;
}
