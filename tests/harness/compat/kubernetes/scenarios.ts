/**
 * Finite Kubernetes workloads: contended updates, event expiry, custom resources through kubectl,
 * and compaction by the API server.
 *
 * @module
 */

import { execFile } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { type ApiServer, COMPACTION_INTERVAL_MS, EVENT_TTL_MS, type Json } from "./api_server.ts";
import type { Members } from "./members.ts";
import type { Resource } from "./resource.ts";
import { until } from "../../wait.ts";

const NAMESPACE = "/api/v1/namespaces/default";
const CLIENTS = 5;
const INCREMENTS = 30;
const EVENTS = 100;
const WIDGETS = 100;
const POLL_MS = 100;

/** Maximum delay of an event's expiry. Each leader change restarts all lease TTLs. */
const EXPIRY_TIMEOUT_MS = 180_000;
const KUBECTL_TIMEOUT_MS = 300_000;

/** Runs kubectl with some standard input, and returns its output. */
export type Kubectl = (args: readonly string[], input?: Json) => Promise<string>;

/** Creates a kubectl runner with fixed server flags. It rejects with standard error on failure. */
export function kubectlAt(path: string, options: readonly string[], home: string): Kubectl {
  return (args, input) =>
    new Promise((resolve, reject) => {
      const child = execFile(path, [...options, ...args], {
        env: { HOME: home },
        timeout: KUBECTL_TIMEOUT_MS,
        maxBuffer: 2 ** 26,
      }, (error, stdout, stderr) => {
        if (error === null) resolve(stdout);
        else reject(new Error(`kubectl ${args.join(" ")}: ${stderr || error.message}`));
      });
      child.stdin?.end(input === undefined ? "" : JSON.stringify(input));
    });
}

/** Increments one counter from many clients by read-modify-write, and checks the total. */
export async function incrementConcurrently(server: ApiServer): Promise<string> {
  const path = `${NAMESPACE}/configmaps/counter`;
  const body = { metadata: { name: "counter" }, data: { count: "0" } };
  await create(server, `${NAMESPACE}/configmaps`, body);
  let [counted, conflicts] = [0, 0];
  const client = async (name: string): Promise<void> => {
    for (let number = 1; number <= INCREMENTS;) {
      const { code, body } = await server.call("GET", path);
      if (code !== 200) {
        await setTimeout(POLL_MS);
      } else if (body.data[name] === `${number}`) {
        counted = Math.max(counted, Number(body.data.count));
        number++;
      } else {
        const count = `${Number(body.data.count) + 1}`;
        body.data = { ...body.data, count, [name]: `${number}` };
        if ((await server.call("PUT", path, body)).code === 409) conflicts++;
      }
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_, index) => client(`client-${index}`)));
  equal("the counter", counted, CLIENTS * INCREMENTS);
  return `${CLIENTS} clients incremented a counter to ${counted} with ${conflicts} conflicts`;
}

/** Checks that Kubernetes events, which use leases, all expire and never expire early. */
export async function expireEvents(server: ApiServer): Promise<string> {
  const path = `${NAMESPACE}/events`;
  const created = new Map<string, number>();
  for (let number = 1; number <= EVENTS; number++) {
    const name = `event-${number}`;
    const event = {
      metadata: { name },
      involvedObject: { namespace: "default" },
      reason: "Scenario",
    };
    created.set(name, performance.now());
    await create(server, path, event);
  }
  const end = performance.now() + EVENT_TTL_MS + EXPIRY_TIMEOUT_MS;
  while (created.size > 0) {
    const requestedAt = performance.now();
    const { code, body } = await server.call("GET", path);
    if (code !== 200) continue;
    const left = new Set(body.items.map(({ metadata }: Json) => metadata.name));
    for (const [name, start] of created) {
      if (left.has(name)) continue;
      const lived = performance.now() - start;
      if (lived < EVENT_TTL_MS) {
        throw new Error(`${name} expired after only ${lived.toFixed(0)} ms`);
      }
      created.delete(name);
    }
    if (requestedAt > end) throw new Error(`${created.size} events did not expire`);
    await setTimeout(POLL_MS);
  }
  return `${EVENTS} events expired after their TTL of ${EVENT_TTL_MS / 1000} s`;
}

/** Defines a custom resource, then creates, patches, lists and deletes its objects. */
export async function useCustomResources(kubectl: Kubectl, members: Members): Promise<string> {
  const group = "scenario.example";
  const schema = {
    openAPIV3Schema: {
      type: "object",
      properties: { spec: { type: "object", properties: { size: { type: "integer" } } } },
    },
  };
  const definition = `widgets.${group}`;
  await kubectl(["create", "-f", "-"], {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: definition },
    spec: {
      group,
      scope: "Namespaced",
      names: { plural: "widgets", singular: "widget", kind: "Widget" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  await kubectl(["wait", "--for=condition=Established", "--timeout=120s", `crd/${definition}`]);
  const widgets = Array.from({ length: WIDGETS }, (_, index) => ({
    apiVersion: `${group}/v1`,
    kind: "Widget",
    metadata: { name: `widget-${index}` },
    spec: { size: index },
  }));
  const list = (items: Json[]) => ({ apiVersion: "v1", kind: "List", items });
  await kubectl(["create", "-f", "-"], list(widgets));
  await kubectl(["patch", "widget", "widget-0", "--type=merge", "-p", '{"spec":{"size":1000}}']);
  const found = JSON.parse(await kubectl(["get", "widgets", "-o", "json", "--chunk-size=30"]));
  const sizes = found.items.map(({ spec }: Json) => spec.size);
  equal("the number of widgets", new Set(sizes).size, WIDGETS);
  equal("the widget that was patched", Math.max(...sizes), 1000);
  await kubectl(["delete", "widgets", "--all"]);
  await kubectl(["delete", "crd", definition]);
  const stored = await members.client.get(`/registry/${group}/`, { prefix: true, countOnly: true });
  equal("the number of remaining widgets", Number(stored.count), 0);
  return `kubectl defined a kind, and created, patched, listed and deleted ${WIDGETS} objects of it`;
}

/** Waits until `revision` has been compacted. */
export async function awaitCompaction(resource: Resource, revision: number): Promise<string> {
  await until(
    `compaction of revision ${revision}`,
    async () => (await resource.listAt(revision)).code === 410,
    5 * COMPACTION_INTERVAL_MS,
    POLL_MS,
  );
  return `the API server has compacted revision ${revision}`;
}

/** Checks that all members have the same KV hash and have logged no errors. */
export async function compareMembers(members: Members): Promise<string> {
  members.checkLogs();
  const { client, endpoints } = members;
  const { header } = await client.get("/");
  const hashes = await Promise.all(
    endpoints.map((endpoint) => client.hashKv(Number(header.revision), { endpoint })),
  );
  equal("the number of different hashes", new Set(hashes.map(({ hash }) => hash)).size, 1);
  return `all members have the same KV hash at revision ${header.revision}`;
}

/** Creates an object, retrying until it exists. */
async function create(server: ApiServer, path: string, object: Json): Promise<void> {
  await until(
    `creation of ${path}`,
    async () => [201, 409].includes((await server.call("POST", path, object)).code),
    240_000,
    POLL_MS,
  );
}

function equal(what: string, found: number, expected: number): void {
  if (found !== expected) throw new Error(`${what}: ${found}, not ${expected}`);
}
