/**
 * On whose behalf something is done with the store. Members find it out once, where a request comes in.
 *
 * @module
 */

/** On whose behalf something is done. */
export interface Caller {
  /** The user; empty for nobody. */
  readonly user: string;
  /**
   * The revision of users and roles as of which the user logged in. What has voided logins since then voids
   * this one.
   */
  readonly revision: number;
  /** Whether it is a member itself, which may do everything. */
  readonly isMember?: boolean;
}

/** Somebody who has not logged in. */
export const NOBODY: Caller = { user: "", revision: 0 };

/** A member, for work of its own. */
export const MEMBER: Caller = { user: "", revision: 0, isMember: true };

/** The revision of callers whom a certificate names: they log in with every call. */
export const ALWAYS: number = Number.MAX_SAFE_INTEGER;
