/**
 * Session lifecycle of simulated clients. Each client has at most one session and one command in
 * flight. Clients randomly delay acknowledgements or work without a session.
 *
 * @module
 */

import { SESSION_WINDOW, type SessionCommand, type SessionKey } from "../../node/mod.ts";
import { formatSessionId, parseSessionId } from "../../node/simulation.ts";
import type { ClientSession } from "./calls.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import type { Host } from "../cluster/host.ts";
import type { RandomStream } from "../world/random.ts";
import type { World } from "../world/world.ts";

const USED_PER_MILLE = 800;
/** Per-mille probability of also opening an idle session, which the node keeps alive. */
const IDLE_PER_MILLE = 15;
const IDLE_US_MAX = 300_000;
const CLOSED_PER_MILLE = 20;
const ACKNOWLEDGED_LATE_PER_MILLE = 300;
const LATE_MAX = 3;
/** Per-mille probability that a command skips beyond the sequence window and is rejected. */
const SKIPPED_PER_MILLE = 5;

/** Options for `ClientSessions`. */
export interface ClientSessionsOptions {
  readonly world: World;
  readonly random: RandomStream;
  readonly oracle: RegionOracle;
  readonly regionId: number;
}

/** The sessions of all clients of a region. */
export class ClientSessions {
  readonly #options: ClientSessionsOptions;
  readonly #sessions = new Map<number, ClientSession>();

  constructor(options: ClientSessionsOptions) {
    this.#options = options;
  }

  /**
   * Randomly opens or closes the client's session before its next operation. If so, returns true
   * and calls `done` on the response.
   */
  prepare(client: number, host: Host, done: () => void): boolean {
    const { world, random, regionId, oracle } = this.#options;
    if (!world.environment.usesSessions) return false;
    if (random.hits(IDLE_PER_MILLE)) this.#openIdle(host);
    const session = this.#sessions.get(client);
    if (!random.hits(session === undefined ? USED_PER_MILLE : CLOSED_PER_MILLE)) return false;
    if (session !== undefined) {
      this.#sessions.delete(client);
      host.call({
        name: "closeSessionId",
        regionId,
        run: (node, options) => node.closeSessionId(formatSessionId(session.key), options),
        resolve: () => {
          oracle.sessions.checkClosed(session.key);
          done();
        },
        reject: done,
      });
      return true;
    }
    const timeoutMs = random.skewed(60, 4_000);
    host.call({
      name: "openSessionId",
      regionId,
      run: (node, options) => node.openSessionId({ ...options, idleTimeoutMs: timeoutMs }),
      resolve: (id) => {
        const key = parseSessionId(id);
        oracle.sessions.checkOpened(key, timeoutMs);
        this.#sessions.set(client, { key, sequence: 0, acknowledged: 0 });
        done();
      },
      reject: done,
    });
    return true;
  }

  /** Returns the next session command, or undefined if the client has no session. */
  command(client: number): SessionCommand | undefined {
    const session = this.#sessions.get(client);
    if (session === undefined) return undefined;
    const { random } = this.#options;
    const late = random.hits(ACKNOWLEDGED_LATE_PER_MILLE) ? random.below(LATE_MAX) : 0;
    session.acknowledged = Math.max(session.acknowledged, session.sequence - late);
    session.sequence += random.hits(SKIPPED_PER_MILLE) ? SESSION_WINDOW + LATE_MAX + 1 : 1;
    return {
      session: session.key,
      sequence: session.sequence,
      acknowledged: session.acknowledged,
    };
  }

  /** Discards a client's expired session. */
  lost(client: number, key: SessionKey): void {
    if (this.#sessions.get(client)?.key.index === key.index) this.#sessions.delete(client);
  }

  #openIdle(host: Host): void {
    const { world, random, regionId } = this.#options;
    const { incarnation } = host;
    const [timeoutMs, idleUs] = [random.between(60, 300), random.below(IDLE_US_MAX)];
    host.call({
      name: "openSession",
      regionId,
      run: (node, options) => node.openSession({ ...options, idleTimeoutMs: timeoutMs }),
      resolve: (session) =>
        world.schedule(idleUs, () => {
          if (host.incarnation !== incarnation) return;
          host.call({ name: "ClientSession.close", run: () => session.close() });
        }),
    });
  }
}
