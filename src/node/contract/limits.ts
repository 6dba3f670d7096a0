/**
 * The limits of a replica: how much may wait, and how much goes into one message.
 *
 * @module
 */

import { checkInteger } from "../../raft/mod.ts";

/** How much a replica lets wait, and how it cuts its batches. All have defaults. */
export interface PeerLimits {
  /** Most proposals of callers that are not settled. Default 16,384; at most 32,768. */
  readonly pendingProposalsMax?: number;
  /** Most bytes of their commands. Default 64 MiB. */
  readonly pendingProposalBytesMax?: number;
  /** Most reads of callers that are not settled. Default 65,536. */
  readonly pendingReadsMax?: number;
  /** Most bytes of one command. Default 1.5 MiB; with `open` at most 16 MiB. */
  readonly commandBytesMax?: number;
  /** Most entries in one proposal message. Default 1,024. */
  readonly proposalEntriesMax?: number;
  /** Most bytes of commands in one proposal message; a single larger one goes alone. Default 1 MiB. */
  readonly proposalBytesMax?: number;
  /** Most bytes of entries in one append message. Default 1 MiB. */
  readonly appendBytesMax?: number;
  /** Most append messages under way to one follower. Default 256. */
  readonly inflightMessagesMax?: number;
  /**
   * Most bytes of commands under way to one follower. It is also the most that one event-loop tick reads from the
   * disk for a follower that lags: about 10 ms a MiB of small entries, which nothing else should wait
   * for longer. More helps only where a round trip takes as long as sending so much. Default 8 MiB.
   */
  readonly inflightBytesMax?: number;
  /**
   * Most bytes of commands in a leader's uncommitted tail. Beyond it the leader's own proposals wait,
   * and forwarded ones are dropped, which ends them at their deadline. Default 128 MiB.
   */
  readonly uncommittedBytesMax?: number;
  /** Most bytes of committed entries handed to the state machine and not yet applied. Default 4 MiB. */
  readonly applyBytesMax?: number;
}

/** Limits with every default filled in. */
export type CheckedLimits = Required<PeerLimits>;

const MIB = 1024 * 1024;

const DEFAULTS: CheckedLimits = {
  pendingProposalsMax: 16_384,
  pendingProposalBytesMax: 64 * MIB,
  pendingReadsMax: 65_536,
  commandBytesMax: 1.5 * MIB,
  proposalEntriesMax: 1024,
  proposalBytesMax: MIB,
  appendBytesMax: MIB,
  inflightMessagesMax: 256,
  inflightBytesMax: 8 * MIB,
  uncommittedBytesMax: 128 * MIB,
  applyBytesMax: 4 * MIB,
};

/** The largest `pendingProposalsMax`: more could not be told apart by a leader (see `../peer/forwarded_proposals.ts`). */
export const PENDING_PROPOSALS_BOUND = 32_768;

/**
 * Checks limits and fills in the defaults.
 *
 * @throws ConfigError naming the limit, what it must be and what it is.
 */
export function checkLimits(limits: PeerLimits = {}): CheckedLimits {
  const checked = checkIntegers("", limits, DEFAULTS, () => 1);
  checkInteger("pendingProposalsMax", checked.pendingProposalsMax, 1, PENDING_PROPOSALS_BOUND);
  return checked;
}

/**
 * Checks options that are integers, and fills in the defaults.
 *
 * @param prefix what the names of the options begin with in errors.
 * @param leastOf the least value of an option.
 * @throws ConfigError naming the option, what it must be and what it is.
 */
export function checkIntegers<Name extends string>(
  prefix: string,
  given: Readonly<Partial<Record<Name, number>>>,
  defaults: Readonly<Record<Name, number>>,
  leastOf: (name: Name) => number,
): Record<Name, number> {
  const checked: Record<Name, number> = { ...defaults };
  for (const name of Object.keys(defaults) as Name[]) {
    const value = given[name] ?? defaults[name];
    checkInteger(`${prefix}${name}`, value, leastOf(name));
    checked[name] = value;
  }
  return checked;
}
