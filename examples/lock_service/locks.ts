/**
 * Locks with fencing tokens on an embedded `Node`. A token is the log index of the acquiring
 * command, so tokens increase across holders and leaders. A resource that rejects stale tokens is
 * safe from a holder that lost its lock while paused.
 *
 * The state machine reads no clock. The leader tracks TTLs and proposes an expiry, which applies
 * only if the lock has not been renewed since. A new leader restarts the timers, so a lock may
 * outlive its TTL but never expires early.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Node, StateMachine } from "@flaredb/raft/node";

/** A replicated lock operation. */
export type LockCommand =
  & { readonly name: string }
  & (
    | { readonly kind: "acquire"; readonly owner: string; readonly ttlMs: number }
    | { readonly kind: "keepAlive"; readonly token: number }
    | { readonly kind: "release"; readonly token: number }
    | { readonly kind: "expire"; readonly token: number; readonly renewedAt: number }
  );

/** A lock that is held. */
interface HeldLock {
  readonly owner: string;
  /** Log index at which the lock was acquired. */
  readonly token: number;
  /** Log index at which the lock was last acquired or renewed. */
  readonly renewedAt: number;
  readonly ttlMs: number;
}

/** State machine of held locks. Each command returns the lock's token, or 0 on failure. */
export class LockMachine implements StateMachine<LockCommand, number> {
  locks = new Map<string, HeldLock>();

  apply(command: LockCommand, { index }: { readonly index: number }): number {
    const { name } = command;
    const held = this.locks.get(name);
    if (command.kind === "acquire") {
      const { owner, ttlMs } = command;
      if (held !== undefined && held.owner !== owner) return 0;
      const token = held?.token ?? index; // a retry by the owner gets the same token
      this.locks.set(name, { owner, token, renewedAt: index, ttlMs });
      return token;
    }
    if (held?.token !== command.token) return 0;
    if (command.kind === "keepAlive") this.locks.set(name, { ...held, renewedAt: index });
    else if (command.kind === "release" || held.renewedAt === command.renewedAt) {
      this.locks.delete(name);
    } else return 0; // renewed after the expiry was proposed
    return held.token;
  }

  snapshot(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify([...this.locks]));
  }

  restore(state: Uint8Array): void {
    this.locks = new Map(JSON.parse(new TextDecoder().decode(state)));
  }
}

/** Lock API of one node. Calls reject with the errors of `Node.propose`. */
export class LockService {
  readonly #node: Node<LockCommand, number>;
  readonly #machine: LockMachine;

  /** @param watchMs Interval between the leader's checks for expired locks. */
  constructor(node: Node<LockCommand, number>, machine: LockMachine, watchMs = 50) {
    this.#node = node;
    this.#machine = machine;
    node.whileLeader(({ signal }) => this.#expireLocks(watchMs, signal));
  }

  /** Takes a lock. Resolves with its token, or with 0 while another owner holds it. */
  acquire(name: string, owner: string, ttlMs: number): Promise<number> {
    return this.#propose({ kind: "acquire", name, owner, ttlMs });
  }

  /** Renews a lock. Resolves with 0 if the token no longer holds it. */
  keepAlive(name: string, token: number): Promise<number> {
    return this.#propose({ kind: "keepAlive", name, token });
  }

  /** Releases a lock. Resolves with 0 if the token no longer holds it. */
  release(name: string, token: number): Promise<number> {
    return this.#propose({ kind: "release", name, token });
  }

  async #propose(command: LockCommand): Promise<number> {
    return (await this.#node.propose(command)).result;
  }

  async #expireLocks(watchMs: number, signal: AbortSignal): Promise<void> {
    // Local time at which this leader first observed each lock. A renewal creates a new object.
    const observedMs = new WeakMap<HeldLock, number>();
    for (;;) {
      await sleep(watchMs, undefined, { signal });
      const nowMs = performance.now();
      for (const [name, lock] of this.#machine.locks) {
        const { token, renewedAt, ttlMs } = lock;
        if (!observedMs.has(lock)) observedMs.set(lock, nowMs);
        if (nowMs - observedMs.get(lock)! < ttlMs) continue;
        // If the proposal is lost, the next check repeats it.
        this.#propose({ kind: "expire", name, token, renewedAt }).catch(() => {});
      }
    }
  }
}
