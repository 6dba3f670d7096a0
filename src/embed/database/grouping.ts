/**
 * Puts the entries of one iteration of the event loop into groups. A group is one Raft command, which
 * costs more to replicate than a small write costs to run.
 *
 * @module
 */

import {
  type Entry,
  type Group,
  sizeBound,
  type Verdict,
  verdictIn,
} from "../sqlite_machine/mod.ts";
import type { Call, Host } from "./host.ts";

/** Larger groups save little, and a restore cannot stop inside one. */
export const GROUP_ENTRIES_MAX = 32;
const GROUP_BYTES_MAX = 64 * 1024;
/** Time by which a group can extend an entry's deadline. The node checks deadlines this often. */
const DEADLINE_SLACK_MS = 100;

/** Replicates a group, and returns its result. */
type Replicate = (group: Group, call: Call) => Promise<unknown>;

/** A group that can still grow. */
interface OpenGroup {
  readonly entries: Entry[];
  readonly options: Call["options"];
  readonly result: PromiseWithResolvers<unknown>;
  bytes: number;
  earliestDeadline: number;
  latestDeadline: number;
}

/** Groups the entries of one member, and keeps their order. */
export class Grouping {
  readonly #host: Host;
  readonly #replicate: Replicate;
  #open: OpenGroup | undefined;
  #cancelFlush: (() => void) | undefined;

  constructor(host: Host, replicate: Replicate) {
    this.#host = host;
    this.#replicate = replicate;
  }

  /** Replicates an entry with its group. Returns its verdict, without outcomes. */
  add(entry: Entry, call: Call): Promise<Verdict> {
    // This runs before the node handles the full groups, so the last group needs no sync of its own.
    this.#cancelFlush ??= this.#host.clock.after(0, () => {
      this.#cancelFlush = undefined;
      this.flush();
    });
    const bytes = sizeBound(entry);
    if (entry.isBackground || !this.#fits(bytes, call)) this.flush();
    const group = this.#open ??= {
      entries: [],
      options: call.options,
      result: Promise.withResolvers(),
      bytes: 0,
      earliestDeadline: call.deadline,
      latestDeadline: call.deadline,
    };
    const position = group.entries.push(entry) - 1;
    group.bytes += bytes;
    group.earliestDeadline = Math.min(group.earliestDeadline, call.deadline);
    group.latestDeadline = Math.max(group.latestDeadline, call.deadline);
    if (entry.isBackground) this.flush();
    return group.result.promise.then((result) => verdictIn(result, position));
  }

  /** Proposes the open group now. */
  flush(): void {
    if (this.#open === undefined) return;
    const { entries, options, result, latestDeadline } = this.#open;
    this.#open = undefined;
    this.#replicate(entries, { options, deadline: latestDeadline })
      .then(result.resolve, result.reject);
  }

  /** Hands the open group to the stopped node, which rejects it. */
  close(): void {
    this.#cancelFlush?.();
    this.#cancelFlush = undefined;
    this.flush();
  }

  /** An entry must not fail because of the size, the signal or the deadline of another. */
  #fits(bytes: number, { options, deadline }: Call): boolean {
    const group = this.#open;
    return group !== undefined && group.entries.length < GROUP_ENTRIES_MAX &&
      group.bytes + bytes <= Math.min(GROUP_BYTES_MAX, this.#host.commandBytesMax) &&
      options.signal === group.options.signal &&
      deadline <= group.earliestDeadline + DEADLINE_SLACK_MS &&
      deadline >= group.latestDeadline - DEADLINE_SLACK_MS;
  }
}
