/**
 * The Auth service: users, roles and login. Changes are replicated like any write, with passwords
 * replaced by their hashes.
 *
 * @module
 */

import { type Call, CallRejection } from "../../grpc/mod.ts";
import { type AuthChange, encodeCommand, MEMBER } from "../../kv/mod.ts";
import { AUTH_STATUS, NO_PASSWORD_USER } from "../api/auth_statuses.ts";
import { METHODS } from "../api/methods.ts";
import { hashPassword, type LoginCredentials, verifyPassword } from "../auth/passwords.ts";
import type { AsyncMethods } from "../member/async_methods.ts";
import type { ReadableStore } from "../member/options.ts";
import type { Tokens } from "../auth/tokens.ts";

/** Registers the methods of the Auth service. */
export function addAuthMethods(methods: AsyncMethods, store: ReadableStore, tokens: Tokens): void {
  for (const [name, method] of Object.entries(METHODS.auth)) {
    methods.add(method, async (request, call) => {
      const change = await withoutPassword({ method: name, request } as AuthChange, call);
      return {
        header: await methods.propose(encodeCommand("auth", change), call),
      };
    });
  }
  const add: AsyncMethods["add"] = (method, handle) =>
    methods.add(method, async (message, call) => {
      await methods.barrier(call);
      return await handle(message, call);
    });
  add(METHODS.authStatus, () => {
    const { isEnabled, revision } = store.authState;
    return { header: methods.handlers.header(), enabled: isEnabled, authRevision: revision };
  });
  add(METHODS.authenticate, async (request, call) => {
    const token = await logIn(request, call, methods, store, tokens);
    return { header: methods.handlers.header(), token };
  });
  add(METHODS.userGet, ({ name }, call) => {
    const { roles } = methods.storeOf(call).user(name);
    return { header: methods.handlers.header(), roles };
  });
  add(METHODS.userList, (_request, call) => {
    const users = methods.storeOf(call).userNames();
    return { header: methods.handlers.header(), users };
  });
  add(METHODS.roleGet, ({ role }, call) => {
    const permissions = methods.storeOf(call).permissionsOf(role);
    return { header: methods.handlers.header(), permissions };
  });
  add(METHODS.roleList, (_request, call) => {
    const roles = methods.storeOf(call).roleNames();
    return { header: methods.handlers.header(), roles };
  });
}

/** Replaces the password in an auth change with its hash. A client-supplied hash is ignored. */
async function withoutPassword(change: AuthChange, call: Call): Promise<AuthChange> {
  if (change.method !== "UserAdd" && change.method !== "UserChangePassword") return change;
  const { password } = change.request;
  const hashedPassword = await hashPassword(password, call);
  return { ...change, request: { ...change.request, password: "", hashedPassword } } as AuthChange;
}

/**
 * Verifies a password and returns a token that is already valid on this member.
 *
 * @throws CallRejection if the login fails.
 */
async function logIn(
  credentials: LoginCredentials,
  call: Call,
  methods: AsyncMethods,
  store: ReadableStore,
  tokens: Tokens,
): Promise<string> {
  const { name } = credentials;
  for (;;) {
    const { isEnabled, revision } = store.authState;
    if (!isEnabled) throw new CallRejection(AUTH_STATUS["auth-not-enabled"]);
    const storedHash = store.as(MEMBER).passwordOf(name);
    if (storedHash === "") throw new CallRejection(NO_PASSWORD_USER);
    if (!await verifyPassword(credentials, storedHash, call)) {
      throw new CallRejection(AUTH_STATUS["login-failed"]);
    }
    try {
      return await tokens.issue(
        name,
        revision,
        // Propose as the member itself, so that a stale token on the call cannot fail the login.
        (login) => methods.propose(encodeCommand("login", login), call, MEMBER),
      );
    } catch (error) {
      // If the password changed during verification, verify it again.
      const isStale = error instanceof CallRejection &&
        error.status === AUTH_STATUS["login-failed"];
      if (!isStale) throw error;
    }
  }
}
