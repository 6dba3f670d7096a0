/**
 * Authorization checks for the store. Every member authorizes a command deterministically when
 * applying it. A read is authorized when it starts.
 *
 * @module
 */

import type { AuthChange, AuthFailureReason, Login } from "../model/auth_messages.ts";
import { changeAuth, ROOT } from "./changes.ts";
import { type Caller, CERTIFICATE_REVISION } from "../model/caller.ts";
import type { AuthTable } from "./table.ts";
import type { LeaseView } from "../index/attached_keys.ts";
import { KvAccessError } from "../model/errors.ts";
import { type KeyAccess, KeyPermissions } from "./key_permissions.ts";
import {
  type DeleteRangeRequest,
  type KvCommand,
  type KvOutcome,
  NO_BYTES,
  NO_LEASE,
  type PutRequest,
  type TxnOperation,
  type TxnRequest,
} from "../model/types.ts";
import type { VersionTable } from "../mvcc/version_table.ts";

/** Number of merged permissions at which their cache is cleared. Users may share large roles. */
const CACHED_PERMISSIONS = 100_000;

/** Changes that add to the users and roles. */
const ADDITIONS: ReadonlySet<AuthChange["method"]> = new Set<AuthChange["method"]>([
  "UserAdd",
  "UserGrantRole",
  "RoleAdd",
  "RoleGrantPermission",
]);

/** Authorizes callers. The `require*` methods throw {@linkcode KvAccessError} to deny access. */
export class Access {
  readonly #auth: AuthTable;
  readonly #versions: VersionTable;
  /** Cache of merged permissions by user name, cleared whenever users or roles change. */
  readonly #permissions = new Map<string, KeyPermissions>();
  #cachedPermissions = 0;

  constructor(auth: AuthTable, versions: VersionTable) {
    this.#auth = auth;
    this.#versions = versions;
  }

  /** Whether authentication is enabled. If it is not, all operations are allowed. */
  get isEnabled(): boolean {
    return this.#auth.state.isEnabled;
  }

  /** Whether a change adds nothing, or the users and roles are still smaller than `bytesMax`. */
  hasRoomFor({ method }: AuthChange, bytesMax: number): boolean {
    return !ADDITIONS.has(method) || this.#auth.bytes < bytesMax;
  }

