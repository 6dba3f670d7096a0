/** A SQL database on a `ManualCluster`. Time passes only when a test advances it. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Database, SqliteMachine, type SqliteMachineOptions } from "../../../src/api/sqlite.ts";
import { type ClusterOptions, ManualCluster } from "../../harness/manual_cluster.ts";

/** Two accounts with 100 cents each, and an empty table with generated IDs. */
export const BANK = `
  CREATE TABLE accounts (id INTEGER PRIMARY KEY, cents INTEGER NOT NULL CHECK (cents >= 0));
  CREATE TABLE notes (id INTEGER PRIMARY KEY, text UNIQUE);
  INSERT INTO accounts VALUES (1, 100), (2, 100)`;

/** Options for `sqlCluster`. */
export interface SqlClusterOptions extends Pick<ClusterOptions, "nodes" | "node" | "directory"> {
  readonly schema?: string;
  /** Returns the options of a member's state machine, at each start. */
  readonly machine?: (nodeId: number) => Omit<SqliteMachineOptions, "path">;
}

/** Starts a cluster that member 1 leads, and applies the schema. */
export async function sqlCluster({ schema = BANK, machine, ...options }: SqlClusterOptions = {}) {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-sql-"));
  const machines = new Map<number, SqliteMachine>();
  const pathOf = (nodeId: number) => join(directory, `${nodeId}.db`);
  const cluster = await ManualCluster.open({
    ...options,
    memory(nodeId) {
      machines.set(nodeId, new SqliteMachine({ path: pathOf(nodeId), ...machine?.(nodeId) }));
      return { machine: machines.get(nodeId)! };
    },
  });
  const db = (nodeId = 1) => Database.of(cluster.node(nodeId));
  const all = () => [...cluster.nodes.keys()].map((nodeId) => db(nodeId));
  cluster.node(1).campaign();
  await cluster.leader();
  await cluster.complete(db().node.read());
  await cluster.until(
    "the members have published their builds",
    () =>
      [...cluster.nodes.values()].every((node) =>
        node.localReplica().builds().length >= cluster.nodes.size
      ),
  );
  await db().migrate([schema]);
  await Promise.all(all().map(({ node }) => node.read()));
  return {
    cluster,
    db,
    all,
    machines,
    pathOf,
    /** Returns the first column of a query's rows. */
    column: async (sql: string, nodeId = 1) => (await db(nodeId).run(sql)).values.map(([it]) => it),
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
