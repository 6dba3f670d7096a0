/**
 * Makes clients fail over from a member that cannot serve them. Its streams would go silent.
 *
 * - While the member is stopped for divergence or being rebuilt, calls that read the store fail.
 * - etcd's require-leader option: streams with `hasleader: true` metadata end when the member has
 *   no leader, as in a partition.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import { CallRejection, GrpcStatus, type Method } from "../../client_port/mod.ts";
import { DivergedError } from "../../../api/node.ts";
import type { ReplicatedNode } from "../options.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { ownStop } from "./divergence.ts";
import { knowsLeader, runningStatus } from "./leader_lookup.ts";

const POLL_MS = 250;

/** Number of consecutive polls without a leader that ends the streams that require one. */
const LEADERLESS_POLLS_MAX = 6;

/** Methods that return the store's content, some of them without asking the node. */
const READS_STORE = /\.(KV|Watch|Lease|Lock|Election)\/|\/Snapshot$/;

/** Methods that honor `hasleader`. */
const MAY_REQUIRE_LEADER = /\.Watch\/|\/LeaseKeepAlive$/;

/** Polls the node's status, and rejects or ends the calls that the member cannot serve. */
export class MemberGuard {
  readonly #node: ReplicatedNode;
  /** The function that ends each open stream, and whether the stream requires a leader. */
  readonly #streams = new Map<(error: CallRejection) => void, boolean>();
  #divergedIndex = 0;
  #leaderlessPolls = 0;
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(node: ReplicatedNode) {
    this.#node = node;
  }

  start(): void {
    this.#checkDivergence();
    this.#timer = setInterval(() => {
      this.#checkDivergence();
      if (this.#streams.size > 0) this.#checkLeader();
    }, POLL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Wraps a method, if it reads the store. */
  guard(path: string, method: Method): Method {
    if (!READS_STORE.test(path)) return method;
    const admit: Method["admit"] = (call) => {
      // Resume as soon as the rebuild has ended.
      if (this.#divergedIndex !== 0) this.#checkDivergence();
      if (this.#divergedIndex === 0) return method.admit?.(call) ?? Infinity;
      return Promise.reject(this.#divergedError());
    };
    if (method.kind === "unary") return { ...method, admit };
    const handle: typeof method.handle = (call) => {
      const requiresLeader = call.metadata["hasleader"] === "true" && MAY_REQUIRE_LEADER.test(path);
      if (requiresLeader) {
        if (!knowsLeader(this.#node)) return Promise.reject(new CallRejection(EtcdStatus.noLeader));
        this.#leaderlessPolls = 0;
      }
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      method.handle(call).then(resolve, reject);
      this.#streams.set(reject, requiresLeader);
      return promise.finally(() => this.#streams.delete(reject));
    };
    return { ...method, admit, handle };
  }

  #divergedError(): CallRejection {
    const details = `flaredb: ${new DivergedError(this.#divergedIndex, false).message}`;
    return new CallRejection({ code: GrpcStatus.UNAVAILABLE, details });
  }

  #checkDivergence(): void {
    const status = runningStatus(this.#node);
    if (status === undefined) return;
    const rebuild = status.rebuilds?.find((it) => it.peerId === status.peerId && it.isRunning);
    this.#divergedIndex = (ownStop(status) ?? rebuild)?.index ?? 0;
    if (this.#divergedIndex === 0) return;
    for (const end of this.#streams.keys()) end(this.#divergedError());
  }

  #checkLeader(): void {
    this.#leaderlessPolls = knowsLeader(this.#node) ? 0 : this.#leaderlessPolls + 1;
    if (this.#leaderlessPolls < LEADERLESS_POLLS_MAX) return;
    for (const [end, requiresLeader] of this.#streams) {
      if (requiresLeader) end(new CallRejection(EtcdStatus.noLeader));
    }
  }
}
