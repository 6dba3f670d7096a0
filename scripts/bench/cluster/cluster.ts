/**
 * Starts benchmark clusters: three processes on loopback with data directories on the same disk.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { runArguments, type Runtime } from "../../npm/runtimes.ts";
import {
  allocateMembers,
  etcdArguments,
  flaredbArguments,
  type MemberConfig,
  ProcessCluster,
} from "../../../tests/harness/process_cluster.ts";
import { TestProcess } from "../../../tests/harness/process.ts";

/** Command line of one member. */
export interface MemberCommand {
  readonly program: string;
  readonly args: readonly string[];
}

/** A server implementation to benchmark. */
export interface System {
  /** Display name with version. */
  readonly name: string;
  /** Arguments that prevent log compaction. FlareDB still compacts at 64 MiB. */
  readonly keepLog: readonly string[];
  /** Returns the command line that starts a member. */
  command(own: MemberConfig, all: readonly MemberConfig[]): MemberCommand;
}

/** An installed JavaScript runtime. */
export interface RuntimeProgram {
  readonly name: Runtime["name"];
  readonly path: string;
  /** Display name with version. */
  readonly title: string;
}

/** Describes FlareDB started from the entry point `main`. `flags` are passed to the runtime. */
export function flaredbSystem(
  { name, path, title }: RuntimeProgram,
  main: string,
  flags: readonly string[] = [],
): System {
  const [first, ...rest] = runArguments(name, main);
  const run = name === "deno" ? [first, ...flags, ...rest] : [...flags, first, ...rest];
  return {
    name: `FlareDB on ${title}`,
    keepLog: ["--snapshot-count", "100000000"],
    command: (member, all) => ({
      program: path,
      args: [
        ...run,
        ...flaredbArguments(member, all),
        ...["--log-level", "warn", "--stop-with-stdin"],
      ],
    }),
  };
}

/** Describes the etcd binary at `path`, with default durability settings. */
export function etcdSystem(path: string, version: string): System {
  return {
    name: `etcd ${version}`,
    keepLog: ["--snapshot-count", "100000000"],
    command: (member, all) => ({
      program: path,
      args: [
        ...etcdArguments(member, all),
        ...["--logger", "zap", "--log-level", "error"],
      ],
    }),
  };
}

/** A running cluster under measurement. */
export interface Cluster {
  readonly members: ProcessCluster;
  /** Client addresses, with the initial leader first. */
  readonly endpoints: readonly string[];
  /** Stops the members and deletes their data. */
  stop(): Promise<void>;
}

/** Starts `size` members with data under `parent`, and waits until they agree on a leader. */
export async function startCluster(
  system: System,
  parent: string,
  extraArguments: readonly string[] = [],
  size = 3,
): Promise<Cluster> {
  const directory = mkdtempSync(join(parent, "flaredb-bench-"));
  const configs = await allocateMembers(directory, size);
  const members = new ProcessCluster(configs, (member) => {
    const { program, args } = system.command(member, configs);
    return new TestProcess(program, [...args, ...extraArguments]);
  });
  const stop = async (): Promise<void> => {
    await members.killAll("SIGTERM");
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    const first = await members.leader() - 1;
    const { endpoints } = members;
    return { members, endpoints: [...endpoints.slice(first), ...endpoints.slice(0, first)], stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
