/** One replica of a job queue. `docs/library/embedding.md` builds and runs it step by step. */
import process from "node:process";
import { parseArgs } from "node:util";
import { CertificateFiles } from "@flaredb/raft";
import { drizzle, migrate } from "@flaredb/raft/drizzle";
import { openDatabase } from "@flaredb/raft/sqlite";
import { adminPort } from "flaredb/admin";
import { createApi } from "./http.ts";
import { startTasks } from "./tasks.ts";

const LOCAL_PEERS = "jobs-0=127.0.0.1:7000,jobs-1=127.0.0.1:7001,jobs-2=127.0.0.1:7002";

const { values: flags } = parseArgs({
  options: {
    name: { type: "string", default: "jobs-0" },
    data: { type: "string" },
    peers: { type: "string", default: LOCAL_PEERS }, // the initial members
    address: { type: "string" }, // of a replica that is not in --peers
    listen: { type: "string" },
    certs: { type: "string" },
    insecure: { type: "boolean", default: false },
    http: { type: "string", default: "127.0.0.1:8000" },
    admin: { type: "string" },
    webhook: { type: "string" },
  },
});
const { name, data = name, certs } = flags;
const certificates = certs === undefined ? undefined : new CertificateFiles({
  ca: `${certs}/ca.pem`,
  certificate: `${certs}/node.pem`,
  privateKey: `${certs}/node.key`,
});

// A container's first process ignores signals without a handler, and opening may wait for long.
let stop: () => void = () => process.exit(0);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stop());

const db = await openDatabase({
  id: name,
  cluster: "jobs",
  data,
  members: Object.fromEntries(flags.peers.split(",").map((peer) => peer.split("="))),
  autoJoin: true,
  address: flags.address,
  listen: flags.listen,
  tls: certificates && { certificates },
  insecure: flags.insecure,
  admin: flags.admin === undefined ? undefined : adminPort({ address: flags.admin }),
  logger: { ...console, debug() {} },
});
stop = () => db.close(); // hands over leadership first

const orm = drizzle(db);
const migrated = migrate(orm, { migrationsFolder: new URL("./drizzle", import.meta.url) });
const { hostname, port } = new URL(`http://${flags.http}`);
createApi(orm, migrated).listen(Number(port), hostname);
await migrated.then(() => startTasks(orm, flags.webhook)).catch((error) => {
  if (error.code !== "STOPPED") throw error;
});

const error = await db.node.stopped;
if (error !== undefined) console.error(`${error.code}: ${error.message}`);
process.exit(error === undefined ? 0 : 1);
