/**
 * A client that watches some keys: it is told of each change from a revision on once and in order, whatever
 * member it is connected to, and goes on at another one when that ends.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import type { KvEvent, Watch, WatchRequest } from "../../../../src/kv/mod.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import { violated } from "../../../../src/sim/errors.ts";
import type { Member } from "./member.ts";
import { type Change, isInRange, nameOf } from "./reference.ts";
import { someRange, someRevision } from "./store_client.ts";
import type { StoreWorld } from "./store_world.ts";
import { MEMBER } from "../../../../src/kv/mod.ts";

/** One watcher. */
export class StoreWatcher {
  readonly #store: StoreWorld;
  readonly #chance: RandomStream;
  readonly #name: string;
  #request: WatchRequest;
  /** The next revision that it must be told of; 0 while that is for the member to say. */
  #next = 0;
  /** Of how many changes of that revision it was told. */
  #told = 0;
  #member: Member | undefined;
  #watch: Watch | undefined;
  /** How much more it takes until it rests. */
  #room = Infinity;

  constructor(store: StoreWorld, id: number) {
    this.#store = store;
    this.#chance = store.chance;
    this.#name = `watcher ${id}`;
    this.#request = this.#draw();
  }

  /** Whether it was told everything up to a revision. */
  hasSeen(revision: number): boolean {
    return this.#next > 0 && this.#missedUpTo(revision) === undefined;
  }

  /** Watches until the run ends. */
  async live(): Promise<void> {
    for (let isAgain = false;; isAgain = true) {
      await this.#store.sleep(this.#chance.skewed(10, 2_000) / 1_000);
      const member = await this.#store.someMember();
      if (isAgain) this.#store.count("watches that went on at another member");
      await this.#connect(member);
      this.#watch = undefined;
    }
  }

  /** Clients ask how far they are; some go away by themselves, and come back. */
  async #patience(): Promise<void> {
    const watch = this.#watch;
    let seconds = this.#chance.hits(500) ? this.#chance.skewed(100, 5_000) / 1_000 : Infinity;
    while (seconds > 0) {
      const pause = Math.min(seconds, this.#chance.skewed(20, 2_000) / 1_000);
      await this.#store.sleep(pause);
      if (this.#watch !== watch) return;
      this.#store.attempt(() => this.#takeProgress());
      seconds -= pause;
    }
    watch?.end();
  }

  /** Where it is told that it has seen all up to a revision, it need not hear of that again. */
  #takeProgress(): void {
    if (this.#watch?.isSynced() !== true) return;
    const { revision } = this.#member!.store;
    this.#expectNoneMissed(revision, `progress up to revision ${revision}`);
    if (revision >= this.#next) [this.#next, this.#told] = [revision + 1, 0];
    this.#store.count("progress told");
  }

  #draw(): WatchRequest {
    const startRevision = this.#chance.hits(300) ? 0 : someRevision(this.#store);
    this.#next = startRevision;
    const filter = this.#chance.below(10);
    return {
      ...someRange(this.#chance),
      startRevision,
      prevKv: this.#chance.hits(500),
      noPut: filter === 0,
      noDelete: filter === 1,
    };
  }

  /** Watches at a member, until its process ends or the watch does. */
  #connect(member: Member): Promise<void> {
    const { revision } = member.store;
    if (this.#next === 0) this.#next = revision + 1;
    if (this.#next <= revision) this.#store.count("watches begun in the past");
    if (this.#next > revision + 1) this.#store.count("watches begun in the future");
    this.#member = member;
    this.#room = this.#someRoom();
    const ended = new Promise<void>((resolve) => {
      const isFull = (): boolean => this.#room <= 0;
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
    return member.connect(Promise.race([ended, this.#patience()])).catch(() => {});
  }

  #someRoom(): number {
    return this.#chance.hits(600) ? Infinity : this.#chance.skewed(1, 20);
  }

  #take(events: readonly KvEvent[], newest: number): void {
    if (this.#room <= 0) violated("watch-order", `${this.#name} is told more than it has room for`);
    for (const event of events) this.#check(event);
    const last = events.at(-1)!.pair.modRevision;
    this.#expectNoneMissed(last, `a part of revision ${last}`);
    if (newest < last) violated("watch-order", `${this.#name} is told of ${last} at ${newest}`);
    [this.#next, this.#told] = [last + 1, 0];
    this.#store.count("events told", events.length);
    this.#room -= events.length;
    if (this.#room <= 0) this.#store.run(this.#rest());
  }

  /** Compares an event with the next change that concerns this watcher. */
  #check({ pair, previous }: KvEvent): void {
    const { modRevision } = pair;
    const what = `${nameOf(pair)} at revision ${modRevision}`;
    this.#expectNoneMissed(modRevision - 1, what);
    if (modRevision > this.#next) [this.#next, this.#told] = [modRevision, 0];
    const change = this.#concerning(modRevision)[this.#told++];
    if (modRevision < this.#next || !isDeepStrictEqual(pair, change?.pair)) {
      const expected = change && `${nameOf(change.pair)} with version ${change.pair.version}`;
      const found = `${what} with version ${pair.version}: expected ${expected}`;
      violated("watch-order", `${this.#name} is told of ${found}, from ${this.#next} on`);
    }
    const { compactedRevision } = this.#member!.store;
    if (!this.#request.prevKv || modRevision <= compactedRevision) return;
    if (isDeepStrictEqual(previous, change.previous)) return;
    const versions = `version ${previous?.version}: expected ${change.previous?.version}`;
    violated("watch-order", `${this.#name} is told that before ${what} there was ${versions}`);
  }

  /** What concerns it of a revision. */
  #concerning(revision: number): Change[] {
    const { key, rangeEnd, noPut, noDelete } = this.#request;
    return this.#store.oracle.reference.changesAt(revision).filter(({ pair }) =>
      isInRange(nameOf(pair), key, rangeEnd) && !(pair.version > 0 ? noPut : noDelete)
    );
  }

  /** The first change up to a revision that it was not told of. */
  #missedUpTo(last: number): Change | undefined {
    for (let revision = this.#next; revision <= last; revision++) {
      const change = this.#concerning(revision)[revision === this.#next ? this.#told : 0];
      if (change !== undefined) return change;
    }
    return undefined;
  }

  #expectNoneMissed(last: number, told: string): void {
    const missed = this.#missedUpTo(last);
    if (missed === undefined) return;
    const what = `${nameOf(missed.pair)} at revision ${missed.pair.modRevision}`;
    violated("watch-order", `${this.#name} is told of ${told}, and was not told of ${what}`);
  }

  async #rest(): Promise<void> {
    const [member, watch] = [this.#member!, this.#watch];
    this.#store.count("watchers that were slow");
    await this.#store.sleep(this.#chance.skewed(10, 3_000) / 1_000);
    if (this.#member !== member || this.#watch !== watch) return;
    this.#room = this.#someRoom();
    watch?.resume();
  }

  /** What it must be told next is gone: it begins anew. */
  #compacted(compactedRevision: number): void {
    this.#store.count("watches answered as compacted");
    const { reference } = this.#store.oracle;
    if (this.#next >= compactedRevision || compactedRevision > reference.compactedRevision) {
      violated(
        "watch-order",
        `${this.#name} goes on at revision ${this.#next}, and is told that the store is compacted ` +
          `at ${compactedRevision} of ${reference.compactedRevision}`,
      );
    }
    this.#request = this.#draw();
    this.#told = 0;
    if (this.#chance.hits(500)) this.#next = compactedRevision;
  }
}
