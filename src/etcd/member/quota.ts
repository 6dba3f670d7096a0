/**
 * The quota of the store, as etcd has it: a write that would pass it is refused before it is proposed, and
 * the member raises the alarm for its space, which every member refuses writes for until it is cleared.
 * Deletions pass, and so does whatever frees space.
 *
 * @module
 */

import { AlarmAction, AlarmType, encodeCommand, MEMBER, withCaller } from "../../kv/mod.ts";
import { memberIdOf } from "../api/member_id.ts";
import type { CheckedServerOptions } from "./options.ts";

/** What a quota of 0 stands for, in bytes. */
export const QUOTA_BYTES_DEFAULT: number = 2 * 1024 * 1024 * 1024;

/** What a key takes beside its bytes and those of its value. */
const KEY_OVERHEAD_BYTES = 256;

/** For how long the size of the store is taken to be what it was, and what was written since. */
const SIZE_AGE_MS_MAX = 100;

/** The part of the quota from which on a warning is logged. */
const WARNED_PART = 0.8;

/** The quota of one member's store. */
export class Quota {
  /** How many bytes the store may have; `Infinity` for any. */
  readonly bytesMax: number;
  readonly #options: CheckedServerOptions;
  #bytes = 0;
  #readAt = Number.NEGATIVE_INFINITY;
  #isWarned = false;
  #isRaising = false;

  constructor(options: CheckedServerOptions) {
    const { quotaBackendBytes } = options;
    this.#options = options;
    this.bytesMax = quotaBackendBytes < 0 ? Infinity : quotaBackendBytes || QUOTA_BYTES_DEFAULT;
  }

  /** Whether there is room for a command that writes; if not, the alarm is raised. */
  hasRoom(commandBytes: number): boolean {
    if (this.bytesMax === Infinity) return true;
    const needed = commandBytes + KEY_OVERHEAD_BYTES;
    const now = Date.now();
    const isOld = Math.abs(now - this.#readAt) > SIZE_AGE_MS_MAX;
    // Nothing is refused for what the store was: space may just have been given back, and the alarm cleared.
    if (isOld || this.#bytes + needed >= this.bytesMax) {
      this.#bytes = this.#options.store.size().bytes;
      this.#readAt = now;
    }
    this.#bytes += needed;
    this.#warn();
    if (this.#bytes < this.bytesMax) return true;
    this.#raiseAlarm();
    return false;
  }

  #warn(): void {
    const isNear = this.#bytes >= WARNED_PART * this.bytesMax;
    if (isNear && !this.#isWarned) {
      this.#options.logger.warn(
        `the store has ${this.#bytes} of the ${this.bytesMax} bytes that its quota allows`,
      );
    }
    this.#isWarned = isNear;
  }

  /** The write is refused whether the others hear of it or not. */
  #raiseAlarm(): void {
    const { clusterId, logger, node, requestTimeoutMs, store } = this.#options;
    const memberId = memberIdOf(clusterId, node.status().nodeId);
    const alarm = { memberId, type: AlarmType.noSpace };
    const isRaised = store.alarms.some((one) =>
      one.memberId === memberId && one.type === AlarmType.noSpace
    );
    if (isRaised || this.#isRaising) return;
    this.#isRaising = true;
    logger.warn(
      `writes are refused as the store would pass its quota of ${this.bytesMax} bytes: compact old ` +
        "revisions, defragment, and clear the alarm",
    );
    const command = withCaller(
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
      MEMBER,
    );
    node.propose(command, { deadlineMs: requestTimeoutMs })
      .catch(() => {})
      .finally(() => this.#isRaising = false);
  }
}
