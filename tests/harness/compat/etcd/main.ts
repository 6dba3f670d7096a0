/**
 * Differential test: sends the same random requests to etcd and to FlareDB, and prints the
 * responses that differ. `docs/server/etcd-compatibility.md` lists the intended differences.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { integer, task } from "../../../../scripts/options.ts";
import { type Plain, ReferenceClient, type Stream } from "../../../server/etcd/reference_client.ts";
import { withServer } from "../../../server/etcd/support.ts";
import { randomRequest } from "./requests.ts";
import { Users, WITNESS } from "./users.ts";

/** Fields excluded from the comparison because they depend on the member or on timing. */
const IGNORED_FIELDS = new Set(["clusterId", "memberId", "raftTerm", "TTL"]);

/** Serializes a response without the fields that may differ between servers. */
function comparable(response: Plain): string {
  return JSON.stringify(response, (name, value) => IGNORED_FIELDS.has(name) ? undefined : value);
}

async function responseTo(
  client: ReferenceClient,
  method: string,
  request: Plain,
): Promise<string> {
  try {
    if (method === "KV/RangeStream") return comparable(await client.collect(method, request));
    return comparable(await client.call(method, request));
  } catch (rejection) {
    return comparable(rejection);
  }
}

/** Collects the events of a watch, ignoring how they are grouped into responses. */
async function eventsOf(stream: Stream, isLast: (event: Plain) => boolean): Promise<string[]> {
  const events: string[] = [];
  for (;;) {
    for (const event of (await stream.next()).events ?? []) {
      if (isLast(event)) return events;
      // etcd omits `prevKv` from a delayed event if the previous pair has been compacted.
      delete event.prevKv;
      events.push(comparable(event));
    }
  }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await new Promise((resolve) => server.once("listening", resolve));
  const { port } = server.address() as { port: number };
  await new Promise((resolve) => server.close(resolve));
  return port;
}

/** Runs `action` with the address of a new etcd. */
async function withEtcd<T>(path: string, action: (address: string) => Promise<T>): Promise<T> {
  const data = mkdtempSync(join(tmpdir(), "flaredb-compare-"));
  const [client, peer] = [await freePort(), await freePort()].map((port) =>
    `http://127.0.0.1:${port}`
  );
  const etcd = spawn(path, [
    ...["--data-dir", data, "--log-level", "panic"],
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ...["--initial-cluster", `default=${peer}`],
  ], { stdio: ["ignore", "inherit", "inherit"] });
  const ended = new Promise((resolve) => etcd.once("close", resolve));
  try {
    return await action(client.replace("http://", ""));
  } finally {
    etcd.kill("SIGKILL");
    await ended;
    rmSync(data, { recursive: true, force: true });
  }
}

async function untilReady(client: ReferenceClient): Promise<void> {
  for (let attempt = 0;; attempt++) {
    try {
      return void await client.call("KV/Range", { key: "a" });
    } catch (error) {
      if (attempt === 100) throw error;
      await setTimeout(100);
    }
  }
}

/** etcd validates a request before it authenticates the caller. FlareDB authenticates first. */
const INVALID_REQUEST = /duplicate key given|RangeStream does not support|is (not )?provided/;
const UNAUTHENTICATED = /user name is empty|invalid auth token/;

/** Compares the responses to `count` requests and returns the number of differences. */
async function compare(
  addresses: string[],
  seed: number,
  count: number,
  withUsers: boolean,
): Promise<number> {
  const clients = addresses.map((address) => new ReferenceClient(address));
  for (const client of clients) await untilReady(client);
  const users = withUsers ? await Users.create(addresses, clients, seed) : undefined;
  const streams = (users?.clientsOf(WITNESS) ?? clients).map((client) => {
    const stream = client.stream("Watch/Watch");
    stream.send({ createRequest: { key: "\0", rangeEnd: "\0", prevKv: true } });
    return stream;
  });
  for (const stream of streams) await stream.next();
  const next = randomRequest(seed);
  let [different, revision] = [0, 1];
  for (let number = 1; number <= count; number++) {
    const { user, method, request } = users?.next(() => next(revision)) ??
      { user: "", ...next(revision) };
    const callers = users?.clientsOf(user) ?? clients;
    const responses = await Promise.all(
      callers.map((client) => responseTo(client, method, request)),
    );
    await users?.refreshLogin(user, responses);
    revision = Number(/"revision":"(\d+)"/.exec(responses[0]!)?.[1] ?? revision);
    if (responses[0] === responses[1]) continue;
    if (INVALID_REQUEST.test(responses[0]!) && UNAUTHENTICATED.test(responses[1]!)) continue;
    different++;
    console.log(`${number}: ${user} ${method} ${JSON.stringify(request)}`);
    console.log(`  etcd    ${responses[0]}\n  flaredb ${responses[1]}`);
  }
  for (const client of users?.clientsOf(WITNESS) ?? clients) {
    await client.call("KV/Put", { key: "~last" });
  }
  const events = await Promise.all(
    streams.map((stream) => eventsOf(stream, ({ kv }) => kv.key === "~last")),
  );
  for (let at = 0; at < Math.max(...events.map(({ length }) => length)); at++) {
    if (events[0]![at] === events[1]![at]) continue;
    different++;
    console.log(`event ${at + 1}:\n  etcd    ${events[0]![at]}\n  flaredb ${events[1]![at]}`);
    break;
  }
  for (const client of clients) client.close();
  users?.close();
  console.log(
    `seed ${seed}: ${different} of ${count} responses and ${events[0]!.length} events differ`,
  );
  return different;
}

const { etcd, seed, requests, users } = task("compat etcd")
  .option("--etcd <path>", "etcd executable", "etcd")
  .option("--seed <n>", "seed for the requests", integer(0), 1)
  .option("--requests <n>", "number of requests", integer(1), 5000)
  .option("--users", "send requests as users with different permissions", false)
  .parse().opts();
const different = await withEtcd(
  etcd,
  (theirs) => withServer(({ address }) => compare([theirs, address], seed, requests, users)),
);
process.exit(different === 0 ? 0 : 1);
