/**
 * The Lease service. Grants and revocations go through the Raft log. Renewals and TTL queries are
 * served from the leader's memory.
 *
 * @module
 */

import { type Call, CallRejection } from "../../client_port/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { encodeCommand, type IncrementalRead } from "../../kv/mod.ts";
import { memoryBudget } from "../../base/memory.ts";
import { LEASES_MAX } from "../capacity/command_limits.ts";
import type { DuplexCall, DuplexHandler } from "../rpc/duplex.ts";
import type { Encoded } from "../protocol/codec.ts";
import { duplexMethod, ENCODED, readStreamed } from "../rpc/grpc_methods.ts";
import type { LeaseGrantResponse } from "../protocol/messages.ts";
import type { Lessor } from "../lease/lessor.ts";
import { METHODS, type RequestOf } from "../protocol/methods.ts";
import type { EtcdHandlers } from "./kv.ts";
import { ROW_OVERHEAD_BYTES } from "../capacity/quota.ts";
import { EtcdStatus } from "../protocol/statuses.ts";

/** Maximum lease TTL in seconds, as in etcd. */
const TTL_MAX = 9_000_000_000;

/** Maximum number of pending keep-alives per stream. Further ones wait under backpressure. */
export const STREAM_RENEWALS_MAX = 1_000;

/** Leases encoded between two yields. */
const LEASES_PER_CHUNK = 1_000;

/** Registers the Lease service. */
export function addLeaseMethods(handlers: EtcdHandlers, lessor: Lessor): void {
  handlers.add(METHODS.leaseGrant, ({ id, ttl }, call) => {
    return grantLease(handlers, { id, ttl: Math.max(handlers.options.leaseTtlMin, ttl) }, call);
  });
  handlers.add(METHODS.leaseRevoke, async ({ id }, call) => {
    return { header: await handlers.propose(encodeCommand("lease-revoke", { id }), call) };
  });
  handlers.add(METHODS.leaseTimeToLive, async ({ id, keys }, call) => {
    if (keys) await handlers.barrier(call);
    const attached = keys ? await handlers.read(handlers.storeOf(call).keysOfLease(id), call) : [];
    const { ttl, grantedTtl } = await lessor.timeToLive(id, handlers.remaining(call));
    return { header: handlers.header(), id, ttl, grantedTtl, keys: attached };
  });
  handlers.add({ ...METHODS.leases, response: ENCODED }, async (_request, call) => {
    await handlers.barrier(call);
    return await handlers.read(listLeases(handlers, lessor, call), call);
  });
  handlers.methods.set(
    METHODS.leaseKeepAlive.path,
    duplexMethod((call) => serveKeepAlive(call, handlers, lessor), handlers.authenticator),
  );
}

function* listLeases(handlers: EtcdHandlers, lessor: Lessor, call: Call): IncrementalRead<Encoded> {
  const header = handlers.header();
  const ids = yield* lessor.expiry.inOrder();
  // As in etcd, listing leases requires read permission on every attached key.
  yield* handlers.storeOf(call).requireAttachedKeys();
  const chunks = [pb.LeaseLeasesResponse.encode({ header })];
  for (let start = 0; start < ids.length; start += LEASES_PER_CHUNK) {
    const leases = ids.slice(start, start + LEASES_PER_CHUNK).map((id) => ({ id }));
    chunks.push(pb.LeaseLeasesResponse.encode({ leases }));
    yield;
  }
  return chunks;
}

/**
 * Grants a lease, with a random ID if the requested ID is 0.
 *
 * @throws CallRejection if the TTL is too large, a limit is exceeded or the ID is in use.
 */
export async function grantLease(
  handlers: EtcdHandlers,
  { id: requestedId, ttl }: RequestOf<"leaseGrant">,
  call: Call,
): Promise<LeaseGrantResponse> {
  if (ttl > TTL_MAX) throw new CallRejection(EtcdStatus.leaseTtlTooLarge);
  for (;;) {
    const id = requestedId === 0n ? randomId() : requestedId;
    try {
      const command = encodeCommand("lease-grant", { id, ttl }, {
        limit: memoryBudget(LEASES_MAX),
      });
      const propose = () => handlers.propose(command, call);
      const header = await handlers.quota.charge(ROW_OVERHEAD_BYTES, propose);
      return { header, id, ttl, error: "" };
    } catch (error) {
      const isTaken = error instanceof CallRejection && error.status === EtcdStatus.leaseExists;
      if (requestedId !== 0n || !isTaken) throw error;
    }
  }
}

/** Returns a positive lease ID below 2^53, which JavaScript and `jq` read exactly. */
function randomId(): bigint {
  const [high, low] = crypto.getRandomValues(new Uint32Array(2));
  return (BigInt(high) << 32n | BigInt(low)) >> 11n || 1n;
}

/** Serves `LeaseKeepAlive`. Each response carries the TTL, or 0 if the lease does not exist. */
export function serveKeepAlive(
  call: DuplexCall,
  handlers: EtcdHandlers,
  lessor: Lessor,
): DuplexHandler {
  let [waiting, isHalfClosed] = [0, false];
  /**
   * Renews a lease if the caller may write its keys, and otherwise reports TTL 0. etcd ends the
   * whole stream instead, which stops the Go client's keep-alives for its other leases too.
   */
  const renew = async (id: bigint): Promise<number> =>
    handlers.options.store.as(call.caller).mayRenew(id) ? await lessor.renew(id) : 0;
  return {
    message(bytes) {
      const { id } = readStreamed(METHODS.leaseKeepAlive.request, bytes);
      waiting++;
      const answered = renew(id).then((ttl) => {
        const header = handlers.header();
        call.send(METHODS.leaseKeepAlive.response.encode({ header, id, ttl }));
        waiting--;
        if (isHalfClosed && waiting === 0) call.end();
      }, (error) => call.end(handlers.statusOf(error)));
      // A flood must not reach `RENEWALS_MAX`, which would end the streams of other clients.
      return waiting >= STREAM_RENEWALS_MAX || lessor.isBusy ? answered : undefined;
    },
    halfClosed() {
      isHalfClosed = true;
      if (waiting === 0) call.end();
    },
  };
}
