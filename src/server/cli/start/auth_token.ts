/**
 * Parser for `flaredb start --auth-token`, which uses etcd's syntax.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import type { JwtOptions } from "../../etcd/mod.ts";
import { parseDuration } from "../common/duration.ts";
import { attempt, UsageError } from "../common/errors.ts";

const NAME = "--auth-token";

/**
 * Parses `simple` or `jwt,sign-method=…,priv-key=FILE,pub-key=FILE,ttl=DURATION`.
 *
 * @throws UsageError if a setting is unknown, repeated or missing.
 */
export function parseAuthToken(text: string): "simple" | JwtOptions {
  const [kind, ...parts] = text.split(",");
  if (kind === "simple" && parts.length === 0) return kind;
  if (kind !== "jwt") throw new UsageError(`${NAME} must be simple or jwt,…: got "${text}"`);
  const given = new Map<string, string>();
  for (const part of parts) {
    const [name, value, more] = part.split("=");
    const isKnown = ["sign-method", "priv-key", "pub-key", "ttl"].includes(name!);
    if (!isKnown || !value || more !== undefined || given.has(name!)) {
      throw new UsageError(
        `${NAME} jwt accepts sign-method, priv-key, pub-key and ttl, once each: got "${part}"`,
      );
    }
    given.set(name!, value);
  }
  const signMethod = given.get("sign-method");
  if (signMethod === undefined) {
    throw new UsageError(`${NAME} jwt requires sign-method, such as RS512`);
  }
  const [privateKey, publicKey] = ["priv-key", "pub-key"].map((name) =>
    contentsOf(given.get(name))
  );
  const ttl = given.get("ttl");
  return {
    signMethod,
    ...(privateKey && { privateKey }),
    ...(publicKey && { publicKey }),
    ...(ttl !== undefined && { ttlMs: parseDuration(`${NAME} ttl`, ttl) }),
  };
}

/** Returns the private key files that an `--auth-token` value names. */
export function privateKeyFiles(text: string): string[] {
  return text.split(",").flatMap((part) => /^priv-key=(.+)/.exec(part)?.[1] ?? []);
}

function contentsOf(path: string | undefined): Uint8Array | undefined {
  return path === undefined ? undefined : attempt(`cannot read ${path}`, () => readFileSync(path));
}
