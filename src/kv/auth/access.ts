/**
 * Who may do what with the store. It is decided here alone: for a command when it is applied, on every
 * member alike, and for a read when it begins.
 *
 * @module
 */

import type { AuthChange, AuthFailureReason, Login, Role } from "../model/auth_messages.ts";
import { changeAuth, ROOT } from "./changes.ts";
import { ALWAYS, type Caller } from "../model/caller.ts";
import type { AuthTable } from "./table.ts";
import type { AttachedKeys } from "../mvcc/lease_keys.ts";
import { KvAccessError } from "../model/errors.ts";
import { KeyPermissions, type KeyUse } from "./key_permissions.ts";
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

/** Who is told of users. Neither may throw. */
export interface AccessListener {
  /** Users or roles have changed, or count from now on. */
  changed(): void;
  /** A user has logged in. */
  loggedIn(login: Login): void;
}

/** Decides what callers may do. The methods `require…` throw a {@linkcode KvAccessError} for all others. */
export class Access {
  readonly #auth: AuthTable;
  readonly #versions: VersionTable;
  readonly #listener: AccessListener;
  /** What users may do, until users or roles change. */
  readonly #permissions = new Map<string, KeyPermissions>();

  constructor(auth: AuthTable, versions: VersionTable, listener: AccessListener) {
    this.#auth = auth;
    this.#versions = versions;
    this.#listener = listener;
  }

  /** Whether users count: without that everybody may do everything. */
  get isEnabled(): boolean {
    return this.#auth.state.isEnabled;
  }

  /** Changes users or roles. Returns why it is refused, or undefined. */
  change(change: AuthChange): AuthFailureReason | undefined {
    const refused = changeAuth(this.#auth, change);
    if (refused !== undefined) return refused;
    this.#permissions.clear();
    this.#listener.changed();
    return undefined;
  }

  /** Lets a user in whose password was checked. Returns why that counts no more, or undefined. */
  login(login: Login): AuthFailureReason | undefined {
    const { users, state } = this.#auth;
    if (!state.isEnabled) return "auth-not-enabled";
    const since = users.get(login.user)?.since;
    if (since === undefined || login.revision < Math.max(since, state.since)) return "login-failed";
    this.#listener.loggedIn(login);
    return undefined;
  }

  /** Whoever has logged in. */
  requireUser(caller: Caller): void {
    if (!this.isEnabled || caller.isMember === true) return;
    if (caller.user === "") throw new KvAccessError("user-name-empty");
    if (caller.revision === ALWAYS) return;
    const { users, state } = this.#auth;
    const since = users.get(caller.user)?.since;
    // A later revision than the newest is that of a cluster that was restored from a backup since.
    const isKnown = since !== undefined && caller.revision <= state.revision;
    if (!isKnown || caller.revision < Math.max(since, state.since)) {
      throw new KvAccessError("invalid-token");
    }
  }

  /** Those who may do everything. */
  requireRoot(caller: Caller): void {
    this.requireUser(caller);
    if (this.isUnlimited(caller)) return;
    throw new KvAccessError(
      this.#auth.users.has(caller.user) ? "permission-denied" : "user-not-found",
    );
  }

  /** Those who may use all keys of a range so. */
  requireKeys(
    caller: Caller,
    use: KeyUse,
    { key, rangeEnd }: { readonly key: Uint8Array; readonly rangeEnd: Uint8Array },
  ): void {
    this.requireUser(caller);
    if (this.isUnlimited(caller) || this.#permissionsOf(caller.user).allow(use, key, rangeEnd)) {
      return;
    }
    throw new KvAccessError("permission-denied");
  }

  /**
   * Those who may use all keys that are attached to a lease so. There may be very many: it is looked only
   * for one between the keys that are permitted.
   *
   * @param keysOf reads some of them, as `AttachedKeys.ofLease`, if they matter. Default: as the command
   *   under way sees them.
   */
  requireLease(
    caller: Caller,
    use: KeyUse,
    id: bigint,
    keysOf: AttachedKeys["ofLease"] = this.#versions.attached.ofLease.bind(this.#versions.attached),
  ): void {
    this.requireUser(caller);
    if (this.isUnlimited(caller)) return;
    const permissions = this.#permissionsOf(caller.user);
    for (let first: Uint8Array | undefined = NO_BYTES; first !== undefined;) {
      const [key] = keysOf(id, 1, first);
      if (key === undefined) return;
      const range = permissions.rangeWith(use, key);
      if (range === undefined) throw new KvAccessError("permission-denied");
      first = range.end;
    }
  }

  /** Those who may know of a user: it itself, and those who may do everything. */
  requireUserRecord(caller: Caller, name: string): void {
    if (caller.user === name) this.requireUser(caller);
    else this.requireRoot(caller);
  }

  /** Those who may know of a role: who has it, and those who may do everything. */
  requireRoleRecord(caller: Caller, name: string): void {
    if (this.#auth.users.get(caller.user)?.roles.includes(name)) this.requireUser(caller);
    else this.requireRoot(caller);
  }

  /** Those who may have a command applied. */
  requireCommand(caller: Caller, command: KvCommand): void {
    if (!this.isEnabled || caller.isMember === true) return;
    switch (command.kind) {
      case "put":
        return this.#requirePut(caller, command.request);
      case "delete-range":
        return this.#requireDeletion(caller, command.request);
      case "txn":
        return this.requireTransaction(caller, command.request);
      case "lease-grant":
        return this.requireUser(caller);
      case "lease-revoke":
        return this.requireLease(caller, "write", command.request.id);
      case "compact":
      case "alarm":
      case "auth":
        return this.requireRoot(caller);
      // Members alone make these, and no request of a client becomes one.
      case "lease-expire":
      case "lease-renew":
      case "hash":
      case "login":
        return;
    }
  }

  /** Both branches count, as which one is taken tells something about keys. */
  requireTransaction(caller: Caller, { compare, success, failure }: TxnRequest): void {
    this.requireUser(caller);
    for (const comparison of compare) this.requireKeys(caller, "read", comparison);
    for (const operation of success) this.#requireOperation(caller, operation);
    for (const operation of failure) this.#requireOperation(caller, operation);
  }

  /**
   * Those who may read what an outcome names: a client session may answer with that of an earlier command,
   * whoever sent it.
   *
   * @param compactedRevision what is older cannot be read any more, by nobody.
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

  #requireOperation(caller: Caller, operation: TxnOperation): void {
    switch (operation.kind) {
      case "range":
        return this.requireKeys(caller, "read", operation.request);
      case "put":
        return this.#requirePut(caller, operation.request);
      case "delete-range":
        return this.#requireDeletion(caller, operation.request);
      case "txn":
        return this.requireTransaction(caller, operation.request);
      case "none":
        return;
    }
  }

  /** Whoever attaches a key to a lease must be able to revoke it, and with it what is attached already. */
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

  /** Whether a caller may do everything. */
  isUnlimited({ user, isMember }: Caller): boolean {
    if (!this.isEnabled || isMember === true) return true;
    return this.#auth.users.get(user)?.roles.includes(ROOT) ?? false;
  }

  #permissionsOf(user: string): KeyPermissions {
    let found = this.#permissions.get(user);
    if (found === undefined) {
      const roles = (this.#auth.users.get(user)?.roles ?? []).map((name) =>
        this.#auth.roles.get(name)
      );
      found = new KeyPermissions(
        roles.filter((role): role is Role => role !== undefined).flatMap((role) =>
          role.permissions
        ),
      );
      this.#permissions.set(user, found);
    }
    return found;
  }
}
