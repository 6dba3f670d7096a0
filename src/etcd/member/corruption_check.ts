/**
 * Detects data divergence between members. The leader periodically hashes its key history and
 * replicates the hash. A member whose own hash differs raises the CORRUPT alarm, which blocks
 * writes on all members until an operator intervenes.
 *
 * @module
 */

import { clearInterval, setInterval } from "node:timers";
import {
  AlarmAction,
  AlarmType,
  encodeCommand,
  type KvHash,
  KvReadError,
  MEMBER,
  withCaller,
} from "../../kv/mod.ts";
import { termAsLeader } from "./leader_lookup.ts";
import { memberIdOf } from "../api/member_id.ts";
import type { CheckedServerOptions } from "./options.ts";

/** Compares this member's key history with the leader's. */
export class CorruptionCheck {
  readonly #options: CheckedServerOptions;
  #timer: ReturnType<typeof setInterval> | undefined;
  #isHashing = false;

  constructor(options: CheckedServerOptions) {
    this.#options = options;
  }

  /** Starts verifying replicated hashes and, if `corruptCheckMs` is set, proposing them. */
  start(): void {
    const { store, corruptCheckMs } = this.#options;
    store.onHash = (expected) => void this.#compare(expected);
    if (corruptCheckMs === 0) return;
    this.#timer = setInterval(() => void this.tick(), corruptCheckMs);
  }

  /** Stops proposing and verifying hashes. */
  stop(): void {
    this.#options.store.onHash = undefined;
    clearInterval(this.#timer);
  }

  /** If this member is the leader, replicates its hash for all members to verify. */
  async tick(): Promise<void> {
    const { node, store, logger } = this.#options;
    if (termAsLeader(node) === 0 || this.#isHashing) return;
    this.#isHashing = true;
    try {
      await node.propose(encodeCommand("hash", await store.as(MEMBER).hashKv()));
    } catch (error) {
      logger.debug(`skipped the periodic corruption check: ${error}`);
    } finally {
      this.#isHashing = false;
    }
  }

  async #compare(expected: KvHash): Promise<void> {
    const { clusterId, node, store, logger } = this.#options;
    const { revision, compactedRevision } = expected;
    try {
      const found = await store.as(MEMBER).hashKv(revision);
      // Hashes are comparable only if they have the same compacted revision.
      if (found.compactedRevision !== compactedRevision || found.hash === expected.hash) return;
      const memberId = memberIdOf(clusterId, node.status().nodeId);
      logger.error(
        `corruption detected: the KV hash at revision ${revision} differs from the leader's`,
      );
      const command = encodeCommand("alarm", {
        action: AlarmAction.activate,
        memberId,
        type: AlarmType.corrupt,
      });
      await node.propose(withCaller(command, MEMBER));
    } catch (error) {
      if (!(error instanceof KvReadError)) {
        logger.warn(`could not compare the KV hash with the leader's: ${error}`);
      }
    }
  }
}
