/**
 * Changes membership while faults are active. Calls can fail or time out, so each step lists the
 * current members first and is retried until it succeeds.
 *
 * @module
 */

import { type Admin, isFailedCall, type ListedMember } from "./admin.ts";
import type { Member, TortureCluster } from "./cluster.ts";
import { untilDone, type Wait } from "./convergence.ts";
import { until } from "../wait.ts";

const CALL_TIMEOUT_MS = 2_000;
const PAUSE_MS = 100;

/** Time allowed for a removed member to learn of its removal. */
const REMOVAL_TIMEOUT_MS = 5_000;

/** Replaces a member that lost its disk. The new member takes over the vote atomically. */
export async function replaceLost(cluster: TortureCluster, lost: Member): Promise<void> {
  const { slot } = lost;
  const [primary, alternate] = slot.proxies;
  const peer = lost.peer === primary ? alternate : primary;
  let id = 0;
  await retry(cluster, async (client) => {
    const members = await client.members();
    id ||= await ensureMember(client, members, peer, lost.nodeId);
    if (!cluster.ids.includes(id)) void cluster.join(id, slot, peer);
    return hasVote(members, cluster.nodeId(id)) &&
      !members.some((member) => member.nodeId === lost.nodeId);
  });
}

/** Removes a member, then adds a learner in its slot and promotes the learner. */
export async function removeAndAdd(cluster: TortureCluster, id: number): Promise<void> {
  cluster.expectRemoval(id);
  await retry(cluster, async (client) => {
    if (!(await client.members()).some(({ nodeId }) => nodeId === cluster.nodeId(id))) {
      return true;
    }
    await client.remove(cluster.nodeId(id));
    return true;
  });
  const { slot, peer } = await cluster.retire(id, REMOVAL_TIMEOUT_MS);
  let next = 0;
  await retry(cluster, async (client) => {
    const members = await client.members();
    next ||= await ensureMember(client, members, peer);
    if (!cluster.ids.includes(next)) void cluster.join(next, slot, peer);
    if (hasVote(members, cluster.nodeId(next))) return true;
    await client.promote(cluster.nodeId(next));
    return false;
  });
}

/**
 * Removes members that have no process, which a timed-out and retried add can leave behind.
 * Resolves when the member list matches the running nodes and all are voters.
 */
export async function settleMembers(cluster: TortureCluster, wait: Wait): Promise<void> {
  const ids = cluster.ids.map((id) => cluster.nodeId(id));
  const client = cluster.admin(CALL_TIMEOUT_MS);
  try {
    await untilDone(wait, () => `the membership is not exactly the voters ${ids}`, async () => {
      const members = await client.members();
      const stray = members.find(({ nodeId }) => !ids.includes(nodeId));
      if (stray !== undefined) await client.remove(stray.nodeId);
      return stray === undefined && ids.every((id) => hasVote(members, id)) ? true : undefined;
    });
  } finally {
    client.close();
  }
}

/** Returns the node ID of the member at `peer`, adding the member if necessary. */
async function ensureMember(
  client: Admin,
  members: readonly ListedMember[],
  peer: string,
  replaces?: number,
): Promise<number> {
  const known = members.find(({ address }) => address === peer);
  return known?.nodeId ?? await client.add(peer, replaces);
}

function hasVote(members: readonly ListedMember[], id: number): boolean {
  return members.some((member) => member.nodeId === id && !member.isLearner);
}

/** Retries `step` until it returns true or the cluster records a problem. */
async function retry(
  cluster: TortureCluster,
  step: (client: Admin) => Promise<boolean>,
): Promise<void> {
  const client = cluster.admin(CALL_TIMEOUT_MS);
  try {
    const attempt = () =>
      cluster.problems.length > 0 || step(client).catch((error) => {
        if (isFailedCall(error)) return false;
        throw error;
      });
    await until("the membership change", attempt, Infinity, PAUSE_MS);
  } finally {
    client.close();
  }
}
