/**
 * Revision bump after a restore or recovery. Clients may have seen revisions that the new cluster
 * lacks and would assign again to other writes. The bump is a log entry, so that it follows all
 * entries that a recovered member has yet to apply.
 *
 * @module
 */

import { encodeCommand } from "../kv/mod.ts";
import { checkInteger } from "../../api/internal.ts";
import { ConfigError } from "../../api/raft.ts";

/** Maximum revision bump. Revisions remain safe integers after thousands of such bumps. */
export const BUMP_REVISION_MAX = 1_000_000_000_000;

/** Option of a restore or recovery of the key-value store. */
export interface BumpOptions {
  /**
   * Adds this amount, from 1 to 10^12, to the store revision and compacts all earlier revisions,
   * like etcdutl's `--bump-revision` with `--mark-compacted`. Choose more than the number of writes
   * that may have been lost. Watches that resume from the old cluster then fail as compacted, so
   * their clients reload. Without it, they silently miss events. Keys keep their revisions.
   *
   * @default no bump
   */
  readonly bumpRevision?: number | undefined;
}

/**
 * Returns the command for the first new log entry, if a bump is requested.
 *
 * @param format Format of the state machine.
 * @throws ConfigError if the amount is out of range, or the state machine has no revisions.
 */
export function bumpCommand({ bumpRevision }: BumpOptions, format: string): Uint8Array | undefined {
  if (bumpRevision === undefined) return undefined;
  checkInteger("bumpRevision", bumpRevision, 1, BUMP_REVISION_MAX);
  if (format === "kv") return encodeCommand("bump-revision", { amount: bumpRevision });
  throw new ConfigError(
    `cannot bump the revision of format "${format}": only the key-value store has revisions`,
  );
}
