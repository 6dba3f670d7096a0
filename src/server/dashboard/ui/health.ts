/**
 * Summarizes cluster health for the dashboard's headline.
 *
 * @module
 */

import type { Cluster, MemberView } from "./cluster.ts";
import type { ServiceReport } from "../service_report.ts";
import { majorityOf } from "../../../raft/quorum/majority.ts";

/** A health summary: severity, headline and explanation. */
export interface Health {
  readonly kind: "good" | "warning" | "bad" | "unknown";
  readonly title: string;
  readonly text: string;
}

/** Replication lag, in entries, above which the headline shows a warning. */
const LAG_MAX = 5000;

/** Returns the cluster's most severe problem, or a healthy status. */
export function healthOf(cluster: Cluster): Health {
  const { members, voters, leaderId, nodeId, homeId, control, alarms } = cluster;
  if (homeId === 0) return { kind: "unknown", title: "Connecting…", text: "" };
  if (nodeId === 0 && control !== undefined) {
    return { kind: "bad", title: "All nodes are unreachable", text: "Start the nodes below." };
  }
  if (nodeId === 0) {
    return {
      kind: "bad",
      title: `Node ${homeId} is unreachable`,
      text: "Showing the last known state. Other members may still be available:",
    };
  }
  if (cluster.service !== undefined) return serviceHealthOf(cluster.service, nodeId);
  if (members.some(({ isReachable }) => isReachable === undefined)) {
    return { kind: "unknown", title: "Connecting…", text: "Some members have not responded yet." };
  }
  const lost = members.filter(({ isReachable }) => !isReachable).map((member) => member.nodeId);
  const needed = majorityOf(voters.length);
  const reachable = voters.filter((id) => !lost.includes(id)).length;
  const missing = `${nodesAre(lost)} unreachable`;
  if (reachable < needed) {
    return {
      kind: "bad",
      title: "No quorum: writes are unavailable",
      text: `${missing}. A quorum requires ${needed} of ${voters.length} voters. ` +
        "No acknowledged write is lost.",
    };
  }
  if (leaderId === undefined || lost.includes(leaderId)) {
    return {
      kind: "warning",
      title: "Electing a leader",
      text: "Writes resume once a leader is elected, usually within two seconds.",
    };
  }
  if (alarms.length > 0) {
    return { kind: "bad", title: "Alarm active", text: `${alarms.join("; ")}.` };
  }
  const leaderText = `Node ${leaderId} is the leader`;
  const problem = members.find(({ report, isReachable }) => isReachable && report?.problem)?.report;
  if (problem !== undefined) {
    return {
      kind: "bad",
      title: `Node ${problem.nodeId} needs attention`,
      text: `${problem.problem}.`,
    };
  }
  const spare = reachable - needed;
  if (lost.length > 0) {
    const rest = spare === 0
      ? "One more failure would cause a loss of quorum."
      : `The cluster tolerates ${spare} more node ${spare === 1 ? "failure" : "failures"}.`;
    return { kind: "warning", title: missing, text: `${leaderText}. ${rest}` };
  }
  const lagging = members.filter((member) => lagOf(cluster, member) > LAG_MAX);
  if (lagging.length > 0) {
    return {
      kind: "warning",
      title: `${nodesAre(lagging.map((member) => member.nodeId))} lagging`,
      text: `${leaderText}. If the lag persists, check disk and network latency.`,
    };
  }
  const tolerance = spare === 0
    ? "The cluster cannot tolerate a voter failure."
    : `The cluster tolerates ${spare === 1 ? "one node failure" : `${spare} node failures`}.`;
  return {
    kind: "good",
    title: "Cluster is healthy",
    text: members.length === 1
      ? `${leaderText} and the only member.`
      : `${leaderText} and all ${members.length} members are reachable. ${tolerance}`,
  };
}

/** Only the leader of an embedded service knows enough to call the whole cluster healthy. */
function serviceHealthOf({ members, problems, raft }: ServiceReport, nodeId: number): Health {
  if (raft?.leaderNodeId === 0) {
    return {
      kind: "bad",
      title: "No leader: this member cannot write",
      text: "Writes resume once it reaches a majority of the voters and they elect a leader.",
    };
  }
  const isLeader = raft?.leaderNodeId === nodeId;
  let text = "This page covers the regions on this node.";
  if (isLeader) text = "This member is the leader.";
  else if (raft) text = "The leader's dashboard shows the state and lag of the other members.";
  if (problems.length > 0) {
    return {
      kind: "warning",
      title: problems.length === 1 ? "1 problem" : `${problems.length} problems`,
      text,
    };
  }
  if (members.some(({ lag = 0 }) => lag > LAG_MAX)) {
    return { kind: "warning", title: "Replication is lagging", text };
  }
  return { kind: "good", title: isLeader ? "Cluster is healthy" : "This member is healthy", text };
}

/** Returns a member's lag in log entries, based on the leader's match index where available. */
export function lagOf({ members, leaderId, lastIndex }: Cluster, member: MemberView): number {
  const leader = members.find(({ nodeId }) => nodeId === leaderId)?.report;
  const follower = leader?.followers.find(({ nodeId }) => nodeId === member.nodeId);
  const { commitIndex = 0, lastApplied = 0 } = member.report ?? {};
  const unapplied = member.isReachable ? commitIndex - lastApplied : 0;
  if (leader !== undefined && follower !== undefined && member.nodeId !== leaderId) {
    // A new leader has no match index for an unreachable member, so use that member's last reported
    // commit index as a lower bound.
    return Math.max(leader.lastIndex - Math.max(follower.matchIndex, commitIndex), unapplied);
  }
  return member.nodeId === leaderId ? unapplied : lastIndex - lastApplied;
}

function nodesAre(nodeIds: readonly number[]): string {
  return nodeIds.length === 1 ? `Node ${nodeIds[0]} is` : `Nodes ${nodeIds.join(" and ")} are`;
}
