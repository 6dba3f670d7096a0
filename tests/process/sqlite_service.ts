/** One member of a service with a replicated SQLite table, for `sqlite_operations_test.ts`. */
import { createServer } from "node:http";
import process from "node:process";
import { json } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { openDatabase, SqlError } from "../../src/api/sqlite.ts";
import { adminPort } from "../../src/server/api/admin.ts";

const MIGRATIONS = [
  "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, bio TEXT)",
  "ALTER TABLE users ADD updatedMs INTEGER",
];
const UPDATE =
  "UPDATE users SET bio = ?, updatedMs = unixepoch() * 1000 WHERE name = ? RETURNING id";

const { id, data, members = "1,2,3", port } = parseArgs({ strict: false })
  .values as Record<string, string>;
const address = (id: string, offset = 0) => `127.0.0.1:${Number(port) + offset + Number(id)}`;

const opened = await openDatabase({
  id: Number(id),
  cluster: "users",
  data,
  members: Object.fromEntries(members.split(",").map((id) => [id, address(id)])),
  address: address(id),
  admin: adminPort({ address: address(id, 20) }),
});
const db = opened.with({ timeoutMs: 5_000 });
process.once("SIGTERM", () => db.close());

createServer(async (request, response) => {
  const reply = (status: number, body: unknown) =>
    void response.writeHead(status).end(JSON.stringify(body));
  try {
    await db.migrate(MIGRATIONS);
    if (request.method === "GET") {
      return reply(200, await db.all("SELECT * FROM users ORDER BY id"));
    }
    const { name, bio = "" } = await json(request) as { name: string; bio?: string };
    const insert = { sql: "INSERT INTO users (name) VALUES (?)", args: [name] };
    const update = { sql: UPDATE, args: [bio, name] };
    const results = await db.batch(request.url === "/add" ? [insert, update] : [update]);
    reply(200, results.at(-1)!.rows[0]);
  } catch (error) {
    const { code, message } = error as SqlError;
    reply(error instanceof SqlError ? 409 : 503, { code, message });
  }
}).listen(Number(port) + 10 + Number(id), "127.0.0.1");

const error = await db.node.stopped;
if (error !== undefined) console.error(`${error.code}: ${error.message}`);
process.exit(error === undefined ? 0 : 1);
