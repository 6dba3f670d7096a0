/**
 * Builds the dashboard's report of an embedded node.
 *
 * @module
 */

import type { AdminTarget } from "../../api/internal.ts";
import type { ServiceMember, ServiceReport } from "../dashboard/service_report.ts";
import { type AdminServerOptions, describeFinding, otherProblem } from "../etcd/admin_server.ts";

/** Reads the report from local state. */
export function serviceReportOf(
  { node, isConnected }: AdminTarget,
  view: Pick<AdminServerOptions, "members" | "regions">,
): ServiceReport {
  const listed = new Map(view.members().map((member) => [member.nodeId, member]));
  const identify = (nodeId: number) => ({
    nodeId,
    name: listed.get(nodeId)?.name || `node-${nodeId}`,
    url: listed.get(nodeId)?.clientUrls[0],
  });
  if (view.regions !== undefined) {
    const { regions, leaders, leaderless, waitsFor } = node.summary();
    return {
      members: [...listed.keys()].map((nodeId) => ({ ...identify(nodeId), role: "node" })),
      problems: [...waitsFor === undefined ? [] : [waitsFor], ...view.regions.problems()],
      regions: { regions, leaders, leaderless },
    };
  }
  const status = node.status();
  const { leaderNodeId, term, commitIndex, lastApplied, backup } = status;
  const progress = new Map(status.progress ?? []);
  const isLeader = leaderNodeId === node.nodeId;
  const peers = node.members();
  const members = peers.map(({ nodeId, peerId, voter, leader }): ServiceMember => {
    const isSelf = nodeId === node.nodeId;
    // Followers send each other nothing, so a missing connection between them is no failure.
    const isContacted = isLeader || leader || (leaderNodeId === 0 && voter);
    let role: ServiceMember["role"] = "voter";
    if (!isSelf && isContacted && !isConnected(nodeId)) role = "unreachable";
    else if (leader) role = "leader";
    else if (!voter) role = "learner";
    else if (isLeader || (isSelf && leaderNodeId !== 0)) role = "follower";
    // A match index of 0 means that the member has not answered this leader yet.
    const index = isSelf ? lastApplied : progress.get(peerId)?.matchIndex || undefined;
    const isKnown = index !== undefined && leaderNodeId !== 0;
    return {
      ...identify(nodeId),
      role,
      lag: isKnown ? Math.max(0, commitIndex - index) : undefined,
    };
  });
  const nameOf = (peerId: number) =>
    identify(peers.find((peer) => peer.peerId === peerId)?.nodeId ?? peerId).name;
  const problems = [
    status.waitsFor,
    otherProblem(status),
    ...status.divergences.map((finding) => describeFinding(finding, nameOf, "")),
    ...members.filter(({ role }) => role === "unreachable").map(({ name }) =>
      `${name} is unreachable`
    ),
    backup?.problem,
  ].filter((problem) => problem !== undefined);
  return {
    members,
    problems: [...new Set(problems)],
    raft: { leaderNodeId, term, commitIndex },
    backup,
  };
}
