/**
 * One member of the cluster in `scenario.ts`. It replicates a list of strings, and takes requests
 * over HTTP.
 *
 *     node member.ts <memory | sqlite> ID DATA HTTP_PORT PEER_PORT...
 *
 * @module
 */

import { createServer } from "node:http";
import { join } from "node:path";
import process from "node:process";
import { json, open } from "../../../../mod.ts";
import { saveBackup } from "../../../../src/api/backup.ts";
import { openDatabase } from "../../../../src/api/sqlite.ts";

const [kind, id, data, httpPort, ...peerPorts] = process.argv.slice(2);

const options = {
  id: Number(id),
  cluster: "windows",
  data,
  members: Object.fromEntries(peerPorts.map((port, at) => [at + 1, `127.0.0.1:${port}`])),
  // A member that misses more than a few entries needs a snapshot.
  compaction: { entriesMax: 20, keepEntries: 5, laggingEntriesMax: 5 },
  backup: join(data, "..", "continuous"),
  logger: { ...console, debug() {} },
};

async function inMemory() {
  let items: string[] = [];
  const state = json<string[]>();
  const machine = {
    apply: (item: string) => void items.push(item),
    snapshot: () => state.encode(items),
    restore: (bytes: Uint8Array) => void (items = state.decode(bytes)),
  };
  const node = await open({ ...options, machine, commands: json<string>() });
  return {
    node,
    add: (item: string) => node.propose(item),
    list: () => node.read().then(() => items),
  };
}

async function inSqlite() {
  const db = await openDatabase(options);
  // Members start one at a time, and must report their status before there is a quorum.
  const migrate = () => db.migrate(["CREATE TABLE items (id INTEGER PRIMARY KEY, item TEXT)"]);
  return {
    node: db.node,
    async add(item: string) {
      await migrate();
      await db.transaction(async (tx) =>
        void await tx.run("INSERT INTO items VALUES (NULL, ?)", item)
      );
    },
    async list() {
      await migrate();
      return (await db.run("SELECT item FROM items ORDER BY id")).values.flat();
    },
  };
}

const { node, add, list } = await (kind === "sqlite" ? inSqlite() : inMemory());

const requests: Record<string, (argument: string) => Promise<unknown>> = {
  add,
  list,
  status() {
    const { role, firstIndex, lastIndex } = node.status();
    return Promise.resolve({ role, firstIndex, lastIndex });
  },
  backup: (file) => saveBackup(node, file),
  stop: () => node.stop(),
};

createServer(({ url }, response) => {
  const [, name, argument] = url!.split("/").map(decodeURIComponent);
  requests[name](argument).then(
    (result) => response.end(JSON.stringify(result ?? null)),
    (error) => response.writeHead(500).end(error.stack),
  );
}).listen(Number(httpPort), "127.0.0.1");

const error = await node.stopped;
if (error !== undefined) console.error(error);
process.exit(error === undefined ? 0 : 1);
