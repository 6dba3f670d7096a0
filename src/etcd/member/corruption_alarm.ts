/**
 * Reflects the node's divergence detection in the etcd API: a member that has diverged rejects the
 * calls that would read its store and ends its streams, and has a CORRUPT alarm until it is rebuilt.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import { CallRejection, GrpcStatus, type Method } from "../../grpc/mod.ts";
import { AlarmAction, AlarmType, encodeCommand, MEMBER, withCaller } from "../../kv/mod.ts";
import { DivergedError } from "../../node/mod.ts";
import { memberIdOf } from "../api/member_id.ts";
import type { CheckedServerOptions, ReplicatedNodeStatus } from "./options.ts";

const POLL_MS = 250;

/** Methods that return the store's content, some of them without asking the node. */
const READS_STORE = /\.(KV|Watch|Lease|Lock|Election)\/|\/Snapshot$/;

/** Raises the CORRUPT alarm for members that a majority has outvoted. */
export class CorruptionAlarm {
  readonly #options: CheckedServerOptions;
  /**
   * The index at which each peer diverged, if that needs no further alarm, so that an operator can
   * disarm it.
   */
  readonly #raised = new Map<number, number>();
  /** Ends each open stream that reads the store. */
  readonly #streams = new Set<(error: CallRejection) => void>();
  #divergedIndex = 0;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(options: CheckedServerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#poll();
    this.#timer = setInterval(() => this.#poll(), POLL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Makes a method that reads the store fail while this member has diverged. */
  guard(path: string, method: Method): Method {
    if (!READS_STORE.test(path)) return method;
    const admit: Method["admit"] = (call) => {
      if (this.#divergedIndex === 0) return method.admit?.(call) ?? Infinity;
      return Promise.reject(this.#rejection());
    };
    if (method.kind === "unary") return { ...method, admit };
    const handle: typeof method.handle = (call) => {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      method.handle(call).then(resolve, reject);
      this.#streams.add(reject);
      return promise.finally(() => this.#streams.delete(reject));
    };
    return { ...method, admit, handle };
  }

  /** Clears the alarm of a member that is no longer diverged, if it has one. */
  async disarm(peerId: number): Promise<void> {
    await this.#options.node.read();
    if (this.#isActive(peerId)) await this.#propose(AlarmAction.deactivate, peerId);
  }

  #isActive(peerId: number): boolean {
    const { store, clusterId } = this.#options;
    const memberId = memberIdOf(clusterId, peerId);
    return store.alarms.some((it) => it.memberId === memberId && it.type === AlarmType.corrupt);
  }

  #propose(action: number, peerId: number): Promise<unknown> {
    const { node, clusterId } = this.#options;
    const alarm = { action, memberId: memberIdOf(clusterId, peerId), type: AlarmType.corrupt };
    return node.propose(withCaller(encodeCommand("alarm", alarm), MEMBER));
  }

  #rejection(): CallRejection {
    const details = `flaredb: ${new DivergedError(this.#divergedIndex, false).message}`;
    return new CallRejection({ code: GrpcStatus.UNAVAILABLE, details });
  }

  #poll(): void {
    const { node, logger } = this.#options;
    let status: ReplicatedNodeStatus;
    try {
      status = node.status();
    } catch {
      // The node has stopped.
      return;
    }
    const { divergences = [], peerId, nodeId, leaderNodeId } = status;
    const own = divergences.find((it) => it.peerId === peerId && it.isStopped);
    this.#divergedIndex = own?.index ?? 0;
    // They would go silent, and their clients would not fail over.
    if (own !== undefined) { for (const end of this.#streams) end(this.#rejection()); }
    const isLeader = nodeId === leaderNodeId && own === undefined;
    // Without a majority no member is known to be wrong, and the alarm would stop all of them.
    const stopped = divergences.filter(({ isStopped }) => isStopped);
    for (const { peerId: id, index } of stopped) {
      if (this.#raised.get(id) === index) continue;
      const isActive = this.#isActive(id);
      // A diverged member applies no alarm, but clears its own once it is rebuilt.
      if (isActive || isLeader || id === peerId) this.#raised.set(id, index);
      if (isActive || !isLeader) continue;
      this.#propose(AlarmAction.activate, id).catch((error) => {
        this.#raised.delete(id);
        logger.debug(`could not raise the CORRUPT alarm: ${error}`);
      });
    }
    for (const [id, index] of this.#raised) {
      if (stopped.some((it) => it.peerId === id)) continue;
      this.#raised.delete(id);
      // A follower also forgets the divergences of others when it restores a snapshot.
      if (!isLeader && id !== peerId) continue;
      this.disarm(id).catch((error) => {
        if (!this.#raised.has(id)) this.#raised.set(id, index);
        logger.debug(`could not clear the CORRUPT alarm: ${error}`);
      });
    }
  }
}
