/**
 * The operator, who changes members while the faults go on: calls fail or stay without an answer, so
 * each step looks first at who the members are by now, and is tried until it succeeds.
 *
 * @module
 */

import { formatAddress } from "../../../src/cli/common/addresses.ts";
import { EtcdClient, EtcdError, type Member as ListedMember } from "../../../src/etcd/mod.ts";
import type { Member, TortureCluster } from "./cluster.ts";
import { untilDone, type Wait } from "./convergence.ts";
import { until } from "../wait.ts";

const CALL_DEADLINE_MS = 2_000;
const PAUSE_MS = 100;

/** How long a member that was removed has to find that out. */
const FAREWELL_MS = 5_000;

/** Adds a member in the place of one whose disk is gone, which takes its vote in the same step. */
export async function replaceLost(cluster: TortureCluster, lost: Member): Promise<void> {
  const { slot } = lost;
  const [one, other] = slot.proxies;
  const peer = formatAddress(lost.peer) === formatAddress(one) ? other : one;
  const url = `http://${formatAddress(peer)}`;
  let id = 0;
  await retry(cluster, async (client) => {
    const members = await listed(client);
    id ||= await added(client, members, url, { replaces: cluster.memberId(lost.id) });
    if (!cluster.ids.includes(id)) void cluster.join(id, slot, peer);
    return hasVote(members, id) && !members.some((member) => member.nodeId === lost.id);
  });
}

/** Removes a member, and then adds another in its place: as a learner, which is promoted. */
export async function removeAndAdd(cluster: TortureCluster, id: number): Promise<void> {
  cluster.expectRemoval(id);
  await retry(cluster, async (client) => {
    if (!(await listed(client)).some((member) => member.nodeId === id)) return true;
    await client.memberRemove(cluster.memberId(id));
    return true;
  });
  const { slot, peer } = await cluster.retire(id, FAREWELL_MS);
  const url = `http://${formatAddress(peer)}`;
  let next = 0;
  await retry(cluster, async (client) => {
    const members = await listed(client);
    next ||= await added(client, members, url, { isLearner: true });
    if (!cluster.ids.includes(next)) void cluster.join(next, slot, peer);
    if (hasVote(members, next)) return true;
    await client.memberPromote(cluster.memberId(next));
    return false;
  });
}

/**
 * Removes members that nobody runs: what a call without an answer has added, beside the one that was
 * added again. Resolves when the members are those of the cluster, and all vote.
 */
export async function settleMembers(cluster: TortureCluster, wait: Wait): Promise<void> {
  const { ids, endpoints, credentials } = cluster;
  const client = new EtcdClient({ endpoints, credentials, deadlineMs: CALL_DEADLINE_MS });
  try {
    await untilDone(wait, () => `the members are not ${ids}, all with a vote`, async () => {
      const members = await listed(client);
      const stray = members.find(({ nodeId }) => !ids.includes(nodeId));
      if (stray !== undefined) await client.memberRemove(stray.id);
      return stray === undefined && ids.every((id) => hasVote(members, id)) ? true : undefined;
    });
  } finally {
    client.close();
  }
}

async function listed(client: EtcdClient): Promise<readonly ListedMember[]> {
  return (await client.memberList()).members;
}

/** The id of the member with an address, which is added unless an earlier call has done so. */
async function added(
  client: EtcdClient,
  members: readonly ListedMember[],
  url: string,
  options: { readonly replaces?: bigint; readonly isLearner?: boolean },
): Promise<number> {
  const known = members.find(({ peerUrls }) => peerUrls.includes(url));
  return (known ?? (await client.memberAdd(url, options)).member).nodeId;
}

function hasVote(members: readonly ListedMember[], id: number): boolean {
  return members.some((member) => member.nodeId === id && !member.isLearner);
}

/** Tries again whatever fails, until it is done or something happened that should not have. */
async function retry(
  cluster: TortureCluster,
  step: (client: EtcdClient) => Promise<boolean>,
): Promise<void> {
  const { endpoints, credentials } = cluster;
  const client = new EtcdClient({ endpoints, credentials, deadlineMs: CALL_DEADLINE_MS });
  try {
    const attempt = () =>
      cluster.problems.length > 0 || step(client).catch((error) => {
        if (error instanceof EtcdError) return false;
        throw error;
      });
    await until("the membership change", attempt, Infinity, PAUSE_MS);
  } finally {
    client.close();
  }
}