  /** Applies a user or role change. Returns the rejection reason, or undefined on success. */
  change(change: AuthChange): AuthFailureReason | undefined {
    const rejection = changeAuth(this.#auth, change);
    if (rejection === undefined) this.#permissions.clear();
    return rejection;
  }

  /**
   * Checks a login whose password was already verified. Returns a rejection reason if the auth
   * state has since invalidated the login.
   */
  checkLogin(login: Login): AuthFailureReason | undefined {
    const { users, state } = this.#auth;
    if (!state.isEnabled) return "auth-not-enabled";
    const since = users.get(login.user)?.since;
    if (since === undefined || login.revision < Math.max(since, state.since)) return "login-failed";
    return undefined;
  }

  /** Requires an authenticated user whose token is still valid. */
  requireUser(caller: Caller): void {
    if (!this.isEnabled || caller.isMember === true) return;
    if (caller.user === "") throw new KvAccessError("user-name-empty");
    if (caller.revision === CERTIFICATE_REVISION) return;
    const { users, state } = this.#auth;
    const since = users.get(caller.user)?.since;
    // A token with a future auth revision was issued before the cluster was restored from a backup.
    const isKnown = since !== undefined && caller.revision <= state.revision;
    if (!isKnown || caller.revision < Math.max(since, state.since)) {
      throw new KvAccessError("invalid-token");
    }
  }

  /** Like `requireUser`, but also rejects a certificate that names an unknown or deleted user. */
  #requireExistingUser(caller: Caller): void {
    this.requireUser(caller);
    if (this.hasFullAccess(caller) || this.#auth.users.has(caller.user)) return;
    throw new KvAccessError("permission-denied");
  }

  /** Requires the root role. */
  requireRoot(caller: Caller): void {
    this.requireUser(caller);
    if (this.hasFullAccess(caller)) return;
    throw new KvAccessError(
      this.#auth.users.has(caller.user) ? "permission-denied" : "user-not-found",
    );
  }

  /** Requires read or write permission on an entire key range. */
  requireKeys(
    caller: Caller,
    use: KeyAccess,
    { key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
  ): void {
    this.requireUser(caller);
    if (this.hasFullAccess(caller) || this.#permissionsOf(caller.user).allow(use, key, rangeEnd)) {
      return;
    }
    throw new KvAccessError("permission-denied");
  }

  /** Requires that the user of an open watch may still read its keys. Its token may be stale. */
  requireOpenWatch(caller: Caller, range: Pick<DeleteRangeRequest, "key" | "rangeEnd">): void {
    this.requireKeys({ ...caller, revision: CERTIFICATE_REVISION }, "read", range);
  }

  /**
   * Requires read or write permission on all keys attached to a lease. A lease can have many keys,
   * so this skips each permitted range with a single lookup.
   */
  requireLease(caller: Caller, use: KeyAccess, id: bigint, view: LeaseView = "latest"): void {
    this.#requireExistingUser(caller);
    if (this.hasFullAccess(caller)) return;
    const permissions = this.#permissionsOf(caller.user);
    for (let first: Uint8Array | undefined = NO_BYTES; first !== undefined;) {
      const [key] = this.#versions.index.leases.ofLease(view, id, 1, first);
      if (key === undefined) return;
      const range = permissions.rangeWith(use, key);
      if (range === undefined) throw new KvAccessError("permission-denied");
      first = range.end;
    }
  }

  /** Requires that the caller is the named user or has the root role. */
  requireUserRecord(caller: Caller, name: string): void {
    if (caller.user === name) this.requireUser(caller);
    else this.requireRoot(caller);
  }

  /** Requires that the caller has the named role or the root role. */
  requireRoleRecord(caller: Caller, name: string): void {
    if (this.#auth.users.get(caller.user)?.roles.includes(name)) this.requireUser(caller);
    else this.requireRoot(caller);
  }

  /** Requires the permissions needed to apply a command or an operation of a transaction. */
  requireCommand(caller: Caller, command: KvCommand | TxnOperation): void {
    if (!this.isEnabled || caller.isMember === true) return;
    switch (command.kind) {
      case "range":
        return this.requireKeys(caller, "read", command.request);
      case "put":
        return this.#requirePut(caller, command.request);
      case "delete-range":
        return this.#requireDeletion(caller, command.request);
      case "txn":
        return this.requireTransaction(caller, command.request);
      case "lease-grant":
        return this.#requireExistingUser(caller);
      case "lease-revoke":
        return this.requireLease(caller, "write", command.request.id);
      case "compact":
      case "alarm":
      case "auth":
        return this.requireRoot(caller);
      // Internal commands: only members propose them, so they need no authorization.
      case "lease-expire":
      case "bump-revision":
      case "login":
        return;
    }
  }

  /**
   * Requires permissions for both branches of a transaction, so that a denial does not reveal which
   * branch would run.
   */
  requireTransaction(caller: Caller, { compare, success, failure }: TxnRequest): void {
    this.requireUser(caller);
    for (const comparison of compare) this.requireKeys(caller, "read", comparison);
    for (const operation of success) this.requireCommand(caller, operation);
    for (const operation of failure) this.requireCommand(caller, operation);
  }

  /**
   * Requires read permission on all keys that an outcome references. A client session can return
   * the cached outcome of a command that another user sent.
   *
   * @param compactedRevision Versions before this revision are unreadable and need no check.
   */
  requireOutcome(caller: Caller, outcome: KvOutcome, compactedRevision: number): void {
    if (!this.isEnabled || caller.isMember === true) return;
    if (outcome.kind === "range") this.requireKeys(caller, "read", outcome.request);
    else if (outcome.kind === "txn") {
      for (const nested of outcome.outcomes) {
        this.requireOutcome(caller, nested, compactedRevision);
      }
    } else if (outcome.kind === "delete-range" && outcome.previous !== undefined) {
      this.requireKeys(caller, "read", outcome.previous.request);
    } else if (outcome.kind === "put" && outcome.previous > 0) {
      if (outcome.revision - 1 < compactedRevision) return;
      const { key } = this.#versions.existing(outcome.previous);
      this.requireKeys(caller, "read", { key, rangeEnd: NO_BYTES });
    }
  }

  /**
   * Authorizes a put. Attaching a key to a lease requires write permission on all keys already
   * attached, as revoking the lease does.
   */
  #requirePut(caller: Caller, { key, lease, prevKv }: PutRequest): void {
    const range = { key, rangeEnd: NO_BYTES };
    this.requireKeys(caller, "write", range);
    if (lease !== NO_LEASE) this.requireLease(caller, "write", lease);
    if (prevKv) this.requireKeys(caller, "read", range);
  }

  #requireDeletion(caller: Caller, request: DeleteRangeRequest): void {
    this.requireKeys(caller, "write", request);
    if (request.prevKv) this.requireKeys(caller, "read", request);
  }

  /**
   * Whether the caller bypasses permission checks: root, a member, or any caller if auth is off.
   */
  hasFullAccess({ user, isMember }: Caller): boolean {
    if (!this.isEnabled || isMember === true) return true;
    return this.#auth.users.get(user)?.roles.includes(ROOT) ?? false;
  }

  #permissionsOf(user: string): KeyPermissions {
    let found = this.#permissions.get(user);
    if (found === undefined) {
      const roles = (this.#auth.users.get(user)?.roles ?? []).map((name) =>
        this.#auth.roles.get(name)
      );
      const granted = roles.flatMap((role) => role?.permissions ?? []);
      if (this.#cachedPermissions > CACHED_PERMISSIONS) {
        this.#permissions.clear();
        this.#cachedPermissions = 0;
      }
      this.#cachedPermissions += 1 + granted.length;
      found = new KeyPermissions(granted);
      this.#permissions.set(user, found);
    }
    return found;
  }
}
