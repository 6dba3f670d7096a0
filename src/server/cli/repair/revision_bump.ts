/**
 * The `--bump-revision` and `--mark-compacted` options of `snapshot restore` and `recover`.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { integer } from "../common/command.ts";
import { UsageError } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";

/** Parsed values of both options. */
export interface BumpFlags {
  readonly bumpRevision?: number;
  readonly markCompacted?: boolean;
}

/** Adds both options. */
export function addBumpOptions(command: Command) {
  return command
    .option(
      "--bump-revision <n>",
      "add this to the revision; must exceed the number of lost writes, such as 1000000000",
      integer(0),
    )
    .option("--mark-compacted", "compact all earlier revisions, so that watchers reload");
}

/**
 * Returns the requested bump, if any.
 *
 * @throws UsageError if only one of the options is set, as in etcdutl.
 */
export function bumpOf({ bumpRevision = 0, markCompacted = false }: BumpFlags): number | undefined {
  if (bumpRevision > 0 === markCompacted) return bumpRevision || undefined;
  throw new UsageError("--bump-revision and --mark-compacted require each other: pass both");
}

/** Warns if a key-value store will reuse revisions that clients may have seen. */
export function warnWithoutBump(flags: BumpFlags, format: string, terminal: Terminal): void {
  if (format !== "kv" || flags.markCompacted) return;
  terminal.error(
    "warning: if the old cluster had later writes, their revisions will be reused, and clients " +
      "that watched them (such as Kubernetes) will silently miss events. Unless no write was " +
      "lost, use --bump-revision 1000000000 --mark-compacted\n",
  );
}
