/**
 * The Lease service: leases are granted and revoked through the log, and renewed through it too, all that
 * wait at a member by one entry.
 *
 * @module
 */

import { type Call, CallRejection } from "../../grpc/mod.ts";
import * as pb from "../../proto/generated/etcd.ts";
import { encodeCommand, type Reading } from "../../kv/mod.ts";
import type { DuplexCall, DuplexHandler } from "../member/duplex.ts";
import type { Encoded } from "../api/codec.ts";
import { ENCODED, readStreamed } from "../member/grpc_methods.ts";
import type { LeaseGrantResponse } from "../api/messages.ts";
import type { Lessor } from "../member/lease_expiry.ts";
import { METHODS, type RequestOf } from "../api/methods.ts";
import type { RareMethods } from "../member/async_methods.ts";
import type { ReadableStore } from "../member/options.ts";
import { EtcdStatus } from "../api/statuses.ts";

/** The longest time to live, in seconds, as in etcd. */
const TTL_MAX = 9_000_000_000;

/** Leases encoded between two yields. */
const LEASES_PER_CHUNK = 1_000;

/** Registers the methods that take one message. @param ttlMin shorter times to live become it, in seconds. */
export function addLeaseMethods(
  methods: RareMethods,
  store: ReadableStore,
  lessor: Lessor,
  ttlMin: number,
): void {
  methods.add(METHODS.leaseGrant, (request, call) => {
    return grantLease(methods, { ...request, ttl: Math.max(ttlMin, request.ttl) }, call);
  });
  methods.add(METHODS.leaseRevoke, async ({ id }, call) => {
    return {
      header: await methods.propose(encodeCommand("lease-revoke", { id }), call),
    };
  });
  methods.add(METHODS.leaseTimeToLive, async ({ id, keys }, call) => {
    await methods.barrier(call);
    const attached = keys ? await methods.read(methods.storeOf(call).keysOfLease(id), call) : [];
    const ttl = lessor.remaining(id) ?? -1;
    const grantedTtl = store.leases.get(id)?.ttl ?? 0;
    return { header: methods.handlers.header(), id, ttl, grantedTtl, keys: attached };
  });
  methods.add({ ...METHODS.leases, response: ENCODED }, async (_request, call) => {
    await methods.barrier(call);
    return await methods.read(listLeases(methods, lessor, call), call);
  });
}

function* listLeases(methods: RareMethods, lessor: Lessor, call: Call): Reading<Encoded> {
  const header = methods.handlers.header();
  const ids = yield* lessor.inOrder();
  // As in etcd, who may not read all keys of all leases is told of none.
  yield* methods.storeOf(call).requireAttachedKeys();
  const chunks = [pb.LeaseLeasesResponse.encode({ header })];
  for (let start = 0; start < ids.length; start += LEASES_PER_CHUNK) {
    const leases = ids.slice(start, start + LEASES_PER_CHUNK).map((id) => ({ id }));
    chunks.push(pb.LeaseLeasesResponse.encode({ leases }));
    yield;
  }
  return chunks;
}

/** Grants a lease. @throws CallRejection by rejection */
export async function grantLease(
  methods: RareMethods,
  { id: asked, ttl }: RequestOf<"leaseGrant">,
  call: Call,
): Promise<LeaseGrantResponse> {
  if (ttl > TTL_MAX) throw new CallRejection(EtcdStatus.leaseTtlTooLarge);
  if (!methods.handlers.quota.hasRoom(0)) throw new CallRejection(EtcdStatus.noSpace);
  for (;;) {
    const id = asked === 0n ? randomId() : asked;
    try {
      const header = await methods.propose(
        encodeCommand("lease-grant", { id, ttl }),
        call,
      );
      return { header, id, ttl, error: "" };
    } catch (error) {
      const isTaken = error instanceof CallRejection && error.status === EtcdStatus.leaseExists;
      if (asked !== 0n || !isTaken) throw error;
    }
  }
}

/** Positive and below 2^53, so that JavaScript and `jq` read it exactly. */
function randomId(): bigint {
  const [high, low] = crypto.getRandomValues(new Uint32Array(2));
  return (BigInt(high) << 32n | BigInt(low)) >> 11n || 1n;
}

/**
 * Renews a lease, if the caller may write its keys. Else it is as good as gone for that caller, whose other
 * leases live on: etcd ends the whole stream instead, and with it the Go client's keep-alives of them all.
 */
async function renew(
  id: bigint,
  { caller }: DuplexCall,
  store: ReadableStore,
  lessor: Lessor,
): Promise<number> {
  return store.as(caller).mayRenew(id) ? await lessor.renew(id) : 0;
}

/** Serves `LeaseKeepAlive`: each request is answered with the time to live, 0 for a lease that is gone. */
export function serveKeepAlive(
  call: DuplexCall,
  methods: RareMethods,
  store: ReadableStore,
  lessor: Lessor,
): DuplexHandler {
  let [waiting, isHalfClosed] = [0, false];
  return {
    message(bytes) {
      const { id } = readStreamed(METHODS.leaseKeepAlive.request, bytes);
      waiting++;
      renew(id, call, store, lessor).then((ttl) => {
        const header = methods.handlers.header();
        call.send(METHODS.leaseKeepAlive.response.encode({ header, id, ttl }));
        waiting--;
        if (isHalfClosed && waiting === 0) call.end();
      }, (error) => call.end(methods.handlers.statusOf(error)));
    },
    drained() {},
    halfClosed() {
      isHalfClosed = true;
      if (waiting === 0) call.end();
    },
    closed() {},
  };
}
