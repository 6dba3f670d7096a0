/**
 * The Auth service: users, their roles, and logging in. Changes go through the log like any write, with the
 * hash of a password instead of the password.
 *
 * @module
 */

import { type Call, CallRejection } from "../../grpc/mod.ts";
import { type AuthChange, encodeCommand, MEMBER } from "../../kv/mod.ts";
import { AUTH_STATUS, NO_PASSWORD_USER } from "../api/auth_statuses.ts";
import { METHODS } from "../api/methods.ts";
import { hashPassword, isPassword, type ShownPassword } from "../auth/passwords.ts";
import type { RareMethods } from "../member/async_methods.ts";
import type { ReadableStore } from "../member/options.ts";
import type { Tokens } from "../auth/tokens.ts";

/** Registers the methods. */
export function addAuthMethods(methods: RareMethods, store: ReadableStore, tokens: Tokens): void {
  for (const [name, method] of Object.entries(METHODS.auth)) {
    methods.add(method, async (request, call) => {
      const change = await withoutPassword({ method: name, request } as AuthChange, call);
      return {
        header: await methods.propose(encodeCommand("auth", change), call),
      };
    });
  }
  const add: RareMethods["add"] = (method, handle) =>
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

/** The change with the hash of a password in its place; what a client calls a hash is none. */
async function withoutPassword(change: AuthChange, call: Call): Promise<AuthChange> {
  if (change.method !== "UserAdd" && change.method !== "UserChangePassword") return change;
  const { password } = change.request;
  const hashedPassword = await hashPassword(password, call);
  return { ...change, request: { ...change.request, password: "", hashedPassword } } as AuthChange;
}

/**
 * Checks a password. Returns a token, once this member knows it.
 *
 * @throws CallRejection when it is wrong
 */
async function logIn(
  shown: ShownPassword,
  call: Call,
  methods: RareMethods,
  store: ReadableStore,
  tokens: Tokens,
): Promise<string> {
  const { name } = shown;
  for (;;) {
    const { isEnabled, revision } = store.authState;
    if (!isEnabled) throw new CallRejection(AUTH_STATUS["auth-not-enabled"]);
    const known = store.as(MEMBER).passwordOf(name);
    if (known === "") throw new CallRejection(NO_PASSWORD_USER);
    if (!await isPassword(shown, known, call)) throw new CallRejection(AUTH_STATUS["login-failed"]);
    try {
      return await tokens.issue(
        name,
        revision,
        // An old token of the client's does not matter here.
        (login) => methods.propose(encodeCommand("login", login), call, MEMBER),
      );
    } catch (error) {
      // The password was changed while it was checked: it is checked again.
      const isLate = error instanceof CallRejection && error.status === AUTH_STATUS["login-failed"];
      if (!isLate) throw error;
    }
  }
}
