/** One replica of a job queue. `docs/library/embedding.md` builds and runs it step by step. */
import process from "node:process";
import { parseArgs } from "node:util";
import { CertificateFiles, open } from "@flaredb/raft";
import { adminPort } from "flaredb/admin";
import { createApi } from "./http.ts";
import { createQueue } from "./queue.ts";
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

// A container's first process ignores signals without a handler, and `open` may wait for long.
let stop: () => void = () => process.exit(0);
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stop());

const queue = createQueue({ data });
const node = await open({
  id: name,
  cluster: "jobs",
  data,
  members: Object.fromEntries(flags.peers.split(",").map((peer) => peer.split("="))),
  autoJoin: true,
  machine: queue,
  address: flags.address,
  listen: flags.listen,
  tls: certificates && { certificates },
  insecure: flags.insecure,
  admin: flags.admin === undefined ? undefined : adminPort({ address: flags.admin }),
  logger: { ...console, debug() {} },
});
stop = () => node.stop(); // hands over leadership first

queue.migrate(node, { timeoutMs: Infinity }).catch((error) => console.error(error.message));
startTasks(node, queue, flags.webhook);
const { hostname, port } = new URL(`http://${flags.http}`);
createApi(node, queue).listen(Number(port), hostname);

const error = await node.stopped;
if (error !== undefined) console.error(`${error.code}: ${error.message}`);
process.exit(error === undefined ? 0 : 1);
