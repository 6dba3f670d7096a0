/**
 * The parts of a node, from its start to its end: they are wired together, so that everything that
 * arrives or is settled gets to whom it concerns; regions are opened, time passes, all is closed.
 *
 * @module
 */

import { NO_PEER, type PeerId, type RaftError } from "../raft/mod.ts";
import { Calls } from "./region/calls.ts";
import type { CheckedNodeOptions } from "./region/resolved_options.ts";
import { ELECTION_TICK_DEFAULT } from "./peer/core.ts";
import { Directory } from "./common/peer_directory.ts";
import { NodeRequestError } from "./contract/errors.ts";
import { decodeBootstrapRequest } from "./bootstrap/codec.ts";
import { BootstrapCoordinator } from "./bootstrap/coordinator.ts";
import { MemberForwarding } from "./membership/forwarding.ts";
import { MemberWatch } from "./membership/monitor.ts";
import { NodeMembers } from "./region/node_members.ts";
import { Notifier } from "./common/notifier.ts";
import { hostRegion } from "./region/open.ts";
import type { NodeOptions } from "./contract/options.ts";
import type { Region } from "./region/region.ts";
import { Router } from "./region/routing.ts";
import { ClientSessions } from "./sessions/client_session.ts";
import { SnapshotReceiver } from "./snapshots/receiver.ts";
import { SnapshotSender } from "./snapshots/sender.ts";
import type { SnapshotStore } from "./snapshots/store.ts";
import type { SharedParts } from "./region/node_context.ts";
import { NodeCounters, type NodeStatus, SessionCounters } from "./contract/status.ts";
import { Transfers } from "./region/leader_transfers.ts";
import { EventLoop, rejectEnded } from "./event_loop.ts";

const NO_SESSIONS = { sessions: 0, sessionResultBytes: 0, counters: new SessionCounters() };

/** The parts of a node. */
export interface NodeParts extends SharedParts {
  /** By id, in the order of the options. */
  readonly regions: Map<number, Region>;
  readonly members: NodeMembers;
  /** What the node was opened with. */
  readonly options: NodeOptions;
  readonly checked: CheckedNodeOptions;
  readonly bootstrap: BootstrapCoordinator;
  readonly forwarding: MemberForwarding;
  readonly watch: MemberWatch;
  readonly calls: Calls;
  readonly sessions: ClientSessions;
  readonly snapshots: SnapshotStore;
  readonly receiver: SnapshotReceiver;
  readonly sender: SnapshotSender;
  readonly router: Router;
  readonly eventLoop: EventLoop;
}

/**
 * Makes the parts of a node.
 *
 * @param begin opens the regions once the cluster is founded.
 * @param fail ends the node.
 */
export function createParts(
  options: NodeOptions,
  checked: CheckedNodeOptions,
  begin: () => Promise<void>,
  fail: (error: RaftError) => void,
): NodeParts {
  const { nodeId, logger, clock, snapshots } = checked;
  const { transport, electionTick = ELECTION_TICK_DEFAULT } = options;
  const directory = new Directory();
  const shared = {
    nodeId,
    regions: new Map<number, Region>(),
    directory,
    members: new NodeMembers(nodeId, directory, transport),
    transport,
    transfers: new Transfers(),
    notifier: new Notifier(nodeId, logger, options.observer ?? {}),
    counters: new NodeCounters(),
    clock,
    logger,
    fail,
  };
  const nodeOf = (regionId: number, peerId: PeerId) => directory.nodeOf(regionId, peerId);
  const sender = new SnapshotSender(transport, nodeOf, checked.snapshotSendsMax, logger);
  const receiver = new SnapshotReceiver(snapshots, logger);
  const forwarding = new MemberForwarding(shared);
  const change = forwarding.change.bind(forwarding);
  const watch = new MemberWatch({ ...shared, change, electionTick });
  const bootstrap = new BootstrapCoordinator({
    ...shared,
    options,
    checked,
    roundTicks: electionTick,
    begin,
  });
  const respond = async (fromNodeId: number, request: Uint8Array): Promise<Uint8Array> => {
    const report = decodeBootstrapRequest(request);
    if (report !== undefined) return await bootstrap.respond(fromNodeId, report);
    if (bootstrap.isComplete) return await forwarding.respond(fromNodeId, request);
    throw new NodeRequestError(`the cluster is not founded: ${bootstrap.waitsFor}`);
  };
  const inquire = watch.inquire.bind(watch);
  const { requestTimeoutMs, regions } = checked;
  const servesSessions = regions.some(({ stateMachine }) => stateMachine.resultCodec !== undefined);
  const handshakeWaitMs = electionTick * checked.tickMs;
  const calls = new Calls({ ...shared, bootstrap, change, requestTimeoutMs, handshakeWaitMs });
  return {
    ...shared,
    options,
    checked,
    bootstrap,
    forwarding,
    watch,
    calls,
    sessions: new ClientSessions(calls, 2 * electionTick * checked.tickMs),
    snapshots,
    receiver,
    sender,
    router: new Router({ ...shared, inquire, bootstrap, receiver, respond, servesSessions }),
    eventLoop: new EventLoop({ ...shared, sender }),
  };
}

