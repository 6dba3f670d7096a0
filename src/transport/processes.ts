/**
 * Accepts one process per node ID, so that a copy of a member's data cannot take part beside the
 * original. See "One process per member" in `docs/contributing/membership.md`.
 *
 * @module
 */

/** Process ID of a node that has no cluster identity, or does not send one. It is not checked. */
export const NO_PROCESS = "";

/** Placeholder for the node ID of a replica that has none yet. No member has it. */
export const NO_ID = Number.MAX_SAFE_INTEGER;

/** Reason for rejecting a second process. */
export const SECOND_PROCESS: string =
  "two processes ran under one node ID, and this is the rejected one. If it runs on a copy of a " +
  'member\'s data, stop it: see "Moving a node" in docs/server/membership.md';

/** Reason for not using a connection that a second process has accepted. */
export const SECOND_PROCESS_DIALED =
  "a second process of that node responds at its address, probably on a copy of its data";

/** Consecutive timers that make up the probe timeout. A local stall can use up only one of them. */
const TIMEOUT_STEPS = 4;

/** Maximum number of accepted, and of rejected, processes. The oldest is forgotten first. */
const PROCESSES_MAX = 4096;

/** Dependencies of `Processes`. */
export interface ProcessesDeps {
  /**
   * Sends new probes to a node: on the connection that its accepted process opened, and to its
   * address unless `skipsAddress`. Each resolves with the process that responded, or with
   * `NO_PROCESS` if it failed. It may also stay pending.
   */
  readonly probe: (nodeId: number, skipsAddress: boolean) => readonly Promise<string>[];
  /** Time that a process has to respond to a probe, in milliseconds. */
  readonly timeoutMs: number;
  readonly sleep: (delayMs: number) => Promise<void>;
  /** Called when a node's accepted process changes. */
  readonly onAccepted?: (nodeId: number) => void;
}

/** The accepted process of each other node. */
export class Processes {
  readonly #deps: ProcessesDeps;
  readonly #accepted = new Map<number, string>();
  /** Processes that ran beside another. Their data is stale, so they are never accepted later. */
  readonly #rejected = new Set<string>();
  /** Decisions in flight, by node ID and process ID. */
  readonly #pending = new Map<string, Promise<void>>();

  constructor(deps: ProcessesDeps) {
    this.#deps = deps;
  }

  /** Returns whether a process currently speaks for its node. */
  isAccepted(nodeId: number, process: string): boolean {
    return process === NO_PROCESS || this.#accepted.get(nodeId) === process;
  }

  /**
   * Accepts a process unless another responds under its node ID. Calls `done` with the decision,
   * synchronously if the process is known.
   *
   * @param wasDialed Whether the process has just responded at the node's address.
   */
  check(
    nodeId: number,
    process: string,
    wasDialed: boolean,
    done: (isAccepted: boolean) => void,
  ): void {
    if (this.isAccepted(nodeId, process)) return done(true);
    const key = `${nodeId}/${process}`;
    if (this.#rejected.has(key)) return done(false);
    const decision = this.#pending.get(key) ?? this.#decide(key, nodeId, process, wasDialed);
    this.#pending.set(key, decision);
    void decision.then(() => this.check(nodeId, process, wasDialed, done));
  }

  async #decide(key: string, nodeId: number, process: string, wasDialed: boolean): Promise<void> {
    const incumbent = this.#accepted.get(nodeId);
    const hasRival = await this.#hasRival(nodeId, process, wasDialed);
    this.#pending.delete(key);
    if (hasRival) return trim(this.#rejected.add(key));
    // A process that was accepted meanwhile has not been probed, so replacing it could displace a
    // live one. `check` starts over.
    if (this.#accepted.get(nodeId) !== incumbent) return;
    trim(this.#accepted.set(nodeId, process));
    this.#deps.onAccepted?.(nodeId);
  }

  /** Returns whether another process responds to a probe that is sent after `process` appeared. */
  #hasRival(nodeId: number, process: string, wasDialed: boolean): Promise<boolean> {
    const { probe, sleep, timeoutMs } = this.#deps;
    const isRival = (other: string): boolean =>
      other !== NO_PROCESS && other !== process && !this.#rejected.has(`${nodeId}/${other}`);
    return new Promise((resolve) => {
      const probes = probe(nodeId, wasDialed)
        .map((response) => response.then((other) => isRival(other) && resolve(true)));
      const timeout = async (): Promise<void> => {
        for (let step = 0; step < TIMEOUT_STEPS; step++) await sleep(timeoutMs / TIMEOUT_STEPS);
      };
      void Promise.race([Promise.all(probes), timeout()]).then(() => resolve(false));
    });
  }
}

function trim<Key>(processes: Set<Key> | Map<Key, string>): void {
  const [oldest] = processes.keys();
  if (processes.size > PROCESSES_MAX) processes.delete(oldest);
}
