/**
 * Notices members that hold different data. The leader hashes its history now and then, and the log tells
 * all members what to compare theirs with. Who finds another hash raises the alarm, for which all refuse
 * writes: the difference must not spread before somebody has looked.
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
import { termLed } from "./leader_lookup.ts";
import { memberIdOf } from "../api/member_id.ts";
import type { CheckedServerOptions } from "./options.ts";

/** Compares the data of the members. */
export class DataCheck {
  readonly #options: CheckedServerOptions;
  #timer: ReturnType<typeof setInterval> | undefined;
  #isHashing = false;

  constructor(options: CheckedServerOptions) {
    this.#options = options;
  }

  /** Begins to compare, and to ask the others to, if that is asked for. */
  start(): void {
    const { store, corruptCheckMs } = this.#options;
    store.onHash = (expected) => void this.#compare(expected);
    if (corruptCheckMs === 0) return;
    this.#timer = setInterval(() => void this.look(), corruptCheckMs);
  }

  /** Ends it. */
  stop(): void {
    this.#options.store.onHash = undefined;
    clearInterval(this.#timer);
  }

  /** Has all members compare their data with this one's, if it leads. */
  async look(): Promise<void> {
    const { node, store, logger } = this.#options;
    if (termLed(node) === 0 || this.#isHashing) return;
    this.#isHashing = true;
    try {
      await node.propose(encodeCommand("hash", await store.as(MEMBER).hashKv()));
    } catch (error) {
      logger.debug(`the members do not compare their data this time: ${error}`);
    } finally {
      this.#isHashing = false;
    }
  }

  async #compare(expected: KvHash): Promise<void> {
    const { clusterId, node, store, logger } = this.#options;
    const { revision, compactedRevision } = expected;
    try {
      const found = await store.as(MEMBER).hashKv(revision);
      // Compacted further meanwhile, it cannot be compared any more.
      if (found.compactedRevision !== compactedRevision || found.hash === expected.hash) return;
      const memberId = memberIdOf(clusterId, node.status().nodeId);
      logger.error(`the data differs from the leader's up to revision ${revision}`);
      const command = encodeCommand("alarm", {
        action: AlarmAction.activate,
        memberId,
        type: AlarmType.corrupt,
      });
      await node.propose(withCaller(command, MEMBER));
    } catch (error) {
      if (!(error instanceof KvReadError)) {
        logger.warn(`the data could not be compared with the leader's: ${error}`);
      }
    }
  }
}
