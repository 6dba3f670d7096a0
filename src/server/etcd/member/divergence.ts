/**
 * Reflects the node's divergence findings in the etcd API. Everything is derived from the node's
 * status, so nothing outlives a rebuild or the removal of a member.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import { CallRejection, GrpcStatus, type Method } from "../../client_port/mod.ts";
import { DivergedError, type Divergence } from "../../../api/node.ts";
import type { ReplicatedNode, ReplicatedNodeStatus } from "../options.ts";

const POLL_MS = 250;

/** Methods that return the store's content, some of them without asking the node. */
const READS_STORE = /\.(KV|Watch|Lease|Lock|Election)\/|\/Snapshot$/;

/** Returns the finding that stopped this member, if a majority has outvoted it. */
export function ownStop(
  { divergences = [], peerId }: ReplicatedNodeStatus,
): Divergence | undefined {
  return divergences.find((it) => it.peerId === peerId && it.isStopped);
}

/**
 * Describes a finding, its fix and its cause.
 *
 * @param nameOf Returns the name of a peer, if it has one.
 * @param flags Further flags that the rebuild of a disputed member needs.
 */
export function describeFinding(
  { peerId, index, isStopped, differsFrom, cause }: Divergence,
  nameOf: (peerId: number) => string | undefined,
  flags = "",
): string {
  const [name, ...others] = [peerId, ...differsFrom].map((id) => nameOf(id) ?? id);
  const text = isStopped
    ? `has diverged at index ${index} and stopped serving: fix the cause, then run ` +
      `\`flaredb member rebuild ${name}\``
    : `differs from member ${others.join(" and ")} at index ${index}, and no ` +
      "majority agrees: start any voter that is down, or choose the correct member and run " +
      `\`flaredb member rebuild WRONG --from CORRECT${flags}\``;
  return `member ${name} ${text}. The cause: ${cause}`;
}

/** Returns a replica's problem, unless it only repeats a finding. */
export function otherProblem(
  { problem }: Pick<ReplicatedNodeStatus, "problem">,
): string | undefined {
  return /^the (state has diverged|replicas differ) /.test(problem ?? "") ? undefined : problem;
}

/** Keeps clients from reading the store of a member that is stopped or being rebuilt. */
export class DivergenceGuard {
  readonly #node: ReplicatedNode;
  /** Ends each open stream that reads the store. */
  readonly #streams = new Set<(error: CallRejection) => void>();
  #divergedIndex = 0;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(node: ReplicatedNode) {
    this.#node = node;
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
      // Resume as soon as the rebuild has ended.
      if (this.#divergedIndex !== 0) this.#poll();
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
    let status: ReplicatedNodeStatus;
    try {
      status = this.#node.status();
    } catch {
      // The node has stopped.
      return;
    }
    const rebuild = status.rebuilds?.find((it) => it.peerId === status.peerId && it.isRunning);
    this.#divergedIndex = (ownStop(status) ?? rebuild)?.index ?? 0;
    if (this.#divergedIndex === 0) return;
    // They would go silent, and their clients would not fail over.
    for (const end of this.#streams) end(this.#rejection());
  }
}
