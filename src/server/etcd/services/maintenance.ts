/**
 * Maintenance methods: `KV.Compact`, and `Maintenance.Alarm`, `Defragment`, `Downgrade`, `Hash`,
 * `HashKV`, `MoveLeader` and `Status`.
 *
 * @module
 */

import { type Call, CallRejection, GrpcStatus } from "../../client_port/mod.ts";
import { AlarmAction, AlarmType, encodeCommand } from "../../kv/mod.ts";
import { ALARMS_MAX } from "../capacity/command_limits.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { memberIdOf } from "../protocol/member_id.ts";
import { describeFinding, ownStop } from "../member/divergence.ts";
import { listMembers, type MemberHandlers, nameOf } from "../member/handlers.ts";
import type { AlarmResponse } from "../protocol/messages.ts";
import { METHODS, type RequestOf } from "../protocol/methods.ts";
import type { EtcdHandlers } from "./kv.ts";
import { type MemberOptions, SERVER_VERSION } from "../options.ts";

/** Longest wait for a rebuild, which continues afterwards. */
const REBUILD_MS_MAX = 600_000;

/** Registers `KV.Compact` and the unary Maintenance methods that use the store. */
export function addMaintenanceMethods(handlers: EtcdHandlers): void {
  const { store } = handlers.options;
  handlers.add(METHODS.compact, async (request, call) => {
    const header = await handlers.propose(encodeCommand("compact", request), call);
    if (request.physical) await store.compacted();
    return { header };
  });
  handlers.add(METHODS.alarm, (request, call) => handleAlarm(handlers, request, call));
  handlers.add(METHODS.defragment, async (_request, call) => {
    const { defragments } = handlers;
    const [maintenance, startedAt] = [handlers.storeOf(call).maintenance, performance.now()];
    defragments.inFlight++;
    await maintenance.defragment().finally(() => defragments.inFlight--);
    defragments.durations.observe((performance.now() - startedAt) / 1000);
    return {};
  });
  handlers.add(METHODS.downgrade, (request) => {
    const version = checkDowngrade(request.action, request.version);
    return { header: handlers.header(), version };
  });
  handlers.add(METHODS.hash, async (_request, call) => {
    const hash = await handlers.storeOf(call).maintenance.hash();
    return { header: handlers.header(), hash };
  });
  handlers.add(METHODS.hashKv, async (request, call) => {
    const view = handlers.storeOf(call);
    // As in etcd, a compaction does not change the hash at its own revision.
    const found = await view.maintenance.compactionHash(request.revision) ??
      await view.maintenance.hashKv(request.revision);
    const { hash, revision, compactedRevision } = found;
    const header = handlers.header();
    return { header, hash, compactRevision: compactedRevision, hashRevision: revision };
  });
}

/** Registers `Status`, `MoveLeader` and `Diagnostics`, which need no store. */
export function addMemberMethods(handlers: MemberHandlers): void {
  const { options } = handlers;
  handlers.add(METHODS.status, () => handlers.status());
  handlers.add(METHODS.counters, () => {
    const counters = Object.entries(options.counters());
    return { counters: counters.map(([name, value]) => ({ name, value })) };
  });
  const { node, regions } = options;
  if (regions !== undefined || node.checkReplicas && node.rebuild) {
    handlers.add(METHODS.check, async (_, call) => {
      const timeoutMs = handlers.remaining(call);
      if (regions === undefined) return await node.checkReplicas!({ timeoutMs });
      return { index: 0, divergences: [], unchecked: await regions.check(timeoutMs, call) };
    });
    handlers.add(METHODS.rebuild, async (request, call) => {
      const timeoutMs = Math.max(0, Math.min(call.deadline - Date.now(), REBUILD_MS_MAX));
      if (regions !== undefined) return { replicas: await regions.rebuild(request, timeoutMs) };
      if (request.regionId !== 0) {
        const details = "flaredb: this node has a single region: omit --region";
        throw new CallRejection({ code: GrpcStatus.INVALID_ARGUMENT, details });
      }
      const source = request.sourceNodeId || undefined;
      const rebuild = await node.rebuild!(request.nodeId, { source, timeoutMs });
      return { replicas: [{ regionId: 0, sourceNodeId: rebuild.source, keptAt: rebuild.keptAt }] };
    });
  }
  handlers.add(METHODS.moveLeader, async (request, call) => {
    await moveLeader(options, request.id, handlers.remaining(call));
    return {};
  });
}