/** Opens all regions. @throws as `hostRegion` */
export async function openRegions(parts: NodeParts, isBootstrapped: boolean): Promise<void> {
  const wake = (): void => parts.eventLoop.wake();
  for (const checked of parts.checked.regions) {
    parts.members.tell(checked.regionId, checked.members);
    const region = await hostRegion(checked, isBootstrapped, { ...parts, wake });
    parts.regions.set(checked.regionId, region);
    parts.members.refresh(region.peer);
  }
  await parts.snapshots.clean(
    [...parts.regions.values()].flatMap((region) => region.kept?.newest ?? []),
  );
}

/** Listens, and lets ticks pass until the returned function is called. */
export async function startTicking(parts: NodeParts): Promise<() => void> {
  const { options, checked, router, regions, sender, forwarding, watch, eventLoop, sessions } =
    parts;
  const { bootstrap } = parts;
  await options.transport.start(router);
  bootstrap.start();
  for (const region of regions.values()) {
    const { peerId, voters } = region.peer.status();
    // Nobody else could lead: it need not wait for a word of a leader.
    const isAlone = voters.length === 1 && voters[0] === peerId;
    if (isAlone && bootstrap.isComplete) region.inbox.push({ type: "campaign" });
  }
  const stop = checked.clock.every(checked.tickMs, () => {
    if (!bootstrap.isComplete) return bootstrap.tick();
    const now = checked.clock.now();
    for (const region of regions.values()) {
      region.tick(now, sender.lowestIndex(region.regionId));
      watch.tick(region);
    }
    sender.tick();
    forwarding.tick();
    sessions.tick();
  });
  eventLoop.wake();
  return stop;
}

/**
 * Lets others lead the regions that this node leads, so that nobody has to find out that it is gone.
 *
 * @param handoverMs how long to wait for them, in milliseconds. Default: an election timeout.
 */
export async function handOver(parts: NodeParts, handoverMs?: number): Promise<void> {
  const { options, checked, regions, transfers, calls } = parts;
  const electionMs = (options.electionTick ?? ELECTION_TICK_DEFAULT) * checked.tickMs;
  const deadline = calls.now() + (handoverMs ?? electionMs);
  if (handoverMs === 0) return;
  await Promise.allSettled([...regions.values()].map((region) => {
    const to = region.peer.successor;
    if (to === NO_PEER) return undefined;
    region.inbox.push({ type: "transfer-leader", to });
    return transfers.wait(region.regionId, to, deadline, true);
  }));
}

/** The state of a region, and of its node. */
export function statusOf(parts: NodeParts, region: Region): NodeStatus {
  const { sender, receiver, bootstrap, counters } = parts;
  const peer = region.peer.status();
  const sessions = region.sessions?.status() ?? NO_SESSIONS;
  return {
    ...peer,
    ...sessions,
    counters: { ...peer.counters, ...sessions.counters },
    outgoingSnapshots: sender.status(region.regionId),
    incomingSnapshot: receiver.status(region.regionId),
    installingSnapshot: region.installingIndex,
    waitsFor: bootstrap.waitsFor,
    nodeCounters: { ...counters },
  };
}

/**
 * Ends a node: nothing leaves it from here on, every caller is rejected. What it owns is closed once what is
 * being written and applied has ended: the transport first, so that nothing arrives any more, and the storage
 * last. What fails is logged.
 */
export async function endParts(parts: NodeParts, error: RaftError | undefined): Promise<void> {
  const { options, checked, regions, notifier } = parts;
  parts.calls.stop(error);
  parts.eventLoop.stop();
  parts.router.stop();
  const now = parts.calls.now();
  for (const region of regions.values()) rejectEnded(region.stop(error, now));
  parts.bootstrap.stop(error);
  parts.transfers.stop(error);
  parts.forwarding.stop();
  parts.sender.stop();
  parts.receiver.stop();
  if (error !== undefined) notifier.failed(error);
  const quietly = async (what: string, close: () => void | Promise<void>): Promise<void> => {
    try {
      await close();
    } catch (error) {
      notifier.warnOnce(`close ${what}`, `${what} could not be closed: ${error}`);
    }
  };
  await quietly("the transport", () => options.transport.close());
  for (const region of regions.values()) await region.idle;
  for (const { stateMachine } of checked.regions) {
    await quietly("a state machine", () => stateMachine.close?.());
  }
  await quietly("the storage", () => options.storage.close());
  notifier.stopped(error);
}

/** Closes what a node was given when it cannot be built; the error that prevents it counts more. */
export async function closeParts({ transport, storage, regions }: NodeOptions): Promise<void> {
  const machines = Array.isArray(regions) ? regions.map((region) => region.stateMachine) : [];
  for (const part of [transport, ...machines, storage]) {
    try {
      await part?.close?.();
    } catch {
      // The caller is told about the options.
    }
  }
}
