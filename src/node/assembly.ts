/**
 * Node lifecycle: wires the components together, runs the tick timer and shuts down.
 *
 * @module
 */

import { Histogram } from "../base/histogram.ts";
import { NO_PEER, type PeerId, type RaftError } from "../raft/mod.ts";
import { Calls } from "./requests/calls.ts";
import type { CheckedNodeOptions } from "./context/resolved_options.ts";
import { AcceptedRequests } from "./common/accepted_requests.ts";
import { inRootContext } from "./common/async_context.ts";
import { ClusterClock, frozenTimeProblem } from "./common/cluster_clock.ts";
import { MemberNames } from "./common/member_names.ts";
import { PeerDirectory } from "./common/peer_directory.ts";
import { NodeRequestError, StoppedError } from "./contract/errors.ts";
import { readBootstrapReport } from "./bootstrap/codec.ts";
import { BootstrapCoordinator } from "./bootstrap/coordinator.ts";
import { Admission } from "./join/admission.ts";
import { DivergenceMonitor } from "./requests/divergence_monitor.ts";
import { MemberForwarding } from "./membership/forwarding.ts";
import { readChangeRequest } from "./membership/request_codec.ts";
import { StatusExchange } from "./membership/status_exchange.ts";
import { upgradeBlockers } from "./membership/upgrades.ts";
import { MemberMonitor } from "./membership/monitor.ts";
import { UnknownPeers } from "./membership/unknown_peers.ts";
import { NodeMembers } from "./context/node_members.ts";
import { Notifier } from "./common/notifier.ts";
import { RegionLifecycle } from "./lifecycle/lifecycle.ts";
import { Scheduler } from "./scheduling/scheduler.ts";
import { type NodeOptions, STOP_OPTIONS, type StopOptions } from "./contract/options.ts";
import { disputeProblem, type Region } from "./region/region.ts";
import { applicationEntry, type RequestTable, Router } from "./routing.ts";
import { ClientSessions } from "./requests/client_session.ts";
import { SnapshotReceiver } from "./snapshots/receiver.ts";
import { SnapshotSender } from "./snapshots/sender.ts";
import type { NodeContext } from "./context/node_context.ts";
import {
  NodeCounters,
  type NodeStatus,
  type NodeSummary,
  SessionCounters,
} from "./contract/status.ts";
import { LeaderTasks } from "./requests/leader_tasks.ts";
import { EventLoop, rejectEnded } from "./event_loop.ts";
import { Waiters } from "./common/waiters.ts";

const NO_SESSIONS = { sessions: 0, sessionResultBytes: 0, counters: new SessionCounters() };

/** The context and the components that `Node` calls, ticks and stops. */
export type NodeComponents = ReturnType<typeof createComponents>;

/**
 * Creates and connects the components of a node.
 *
 * @param fail Stops the node with an error.
 */
export function createComponents(
  options: NodeOptions,
  checked: CheckedNodeOptions,
  fail: (error: RaftError) => void,
) {
  const { nodeId, clock, snapshots } = checked;
  const { transport, replicas } = options;
  const directory = new PeerDirectory();
  const counters = new NodeCounters();
  const regions = new Map<number, Region>();
  const members = new NodeMembers(nodeId, directory, transport);
  const soleRegionId = replicas || checked.regions.length > 1
    ? undefined
    : checked.regions[0]?.regionId;
  const names = new MemberNames((id) => members.names(id), soleRegionId, checked.logger);
  const logger = names.logger();
  const describe = names.describer();
  const context: NodeContext = {
    ...checked,
    logger,
    names,
    describe,
    options,
    checked,
    regions,
    members,
    directory,
    clusterClock: new ClusterClock(nodeId, clock, logger, describe),
    transport,
    markers: options.storage.directory?.openApplyMarkers(),
    transfers: new Waiters(true),
    notifier: new Notifier(nodeId, names, options.observer ?? {}, counters),
    counters,
    proposalDurations: new Histogram(),
    accepted: new AcceptedRequests(clock),
    backup: {},
    shutdown: { hasBegun: false },
    fail,
  };
  const sender = new SnapshotSender(context);
  const receiver = new SnapshotReceiver(snapshots, names);
  const tasks = new LeaderTasks(clock, names, options.logger && logger);
  const forwarding = new MemberForwarding(context);
  const begin = (): Promise<void> => lifecycle.openAll(true).then(() => electSoleVoters(regions));
  const bootstrap = new BootstrapCoordinator({ ...context, begin });
  const status: StatusExchange = new StatusExchange({
    ...context,
    bootstrap,
    introduced: (other, address) => unknownPeers.introduced(other, address),
    // A stranded replica has no leader, and admits an unknown one only when it gets a message from
    // it. A quiesced leader sends none, so wake the regions that this node leads there.
    onStranded: (other) => scheduler.recovered(other),
  });
  // Each layer may use the components of those before it.
  const base = { ...context, sender, receiver, tasks, forwarding, bootstrap, status };
  const unknownPeers = new UnknownPeers(base);
  const destroy = replicas &&
    (({ regionId, peerId }: Region): Promise<void> => lifecycle.destroy(regionId, peerId));
  const monitor = new MemberMonitor({ ...base, destroy });
  const scheduler = new Scheduler({ ...base, monitor });
  members.onLeft = (regionId, peerId, nodeId) =>
    scheduler.wakeRemote(regions.get(regionId)!, peerId, nodeId);
  const calls = new Calls({ ...base, scheduler });
  const services = { ...base, unknownPeers, scheduler, calls };
  const divergence = new DivergenceMonitor(services);
  const admission = new Admission(services);
  const eventLoop = new EventLoop(services);
  const lifecycle = new RegionLifecycle({ ...services, divergence, eventLoop });
  const sessions = new ClientSessions(calls, context);
  const table: RequestTable = {
    bootstrap: {
      callers: "identified",
      needsBootstrap: false,
      respond: (from, report) => bootstrap.respond(from, readBootstrapReport(report)),
    },
    memberStatus: {
      callers: "identified",
      needsBootstrap: true,
      respond: (from, request) => status.respond(from, request),
    },
    // If the router refused a non-member, the caller would see a failed request, and could not tell
    // whether its change was made. The handler refuses it with a definite outcome.
    memberChange: {
      callers: "identified",
      needsBootstrap: true,
      respond: (from, request) => forwarding.respond(from, readChangeRequest(request)),
    },
    join: {
      callers: "members",
      needsBootstrap: true,
      respond: (_from, join) => admission.respond(join),
    },
    // A joining replica knows no members yet, so the router would refuse every query that it gets.
    // The handler checks membership per region instead.
    comparison: {
      callers: "identified",
      needsBootstrap: true,
      respond: (from, request) => divergence.respond(from, request),
    },
    // Replaced by `Node.serveRequests`.
    application: applicationEntry(
      () => Promise.reject(new NodeRequestError("no request handler is set")),
      true,
    ),
  };
  const router = new Router({ ...services, admission, table });
  return { ...services, divergence, lifecycle, sessions, table, router };
}

