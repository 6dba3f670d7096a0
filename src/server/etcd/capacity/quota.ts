/**
 * The storage quota, as in etcd. A write that would exceed it is rejected before it is proposed,
 * and the member raises the NOSPACE alarm. Until the alarm is cleared, all members reject writes,
 * except for deletions and other operations that free space. The same applies when the store's key
 * index runs out of memory, even if the quota is disabled.
 *
 * @module
 */

import { AlarmAction, AlarmType, encodeCommand, MEMBER, withCaller } from "../../kv/mod.ts";
import { CallRejection } from "../../client_port/mod.ts";
import { RequestError } from "../../../api/node.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { memberIdOf } from "../protocol/member_id.ts";
import type { CheckedServerOptions } from "../options.ts";

/** Quota in bytes when `quotaBackendBytes` is 0. */
export const QUOTA_BYTES_DEFAULT: number = 2 * 1024 * 1024 * 1024;

/** Estimated storage overhead of each key-value pair or lease. */
export const ROW_OVERHEAD_BYTES = 256;

/** Maximum age of the cached database size. Between reads, writes are added as estimates. */
const SIZE_AGE_MS_MAX = 100;

/** Fraction of the quota at which a warning is logged. */
const WARNING_FRACTION = 0.8;

/** The quota of one member's store. */
export class Quota {
  /** Maximum database size in bytes, or `Infinity` if the quota is disabled. */
  readonly bytesMax: number;
  readonly #options: CheckedServerOptions;
  /** Database size at `#readAt`, plus the estimates of the writes completed since. */
  #storedBytes = 0;
  /** Estimated size of the writes that are proposed but not yet applied. */
  #pendingBytes = 0;
  #readAt = Number.NEGATIVE_INFINITY;
  #isWarned = false;
  #isRaising = false;

  constructor(options: CheckedServerOptions) {
    const { quotaBackendBytes } = options;
    this.#options = options;
    this.bytesMax = quotaBackendBytes < 0 ? Infinity : quotaBackendBytes || QUOTA_BYTES_DEFAULT;
  }

  /**
   * Proposes a write if it fits in the quota, and counts its size until it has been applied.
   *
   * @param bytes Estimated growth of the store. A write of 0 bytes is always proposed.
   * @throws CallRejection (as a rejection) if the write does not fit. This raises the NOSPACE alarm.
   */
  charge<Result>(bytes: number, propose: () => Promise<Result>): Promise<Result> {
    if (bytes === 0) return propose();
    if (this.#options.store.isIndexFull) {
      return this.#reject(
        "rejecting writes because the key index uses a quarter of the available memory: add " +
          "memory or delete keys, compact old revisions, and clear the alarm",
      );
    }
    if (this.bytesMax === Infinity) return propose();
    if (!this.#fits(bytes)) {
      return this.#reject(
        `rejecting writes that would exceed the quota of ${this.bytesMax} bytes: compact old ` +
          "revisions, defragment, and clear the alarm",
      );
    }
    const proposal = propose();
    this.#pendingBytes += bytes;
    const release = (): void => {
      this.#pendingBytes -= bytes;
      this.#storedBytes += bytes;
    };
    proposal.then(release, (error) => {
      if (!(error instanceof RequestError && error.mayHaveTakenEffect)) return release();
      // The entry may outlive the client's deadline, so wait for the apply backlog.
      const { node, requestTimeoutMs } = this.#options;
      node.read({ timeoutMs: requestTimeoutMs }).then(release, release);
    });
    return proposal;
  }

  #fits(bytes: number): boolean {
    const needed = this.#pendingBytes + bytes;
    const now = Date.now();
    const isOld = Math.abs(now - this.#readAt) > SIZE_AGE_MS_MAX;
    // Never reject a write based on the cached size: space may just have been freed.
    if (isOld || this.#storedBytes + needed >= this.bytesMax) {
      this.#storedBytes = this.#options.store.size().bytes;
      this.#readAt = now;
    }
    this.#warn(this.#storedBytes + bytes);
    return this.#storedBytes + needed < this.bytesMax;
  }

  #warn(bytes: number): void {
    const isNear = bytes >= WARNING_FRACTION * this.bytesMax;
    if (isNear && !this.#isWarned) {
      this.#options.logger.warn(
        `the database is near its quota: ${bytes} of ${this.bytesMax} bytes used`,
      );
    }
    this.#isWarned = isNear;
  }

  #reject(warning: string): Promise<never> {
    this.#raiseAlarm(warning);
    return Promise.reject(new CallRejection(EtcdStatus.noSpace));
  }

  /** Proposes the NOSPACE alarm. Best effort: the write is rejected even if the proposal fails. */
  #raiseAlarm(warning: string): void {
    const { clusterId, logger, node, requestTimeoutMs, store } = this.#options;
    const memberId = memberIdOf(clusterId, node.status().nodeId);
    const alarm = { memberId, type: AlarmType.noSpace };
    const isRaised = store.alarms.some((active) =>
      active.memberId === memberId && active.type === AlarmType.noSpace
    );
    if (isRaised || this.#isRaising) return;
    this.#isRaising = true;
    logger.warn(warning);
    const command = withCaller(
      encodeCommand("alarm", { action: AlarmAction.activate, ...alarm }),
      MEMBER,
    );
    node.propose(command, { timeoutMs: requestTimeoutMs })
      .catch(() => {})
      .finally(() => this.#isRaising = false);
  }
}
