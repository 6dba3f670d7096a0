/**
 * Reflects the node's divergence detection in the etcd API: the leader raises the CORRUPT alarm,
 * and a member that has diverged rejects the calls that would read its store, and ends its streams.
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

/** Raises the CORRUPT alarm for members that differ. */
export class CorruptionAlarm {
  readonly #options: CheckedServerOptions;
  /** Divergences that need no further alarm, so that an operator can disarm it. */
  #raised = new Set<string>();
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

  #rejection(): CallRejection {
    const details = `flaredb: ${new DivergedError(this.#divergedIndex, false).message}`;
    return new CallRejection({ code: GrpcStatus.UNAVAILABLE, details });
  }

  #poll(): void {
    const { node, store, clusterId, logger } = this.#options;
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
    const before = this.#raised;
    this.#raised = new Set();
    for (const { peerId, index, isStopped } of divergences) {
      // As in etcd, the alarm names no member if there is no majority.
      const memberId = isStopped ? memberIdOf(clusterId, peerId) : 0n;
      const [key, type] = [`${memberId} ${index}`, AlarmType.corrupt];
      const isActive = store.alarms.some((it) => it.memberId === memberId && it.type === type);
      if (isActive || before.has(key)) this.#raised.add(key);
      if (this.#raised.has(key) || nodeId !== leaderNodeId || own !== undefined) continue;
      this.#raised.add(key);
      const command = encodeCommand("alarm", { action: AlarmAction.activate, memberId, type });
      node.propose(withCaller(command, MEMBER)).catch((error) => {
        this.#raised.delete(key);
        logger.debug(`could not raise the CORRUPT alarm: ${error}`);
      });
    }
  }
}
