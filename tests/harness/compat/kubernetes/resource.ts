/**
 * Workload for one Kubernetes resource kind: clients that write, list and watch its objects and
 * record the results.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import type { EtcdClient } from "../../../../src/server/etcd/mod.ts";
import type { ApiResponse, ApiServer, Json } from "./api_server.ts";
import { checkLists, checkWatch, History, type List, type Write } from "./history.ts";

const WRITERS = 3;
const WATCHERS = 3;

/** Number of objects per writer. */
const OBJECTS = 60;

const PAUSE_MS = 20;
const LIST_PAUSE_MS = 250;
const PAGE = 25;
const UNKNOWN_TIMEOUT_MS = 240_000;
const CATCH_UP_TIMEOUT_MS = 120_000;

/** Time after which the API server ends a watch and the client reconnects. */
const WATCH_SECONDS = 25;

/** HTTP status for a resource version that has been compacted. */
const GONE = 410;

/** The lists and events that one watcher has received. */
type Watcher = { list: List; events: Write[]; reached: number }[];

/** The objects of one kind in the namespace `default`. */
export class Resource {
  readonly #server: ApiServer;
  readonly #store: EtcdClient;
  readonly #plural: string;
  readonly #path: string;
  readonly #history = new History();
  readonly #lists: List[] = [];
  readonly #watchers: Watcher[] = [];
  readonly #watching = new AbortController();
  #writing = true;
  #conflicts = 0;
  #pages = 0;
  #reconnects = -WATCHERS;
  #work: Promise<void>[] = [];
  #watches: Promise<void>[] = [];

  /** `plural` must name a kind whose DELETE response contains the object and its revision. */
  constructor(server: ApiServer, store: EtcdClient, plural: string) {
    this.#server = server;
    this.#store = store;
    this.#plural = plural;
    this.#path = `/api/v1/namespaces/default/${plural}`;
  }

  /** Starts all clients. Calls `fail` if any client receives an invalid response. */
  start(fail: (error: unknown) => void): void {
    const run = (client: Promise<void>): Promise<void> => client.catch(fail);
    for (let number = 1; number <= WATCHERS; number++) this.#watches.push(run(this.#watch()));
    for (let number = 1; number <= WRITERS; number++) {
      this.#work.push(run(this.#write(`writer-${number}`)));
    }
    this.#work.push(run(this.#list()));
  }

  /**
   * Stops the clients, deletes all objects, checks lists and watches against the acknowledged
   * writes, and returns a summary. Throws at the first mismatch.
   */
  async finish(): Promise<string> {
    this.#writing = false;
    await Promise.all(this.#work);
    await this.#deleteAll();
    await this.#create("last", "last");
    const last = this.#history.lastRevision;
    const end = performance.now() + CATCH_UP_TIMEOUT_MS;
    const isBehind = (watcher: Watcher): boolean => (watcher.at(-1)?.reached ?? 0) < last;
    while (this.#watchers.some(isBehind)) {
      if (performance.now() > end) throw new Error("a watch did not receive the last event");
      await setTimeout(PAUSE_MS);
    }
    this.#watching.abort();
    await Promise.all(this.#watches);
    return this.#check();
  }

  /** The newest revision. */
  async revision(): Promise<number> {
    return (await this.#readList("")).revision;
  }

  /** Requests a list at exactly the given revision. */
  listAt(revision: number): Promise<ApiResponse> {
    const query = `?resourceVersion=${revision}&resourceVersionMatch=Exact&limit=1`;
    return this.#server.call("GET", this.#path + query);
  }

  #check(): string {
    const segments = this.#watchers.flat();
    const writes = this.#history.ordered();
    const lists = [...this.#lists, ...segments.map(({ list }) => list)];
    checkLists(writes, lists);
    for (const watcher of this.#watchers) checkWatch(writes, watcher);
    const events = segments.reduce((sum, one) => sum + one.events.length, 0);
    const relists = segments.length - WATCHERS;
    return `${this.#plural}: ${writes.length} writes and ${this.#conflicts} conflicts; ` +
      `${lists.length} lists on ${this.#pages} pages; ${events} events to ${WATCHERS} watchers, ` +
      `with ${this.#reconnects} reconnects and ${relists} relists`;
  }

  /** Creates, updates and deletes objects that belong to one writer. */
  async #write(writer: string): Promise<void> {
    const objects = new Map<string, Json>();
    for (let number = 1; this.#writing; number++) {
      const name = `${writer}-${number % OBJECTS}`;
      const state = `${writer}/${number}`;
      const old = objects.get(name);
      if (old === undefined) {
        objects.set(name, await this.#create(name, state));
      } else if (Math.random() < 0.2) {
        await this.#delete(old);
        objects.delete(name);
      } else {
        const changed = await this.#update(old, state);
        objects.set(name, changed);
        if (number % 10 === 0) await this.#updateStale(old);
      }
      await setTimeout(PAUSE_MS);
    }
  }

  async #create(name: string, state: string): Promise<Json> {
    const body = { metadata: { name, annotations: { state } } };
    const created = await this.#callUntilKnown("POST", this.#path, body, 201, 409);
    return this.#record("ADDED", created ?? await this.#read(name, state));
  }

  async #update(old: Json, state: string): Promise<Json> {
    const { name } = old.metadata;
    const body = { ...old, metadata: { ...old.metadata, annotations: { state } } };
    const updated = await this.#callUntilKnown("PUT", `${this.#path}/${name}`, body, 200, 409);
    return this.#record("MODIFIED", updated ?? await this.#read(name, state));
  }

  /** Sends an update with a stale resource version, which must be rejected. */
  async #updateStale(old: Json): Promise<void> {
    const response = await this.#server.call("PUT", `${this.#path}/${old.metadata.name}`, old);
    if (response.code === 200) throw new Error(`${old.metadata.name} was overwritten`);
    if (response.code === 409) this.#conflicts++;
  }

  async #delete(old: Json): Promise<void> {
    const { name, uid } = old.metadata;
    const body = { preconditions: { uid } };
    const before = this.#history.lastRevision;
    const deleted = await this.#callUntilKnown("DELETE", `${this.#path}/${name}`, body, 200, 404);
    if (deleted !== undefined) this.#record("DELETED", deleted);
    else await this.#findDeletion(old, before);
  }

