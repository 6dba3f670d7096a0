/**
 * Calls members by name in log lines, errors and status.
 *
 * The Raft core, the transport and the components of a node know only IDs. They write `node 3`,
 * `peer 3` or `peers 1, 2`, and the names are filled in here. A text whose subject is the number
 * itself writes `ID 3`, and one that quotes an exception or a path passes it through `verbatim`.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { unmarked, verbatim } from "../../base/verbatim.ts";
import { type Logger, mapLogger, type RaftError } from "../../raft/mod.ts";
import type { MemberRecord } from "../../base/members.ts";

const MEMBERS = /\b(node|peer)(?: (\d+)|s (\d+(?:(?:, | and )\d+)*))\b/g;

const REGION = / (?:of|for|in) region (\d+)\b/g;

/** Returns the known members of a region, or none. */
type MembersOf = (regionId: number) => readonly Pick<MemberRecord, "peerId" | "nodeId" | "name">[];

/** Returns a failure's message, with its cause or a storage error's paths marked `verbatim`. */
export function markedFailure(error: RaftError): string {
  if (error.code.startsWith("STORAGE_")) return verbatim(error.message);
  return error.message.replace(errorMessage(error.cause), verbatim);
}

/** Returns the cause of a divergence, with its exception or table names marked `verbatim`. */
export function markedCause(cause: string): string {
  return cause.replace(/[:"].*/s, verbatim);
}

/** Rewrites the texts that leave a node. */
export class MemberNames {
  readonly #membersOf: MembersOf;
  readonly #soleRegionId: number | undefined;
  readonly #logger: Logger;

  /** @param soleRegionId The node's only region, which is never mentioned. */
  constructor(membersOf: MembersOf, soleRegionId: number | undefined, logger: Logger) {
    this.#membersOf = membersOf;
    this.#soleRegionId = soleRegionId;
    this.#logger = logger;
  }

  /** Replaces IDs with names. A member and its replacement share a name, so they keep their IDs. */
  inText(text: string, regionId: number | undefined = this.#soleRegionId): string {
    if (regionId === undefined) return unmarked(text);
    const named = text.replace(MEMBERS, (found, kind: string, one?: string, several?: string) => {
      const members = this.#membersOf(regionId);
      const ids = one ?? several!;
      const nameOf = (id: string) =>
        members.find((it) => (kind === "node" ? it.nodeId : it.peerId) === Number(id))?.name;
      if (!ids.match(/\d+/g)!.some(nameOf)) return found;
      return ids.replace(/\d+/g, (id) => {
        const name = nameOf(id);
        if (name === undefined) return `${kind} ${id}`;
        return members.filter((it) => it.name === name).length > 1 ? `${name} (ID ${id})` : name;
      });
    });
    return unmarked(
      named.replace(REGION, (found, id) => Number(id) === this.#soleRegionId ? "" : found),
    );
  }

  /** Applies `inText` to an error's message and to its copy in the stack trace. */
  inError<Thrown extends Error>(error: Thrown, regionId?: number): Thrown {
    const message = this.inText(error.message, regionId);
    if (message === error.message) return error;
    error.stack &&= error.stack.replace(error.message, () => message);
    error.message = message;
    return error;
  }

  /** Returns the logger of the node or of a region. */
  logger(regionId?: number): Logger {
    const prefix = regionId && regionId !== this.#soleRegionId ? `region ${regionId}: ` : "";
    return mapLogger(this.#logger, (text) => prefix + this.inText(text, regionId));
  }
}
