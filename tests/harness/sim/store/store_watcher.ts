/**
 * A simulated watch client. Checks that every event from the start revision arrives exactly once
 * and in order, including across reconnects to other members.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import type { KvEvent, Watch, WatchRequest } from "../../../../src/server/kv/mod.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { Member } from "./member.ts";
import { type Change, isInRange, nameOf } from "./reference.ts";
import { randomRange, randomRevision } from "./store_client.ts";
import type { StoreWorld } from "./store_world.ts";
import { MEMBER } from "../../../../src/server/kv/mod.ts";

/** A client that watches a random key range. */
export class StoreWatcher {
  readonly #store: StoreWorld;
  readonly #random: RandomStream;
  readonly #name: string;
  #request: WatchRequest;
  /** The next expected revision, or 0 to start after the member's current revision. */
  #next = 0;
  /** Number of events already received for revision `#next`. */
  #received = 0;
  #member: Member | undefined;
  #watch: Watch | undefined;
  /** Number of events the watcher accepts before applying backpressure. */
  #capacity = Infinity;

  constructor(store: StoreWorld, id: number) {
    this.#store = store;
    this.#random = store.random;
    this.#name = `watcher ${id}`;
    this.#request = this.#draw();
  }

  /** Whether the watcher has received all events up to `revision`. */
  hasSeen(revision: number): boolean {
    return this.#next > 0 && this.#missedUpTo(revision) === undefined;
  }

  /** Watches until the run ends. */
  async run(): Promise<void> {
    for (let isReconnect = false;; isReconnect = true) {
      await this.#store.sleep(this.#random.skewed(10, 2_000) / 1_000);
      const member = await this.#store.randomMember();
      if (isReconnect) this.#store.count("watches resumed after reconnecting");
      await this.#connect(member);
      this.#watch = undefined;
    }
  }

