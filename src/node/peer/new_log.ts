/**
 * Recognizes the log of a new region.
 *
 * @module
 */

import { decodeConfChange, type LogStorage, type RawNode } from "../../raft/mod.ts";
import { decodeChangeContext } from "../common/member_list.ts";
import { carriesCommand } from "./apply_queue.ts";
import { INITIAL_TERM } from "../common/initial_position.ts";

/**
 * Returns whether a log starts at a new or restored state, and no leader has added a command to it
 * before its first version.
 */
export function isNewLog(storage: LogStorage, core: RawNode): boolean {
  const base = storage.firstIndex() - 1;
  if (storage.term(base) !== INITIAL_TERM) return false;
  for (let index = base + 1;; index++) {
    const [entry] = core.logEntries(index, 0);
    if (entry === undefined) return true;
    if (entry.term > INITIAL_TERM && carriesCommand(entry)) return false;
    if (entry.type === "normal") continue;
    if (decodeChangeContext(decodeConfChange(entry.type, entry.command).context)?.isFinal) {
      return true;
    }
  }
}