/**
 * Transfers leadership and resolves once this member sees the new leader. Unlike in etcd, any
 * member accepts the call. After a node error, the transfer may still complete.
 *
 * @throws CallRejection if the target is not a voter or transfers are unsupported.
 */
async function moveLeader(
  options: MemberOptions,
  targetId: bigint,
  timeoutMs: number,
): Promise<void> {
  const { node } = options;
  if (node.transferLeader === undefined) {
    const details = "flaredb: this node does not support leadership transfer";
    throw new CallRejection({ code: GrpcStatus.UNIMPLEMENTED, details });
  }
  const target = listMembers(options).find(({ id }) => id === targetId);
  if (target === undefined || target.isLearner) {
    throw new CallRejection(EtcdStatus.badLeaderTransferee);
  }
  await node.transferLeader(target.nodeId, { timeoutMs });
}

/** Actions of a `DowngradeRequest`. */
const [VALIDATE, ENABLE, CANCEL] = [0, 1, 2];

/** Validates a downgrade request and returns the current cluster version. */
function checkDowngrade(action: number, version: string): string {
  const [major, minor] = SERVER_VERSION.split(".").map(Number);
  const current = `${major}.${minor}`;
  if (action === CANCEL) return current;
  if (action !== VALIDATE && action !== ENABLE) {
    throw new CallRejection({ code: GrpcStatus.UNKNOWN, details: "etcdserver: unknown method" });
  }
  const target = /^(\d+)\.(\d+)(?:\.\d+(?:-[\w.-]+)?(?:\+[\w.-]+)?)?$/.exec(version);
  if (target === null) throw new CallRejection(EtcdStatus.wrongDowngradeVersion);
  if (Number(target[1]) !== major || Number(target[2]) !== minor! - 1) {
    throw new CallRejection(EtcdStatus.invalidDowngradeVersion);
  }
  if (action === VALIDATE) return current;
  const details = "flaredb: there is no older version to downgrade to";
  throw new CallRejection({ code: GrpcStatus.UNIMPLEMENTED, details });
}

async function handleAlarm(
  handlers: EtcdHandlers,
  { action, memberId, type }: RequestOf<"alarm">,
  call: Call,
): Promise<AlarmResponse> {
  const { store, node, clusterId } = handlers.options;
  const isStored = (memberId: bigint, type: number) =>
    store.alarms.some((alarm) => alarm.memberId === memberId && alarm.type === type);
  // A stopped member has a CORRUPT alarm that is not stored, and so blocks no writes. The others do
  // not list it, because `etcdctl endpoint health` fails for a member that lists any alarm.
  const finding = ownStop(node.status());
  const ownId = finding && memberIdOf(clusterId, finding.peerId);
  const isDerived = ownId !== undefined && !isStored(ownId, AlarmType.corrupt);
  if (action !== AlarmAction.activate && action !== AlarmAction.deactivate) {
    // Stored alarms come first, because clients disarm in order and stop at the first error.
    const alarms = [
      ...store.alarms,
      ...isDerived ? [{ memberId: ownId, type: AlarmType.corrupt }] : [],
    ].filter((alarm) => type === AlarmType.none || alarm.type === type);
    return { header: handlers.header(), alarms };
  }
  handlers.storeOf(call).requirePrivilege("root");
  if (
    isDerived && memberId === ownId && action === AlarmAction.deactivate &&
    type === AlarmType.corrupt
  ) {
    const details = "flaredb: this CORRUPT alarm blocks no writes, and ends only when its member " +
      `is rebuilt or removed: ${describeFinding(finding!, (id) => nameOf(handlers.options, id))}`;
    throw new CallRejection({ code: GrpcStatus.FAILED_PRECONDITION, details });
  }
  // As in etcd, an unknown alarm type or clearing an inactive alarm is a silent no-op.
  const isKnown = type === AlarmType.noSpace || type === AlarmType.corrupt;
  if (!isKnown || action === AlarmAction.deactivate && !isStored(memberId, type)) {
    return { header: handlers.header(), alarms: [] };
  }
  const command = encodeCommand("alarm", { action, memberId, type }, { limit: ALARMS_MAX });
  return { header: await handlers.propose(command, call), alarms: [{ memberId, type }] };
}
