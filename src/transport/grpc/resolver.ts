/**
 * Name resolution for peer connections. A lookup cannot be cancelled, and holds a thread that the
 * application shares, so each name has at most one in flight. The last good answer stands in for a
 * lookup that fails or is slow, as in RFC 8767.
 *
 * @module
 */

import { type ChannelOptions, experimental, status } from "@grpc/grpc-js";
import { promises as dns } from "node:dns";
import { clearTimeout, setTimeout } from "node:timers";
import { errorMessage } from "../../base/error_message.ts";

/** Age of a lookup at which its callers proceed with the last good answer, in milliseconds. */
const SLOW_MS = 50;

/** Duration from which a failed lookup counts as timed out, in milliseconds. */
const TIMED_OUT_MS = 1_000;

/** Maximum number of names in a cache. The least recently used is forgotten first. */
const NAMES_MAX = 4096;

/** A lookup in flight. */
interface Lookup {
  readonly answer: Promise<readonly string[]>;
  /** Resolves with a prompt answer, or with undefined once the lookup has failed or is slow. */
  readonly prompt: Promise<readonly string[] | undefined>;
  /** Starts the lookup if it is still queued. */
  readonly start: () => void;
}

/** Lookup state of one name. */
interface Entry {
  lastGood?: readonly string[];
  /** How the latest lookup failed, if it did. */
  failure?: "error" | "timeout";
  lookup?: Lookup;
}

/** Shares lookups between callers, and keeps the last good answer for each name. */
export class LookupCache {
  readonly #lookUp: (name: string) => Promise<readonly string[]>;
  readonly #nowMs: () => number;
  readonly #entries = new Map<string, Entry>();
  /**
   * Tail of the queue of names that timed out. They take turns, because Node runs only two lookups
   * at a time, so two dead names would block all others.
   */
  #retries: Promise<unknown> = Promise.resolve();

  /** @param lookUp Rejects if there is no record. */
  constructor(
    lookUp: (name: string) => Promise<readonly string[]>,
    nowMs = () => performance.now(),
  ) {
    this.#lookUp = lookUp;
    this.#nowMs = nowMs;
  }

  /**
   * Yields the answer of a lookup. If that fails or is slow, first yields the last good answer.
   *
   * @param survivesFailure Whether the last good answer is still used after a lookup has failed.
   * @throws the lookup's error if there is no answer to yield.
   */
  async *answers(name: string, survivesFailure = true): AsyncGenerator<readonly string[]> {
    const entry = this.#entryOf(name);
    const { answer, prompt } = entry.lookup ??= this.#begin(name, entry);
    const isPrompt = await prompt !== undefined;
    const isUsable = survivesFailure || entry.failure === undefined;
    if (isPrompt || !isUsable || entry.lastGood === undefined) return yield await answer;
    yield entry.lastGood;
    const late = await answer.catch(() => undefined);
    if (late !== undefined) yield late;
  }

  /** Lets a name skip the queue of those that timed out, because its host is known to be up. */
  expedite(name: string): void {
    const entry = this.#entries.get(name);
    if (entry?.failure === "timeout") entry.failure = "error";
    entry?.lookup?.start();
  }

  #entryOf(name: string): Entry {
    const entry = this.#entries.get(name) ?? {};
    this.#entries.delete(name);
    const [oldest] = this.#entries.set(name, entry).keys();
    if (this.#entries.size > NAMES_MAX) this.#entries.delete(oldest);
    return entry;
  }

  #begin(name: string, entry: Entry): Lookup {
    let start!: () => void;
    const answer = new Promise<void>((resolve) => start = resolve)
      .then(() => this.#run(name, entry));
    const settled = answer.catch(() => undefined);
    if (entry.failure !== "timeout") start();
    else this.#retries = this.#retries.then(start).then(() => settled);
    const prompt = new Promise<readonly string[] | undefined>((resolve) => {
      const timer = setTimeout(() => resolve(undefined), SLOW_MS);
      void settled.then(resolve).then(() => clearTimeout(timer));
    });
    return { answer, prompt, start };
  }

  async #run(name: string, entry: Entry): Promise<readonly string[]> {
    const startMs = this.#nowMs();
    try {
      entry.lastGood = await this.#lookUp(name);
      entry.failure = undefined;
      return entry.lastGood;
    } catch (error) {
      entry.failure = this.#nowMs() - startMs >= TIMED_OUT_MS ? "timeout" : "error";
      throw error;
    } finally {
      entry.lookup = undefined;
    }
  }
}

/** Lookups through the hosts file and DNS. All transports share them, as they share the threads. */
export const SYSTEM_RESOLVER: { addresses: LookupCache; names: LookupCache } = {
  addresses: new LookupCache(async (name) =>
    (await dns.lookup(name, { all: true })).map(({ address }) => address)
  ),
  names: new LookupCache(async (address) => {
    // Node's `reverse` omits the first name in the hosts file, and `lookupService` all other names.
    const first = dns.lookupService(address, 0).then(({ hostname }) => [hostname]);
    const names = await Promise.all([first, dns.reverse(address)].map((it) => it.catch(() => [])));
    if (names.flat().length === 0) throw new Error(`${address} has no name`);
    return names.flat();
  }),
};

const SCHEME = "flaredb-peer";
const ANSWERS_OPTION = "flaredb.answers";

/**
 * Returns the target and options of a grpc-js channel that dials the IP addresses in `answers`. A
 * later answer redirects a connection attempt that is still in progress.
 */
export function resolvedChannel(
  host: string,
  port: number,
  answers: AsyncIterable<readonly string[]>,
): { target: string; options: ChannelOptions } {
  experimental.registerResolver(SCHEME, ChannelResolver);
  return { target: `${SCHEME}:${host}:${port}`, options: { [ANSWERS_OPTION]: answers } };
}

/** The grpc-js resolver of `resolvedChannel`. It resolves once, since clients are not redialed. */
class ChannelResolver implements experimental.Resolver {
  readonly #target: string;
  readonly #listener: experimental.ResolverListener;
  #answers: AsyncIterable<readonly string[]> | undefined;
  #isDestroyed = false;

  constructor(
    { path }: experimental.GrpcUri,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#target = path;
    this.#listener = listener;
    this.#answers = options[ANSWERS_OPTION];
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    if (this.#answers !== undefined) void this.#forward(this.#answers);
    this.#answers = undefined;
  }

  destroy(): void {
    this.#isDestroyed = true;
  }

  async #forward(answers: AsyncIterable<readonly string[]>): Promise<void> {
    const port = Number(this.#target.split(":")[1]);
    try {
      for await (const hosts of answers) {
        if (this.#isDestroyed) return;
        const endpoints = hosts.map((host) => ({ addresses: [{ host, port }] }));
        this.#listener(experimental.statusOrFromValue(endpoints), {}, null, "");
      }
    } catch (error) {
      if (this.#isDestroyed) return;
      const details = `Name resolution failed: ${errorMessage(error)}`;
      const failure = { code: status.UNAVAILABLE, details };
      this.#listener(experimental.statusOrFromError(failure), {}, null, "");
    }
  }
}
