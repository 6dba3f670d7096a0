/** One member of a service with replicated SQLite tables. See `docs/guides/embedding.md`. */
import process from "node:process";
import { parseArgs } from "node:util";
import { open } from "@flaredb/raft";
import { adminPort } from "flaredb/admin";
import { SqliteMachine } from "@flaredb/raft/sqlite";
import { type Command, serve } from "./http.ts";
import { replicaOptions } from "./replica.ts";

const flags = parseArgs({ strict: false }).values as Record<string, string>;
const { id, cluster = "users", data = `${cluster}-${id}`, members = "1,2,3", port = 7000 } = flags;
const address = (id: string, offset = 0) => `127.0.0.1:${Number(port) + offset + Number(id)}`;

const machine = new SqliteMachine({
  path: `${data}/app.db`,
  schema: "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, bio TEXT)",
  migrations: ["ALTER TABLE users ADD updatedMs INTEGER"],
  apply(db, { type, name, bio }: Command, { schemaVersion, timeMs }) {
    if (type === "add") db.run("INSERT INTO users (name, bio) VALUES (?, ?)", name, bio);
    else db.run("UPDATE users SET bio = ? WHERE name = ?", bio, name);
    if (schemaVersion >= 1) db.run("UPDATE users SET updatedMs = ? WHERE name = ?", timeMs, name);
    return db.get<{ id: number }>("SELECT id FROM users WHERE name = ?", name) ?? null;
  },
});
const node = await open({
  id: Number(id),
  cluster,
  data,
  members: Object.fromEntries(members.split(",").map((id) => [id, address(id)])),
  address: address(id),
  admin: adminPort({ address: flags.admin ?? address(id, 20) }),
  machine,
  ...flags.name ? replicaOptions(flags) : {}, // the same command on every replica
});
serve(flags.http ?? address(id, 10), node, machine);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => node.stop());

const error = await node.stopped;
if (error !== undefined) console.error(`${error.code}: ${error.message}`);
process.exit(error === undefined ? 0 : 1);
