/**
 * Caller identity for authorization. The member that receives a request determines it once.
 *
 * @module
 */

/** The identity under which a store operation runs. */
export interface Caller {
  /** User name, or an empty string if unauthenticated. */
  readonly user: string;
  /**
   * Auth revision at login. A later password change, or disabling authentication, invalidates the
   * login.
   */
  readonly revision: number;
  /** True for a member's internal operations, which bypass authorization. */
  readonly isMember?: boolean;
}

/** An unauthenticated caller. */
export const ANONYMOUS: Caller = { user: "", revision: 0 };

/** The caller for a member's internal operations. Has all permissions. */
export const MEMBER: Caller = { user: "", revision: 0, isMember: true };

/** `Caller.revision` for users authenticated by client certificate, whose login is never stale. */
export const CERTIFICATE_REVISION: number = Number.MAX_SAFE_INTEGER;
