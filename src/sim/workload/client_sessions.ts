/**
 * Session lifecycle of simulated clients. Each client has at most one session and one command in
 * flight. Clients randomly delay acknowledgements or work without a session.
 *
 * @module
 */

import { SESSION_WINDOW, type SessionKey, type SessionOperation } from "../../node/mod.ts";
import type { ClientSession } from "./calls.ts";
import type { RandomStream } from "../world/random.ts";
import type { Environment } from "../world/environment.ts";

const USED_PER_MILLE = 800;
const KEEP_ALIVE_PER_MILLE = 30;
const CLOSED_PER_MILLE = 20;
const ACKNOWLEDGED_LATE_PER_MILLE = 300;
const LATE_MAX = 3;
/** Per-mille probability that a command skips beyond the sequence window and is rejected. */
const SKIPPED_PER_MILLE = 5;

/** The sessions of all clients of a region. */
export class ClientSessions {
  readonly #environment: Environment;
  readonly #random: RandomStream;
  readonly #sessions = new Map<number, ClientSession>();

  constructor(environment: Environment, random: RandomStream) {
    this.#environment = environment;
    this.#random = random;
  }

  /**
   * Randomly chooses an open, keep-alive or close request to send before the client's next
   * operation. Returns undefined for none.
   */
  prepare(client: number): SessionOperation | undefined {
    if (!this.#environment.usesSessions) return undefined;
    const session = this.#sessions.get(client);
    if (session === undefined) return this.#random.hits(USED_PER_MILLE) ? this.#open() : undefined;
    if (this.#random.hits(KEEP_ALIVE_PER_MILLE)) {
      return { kind: "keep-alive", session: session.key };
    }
    if (!this.#random.hits(CLOSED_PER_MILLE)) return undefined;
    this.#sessions.delete(client);
    return { kind: "close", session: session.key };
  }

  /** Returns the next session command, or undefined if the client has no session. */
  command(client: number): SessionOperation | undefined {
    const session = this.#sessions.get(client);
    if (session === undefined) return undefined;
    const late = this.#random.hits(ACKNOWLEDGED_LATE_PER_MILLE) ? this.#random.below(LATE_MAX) : 0;
    session.acknowledged = Math.max(session.acknowledged, session.sequence - late);
    session.sequence += this.#random.hits(SKIPPED_PER_MILLE) ? SESSION_WINDOW + LATE_MAX + 1 : 1;
    return {
      kind: "command",
      session: session.key,
      sequence: session.sequence,
      acknowledged: session.acknowledged,
    };
  }

  /** Records a client's newly opened session. */
  opened(client: number, key: SessionKey): void {
    this.#sessions.set(client, { key, sequence: 0, acknowledged: 0 });
  }

  /** Discards a client's expired session. */
  lost(client: number, key: SessionKey): void {
    if (this.#sessions.get(client)?.key.index === key.index) this.#sessions.delete(client);
  }

  #open(): SessionOperation {
    const timeoutMs = this.#random.skewed(60, 4_000);
    return { kind: "open", nonce: this.#random.epoch(), owner: 0, timeoutMs };
  }
}
