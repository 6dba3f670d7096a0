/**
 * What looks after the store: `KV.Compact`, and `Maintenance.Alarm`, `Defragment`, `Downgrade`,
 * `Hash`, `HashKV` and `MoveLeader`.
 *
 * @module
 */

import { type Call, CallRejection, GrpcStatus } from "../../grpc/mod.ts";
import { AlarmAction, AlarmType, encodeCommand } from "../../kv/mod.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { listMembers } from "./kv.ts";
import type { AlarmResponse } from "../api/messages.ts";
import { METHODS, type RequestOf } from "../api/methods.ts";
import type { RareMethods } from "../member/async_methods.ts";
import {
  type CheckedServerOptions,
  type ReadableStore,
  SERVER_VERSION,
} from "../member/options.ts";

/** Registers the methods. */
export function addMaintenanceMethods(methods: RareMethods, options: CheckedServerOptions): void {
  const { store } = options;
  methods.add(METHODS.compact, async (request, call) => {
    const header = await methods.propose(
      encodeCommand("compact", request),
      call,
    );
    if (request.physical) await store.compacted();
    return { header };
  });
  methods.add(METHODS.alarm, (request, call) => {
    return handleAlarm(methods, store, request, call);
  });
  methods.add(METHODS.defragment, async (_request, call) => {
    await methods.storeOf(call).defragment();
    return {};
  });
  methods.add(METHODS.downgrade, (request) => {
    const version = checkDowngrade(request.action, request.version);
    return { header: methods.handlers.header(), version };
  });
  methods.add(METHODS.hash, async (_request, call) => {
    const hash = await methods.storeOf(call).hash();
    return { header: methods.handlers.header(), hash };
  });
  methods.add(METHODS.hashKv, async (request, call) => {
    const found = await methods.storeOf(call).hashKv(request.revision);
    const { hash, revision, compactedRevision } = found;
    const header = methods.handlers.header();
    return { header, hash, compactRevision: compactedRevision, hashRevision: revision };
  });
  methods.add(METHODS.moveLeader, async (request, call) => {
    await moveLeader(options, request.id, methods.handlers.remaining(call));
    return {};
  });
}

/**
 * Resolves once this member sees the new leader. Unlike etcd, whose clients look for the leader first, any
 * member may be asked.
 *
 * @throws CallRejection, and the errors of the node: leadership may still pass then
 */
async function moveLeader(
  options: CheckedServerOptions,
  targetId: bigint,
  deadlineMs: number,
): Promise<void> {
  const { node } = options;
  if (node.transferLeader === undefined) {
    const details = "flaredb: this node cannot hand leadership over";
    throw new CallRejection({ code: GrpcStatus.UNIMPLEMENTED, details });
  }
  const target = listMembers(options).find(({ id }) => id === targetId);
  if (target === undefined || target.isLearner) {
    throw new CallRejection(EtcdStatus.badLeaderTransferee);
  }
  await node.transferLeader(target.nodeId, { deadlineMs });
}

/** Actions of a `DowngradeRequest`. */
const [VALIDATE, ENABLE, CANCEL] = [0, 1, 2];

/** What a request for a downgrade is answered with: the version that is served. */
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
  methods: RareMethods,
  store: ReadableStore,
  { action, memberId, type }: RequestOf<"alarm">,
  call: Call,
): Promise<AlarmResponse> {
  const isRaised = store.alarms.some((one) => one.memberId === memberId && one.type === type);
  if (action !== AlarmAction.activate && action !== AlarmAction.deactivate) {
    const alarms = store.alarms.filter((one) => type === AlarmType.none || one.type === type);
    return { header: methods.handlers.header(), alarms };
  }
  methods.storeOf(call).requireStanding("root");
  // As etcd, which does nothing then and says no more.
  const isKnown = type === AlarmType.noSpace || type === AlarmType.corrupt;
  if (!isKnown || action === AlarmAction.deactivate && !isRaised) {
    return { header: methods.handlers.header(), alarms: [] };
  }
  const command = encodeCommand("alarm", { action, memberId, type });
  return { header: await methods.propose(command, call), alarms: [{ memberId, type }] };
}
