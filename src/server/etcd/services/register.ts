/**
 * Registers the Watch, Lease, Lock, Election, Auth and Maintenance services, and `KV.RangeStream`.
 *
 * @module
 */

import type { Method } from "../../client_port/mod.ts";
import { addAuthMethods } from "./auth.ts";
import { duplexMethod } from "../rpc/grpc_methods.ts";
import { LeaderGuard } from "../rpc/require_leader.ts";
import { knowsLeader } from "../member/leader_lookup.ts";
import { addLeaseMethods, serveKeepAlive } from "./lease.ts";
import type { Lessor } from "../lease/lessor.ts";
import { LargeRevisionSender } from "./large_revision.ts";
import { LockHandlers } from "./lock.ts";
import { addMaintenanceMethods } from "./maintenance.ts";
import { rangeStreamMethod } from "./range_stream.ts";
import type { AsyncMethods } from "../rpc/async_methods.ts";
import { type CheckedServerOptions, FRAME_OVERHEAD_BYTES } from "../options.ts";
import type { ServeDuplex } from "../rpc/duplex.ts";
import { WatchHandlers } from "./watch.ts";

/** Registers streaming methods in `served` and unary methods in `methods`. */
export function registerServices(
  served: Map<string, Method>,
  methods: AsyncMethods,
  options: CheckedServerOptions,
  lessor: Lessor,
): void {
  const { handlers } = methods;
  const { node, store, requestBytesMax, watchProgressMs, leaseTtlMin } = options;
  addMaintenanceMethods(methods, options);
  addAuthMethods(methods, options);
  addLeaseMethods(methods, lessor, leaseTtlMin);
  served.set("/etcdserverpb.KV/RangeStream", rangeStreamMethod(methods, options));
  new LockHandlers(methods, store).addTo(served);
  const watches = new WatchHandlers({
    store,
    header: (revision) => handlers.header(undefined, revision),
    refresh: () => handlers.catchUp.refresh(),
    fragmentBytesMax: requestBytesMax + FRAME_OVERHEAD_BYTES,
    progressIntervalMs: watchProgressMs,
    largeRevisions: new LargeRevisionSender(handlers.reads),
  });
  const leaders = new LeaderGuard(() => knowsLeader(node));
  const addDuplex = (path: string, serve: ServeDuplex): void => {
    served.set(path, duplexMethod(leaders.guard(serve), handlers.authenticator));
  };
  addDuplex("/etcdserverpb.Watch/Watch", (call) => watches.serve(call));
  addDuplex(
    "/etcdserverpb.Lease/LeaseKeepAlive",
    (call) => serveKeepAlive(call, methods, store, lessor),
  );
}