function electSoleVoters(regions: NodeContext["regions"]): void {
  for (const region of regions.values()) region.considerCampaign({ kind: "started" });
}

/** Starts the transport and the tick timer. Returns a function that stops the timer. */
export async function startTicking(components: NodeComponents): Promise<() => void> {
  const { transport, clock, tickMs, router, regions, sender, forwarding, sessions } = components;
  const { bootstrap, scheduler, transfers, unknownPeers, status } = components;
  await transport.start(router);
  bootstrap.start();
  await status.checkNotLost();
  if (components.shutdown.hasBegun) return () => {};
  if (bootstrap.isComplete) electSoleVoters(regions);
  const { clusterClock, directory, electionTick } = components;
  const leads = () => [...regions.values()].some(({ peer }) => peer.state === "leader");
  let ticks = 0;
  const tick = (): void => {
    if (!bootstrap.isComplete) return bootstrap.tick();
    const now = clock.now();
    status.tick();
    scheduler.tick(now);
    transfers.expire(now);
    sender.tick();
    forwarding.retries.settle();
    unknownPeers.updateAdmissions();
    sessions.tick();
    components.divergence.tick(now);
    if (++ticks % electionTick !== 0) return;
    components.counters.clocksSkewedNow = clusterClock.check(
      (id) => directory.hosts(id),
      leads,
      (id) => components.transport.linkStatus?.(id)?.roundTripMs ?? 0,
    );
  };
  return clock.every(tickMs, () => inRootContext(tick));
}

/**
 * Prepares a planned stop. Lets the accepted requests finish, and then transfers leadership of every
 * region this node leads, so that followers need not wait for an election timeout. Leader tasks end
 * before that, so that the successor's do not overlap.
 */
export async function handOver(components: NodeComponents, options: StopOptions): Promise<void> {
  const { electionTick, tickMs, regions, transfers, shutdown, clock, tasks, accepted } = components;
  const { handoverMs = electionTick * tickMs } = options;
  const { drainMs = handoverMs === 0 ? 0 : STOP_OPTIONS.drainMs.default } = options;
  tasks.stop();
  const draining = accepted.drain(drainMs);
  if (draining !== undefined) await draining;
  if (handoverMs === 0) return;
  if (tasks.isRunning) await tasks.drain(handoverMs);
  if (shutdown.hasBegun) return;
  const deadline = clock.now() + handoverMs;
  await Promise.allSettled([...regions.values()].map(({ regionId, peer, inbox }) => {
    const to = peer.successor;
    if (to === NO_PEER) return undefined;
    inbox.push({ type: "transfer-leader", to });
    return transfers.wait({ operation: "handover", deadline, regionId, to, isHandover: true });
  }));
  // After the transfer, a slow destination delays no write, and this node acknowledges no more.
  if (!shutdown.hasBegun) await components.backup.agent?.flush();
}

