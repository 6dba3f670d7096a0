/**
 * Compares single-row inserts through a `SqliteMachine` with an in-memory state machine. All
 * members run in this process, on the production log and transport.
 *
 * @module
 */

import { join } from "node:path";
import { json, type Node, open, type OpenNodeOptions } from "../../../mod.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { withDirectory } from "../../../tests/harness/temporary_directory.ts";
import { compare, type Comparison, type Cost, elapsedTime } from "./measure.ts";

const IN_FLIGHT = 256;
const FIRST_PORT = 17_420;
const ROW = { name: "n".repeat(100), amount: 42 };

type Row = typeof ROW;
type Member = Node<Row, number>;

function openSqlite(options: OpenNodeOptions): Promise<Member> {
  const machine = new SqliteMachine({
    path: join(options.data!, "app.db"),
    schema: "CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, amount INTEGER)",
    apply: (db, { name, amount }: Row) =>
      db.run("INSERT INTO items (name, amount) VALUES (?, ?)", name, amount),
  });
  return open({ ...options, machine });
}

function openInMemory(options: OpenNodeOptions): Promise<Member> {
  const codec = json<Row[]>();
  let rows: Row[] = [];
  const machine = {
    apply: (row: Row) => rows.push(row),
    snapshot: () => codec.encode(rows),
    restore: (state: Uint8Array) => rows = codec.decode(state),
  };
  return open({ ...options, machine, commands: json<Row>(), results: json<number>() });
}

function inserts(nodes: readonly Member[]): Cost {
  return elapsedTime(async (times) => {
    const leader = nodes.find((node) => node.status().role === "leader") ?? nodes[0];
    await Promise.all(Array.from({ length: IN_FLIGHT }, async () => {
      while (times-- > 0) await leader.propose(ROW);
    }));
  });
}

/** Measures both state machines on three members. The target is at most twice the baseline. */
export function benchSqlite(): Promise<Comparison[]> {
  return withDirectory(async (directory) => {
    const ids = [1, 2, 3];
    const clusters: Member[][] = [];
    for (const [at, openMember] of [openSqlite, openInMemory].entries()) {
      const members = Object.fromEntries(
        ids.map((id) => [id, `127.0.0.1:${FIRST_PORT + 3 * at + id}`]),
      );
      const options = { cluster: "bench", members, requestTimeoutMs: 60_000 };
      const nodes = await Promise.all(
        ids.map((id) => openMember({ ...options, id, data: join(directory, `${at}-${id}`) })),
      );
      await nodes[0].read();
      await inserts(nodes)(20 * IN_FLIGHT);
      clusters.push(nodes);
    }
    // Scale each round up, so that even the shortest keeps 256 commands in flight.
    const [own, other] = clusters.map((nodes): Cost => async (times) =>
      await inserts(nodes)(64 * times) / 64
    );
    const name = `SQLite state machine: insert, ${IN_FLIGHT} in flight, wall time`;
    const measured = await compare(name, own, "in-memory state machine", other);
    await Promise.all(clusters.flat().map((node) => node.stop({ handoverMs: 0 })));
    return [measured];
  });
}
