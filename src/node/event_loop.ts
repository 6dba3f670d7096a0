/**
 * The node's main loop. It batches the events that arrive in one event-loop tick, passes them to
 * the regions and executes the effects. Sends and log writes of all regions go first, then callers
 * and the observer are notified. Applying comes last because it can be slow.
 *
 * @module
 */

import { createMessage, NO_PEER } from "../raft/mod.ts";
import type { RegionMessage } from "../transport/contract.ts";
import { inRootContext } from "./common/async_context.ts";
import { InternalError, RequestError, SupersededError } from "./contract/errors.ts";
import type { PeerEffects, WaitingCaller } from "./contract/events.ts";
import type { WitnessedMessage } from "./lost_state/marks.ts";
import type { LeaderTasks } from "./requests/leader_tasks.ts";
import type { Region } from "./region/region.ts";
import type { Scheduler } from "./scheduling/scheduler.ts";
import { DuplicateResult } from "./sessions/machine.ts";
import type { SnapshotSender } from "./snapshots/sender.ts";
import type { NodeContext } from "./context/node_context.ts";

/** Maximum passes over the regions with input per event-loop tick, when work completes synchronously. */
const ROUNDS_PER_TICK_MAX = 4;

/** Time after which the loop yields instead of starting another pass. */
const TICK_MS = 10;

/** Dependencies of an `EventLoop`. */
interface EventLoopDeps extends NodeContext {
  readonly sender: SnapshotSender;
  readonly tasks: LeaderTasks;
  readonly scheduler: Scheduler;
}

/** Processes the queued events of all regions, one batch per event-loop tick. */
export class EventLoop {
  readonly #deps: EventLoopDeps;
  /** Outgoing messages of the current event-loop tick, by node ID. */
  #outbox = new Map<number, RegionMessage[]>();
  /** Regions whose inbox is not empty. */
  #pending: Region[] = [];
  #scheduled = false;

  constructor(deps: EventLoopDeps) {
    this.#deps = deps;
  }

