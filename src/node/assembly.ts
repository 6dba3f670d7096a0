/**
 * Node lifecycle: wires the components together, runs the tick timer and shuts down.
 *
 * @module
 */

import { NO_PEER, type PeerId, type RaftError } from "../raft/mod.ts";
import { ApplicationRequests } from "./requests/application_requests.ts";
import { dispatcher, type RequestTable } from "./requests/peer_requests.ts";
import { Calls } from "./requests/calls.ts";
import type { CheckedNodeOptions } from "./resolved_options.ts";
import { ELECTION_TICK_DEFAULT } from "./peer/core.ts";
import { PeerDirectory } from "./common/peer_directory.ts";
import { StoppedError } from "./contract/errors.ts";
import { decodeBootstrapRecord, readBootstrapReport } from "./bootstrap/codec.ts";
import { BootstrapCoordinator } from "./bootstrap/coordinator.ts";
import { Admission } from "./join/admission.ts";
import { DivergenceMonitor } from "./divergence/monitor.ts";
import { MemberForwarding } from "./membership/forwarding.ts";
import { readChangeRequest } from "./membership/request_codec.ts";
import { StatusExchange } from "./membership/status_exchange.ts";
import { upgradeBlockers } from "./membership/upgrades.ts";
import { MemberMonitor } from "./membership/monitor.ts";
import { UnknownPeers } from "./membership/unknown_peers.ts";
import { NodeMembers } from "./membership/node_members.ts";
import { Notifier } from "./common/notifier.ts";
import { Random } from "./common/random.ts";
import { RegionLifecycle } from "./region/lifecycle.ts";
import { Scheduler } from "./scheduling/scheduler.ts";
import type { NodeOptions } from "./contract/options.ts";
import type { Region } from "./region/region.ts";
import { Router } from "./routing.ts";
import { ClientSessions } from "./sessions/client_session.ts";
import { SnapshotReceiver } from "./snapshots/receiver.ts";
import { SnapshotSender } from "./snapshots/sender.ts";
import type { SnapshotStore } from "./snapshots/store.ts";
import type { NodeContext } from "./node_context.ts";
import {
  NodeCounters,
  type NodeStatus,
  type NodeSummary,
  SessionCounters,
} from "./contract/status.ts";
import { LeaderTasks } from "./requests/leader_tasks.ts";
import { LeaderTransfers } from "./requests/leader_transfers.ts";
import { EventLoop, rejectEnded } from "./event_loop.ts";

const NO_SESSIONS = { sessions: 0, sessionResultBytes: 0, counters: new SessionCounters() };

/** The components that `Node` calls, ticks and stops. */
export interface NodeComponents extends Pick<NodeContext, "transfers" | "notifier" | "counters"> {
  /** Hosted regions by ID. */
  readonly regions: Map<number, Region>;
  readonly members: NodeMembers;
  readonly options: NodeOptions;
  readonly checked: CheckedNodeOptions;
  readonly bootstrap: BootstrapCoordinator;
  readonly forwarding: MemberForwarding;
  readonly unknownPeers: UnknownPeers;
  readonly calls: Calls;
  readonly divergence: DivergenceMonitor;
  readonly requests: ApplicationRequests;
  readonly sessions: ClientSessions;
  readonly snapshots: SnapshotStore;
  readonly receiver: SnapshotReceiver;
  readonly sender: SnapshotSender;
  readonly router: Router;
  readonly eventLoop: EventLoop;
  readonly tasks: LeaderTasks;
  readonly scheduler: Scheduler;
  readonly lifecycle: RegionLifecycle;
  readonly status: StatusExchange;
  readonly fail: (error: RaftError) => void;
}

/**
 * Creates and connects the components of a node.
 *
 * @param begin Opens the regions once bootstrap completes.
 * @param fail Stops the node with an error.
 */
