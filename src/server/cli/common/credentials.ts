/**
 * Credentials of the client commands, from flags, environment variables or a password prompt.
 *
 * @module
 */

import type { Credentials } from "../../etcd/client/mod.ts";
import { environment } from "./client_tls.ts";
import { UsageError } from "./errors.ts";
import type { Terminal } from "./terminal.ts";

/**
 * Resolves the user name and password, prompting if needed. Returns undefined if no user is set.
 *
 * @throws UsageError if the user name is empty, or `--password` has no `--user`.
 */
export async function credentialsOf(
  flags: { readonly user?: string; readonly password?: string },
  terminal: Terminal,
): Promise<Credentials | undefined> {
  const given = flags.user ?? environment("FLAREDB_USER");
  const password = flags.password ?? environment("FLAREDB_PASSWORD");
  if (given === undefined) {
    if (flags.password === undefined) return undefined;
    throw new UsageError("--password requires --user");
  }
  const [user, inlinePassword] = splitUser(given);
  if (user === "") throw new UsageError("--user requires a non-empty user name");
  if (inlinePassword !== undefined) return { user, password: inlinePassword };
  return { user, password: password ?? await terminal.secret(`Password of ${user}: `) };
}

/** Splits `NAME[:PASSWORD]` at the first colon. */
export function splitUser(text: string): [name: string, password: string | undefined] {
  const colon = text.indexOf(":");
  return colon < 0 ? [text, undefined] : [text.slice(0, colon), text.slice(colon + 1)];
}
