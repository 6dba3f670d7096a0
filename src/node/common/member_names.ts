/**
 * Formats members and regions for log lines, errors and status.
 *
 * A message that mentions a member calls a `Describe` function, so that operators read the name
 * that they configured. A message whose subject is the number itself writes `ID 3`.
 *
 * @module
 */

import { type Logger, mapLogger } from "../../raft/mod.ts";
import { NoResponseError } from "../../transport/contract.ts";

/** Formats peer or node IDs by name (`a`, `a, b`), or else by number (`peer 1`, `nodes 1, 2`). */
export type Describe = (kind: "peer" | "node", ...ids: number[]) => string;

/** Returns the known members of a region, or none. */
type MembersOf = (regionId: number) => readonly { peerId: number; nodeId: number; name?: string }[];

/** Formats members by number. */
export const describeById: Describe = (kind, ...ids) =>
  `${kind}${ids.length > 1 ? "s" : ""} ${ids.join(", ")}`;

/** Returns the message of a failed request to `node`, which is a result of `Describe`. */
export function requestFailure(node: string, error: Error): string {
  return error instanceof NoResponseError
    ? `request to ${node} failed: ${error.reason}`
    : error.message;
}

/** The names by which a node's messages refer to members and regions. */
export class MemberNames {
  readonly #membersOf: MembersOf;
  readonly #soleRegionId: number | undefined;
  readonly #logger: Logger;

  /** @param soleRegionId The node's only region, which log lines do not mention. */
  constructor(membersOf: MembersOf, soleRegionId: number | undefined, logger: Logger) {
    this.#membersOf = membersOf;
    this.#soleRegionId = soleRegionId;
    this.#logger = logger;
  }

  /** Returns the `Describe` of a region, by default the only one. It uses the current names. */
  describer(regionId: number | undefined = this.#soleRegionId): Describe {
    if (regionId === undefined) return describeById;
    return (kind, ...ids) => {
      const members = this.#membersOf(regionId);
      const nameOf = (id: number) =>
        members.find((it) => (kind === "node" ? it.nodeId : it.peerId) === id)?.name;
      if (!ids.some(nameOf)) return describeById(kind, ...ids);
      return ids.map((id) => {
        const name = nameOf(id);
        if (name === undefined) return describeById(kind, id);
        // A member and its replacement share a name, so the name alone would be ambiguous.
        return members.filter((it) => it.name === name).length > 1 ? `${name} (ID ${id})` : name;
      }).join(", ");
    };
  }

  /** Returns ` of region 7`, with the leading space, or "" for the node's only region. */
  ofRegion(regionId: number): string {
    return regionId === this.#soleRegionId ? "" : ` of region ${regionId}`;
  }

  /** Returns the logger of the node or of a region. */
  logger(regionId?: number): Logger {
    if (!regionId || regionId === this.#soleRegionId) return this.#logger;
    return mapLogger(this.#logger, (text) => `region ${regionId}: ${text}`);
  }
}
