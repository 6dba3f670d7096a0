/**
 * The state that all callers of one database share on a member.
 *
 * @module
 */

import {
  type Entry,
  FAILURE_CODES,
  isFailure,
  type MachineObserver,
  type Verdict,
} from "../sqlite_machine/mod.ts";
import type { History } from "./attempt.ts";
import type { Host } from "./host.ts";
import { Proposer } from "./proposer.ts";
import { Scheduler } from "./scheduler.ts";
import { Turns } from "./turns.ts";

/** Connects a member's callers to its state machine. */
export class Member implements MachineObserver {
  readonly host: Host;
  readonly proposer: Proposer;
  readonly turns: Turns;
  readonly scheduler: Scheduler;
  /** The histories of the running calls of `Database.retry`. */
  readonly retries: Set<History> = new Set();

  constructor(host: Host) {
    this.host = host;
    this.proposer = new Proposer(host);
    this.turns = new Turns(host.node.nodeId, host.clock);
    this.scheduler = new Scheduler(host, this.proposer, this.turns);
  }

  applied(entry: Entry, verdict: Verdict): void {
    this.proposer.applied(entry, verdict);
    if (entry.turn === undefined) return;
    const hasConflicted = isFailure(verdict) && verdict.errcode === FAILURE_CODES.CONFLICT;
    this.turns.applied(entry.turn, hasConflicted);
  }

  /** A follower that is not watched would learn of the end of a turn only with a heartbeat. */
  isWatched(): boolean {
    return this.turns.current !== undefined;
  }

  closed(): void {
    this.scheduler.close();
    this.turns.close();
    this.proposer.close();
  }
}
