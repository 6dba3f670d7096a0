/**
 * One node of the regions benchmark. It loads the sources of any checkout, and answers one JSON
 * request per line of its standard input.
 *
 * @module
 */

import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

/** The command-line argument, as JSON. */
export interface MemberOptions {
  readonly checkout: string;
  readonly nodeId: number;
  readonly ports: readonly number[];
  readonly regions: number;
  readonly data: string;
}

/** The requests that a member answers. */
export type Operations = typeof operations;

const { checkout, nodeId, ports, regions, data }: MemberOptions = JSON.parse(process.argv[2]);
const load = (module: string) =>
  import(pathToFileURL(join(checkout, "src", module, "mod.ts")).href);
const { Node }: typeof import("../../../src/node/mod.ts") = await load("node");
const { SqliteNodeStorage } = await load("storage/sqlite");
const { GrpcTransport } = await load("transport/grpc");

const identity = { cluster: "bench", id: nodeId };
const members = ports.map((port, at) => ({ peerId: at + 1, address: `127.0.0.1:${port}` }));
const regionIds = Array.from({ length: regions }, (_, at) => at + 1);
const node = await Node.open({
  ...identity,
  storage: await SqliteNodeStorage.open({ ...identity, data }),
  transport: new GrpcTransport({
    ...identity,
    listen: members[nodeId - 1].address,
    insecure: true,
  }),
  regions: regionIds.map((regionId) => ({
    regionId,
    members,
    machine: { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} },
  })),
});
const command = new Uint8Array(256);

const operations = {
  /** Returns the number of regions with a known leader, and the node that leads `regionId`. */
  leaders(regionId: number) {
    const known = regionIds.filter((id) => node.status(id).leaderNodeId !== 0).length;
    return { known, leader: node.status(regionId).leaderNodeId };
  },
  usage() {
    const { user, system } = process.cpuUsage();
    const { messagesSent } = node.status().nodeCounters;
    return {
      cpuMs: (user + system) / 1000,
      rss: process.memoryUsage.rss(),
      peakRss: process.resourceUsage().maxRSS * 1024,
      messagesSent,
    };
  },
  /** Proposes to region 1, one command at a time, and returns the commands per second. */
  async commands(durationMs: number) {
    const start = performance.now();
    let done = 0;
    while (performance.now() - start < durationMs) {
      await node.propose(command).then(() => done++, () => {});
    }
    return done * 1000 / (performance.now() - start);
  },
  async propose(regionId: number) {
    await node.propose(command, { regionId, timeoutMs: 60_000 });
    return true;
  },
};

console.log("true");
for await (const line of createInterface({ input: process.stdin })) {
  const [name, argument]: [keyof Operations, number] = JSON.parse(line);
  console.log(JSON.stringify(await operations[name](argument)));
}
process.exit();
