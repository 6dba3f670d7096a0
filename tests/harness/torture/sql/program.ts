/**
 * Starts and calls the processes of `member.ts`.
 *
 * @module
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { CallError } from "../admin.ts";
import { LOG_ENTRIES_MAX, type MemberProgram, TICK_MS } from "../cluster.ts";
import type { MemberSettings, Methods } from "./member.ts";

const SCRIPT = fileURLToPath(new URL("./member.ts", import.meta.url));

/**
 * Calls a method of a member, once.
 *
 * @throws CallError
 */
export async function call<Name extends keyof Methods>(
  { endpoint, timeoutMs }: { readonly endpoint: string; readonly timeoutMs: number },
  name: Name,
  ...args: Parameters<Methods[Name]>
): Promise<Awaited<ReturnType<Methods[Name]>>> {
  const { value, error } = await fetch(`http://${endpoint}/${name}`, {
    method: "POST",
    // A client may repeat a request that has failed on a reused connection.
    headers: { connection: "close" },
    body: JSON.stringify(args),
    signal: AbortSignal.timeout(timeoutMs),
  }).then((response) => response.json()).catch((error) => ({ error }));
  if (error !== undefined) throw new CallError(`${name} failed on ${endpoint}: ${error}`);
  return value;
}

let adminCalls = 0;

/** Members that embed a SQL database. */
export const SQL_PROGRAM: MemberProgram = {
  command({ id, slot, peer, data, joins, knownMembers }, cluster) {
    const members = Object.fromEntries(knownMembers.split(",").map((it) => it.split("=http://")));
    if (joins) delete members[id];
    const settings: MemberSettings = {
      ...{ id, cluster, data, members },
      address: peer,
      listen: slot.listen,
      port: Number(slot.client.split(":")[1]),
      hasJoined: joins,
      tickMs: TICK_MS,
      compaction: {
        entriesMax: LOG_ENTRIES_MAX,
        keepEntries: LOG_ENTRIES_MAX / 3,
        laggingEntriesMax: LOG_ENTRIES_MAX,
      },
    };
    const flags = "deno" in process.versions ? ["run", "--quiet", "-A"] : [];
    return [process.execPath, [...flags, SCRIPT, JSON.stringify(settings)]];
  },
  admin(endpoints, timeoutMs) {
    const next = () => ({ endpoint: endpoints[adminCalls++ % endpoints.length], timeoutMs });
    // A change goes to the member that has just listed the members, and so is up.
    let target = next();
    return {
      members: () => call(target = next(), "members"),
      add: (address, replaces) => call(target, "add", address, replaces ?? null),
      promote: (nodeId) => call(target, "promote", nodeId),
      remove: (nodeId) => call(target, "remove", nodeId),
      transfer: (nodeId) => call(target, "transfer", nodeId),
      close() {},
    };
  },
};