export function createComponents(
  options: NodeOptions,
  checked: CheckedNodeOptions,
  begin: () => Promise<void>,
  fail: (error: RaftError) => void,
): NodeComponents {
  const { nodeId, logger, clock, snapshots } = checked;
  const { transport, replicas } = options;
  const { electionTick = ELECTION_TICK_DEFAULT, heartbeatTick = 1 } = options;
  const directory = new PeerDirectory();
  const counters = new NodeCounters();
  const regions = new Map<number, Region>();
  const members = new NodeMembers(nodeId, directory, transport);
  const transfers = new LeaderTransfers();
  const notifier = new Notifier(nodeId, logger, options.observer ?? {}, counters);
  // Each component declares which of these it uses.
  const shared = {
    nodeId,
    directory,
    transport,
    transfers,
    notifier,
    counters,
    clock,
    logger,
    fail,
    regions,
    members,
    electionTick,
  };
  const nodeOf = (regionId: number, peerId: PeerId) => directory.nodeOf(regionId, peerId);
  const sender = new SnapshotSender(transport, nodeOf, checked.snapshotSendsMax, logger);
  const receiver = new SnapshotReceiver(snapshots, logger);
  const status: StatusExchange = new StatusExchange({
    ...shared,
    mayBeLost: replicas !== undefined && options.storage.directory !== undefined,
    isLost: (other) => {
      const record = options.storage.bootstrapRecord();
      return record !== undefined &&
        (decodeBootstrapRecord(record).lostNodes ?? []).includes(other);
    },
    introduced: (other, address) => unknownPeers.introduced(other, address),
    // A quiesced leader sends nothing that the stranded replica could admit.
    onStranded: (other) => scheduler.recovered(other),
  });
  const unknownPeers = new UnknownPeers({
    ...shared,
    status,
    createsReplicas: replicas !== undefined,
  });
  const forwarding = new MemberForwarding(shared);
  const change = forwarding.change.bind(forwarding);
  const destroy = replicas &&
    (({ regionId, peerId }: Region) => lifecycle.destroy(regionId, peerId));
  const monitor = new MemberMonitor({ ...shared, status, change, destroy });
  const scheduler: Scheduler = new Scheduler({
    ...shared,
    monitor,
    sender,
    incarnation: checked.quiesce ? 1 + checked.entropy() : undefined,
    heartbeatTick,
    electionsMax: checked.electionsMax,
    random: new Random(checked.seed),
  });
  members.onLeft = (regionId, peerId, nodeId) =>
    scheduler.wakeRemote(regions.get(regionId)!, peerId, nodeId);
  const bootstrap = new BootstrapCoordinator({
    ...shared,
    options,
    checked,
    roundTicks: electionTick,
    isMember: (other) => router.isMember(other),
    // Elsewhere, a node can receive a new replica after its removal.
    isRemoved: (other) =>
      replicas === undefined &&
      [...regions.values()].some(({ peer }) => peer.id === nodeId && peer.hasLeft(other)),
    begin,
  });
  const requests = new ApplicationRequests(transport);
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
    // The handler refuses a non-member itself, so that the caller knows that nothing changed.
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
    // The handler checks membership per region. A joining replica knows no members yet.
    comparison: {
      callers: "identified",
      needsBootstrap: true,
      respond: (from, request) => divergence.respond(from, request),
    },
    application: {
      callers: "members",
      needsBootstrap: true,
      respond: (_from, request) => requests.respond(request),
    },
    dashboard: { callers: "members", needsBootstrap: false, respond: () => requests.report() },
  };
  const respond = dispatcher(table, bootstrap, (other) =>
    members.hasNode(other) ||
    [...regions.values()].some(({ peer }) => members.hasMemberOn(peer, other)));
  const calls = new Calls({
    ...shared,
    bootstrap,
    forwarding,
    defaultRegionId: checked.regions[0]?.regionId,
    prioritize: (region) => scheduler.prioritize(region),
    requestTimeoutMs: checked.requestTimeoutMs,
  });
  const divergence = new DivergenceMonitor({
    ...shared,
    calls,
    tickMs: checked.tickMs,
    checkIntervalMs: checked.checkIntervalMs,
    quiesce: checked.quiesce,
  });
  // The members of a region are created and destroyed at different times.
  const mayBeAbsent = (regionId: number): boolean =>
    replicas !== undefined || options.storage.tombstones().has(regionId);
  const tasks = new LeaderTasks(clock, options.logger);
  const admission: Admission = new Admission({
    ...shared,
    options,
    calls,
    forwarding,
    bootstrap,
    tickMs: checked.tickMs,
  });
  const router: Router = new Router({
    ...shared,
    unknownPeers,
    status,
    bootstrap,
    receiver,
    scheduler,
    admission,
    respond,
    mayBeAbsent,
  });
  const eventLoop = new EventLoop({ ...shared, sender, tasks, scheduler });
  const lifecycle: RegionLifecycle = new RegionLifecycle({
    ...shared,
    options,
    checked,
    snapshots,
    bootstrap,
    calls,
    sender,
    receiver,
    eventLoop,
    scheduler,
    tasks,
    monitor,
    divergence,
  });
  const sessions = new ClientSessions(calls, 2 * electionTick * checked.tickMs, checked.entropy);
  return {
    options,
    checked,
    regions,
    members,
    transfers,
    notifier,
    counters,
    bootstrap,
    forwarding,
    unknownPeers,
    calls,
    requests,
    divergence,
    sessions,
    snapshots,
    receiver,
    sender,
    router,
    eventLoop,
    tasks,
    scheduler,
    lifecycle,
    status,
    fail,
  };
}

