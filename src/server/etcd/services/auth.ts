/**
 * The Auth service: users, roles and login. Changes are replicated like any write, with passwords
 * replaced by their hashes.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Call, CallRejection, GrpcStatus } from "../../client_port/mod.ts";
import { type AuthChange, encodeCommand, MEMBER } from "../../kv/mod.ts";
import { ThrottledLog } from "../../../api/internal.ts";
import { AUTH_STATUS } from "../protocol/auth_statuses.ts";
import { METHODS } from "../protocol/methods.ts";
import {
  hashPassword,
  type LoginCredentials,
  PASSWORD_BYTES_MAX,
  verifyPassword,
} from "../auth/passwords.ts";
import type { EtcdHandlers } from "./kv.ts";
import { memoryBudget } from "../../base/memory.ts";
import { AUTH_BYTES_MAX } from "../capacity/command_limits.ts";

/** Maximum size of a user name, which must fit in an unauthenticated request. */
export const USER_NAME_BYTES_MAX = 1024;

/** Registers the methods of the Auth service. */
export function addAuthMethods(handlers: EtcdHandlers): void {
  const { store, logger } = handlers.options;
  const failures = new ThrottledLog(logger, () => performance.now(), { isPeriodic: true });
  for (const [name, method] of Object.entries(METHODS.auth)) {
    handlers.add(method, async (request, call) => {
      const change = await withoutPassword({ method: name, request } as AuthChange, call);
      const command = encodeCommand("auth", change, { limit: memoryBudget(AUTH_BYTES_MAX) });
      return { header: await handlers.propose(command, call) };
    });
  }
  const add: EtcdHandlers["add"] = (method, handle) =>
    handlers.add(method, async (message, call) => {
      await handlers.barrier(call);
      return await handle(message, call);
    });
  add(METHODS.authStatus, () => {
    const { isEnabled, revision } = store.authState;
    return { header: handlers.header(), enabled: isEnabled, authRevision: revision };
  });
  add(METHODS.authenticate, async (request, call) => {
    const token = await logIn(request, call, handlers);
    if (token === undefined) {
      const user = JSON.stringify(request.name.slice(0, 64));
      failures.warn("login", `authentication failed for user ${user} from ${call.peer}`);
      throw new CallRejection(AUTH_STATUS["login-failed"]);
    }
    return { header: handlers.header(), token };
  });
  add(METHODS.userGet, ({ name }, call) => {
    const { roles } = handlers.storeOf(call).user(name);
    return { header: handlers.header(), roles };
  });
  add(METHODS.userList, (_request, call) => {
    const users = handlers.storeOf(call).userNames();
    return { header: handlers.header(), users };
  });
  add(METHODS.roleGet, ({ role }, call) => {
    const permissions = handlers.storeOf(call).permissionsOf(role);
    return { header: handlers.header(), permissions };
  });
  add(METHODS.roleList, (_request, call) => {
    const roles = handlers.storeOf(call).roleNames();
    return { header: handlers.header(), roles };
  });
}

function invalid(problem: string): CallRejection {
  return new CallRejection({ code: GrpcStatus.INVALID_ARGUMENT, details: `flaredb: ${problem}` });
}

function requireSize(what: string, text: string, bytesMax: number): void {
  const bytes = Buffer.byteLength(text);
  if (bytes > bytesMax) throw invalid(`the ${what} has ${bytes} bytes: use at most ${bytesMax}`);
}

/**
 * Replaces the password in an auth change with its hash.
 *
 * @throws CallRejection if the password is missing, or it or the user name is too long.
 */
async function withoutPassword(change: AuthChange, call: Call): Promise<AuthChange> {
  if (change.method !== "UserAdd" && change.method !== "UserChangePassword") return change;
  const { name, password } = change.request;
  if (password === "" && change.request.hashedPassword !== "") {
    throw invalid("hashedPassword is not supported: send the password instead");
  }
  if (password === "" && change.method === "UserChangePassword") {
    throw invalid("the new password is empty: send a password");
  }
  requireSize("name", name, USER_NAME_BYTES_MAX);
  requireSize("password", password, PASSWORD_BYTES_MAX);
  const hashedPassword = await hashPassword(password, call);
  return { ...change, request: { ...change.request, password: "", hashedPassword } } as AuthChange;
}

/**
 * Verifies a password and returns a token that is already valid on this member, or undefined if the
 * credentials are wrong.
 *
 * @throws CallRejection if authentication is disabled or the member is overloaded.
 */
async function logIn(
  credentials: LoginCredentials,
  call: Call,
  handlers: EtcdHandlers,
): Promise<string | undefined> {
  const { tokens } = handlers.authenticator;
  const { store } = handlers.options;
  const { name } = credentials;
  for (;;) {
    const { isEnabled, revision } = store.authState;
    if (!isEnabled) throw new CallRejection(AUTH_STATUS["auth-not-enabled"]);
    // A user without a password is treated as unknown, so that the response reveals no names.
    const storedHash = store.as(MEMBER).passwordOf(name) || undefined;
    if (!await verifyPassword(credentials, storedHash, call)) return undefined;
    try {
      return await tokens.issue(
        name,
        revision,
        // Propose as the member itself, so that a stale token on the call cannot fail the login.
        (login) => handlers.propose(encodeCommand("login", login), call, MEMBER),
      );
    } catch (error) {
      // If the password changed during verification, verify it again.
      const isStale = error instanceof CallRejection &&
        error.status === AUTH_STATUS["login-failed"];
      if (!isStale) throw error;
    }
  }
}
