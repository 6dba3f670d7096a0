/** An in-process CLI and certificates for tests of embedded nodes. */
import { join } from "node:path";
import type { Node } from "../../../mod.ts";
import { until } from "../../harness/wait.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { FakeTerminal } from "../../server/cli/fake_terminal.ts";

export const LONG = { timeoutMs: 60_000 };

/** Options with which no election timeout elapses during a test. `elect` chooses the leader. */
export const NO_ELECTION_TIMEOUT = { electionTick: 100_000 };

type Voter = Pick<Node, "nodeId" | "status" | "campaign">;

/** Lets a node campaign until it and its followers know that it leads. */
export async function elect(leader: Voter, followers: readonly Voter[]): Promise<void> {
  const isElected = () => {
    if (leader.status().role !== "candidate") leader.campaign();
    return [leader, ...followers].every((node) => node.status().leaderNodeId === leader.nodeId);
  };
  await until("the first leader", isElected, undefined, 100);
}

/** Runs a CLI command and returns its exit code and combined output. */
export async function flaredb(...args: string[]): Promise<{ code: number; text: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, text: terminal.output + terminal.errors };
}

/** Creates a CA and certificates for node 1, alice and bob. Returns the node's file paths. */
export async function createCertificates(directory: string, days = 365) {
  const common = ["--dir", directory, "--cluster", "shop", "--days", String(days)];
  await flaredb("cert", "ca", "--dir", directory);
  await flaredb("cert", "node", ...common, "--name", "1", "--hosts", "127.0.0.1");
  for (const name of ["alice", "bob"]) await flaredb("cert", "client", ...common, "--name", name);
  return {
    ca: join(directory, "ca.pem"),
    certificate: join(directory, "node-1.pem"),
    privateKey: join(directory, "node-1.key"),
  };
}
