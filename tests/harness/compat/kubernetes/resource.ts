/**
 * One kind of objects while the scenario runs: clients that write, list and watch it, and note what they
 * were told.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import type { EtcdClient } from "../../../../src/etcd/mod.ts";
import type { Answer, ApiServer, Json } from "./api_server.ts";
import { checkLists, checkWatch, History, type List, type Write } from "./history.ts";

const WRITERS = 3;
const WATCHERS = 3;

/** Objects that each writer changes. */
const OBJECTS = 60;

const PAUSE_MS = 20;
const LIST_PAUSE_MS = 250;
const PAGE = 25;
const UNKNOWN_DEADLINE_MS = 240_000;
const CATCH_UP_DEADLINE_MS = 120_000;

/** The API server ends a watch after this time, and the client goes on with another. */
const WATCH_SECONDS = 25;

/** The code that says that the history from there on is compacted. */
const GONE = 410;

/** What one client has seen of a watch so far. */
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

  /** `plural` names a kind whose deletion is answered with the object, which tells the revision. */
  constructor(server: ApiServer, store: EtcdClient, plural: string) {
    this.#server = server;
    this.#store = store;
    this.#plural = plural;
    this.#path = `/api/v1/namespaces/default/${plural}`;
  }

  /** Starts all clients. `fail` is called when one was answered what cannot be. */
  start(fail: (error: unknown) => void): void {
    const run = (client: Promise<void>): Promise<void> => client.catch(fail);
    for (let number = 1; number <= WATCHERS; number++) this.#watches.push(run(this.#watch()));
    for (let number = 1; number <= WRITERS; number++) {
      this.#work.push(run(this.#write(`writer-${number}`)));
    }
    this.#work.push(run(this.#list()));
  }

  /**
   * Ends the clients, deletes all objects, and compares what lists and watches told with what was
   * acknowledged.
   *
   * @returns what was compared.
   * @throws Error at the first difference.
   */
  async finish(): Promise<string> {
    this.#writing = false;
    await Promise.all(this.#work);
    await this.#deleteAll();
    await this.#create("last", "last");
    const last = this.#history.lastRevision;
    const end = performance.now() + CATCH_UP_DEADLINE_MS;
    const isBehind = (watcher: Watcher): boolean => (watcher.at(-1)?.reached ?? 0) < last;
    while (this.#watchers.some(isBehind)) {
      if (performance.now() > end) throw new Error("a watch does not get to the last event");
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

  /** The answer to a list at exactly that revision. */
  listAt(revision: number): Promise<Answer> {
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
      `which connected again ${this.#reconnects} times, ${relists} of them from a new list`;
  }

  /** Creates, changes and deletes objects that nobody else writes. */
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
        if (number % 10 === 0) await this.#updateInVain(old);
      }
      await setTimeout(PAUSE_MS);
    }
  }

  async #create(name: string, state: string): Promise<Json> {
    const body = { metadata: { name, annotations: { state } } };
    const created = await this.#certainly("POST", this.#path, body, 201, 409);
    return this.#note("ADDED", created ?? await this.#read(name, state));
  }

  async #update(old: Json, state: string): Promise<Json> {
    const { name } = old.metadata;
    const body = { ...old, metadata: { ...old.metadata, annotations: { state } } };
    const updated = await this.#certainly("PUT", `${this.#path}/${name}`, body, 200, 409);
    return this.#note("MODIFIED", updated ?? await this.#read(name, state));
  }

  /** Changes an object that was changed meanwhile, which must be refused. */
  async #updateInVain(old: Json): Promise<void> {
    const answer = await this.#server.call("PUT", `${this.#path}/${old.metadata.name}`, old);
    if (answer.code === 200) throw new Error(`${old.metadata.name} was overwritten`);
    if (answer.code === 409) this.#conflicts++;
  }

  async #delete(old: Json): Promise<void> {
    const { name, uid } = old.metadata;
    const body = { preconditions: { uid } };
    const before = this.#history.lastRevision;
    const deleted = await this.#certainly("DELETE", `${this.#path}/${name}`, body, 200, 404);
    if (deleted !== undefined) this.#note("DELETED", deleted);
    else await this.#findDeletion(old, before);
  }

  /** Adds a deletion of which nobody told the revision; at `there` the object still was. */
  async #findDeletion(object: Json, there: number): Promise<void> {
    const last = writeOf("DELETED", object);
    const key = `/registry/${this.#plural}/default/${last.name}`;
    const options = { countOnly: true, deadlineMs: UNKNOWN_DEADLINE_MS };
    let gone = Number((await this.#store.get(key, options)).header.revision);
    while (gone - there > 1) {
      const revision = Math.floor((there + gone) / 2);
      const { count } = await this.#store.get(key, { ...options, revision });
      if (Number(count) === 0) gone = revision;
      else there = revision;
    }
    this.#history.add({ ...last, revision: gone });
  }

  /** Deletes what is left, in one request. */
  async #deleteAll(): Promise<void> {
    const before = this.#history.lastRevision;
    const { items } = await this.#certainly("GET", this.#path, undefined, 200);
    while ((await this.#readList("")).states.size > 0) {
      await this.#server.call("DELETE", this.#path);
    }
    await Promise.all(items.map((one: Json) => this.#findDeletion(one, before)));
  }

  /**
   * Sends a request until its outcome is known: until it is answered with `done`.
   *
   * @returns the object; undefined when it was refused with `repeated`, as a write is that took effect
   * before though its answer was lost.
   */
  async #certainly(
    method: string,
    path: string,
    body: Json,
    done: number,
    repeated?: number,
  ): Promise<Json> {
    const end = performance.now() + UNKNOWN_DEADLINE_MS;
    for (;;) {
      const answer = await this.#server.call(method, path, body);
      if (answer.code === done) return answer.body;
      if (answer.code === repeated) return undefined;
      const isUnknown = answer.code === 0 || answer.code === 429 || answer.code >= 500;
      if (isUnknown && performance.now() < end) await setTimeout(5 * PAUSE_MS);
      else throw new Error(`${method} ${path}: ${answer.code} ${JSON.stringify(answer.body)}`);
    }
  }

  /** Reads an object whose write was not answered. @throws Error when it is in another state. */
  async #read(name: string, state: string): Promise<Json> {
    const found = await this.#certainly("GET", `${this.#path}/${name}`, undefined, 200);
    if (found.metadata.annotations.state === state) return found;
    throw new Error(`${name} is in state ${found.metadata.annotations.state}, not ${state}`);
  }

  #note(type: Write["type"], object: Json): Json {
    this.#history.add(writeOf(type, object));
    return object;
  }

  /** Lists again and again: whole, in pages, and from the memory of the API server. */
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
      const { metadata, items } = await this.#certainly("GET", path, undefined, 200);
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

  /** Watches as the clients of Kubernetes do: from a list on, and from a new one where that is refused. */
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