/** Returns the status of a region, with the node's counters. */
export function statusOf(components: NodeComponents, region: Region): NodeStatus {
  const { sender, receiver, bootstrap, counters, members } = components;
  const peer = region.peer.status();
  const sessions = region.sessions?.status() ?? NO_SESSIONS;
  const { findings = [], rebuilds = [] } = region.peer.members.repairs ?? {};
  const dispute = findings.find(({ isStopped }) => !isStopped);
  const backup = components.backup.agent?.status();
  const problem = peer.problem ?? (dispute && disputeProblem(dispute.index, dispute.cause)) ??
    region.snapshotProblem ?? region.stateMachine.problem?.() ??
    clockProblem(components, region) ?? backup?.problem;
  const known = members.names(region.regionId);
  const nameOf = (peerId: PeerId) => known.find((it) => it.peerId === peerId)?.name;
  return {
    ...peer,
    ...sessions,
    counters: { ...peer.counters, ...sessions.counters },
    name: nameOf(peer.peerId),
    leaderName: nameOf(peer.leaderPeerId),
    preferredLeader: peer.preferredLeader &&
      { ...peer.preferredLeader, name: nameOf(peer.preferredLeader.peerId) },
    problem,
    divergences: components.divergence.findings(region),
    rebuilds,
    ...backup && { backup },
    upgradeBlockers: upgradeBlockers(region.peer, components.members),
    links: linksOf(components),
    outgoingSnapshots: sender.status(region.regionId),
    incomingSnapshot: receiver.status(region.regionId),
    installingSnapshot: region.installingIndex,
    waitsFor: bootstrap.waitsFor,
    nodeCounters: { ...counters },
  };
}

function linksOf({ nodeId: self, directory, transport }: NodeComponents): NodeStatus["links"] {
  const links = [];
  for (const nodeId of directory.nodes()) {
    const link = nodeId === self ? undefined : transport.linkStatus?.(nodeId);
    if (link !== undefined) links.push({ nodeId, ...link });
  }
  return links;
}

function clockProblem({ clusterClock }: NodeComponents, region: Region): string | undefined {
  if (region.peer.establishedTerm === 0) return undefined;
  return clusterClock.problem ??
    frozenTimeProblem(region.stateMachine.lastTimeMs?.() ?? 0, region.peer.wallMs());
}

/** Counts the regions of a node by state. */
export function summaryOf(components: NodeComponents): NodeSummary {
  const { regions, lifecycle, counters, bootstrap: { waitsFor } } = components;
  const summary = { regions: regions.size, leaders: 0, quiesced: 0, leaderless: 0 };
  for (const { peer } of regions.values()) {
    if (peer.state === "leader") summary.leaders++;
    if (peer.isQuiesced) summary.quiesced++;
    if (peer.leader === NO_PEER) summary.leaderless++;
  }
  return {
    ...summary,
    ...(waitsFor !== undefined && { waitsFor }),
    links: linksOf(components),
    failures: new Map(lifecycle.failures),
    nodeCounters: { ...counters },
  };
}

/**
 * Shuts a node down. Stops sending, rejects all pending requests and closes the transport. Once
 * in-flight writes and applies finish, closes the state machines and then the storage. Close errors
 * are logged, not thrown.
 */
export async function stopComponents(
  components: NodeComponents,
  error: RaftError | undefined,
): Promise<void> {
  const { options, checked, regions, notifier, tasks, lifecycle } = components;
  Object.assign(components.shutdown, { hasBegun: true, cause: error });
  const now = components.clock.now();
  for (const region of regions.values()) {
    rejectEnded(region.stop(error, now));
    region.feed.stop(error && new StoppedError(false, { cause: error }));
  }
  components.backup.agent?.stop();
  components.accepted.stop(error);
  components.bootstrap.stop(error);
  components.transfers.stop(error);
  components.forwarding.retries.settle();
  components.sender.stop();
  components.receiver.stop();
  tasks.stop();
  if (error !== undefined) notifier.failed(error);
  const closeOrWarn = async (name: string, close: () => void | Promise<void>): Promise<void> => {
    try {
      await close();
    } catch (error) {
      notifier.warnOnce(`close ${name}`, `failed to close ${name}: ${error}`);
    }
  };
  await closeOrWarn("the transport", () => options.transport.close());
  if (tasks.isRunning && !await tasks.drain(checked.requestTimeoutMs)) {
    notifier.warnOnce("leader task", "a leader task is still running: make it honor its signal");
  }
  await closeOrWarn("a dependent service", () => options.onStop?.());
  for (const region of regions.values()) await region.idle;
  for (const stateMachine of await lifecycle.drain()) {
    await closeOrWarn("a state machine", () => stateMachine.close?.());
  }
  // Closing the storage unlocks the data directory. A snapshot deletion that was still running
  // could then remove a file of the next node that opens it.
  await components.snapshots.close();
  components.markers?.close();
  await closeOrWarn("the storage", () => options.storage.close());
  notifier.stopped(error);
}

/** Closes the transport, state machines and storage after a node fails to open. */
export async function closeResources({ transport, storage, regions }: NodeOptions): Promise<void> {
  const machines = Array.isArray(regions) ? regions.map((region) => region.machine) : [];
  for (const resource of [transport, ...machines, storage]) {
    try {
      await resource?.close?.();
    } catch {
      // Do not mask the error that prevented the node from opening.
    }
  }
}
