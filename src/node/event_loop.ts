/**
 * How a node uses the event loop: everything that arrives in one event is collected, then handed to the
 * regions at once, and their effects are carried out in an order that is safe and fast: what they
 * send and write first, over all regions, as applying may take its time. Then those are told who wait
 * for what is settled: callers, transfers of leadership, streams of snapshots, the observer.
 *
 * @module
 */

import type { Message } from "../raft/mod.ts";
import type { RegionMessage } from "../transport/contract.ts";
import { InternalError, RequestError } from "./contract/errors.ts";
import type { PeerEffects, WaitingCaller } from "./contract/events.ts";
import type { Region } from "./region/region.ts";
import { EarlierResult } from "./sessions/machine.ts";
import type { SnapshotSender } from "./snapshots/sender.ts";
import type { NodeMembers } from "./region/node_members.ts";
import type { SharedParts } from "./region/node_context.ts";

/** How often a region is handled again in one event-loop tick when its work completed at once. */
const ROUNDS_PER_TICK_MAX = 4;

/** After how many milliseconds it is not: others have the event loop first. */
const TICK_MS = 10;

/** What an `EventLoop` is made of. */
export interface EventLoopParts extends SharedParts {
  readonly regions: ReadonlyMap<number, Region>;
  readonly members: NodeMembers;
  readonly sender: SnapshotSender;
}

/** Does the work of a node, an event-loop tick at a time. */
export class EventLoop {
  readonly #parts: EventLoopParts;
  /** The messages that the regions send in this event-loop tick, by node. */
  #outbox = new Map<number, RegionMessage[]>();
  #scheduled = false;
  #stopped = false;

  constructor(parts: EventLoopParts) {
    this.#parts = parts;
  }

  /** Works once everything that has arrived with the current event is collected. */
  wake(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#parts.clock.after(0, () => {
      this.#scheduled = false;
      try {
        this.#work();
      } catch (cause) {
        this.#parts.fail(
          new InternalError(`an unexpected error in an event-loop tick: ${cause}`, { cause }),
        );
      }
    });
  }

  /** Does nothing more, also in the event-loop tick that is under way. */
  stop(): void {
    this.#stopped = true;
    this.#outbox.clear();
  }

  /** Handles what has arrived, and what completes at once because of it. */
  #work(): void {
    const { counters, clock, transfers } = this.#parts;
    counters.eventLoopTicks++;
    const now = clock.now();
    for (let round = 0; round < ROUNDS_PER_TICK_MAX && !this.#stopped; round++) {
      if (!this.#handleRegions(now) || clock.now() - now > TICK_MS) break;
    }
    transfers.expire(now);
  }

  #handleRegions(now: number): boolean {
    const { regions } = this.#parts;
    const handled: { region: Region; effects: PeerEffects }[] = [];
    for (const region of regions.values()) {
      if (region.inbox.isEmpty) continue;
      const effects = region.handle(now);
      handled.push({ region, effects });
      for (const message of effects.messages) this.#post(region, message);
    }
    const failure = handled.find(({ effects }) => effects.failure !== undefined)?.effects.failure;
    if (failure === undefined) {
      this.#flush();
      for (const { region, effects } of handled) {
        effects.appends.forEach((work) => region.append(work));
      }
    }
    for (const { region, effects } of handled) this.#tellCallers(region, effects);
    if (failure !== undefined) {
      this.#parts.fail(failure);
      return false;
    }
    for (const { region, effects } of handled) {
      const { apply } = effects;
      if (apply === undefined || this.#stopped) continue;
      if (apply.type === "batch") this.#parts.notifier.committed(region.peer, apply.batch);
      region.apply(apply);
    }
    return handled.length > 0;
  }

  /** Takes a message that a region sends. */
  #post(region: Region, message: Message): void {
    const { nodeId, directory, counters, notifier } = this.#parts;
    const { regionId } = region;
    const to = directory.nodeOf(regionId, message.to);
    if (to !== 0 && to !== nodeId) {
      const batch = this.#outbox.get(to);
      if (batch === undefined) this.#outbox.set(to, [{ regionId, message }]);
      else batch.push({ regionId, message });
      return;
    }
    counters.messagesUndeliverable++;
    notifier.warnOnce(
      `undeliverable ${regionId}/${message.to}`,
      `the node of peer ${message.to} of region ${regionId} is not known: its messages are dropped`,
    );
    if (message.type !== "propose") return;
    region.inbox.push({ type: "proposals-unsent", entries: message.entries });
  }

  /** Sends what was posted: one batch a node. */
  #flush(): void {
    if (this.#outbox.size === 0) return;
    const { transport, counters } = this.#parts;
    const outbox = this.#outbox;
    this.#outbox = new Map();
    for (const [nodeId, batch] of outbox) {
      counters.transportBatches++;
      counters.messagesSent += batch.length;
      transport.send(nodeId, batch);
    }
  }

  /** Settles what callers wait for, and tells the observer. */
  #tellCallers(region: Region, effects: PeerEffects): void {
    const { sender, members, notifier } = this.#parts;
    for (const applied of effects.applied) {
      const { caller } = applied.proposal;
      const { index, term, result } = applied.result instanceof EarlierResult
        ? applied.result.outcome()
        : applied;
      if (result instanceof RequestError) reject(caller, result);
      else resolve(caller, { index, term, result });
    }
    for (const { read, index } of effects.readable) resolve(read.caller, { index });
    rejectEnded(effects);
    for (const message of effects.snapshots) sender.request(region, message);
    for (const { request, index, confState: { voters, learners } } of effects.changed) {
      resolve(request.caller, { index, voters, learners });
    }
    members.refresh(region.peer);
    for (const error of effects.refused) notifier.messageRejected(region.peer, error);
    if (effects.appliedBatch !== undefined) notifier.applied(region.peer, effects.appliedBatch);
    this.#tellLeader(region, effects);
  }

  #tellLeader(region: Region, { leaderState }: PeerEffects): void {
    if (leaderState === undefined) return;
    const { directory, transfers, notifier } = this.#parts;
    const { leaderPeerId } = leaderState;
    const leaderNodeId = directory.nodeOf(region.regionId, leaderPeerId);
    notifier.leaderState(region.peer, leaderState, leaderNodeId);
    transfers.settle(region.regionId, leaderPeerId);
  }
}

/** Tells those whose requests ended without success. */
export function rejectEnded({ rejected }: PeerEffects): void {
  for (const { request, error } of rejected) reject(request.caller, error);
}

/** Resolves a caller's promise. */
function resolve<Value>(caller: WaitingCaller<Value>, value: Value): void {
  caller.unwatch?.();
  caller.resolve(value);
}

/** Rejects a caller's promise. */
function reject(caller: WaitingCaller<never>, error: RequestError): void {
  caller.unwatch?.();
  caller.reject(error);
}
