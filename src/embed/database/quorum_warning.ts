/**
 * Explains why a call without a deadline does not return.
 *
 * @module
 */

import { RequestError } from "../../node/mod.ts";
import { PROCESS_WARNINGS } from "../monitor/mod.ts";
import type { Host } from "./host.ts";

/** Longer than an election at the default settings, so that an ordinary start is silent. */
const CHECK_MS = 5_000;

/** Settles like `migration`. Until then, warns once of each reason to wait for others. */
export function warnWhileWaiting<Value>(host: Host, migration: Promise<Value>): Promise<Value> {
  const logger = host.hasLogger ? host.logger : PROCESS_WARNINGS;
  let reported: string | undefined;
  const stop = host.clock.every(CHECK_MS, () => {
    const reason = reasonToWait(host);
    if (reason === undefined || reason === reported) return;
    reported = reason;
    logger.warn(`migrate() is waiting for other members: ${reason}`);
  });
  return migration.finally(stop);
}

function reasonToWait({ node, regionId }: Host): string | undefined {
  try {
    const { waitsFor, leaderPeerId } = node.status(regionId);
    if (waitsFor !== undefined) return `the cluster is not bootstrapped: ${waitsFor}`;
    if (leaderPeerId !== 0) return undefined;
    return "there is no leader. Start a majority of the members, and check that they can connect";
  } catch (error) {
    // A stopping replica has no status, and an exception in a timer would end the process.
    if (error instanceof RequestError) return undefined;
    throw error;
  }
}