  /**
   * Polls watch progress. Half of the watches are cancelled after a random time to force a
   * reconnect.
   */
  async #pollProgress(): Promise<void> {
    const watch = this.#watch;
    let seconds = this.#random.hits(500) ? this.#random.skewed(100, 5_000) / 1_000 : Infinity;
    while (seconds > 0) {
      const pause = Math.min(seconds, this.#random.skewed(20, 2_000) / 1_000);
      await this.#store.sleep(pause);
      if (this.#watch !== watch) return;
      this.#store.attempt(() => this.#takeProgress());
      seconds -= pause;
    }
    watch?.end();
  }

  /** If the watch is synced, checks that no event was missed and advances the resume revision. */
  #takeProgress(): void {
    if (this.#watch?.isSynced() !== true) return;
    const { revision } = this.#member!.store;
    this.#expectNoneMissed(revision, `progress up to revision ${revision}`);
    if (revision >= this.#next) [this.#next, this.#received] = [revision + 1, 0];
    this.#store.count("progress notifications");
  }

  #draw(): WatchRequest {
    const startRevision = this.#random.hits(300) ? 0 : randomRevision(this.#store);
    this.#next = startRevision;
    const filter = this.#random.below(10);
    return {
      ...randomRange(this.#random),
      startRevision,
      prevKv: this.#random.hits(500),
      noPut: filter === 0,
      noDelete: filter === 1,
    };
  }

  /** Watches on `member` until the process exits or the watch ends. */
  #connect(member: Member): Promise<void> {
    const { revision } = member.store;
    if (this.#next === 0) this.#next = revision + 1;
    if (this.#next <= revision) this.#store.count("watches started at a past revision");
    if (this.#next > revision + 1) this.#store.count("watches started at a future revision");
    this.#member = member;
    this.#capacity = this.#randomCapacity();
    const ended = new Promise<void>((resolve) => {
      const isFull = (): boolean => this.#capacity <= 0;
      this.#watch = member.store.as(MEMBER).watch({ ...this.#request, startRevision: this.#next }, {
        get isFull() {
          return isFull();
        },
        take: (events, newest) => this.#store.attempt(() => this.#take(events, newest)),
        compacted: (compactedRevision) =>
          this.#store.attempt(() => {
            this.#compacted(compactedRevision);
            this.#store.world.requestFlush();
            resolve();
          }),
      });
    });
    return member.connect(Promise.race([ended, this.#pollProgress()])).catch(() => {});
  }

  #randomCapacity(): number {
    return this.#random.hits(600) ? Infinity : this.#random.skewed(1, 20);
  }

  #take(events: readonly KvEvent[], newest: number): void {
    if (this.#capacity <= 0) {
      violated("watch-order", `${this.#name} received events despite backpressure`);
    }
    for (const event of events) this.#check(event);
    const last = events.at(-1)!.pair.modRevision;
    this.#expectNoneMissed(last, `a part of revision ${last}`);
    if (newest < last) {
      violated(
        "watch-order",
        `${this.#name} received revision ${last} while the store was at ${newest}`,
      );
    }
    [this.#next, this.#received] = [last + 1, 0];
    this.#store.count("watch events delivered", events.length);
    this.#capacity -= events.length;
    if (this.#capacity <= 0) this.#store.run(this.#stall());
  }

  /** Compares an event with the next expected change. */
  #check({ pair, previous }: KvEvent): void {
    const { modRevision } = pair;
    const what = `${nameOf(pair)} at revision ${modRevision}`;
    this.#expectNoneMissed(modRevision - 1, what);
    if (modRevision > this.#next) [this.#next, this.#received] = [modRevision, 0];
    const change = this.#matchingChanges(modRevision)[this.#received++];
    if (modRevision < this.#next || !isDeepStrictEqual(pair, change?.pair)) {
      const expected = change && `${nameOf(change.pair)} with version ${change.pair.version}`;
      const found = `${what} with version ${pair.version}: expected ${expected}`;
      violated("watch-order", `${this.#name} received ${found} (next revision ${this.#next})`);
    }
    const { compactedRevision } = this.#member!.store;
    if (!this.#request.prevKv || modRevision <= compactedRevision) return;
    if (isDeepStrictEqual(previous, change.previous)) return;
    const versions = `version ${previous?.version}: expected ${change.previous?.version}`;
    violated("watch-order", `${this.#name} received ${what} with previous ${versions}`);
  }

  /** Returns the changes at `revision` that match the watch's range and filters. */
  #matchingChanges(revision: number): Change[] {
    const { key, rangeEnd, noPut, noDelete } = this.#request;
    return this.#store.oracle.reference.changesAt(revision).filter(({ pair }) =>
      isInRange(nameOf(pair), key, rangeEnd) && !(pair.version > 0 ? noPut : noDelete)
    );
  }

  /** Returns the first change up to revision `last` that the watcher has not received. */
  #missedUpTo(last: number): Change | undefined {
    for (let revision = this.#next; revision <= last; revision++) {
      const change = this.#matchingChanges(revision)[revision === this.#next ? this.#received : 0];
      if (change !== undefined) return change;
    }
    return undefined;
  }

  #expectNoneMissed(last: number, received: string): void {
    const missed = this.#missedUpTo(last);
    if (missed === undefined) return;
    const what = `${nameOf(missed.pair)} at revision ${missed.pair.modRevision}`;
    violated("watch-order", `${this.#name} received ${received} but missed ${what}`);
  }

  async #stall(): Promise<void> {
    const [member, watch] = [this.#member!, this.#watch];
    this.#store.count("watcher stalls");
    await this.#store.sleep(this.#random.skewed(10, 3_000) / 1_000);
    if (this.#member !== member || this.#watch !== watch) return;
    this.#capacity = this.#randomCapacity();
    watch?.resume();
  }

  /** Checks that a compaction error is justified, then picks a new watch request. */
  #compacted(compactedRevision: number): void {
    this.#store.count("watches cancelled by compaction");
    const { reference } = this.#store.oracle;
    if (this.#next >= compactedRevision || compactedRevision > reference.compactedRevision) {
      violated(
        "watch-order",
        `${this.#name} resumed at revision ${this.#next}, but the store reported compaction ` +
          `at ${compactedRevision} of ${reference.compactedRevision}`,
      );
    }
    this.#request = this.#draw();
    this.#received = 0;
    if (this.#random.hits(500)) this.#next = compactedRevision;
  }
}
