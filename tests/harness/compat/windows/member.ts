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
import { SqliteMachine } from "../../../../src/api/sqlite.ts";

const [kind, id, data, httpPort, ...peerPorts] = process.argv.slice(2);

const options = {
  id: Number(id),
  cluster: "windows",
  data,
  members: Object.fromEntries(peerPorts.map((port, at) => [at + 1, `127.0.0.1:${port}`])),
  // A member that misses more than a few entries needs a snapshot.
  compaction: { entriesMax: 20, keepEntries: 5, laggingEntriesMax: 5 },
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
  return { node: await open({ ...options, machine, commands: json<string>() }), list: () => items };
}

async function inSqlite() {
  const machine = new SqliteMachine({
    path: join(data, "list.db"),
    schema: "CREATE TABLE items (id INTEGER PRIMARY KEY, item TEXT)",
    apply: (db, item: string) => void db.run("INSERT INTO items VALUES (NULL, ?)", item),
  });
  const rows = () => machine.db.all<{ item: string }>("SELECT item FROM items ORDER BY id");
  return { node: await open({ ...options, machine }), list: () => rows().map(({ item }) => item) };
}

const { node, list } = await (kind === "sqlite" ? inSqlite() : inMemory());

const requests: Record<string, (argument: string) => Promise<unknown>> = {
  add: (item) => node.propose(item),
  list: () => node.read().then(list),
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