/** Starts the transport and the tick timer. Returns a function that stops the timer. */
export async function startTicking(components: NodeComponents): Promise<() => void> {
  const { options, checked, router, regions, sender, forwarding, sessions } = components;
  const { bootstrap, scheduler, transfers, unknownPeers, status } = components;
  await options.transport.start(router);
  bootstrap.start();
  await status.checkNotLost();
  if (components.calls.isStopped) return () => {};
  for (const region of regions.values()) {
    const { peerId, voters } = region.peer.status();
    // A sole voter can campaign without waiting for the election timeout.
    const isAlone = voters.length === 1 && voters[0] === peerId;
    if (isAlone && bootstrap.isComplete) region.inbox.push({ type: "campaign" });
  }
  return checked.clock.every(checked.tickMs, () => {
    if (!bootstrap.isComplete) return bootstrap.tick();
    const now = checked.clock.now();
    status.tick();
    scheduler.tick(now);
    transfers.expire(now);
    sender.tick();
    forwarding.tick();
    unknownPeers.tick();
    sessions.tick();
    components.divergence.tick(now);
  });
}

/**
 * Transfers leadership of every region this node leads, so that followers need not wait for an
 * election timeout after it stops. Leader tasks end first, so that the successor's do not overlap.
 *
 * @param handoverMs Maximum wait for each of these steps, in milliseconds. Defaults to one election timeout.
 */
export async function handOver(components: NodeComponents, handoverMs?: number): Promise<void> {
  const { options, checked, regions, transfers, calls, tasks } = components;
  const electionMs = (options.electionTick ?? ELECTION_TICK_DEFAULT) * checked.tickMs;
  tasks.stop();
  if (handoverMs === 0) return;
  if (tasks.isRunning) await tasks.drain(handoverMs ?? electionMs);
  if (calls.isStopped) return;
  const deadline = calls.now() + (handoverMs ?? electionMs);
  await Promise.allSettled([...regions.values()].map((region) => {
    const to = region.peer.successor;
    if (to === NO_PEER) return undefined;
    region.inbox.push({ type: "transfer-leader", to });
    return transfers.wait(region.regionId, to, deadline, true);
  }));
}

/** Returns the status of a region, with the node's counters. */
export function statusOf(components: NodeComponents, region: Region): NodeStatus {
  const { sender, receiver, bootstrap, counters } = components;
  const peer = region.peer.status();
  const sessions = region.sessions?.status() ?? NO_SESSIONS;
  return {
    ...peer,
    ...sessions,
    counters: { ...peer.counters, ...sessions.counters },
    problem: peer.problem ?? region.comparison.problem ?? region.snapshotProblem,
    divergences: region.comparison.divergences,
    upgradeBlockers: upgradeBlockers(region.peer, components.members),
    outgoingSnapshots: sender.status(region.regionId),
    incomingSnapshot: receiver.status(region.regionId),
    installingSnapshot: region.installingIndex,
    waitsFor: bootstrap.waitsFor,
    nodeCounters: { ...counters },
  };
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
  components.calls.stop(error);
  components.eventLoop.stop();
  components.router.stop();
  const now = components.calls.now();
  for (const region of regions.values()) {
    rejectEnded(region.stop(error, now));
    region.feed.stop(error && new StoppedError(false, { cause: error }));
  }
  components.bootstrap.stop(error);
  components.transfers.stop(error);
  components.forwarding.stop();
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
  // Closing the storage unlocks the data directory, so snapshot deletions must finish first.
  await components.snapshots.close();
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
