/**
 * `flaredb.v1.Sessions`: writes of clients that name them by session and sequence number, so that each
 * takes effect once. Clients of etcd know nothing of it and are served as ever.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { addressKey, type Call, CallRejection, type Respond } from "../../grpc/mod.ts";
import type { Caller } from "../../kv/mod.ts";
import type { SessionPosition } from "../../node/mod.ts";
import type { Encoded } from "../api/codec.ts";
import type { AddMethod } from "../member/grpc_methods.ts";
import { METHODS, type Positioned } from "../api/methods.ts";
import type { CheckedServerOptions } from "../member/options.ts";
import type { RareMethods } from "../member/async_methods.ts";
import { EtcdStatus } from "../api/statuses.ts";
import { withTxnLimit } from "./validation.ts";

/** Registers the methods of sessions; nothing when the node has none. */
export function addSessionMethods(
  add: AddMethod,
  methods: RareMethods,
  { node, txnOperationsMax }: CheckedServerOptions,
): void {
  const { handlers } = methods;
  const { openSessionId, closeSessionId } = node;
  if (openSessionId === undefined || closeSessionId === undefined) return;
  // Without users a client may come back from another address.
  const userOf = (call: Call): number | undefined => {
    const caller = handlers.callers.of(call);
    return caller.user === "" ? undefined : ownerOf(call, caller);
  };
  methods.add(METHODS.sessionOpen, async (request, call) => {
    const timeout = request.timeoutMs === 0 ? {} : { timeoutMs: request.timeoutMs };
    const limits = {
      deadlineMs: handlers.remaining(call),
      owner: ownerOf(call, handlers.callers.of(call)),
      ...timeout,
    };
    return { id: await openSessionId.call(node, limits) };
  });
  methods.add(METHODS.sessionClose, async ({ id }, call) => {
    if (id === "") throw new CallRejection(EtcdStatus.sessionExpired);
    const owner = userOf(call);
    await closeSessionId.call(node, id, { deadlineMs: handlers.remaining(call), owner });
    return {};
  });
  const once = <Request>(handle: Write<Request>): Write<Positioned<Request>> => {
    return ({ request, position }, call, respond) =>
      handle.call(handlers, request, call, respond, { ...position, owner: userOf(call) });
  };
  add(METHODS.sessionPut, once(handlers.put));
  add(METHODS.sessionDeleteRange, once(handlers.deleteRange));
  add(withTxnLimit(METHODS.sessionTxn, txnOperationsMax), once(handlers.txn));
}

type Write<Request> = (
  request: Request,
  call: Call,
  respond: Respond<Encoded>,
  session?: SessionPosition,
) => void;

/** A number for a client: by its user, its certificate, or else its address. */
function ownerOf({ certificate, peer }: Call, { user }: Caller): number {
  const who = user || (certificate ?? addressKey(peer.slice(0, peer.lastIndexOf(":"))));
  return createHash("sha256").update(who).digest().readUIntBE(0, 6);
}
