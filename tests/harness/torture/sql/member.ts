/**
 * A process that embeds a SQL database, and runs the calls that it receives over HTTP. Its argument
 * is a `MemberSettings` as JSON.
 *
 * @module
 */

import { createServer } from "node:http";
import process from "node:process";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { openDatabase, type OpenDatabaseOptions } from "../../../../src/embed/database/mod.ts";
import { RaftError } from "../../../../src/raft/mod.ts";
import { CONTENTS_SQL } from "../../sql/history.ts";
import { SCHEMA } from "../../sql/model.ts";
import { type Operation, perform } from "../../sql/workload.ts";

/** The database's options, and the port for calls. */
export interface MemberSettings extends OpenDatabaseOptions {
  readonly port: number;
  readonly hasJoined: boolean;
}

/** The calls that a member serves. */
export type Methods = typeof METHODS;

const EXIT_REMOVED = 4;

const log = (level: string) => (text: string) =>
  console.error(`${new Date().toISOString()} ${level} ${text}`);
const logger = { debug() {}, info: log("info"), warn: log("warn"), error: log("error") };

// A member must not outlive a test that was killed.
process.stdin.on("end", () => process.exit(1)).resume();

const { port, hasJoined, ...options }: MemberSettings = JSON.parse(process.argv[2]);
const observer = { removed: () => process.exit(EXIT_REMOVED) };
const db = await openDatabase({ ...options, logger, observer });
const { node } = db;
process.on("SIGTERM", () => void db.close());
void node.stopped.then((error) => {
  if (error?.code === "REMOVED") observer.removed();
  if (error !== undefined) logger.error(inspect(error));
  process.exit(error === undefined ? 0 : 1);
});

const caller = { sleep, mixed: logger.error, hasJoined };

const METHODS = {
  migrate: () => db.migrate([SCHEMA]),
  perform: (operation: Operation, timeoutMs: number) =>
    perform(db.with({ timeoutMs }), operation, caller).catch((cause) => {
      throw new Error(`operation ${operation.id} failed unexpectedly: ${cause}`, { cause });
    }),
  contents: async () => (await db.batch(CONTENTS_SQL)).map(({ values }) => values),
  async members() {
    await node.read();
    return node.members().map(({ nodeId, address, voter }) => ({
      nodeId,
      address,
      isLearner: !voter,
    }));
  },
  async add(address: string, replaces: number | null) {
    const peerId = node.nextPeerId();
    await node.addLearner({ peerId, address, ...replaces !== null && { replaces } });
    return peerId;
  },
  promote: (nodeId: number) => node.promote(nodeId),
  remove: (nodeId: number) => node.remove(nodeId),
  transfer: (nodeId: number) => node.transferLeader(nodeId),
};

createServer(async (request, response) => {
  const args = await json(request).catch(() => undefined);
  // The caller has given up, as while this process was paused.
  if (!Array.isArray(args)) return void response.destroy();
  try {
    const method = METHODS[request.url!.slice(1) as keyof Methods];
    response.end(JSON.stringify({ value: await Reflect.apply(method, undefined, args) }));
  } catch (error) {
    if (!(error instanceof RaftError)) logger.error(inspect(error));
    response.end(JSON.stringify({ error: String(error) }));
  }
}).listen(port, "127.0.0.1", () => logger.info(`serving clients on port ${port}`));
