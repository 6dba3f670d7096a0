/** One member of a service with a replicated SQLite table, for `sqlite_operations_test.ts`. */
import { createServer } from "node:http";
import process from "node:process";
import { json } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { ApplyError, open } from "../../mod.ts";
import { SqliteMachine } from "../../src/api/sqlite.ts";
import { adminPort } from "../../src/server/api/admin.ts";

type Command = { type: string; name: string; bio?: string };

const { id, data, members = "1,2,3", port } = parseArgs({ strict: false })
  .values as Record<string, string>;
const address = (id: string, offset = 0) => `127.0.0.1:${Number(port) + offset + Number(id)}`;

const machine = new SqliteMachine({
  path: `${data}/app.db`,
  schema: "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, bio TEXT)",
  migrations: ["ALTER TABLE users ADD updatedMs INTEGER"],
  apply(db, { type, name, bio = "" }: Command, { timeMs }) {
    if (type === "add") db.run("INSERT INTO users (name) VALUES (?)", name);
    const update = "UPDATE users SET bio = ?, updatedMs = ? WHERE name = ? RETURNING id";
    return db.get(update, bio, timeMs, name);
  },
});
const node = await open({
  id: Number(id),
  cluster: "users",
  data,
  members: Object.fromEntries(members.split(",").map((id) => [id, address(id)])),
  address: address(id),
  admin: adminPort({ address: address(id, 20) }),
  machine,
});
process.once("SIGTERM", () => node.stop());

createServer(async (request, response) => {
  const reply = (status: number, body: unknown) =>
    void response.writeHead(status).end(JSON.stringify(body));
  try {
    if (request.method === "GET") {
      await node.read();
      return reply(200, machine.db.all("SELECT * FROM users ORDER BY id"));
    }
    const command = { ...await json(request) as Command, type: request.url!.slice(1) };
    reply(200, (await node.propose(command)).result);
  } catch (error) {
    const { code, message } = error as ApplyError;
    reply(error instanceof ApplyError ? 409 : 503, { code, message });
  }
}).listen(Number(port) + 10 + Number(id), "127.0.0.1");

const error = await node.stopped;
if (error !== undefined) console.error(`${error.code}: ${error.message}`);
process.exit(error === undefined ? 0 : 1);