  /** Records a deletion whose revision is unknown, found by binary search after `presentAt`. */
  async #findDeletion(object: Json, presentAt: number): Promise<void> {
    const last = writeOf("DELETED", object);
    const key = `/registry/${this.#plural}/default/${last.name}`;
    const options = { countOnly: true, timeoutMs: UNKNOWN_TIMEOUT_MS };
    let absentAt = Number((await this.#store.get(key, options)).header.revision);
    while (absentAt - presentAt > 1) {
      const revision = Math.floor((presentAt + absentAt) / 2);
      const { count } = await this.#store.get(key, { ...options, revision });
      if (Number(count) === 0) absentAt = revision;
      else presentAt = revision;
    }
    this.#history.add({ ...last, revision: absentAt });
  }

  /** Deletes all remaining objects with a collection DELETE. */
  async #deleteAll(): Promise<void> {
    const before = this.#history.lastRevision;
    const { items } = await this.#callUntilKnown("GET", this.#path, undefined, 200);
    while ((await this.#readList("")).states.size > 0) {
      await this.#server.call("DELETE", this.#path);
    }
    await Promise.all(items.map((one: Json) => this.#findDeletion(one, before)));
  }

  /**
   * Retries a request until it returns the status `done`, and resolves with the body. Resolves with
   * undefined on the status `repeated`, which means that an earlier attempt was applied.
   */
  async #callUntilKnown(
    method: string,
    path: string,
    body: Json,
    done: number,
    repeated?: number,
  ): Promise<Json> {
    const end = performance.now() + UNKNOWN_TIMEOUT_MS;
    for (;;) {
      const response = await this.#server.call(method, path, body);
      if (response.code === done) return response.body;
      if (response.code === repeated) return undefined;
      const isUnknown = response.code === 0 || response.code === 429 || response.code >= 500;
      if (isUnknown && performance.now() < end) await setTimeout(5 * PAUSE_MS);
      else throw new Error(`${method} ${path}: ${response.code} ${JSON.stringify(response.body)}`);
    }
  }

  /** Reads an object after a write's response was lost. Throws if the write was not applied. */
  async #read(name: string, state: string): Promise<Json> {
    const found = await this.#callUntilKnown("GET", `${this.#path}/${name}`, undefined, 200);
    if (found.metadata.annotations.state === state) return found;
    throw new Error(`${name} is in state ${found.metadata.annotations.state}, not ${state}`);
  }

  #record(type: Write["type"], object: Json): Json {
    this.#history.add(writeOf(type, object));
    return object;
  }

  /** Lists repeatedly, alternating between full, paginated and cached lists. */
  async #list(): Promise<void> {
    const queries = ["", `limit=${PAGE}`, "resourceVersion=0"];
    for (let number = 0; this.#writing; number++) {
      this.#lists.push(await this.#readList(queries[number % queries.length]));
      await setTimeout(LIST_PAUSE_MS);
    }
  }

  async #readList(query: string): Promise<List> {
    const notBefore = query === "resourceVersion=0" ? 0 : this.#history.lastRevision;
    const states = new Map<string, string>();
    for (let next = "";;) {
      const path = `${this.#path}?${query}${next && `&continue=${encodeURIComponent(next)}`}`;
      const { metadata, items } = await this.#callUntilKnown("GET", path, undefined, 200);
      for (const object of items) {
        const { name, state } = writeOf("ADDED", object);
        if (states.has(name)) throw new Error(`a list has ${name} on two pages`);
        states.set(name, state);
      }
      this.#pages++;
      next = metadata.continue ?? "";
      if (next === "") return { revision: Number(metadata.resourceVersion), states, notBefore };
    }
  }

  /** Lists and then watches, like a Kubernetes informer. Lists again after 410 Gone. */
  async #watch(): Promise<void> {
    const signal = this.#watching.signal;
    const watcher: Watcher = [];
    this.#watchers.push(watcher);
    for (let isRejected = true; !signal.aborted;) {
      if (isRejected) {
        const list = await this.#readList("");
        watcher.push({ list, events: [], reached: list.revision });
        isRejected = false;
      }
      const segment = watcher.at(-1)!;
      const query = `?watch=1&allowWatchBookmarks=true&timeoutSeconds=${WATCH_SECONDS}` +
        `&resourceVersion=${segment.reached}`;
      this.#reconnects++;
      for await (const { type, object } of this.#server.watch(this.#path + query, signal)) {
        if (type === "ERROR") {
          isRejected = object.code === GONE;
          break;
        }
        if (type !== "BOOKMARK") segment.events.push(writeOf(type, object));
        segment.reached = Number(object.metadata.resourceVersion);
      }
      if (!signal.aborted) await setTimeout(5 * PAUSE_MS);
    }
  }
}

function writeOf(type: Write["type"], { metadata }: Json): Write {
  const { name, annotations, resourceVersion } = metadata;
  return { type, name, state: annotations.state, revision: Number(resourceVersion) };
}