  /** Schedules a region after the current I/O event, so that its inputs form one batch. */
  readonly wake = (region: Region): void => {
    if (this.#deps.shutdown.hasBegun) return;
    this.#pending.push(region);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#deps.clock.after(0, () => inRootContext(this.#run));
  };

  readonly #run = (): void => {
    this.#scheduled = false;
    try {
      this.#work();
    } catch (cause) {
      this.#deps.fail(
        new InternalError(`unexpected error in the node's event loop: ${cause}`, { cause }),
      );
    }
  };

  /** Processes queued events and any synchronous completions they cause. */
  #work(): void {
    const { clock } = this.#deps;
    const now = clock.now();
    for (let round = 0; round < ROUNDS_PER_TICK_MAX && !this.#deps.shutdown.hasBegun; round++) {
      if (!this.#handleRegions(now) || clock.now() - now > TICK_MS) break;
    }
  }

  #handleRegions(now: number): boolean {
    const regions = this.#pending;
    this.#pending = [];
    const handled: { region: Region; effects: PeerEffects }[] = [];
    const wallMs = this.#deps.clusterClock.localMs();
    for (const region of regions) {
      if (region.isStopped) {
        rejectEnded(region.destroy(now));
        continue;
      }
      const effects = region.handle(now);
      this.#deps.scheduler.handled(region, effects);
      handled.push({ region, effects });
      for (const message of effects.messages) this.#post(region, message, wallMs);
    }
    const failure = handled.find(({ effects }) => effects.failure !== undefined)?.effects.failure;
    if (failure === undefined) {
      const isSending = this.#outbox.size > 0;
      this.#flush();
      for (const { region, effects } of handled) {
        effects.appends.forEach((work) => region.append(work));
      }
      // A follower would otherwise apply the previous entries before its sync starts, which delays
      // every commit. Messages leave at the end of the turn, and must not wait for the write.
      if (!isSending && handled.some(({ effects }) => effects.appends.length > 0)) {
        this.#deps.options.storage.startWrites?.();
      }
    }
    for (const { region, effects } of handled) this.#notifyCallers(region, effects);
    if (failure !== undefined) {
      this.#deps.fail(failure);
      return false;
    }
    for (const { region, effects } of handled) {
      // With `replicas`, one replica that was created by mistake must not stop the other regions.
      if (region.peer.isSuperseded && this.#deps.options.replicas === undefined) {
        this.#deps.fail(new SupersededError(region.peer.status().problem!));
      }
      const { apply } = effects;
      if (apply === undefined || this.#deps.shutdown.hasBegun) continue;
      if (apply.type === "batch") this.#deps.notifier.committed(region.peer, apply.batch);
      region.apply(apply);
    }
    return handled.length > 0;
  }

  /** Queues an outgoing message, or drops it if the recipient's node is unknown. */
  #post(region: Region, message: WitnessedMessage, wallMs: number): void {
    const { nodeId, directory, members, counters, notifier } = this.#deps;
    const { regionId } = region;
    const to = directory.routeTo(regionId, message.to) ||
      members.routeToAdded(region.peer, message.to);
    if (to !== 0 && to !== nodeId) {
      const { witness } = message;
      const item = witness === undefined
        ? { regionId, message, wallMs }
        : { regionId, message: createMessage(message), wallMs, witness };
      const batch = this.#outbox.get(to);
      if (batch === undefined) this.#outbox.set(to, [item]);
      else batch.push(item);
      return;
    }
    counters.messagesUndeliverable++;
    notifier.warnOnce(
      `undeliverable ${regionId}/${message.to}`,
      `dropping messages to ${region.peer.describe("peer", message.to)}` +
        `${this.#deps.names.ofRegion(regionId)}: its node is unknown`,
    );
    if (message.type !== "propose") return;
    region.inbox.push({ type: "proposals-unsent", entries: message.entries });
  }

  /** Sends the queued messages, one batch per node. */
  #flush(): void {
    if (this.#outbox.size === 0 || this.#deps.shutdown.hasBegun) return;
    const { transport, counters } = this.#deps;
    const outbox = this.#outbox;
    this.#outbox = new Map();
    for (const [nodeId, batch] of outbox) {
      counters.messagesSent += batch.length;
      transport.send(nodeId, batch);
    }
  }

  /** Settles completed requests and notifies the observer. */
  #notifyCallers(region: Region, effects: PeerEffects): void {
    const { sender, members, notifier, tasks, clock, counters, proposalDurations } = this.#deps;
    tasks.update(region.peer);
    const now = effects.applied.length === 0 ? 0 : clock.now();
    for (const applied of effects.applied) {
      const { caller, startedAt } = applied.proposal;
      proposalDurations.observe((now - startedAt) / 1000);
      const { index, term, result } = applied.result instanceof DuplicateResult
        ? applied.result.outcome()
        : applied;
      if (result instanceof RequestError) {
        counters.commandsRejected++;
        reject(caller, result);
      } else resolve(caller, { index, term, result });
    }
    for (const { read, index } of effects.readable) resolve(read.caller, { index });
    rejectEnded(effects);
    for (const message of effects.snapshots) sender.request(region, message);
    for (const { request, index, confState: { voters, learners } } of effects.changed) {
      resolve(request.caller, { index, voters, learners });
    }
    members.refresh(region.peer);
    for (const error of effects.messageErrors) notifier.messageRejected(region.peer, error);
    this.#notifyLeaderChange(region, effects);
  }

  #notifyLeaderChange(region: Region, { leaderState }: PeerEffects): void {
    if (leaderState === undefined) return;
    const { directory, transfers, notifier } = this.#deps;
    const { leaderPeerId } = leaderState;
    const leaderNodeId = directory.routeTo(region.regionId, leaderPeerId);
    notifier.leaderState(region.peer, leaderState, leaderNodeId);
    if (leaderPeerId === NO_PEER) return;
    transfers.settle(({ regionId, to, isHandover }) =>
      regionId === region.regionId && (isHandover || to === leaderPeerId)
    );
  }
}

/** Rejects the promises of all failed requests. */
export function rejectEnded({ rejected }: PeerEffects): void {
  for (const { request, error } of rejected) reject(request.caller, error);
}

function resolve<Value>(caller: WaitingCaller<Value>, value: Value): void {
  caller.unwatch?.();
  caller.resolve(value);
}

function reject(caller: WaitingCaller<never>, error: RequestError): void {
  caller.unwatch?.();
  caller.reject(error);
}
