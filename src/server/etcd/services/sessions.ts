/**
 * `flaredb.v1.Sessions`: exactly-once writes, identified by session ID and sequence number. This
 * extension does not affect standard etcd clients.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { addressKey, type Call, CallRejection, type Respond } from "../../client_port/mod.ts";
import type { Caller } from "../../kv/mod.ts";
import type { SessionPosition } from "../../../api/node.ts";
import type { Encoded } from "../protocol/codec.ts";
import type { AddMethod } from "../rpc/grpc_methods.ts";
import { METHODS, type Positioned } from "../protocol/methods.ts";
import type { CheckedServerOptions } from "../options.ts";
import type { AsyncMethods } from "../rpc/async_methods.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { withTxnLimit } from "./validation.ts";

/** Registers the Sessions service if the node supports sessions. */
export function addSessionMethods(
  add: AddMethod,
  methods: AsyncMethods,
  { node, txnOperationsMax }: CheckedServerOptions,
): void {
  const { handlers } = methods;
  const { openSessionId, closeSessionId } = node;
  if (openSessionId === undefined || closeSessionId === undefined) return;
  // Skip the ownership check for anonymous clients, which may reconnect from another address.
  const userOf = (call: Call): number | undefined => {
    const caller = handlers.authenticator.of(call);
    return caller.user === "" ? undefined : ownerOf(call, caller);
  };
  methods.add(METHODS.sessionOpen, async (request, call) => {
    const timeout = request.timeoutMs === 0 ? {} : { idleTimeoutMs: request.timeoutMs };
    const limits = {
      timeoutMs: handlers.remaining(call),
      owner: ownerOf(call, handlers.authenticator.of(call)),
      ...timeout,
    };
    return { id: await openSessionId.call(node, limits) };
  });
  methods.add(METHODS.sessionClose, async ({ id }, call) => {
    if (id === "") throw new CallRejection(EtcdStatus.sessionExpired);
    const owner = userOf(call);
    await closeSessionId.call(node, id, { timeoutMs: handlers.remaining(call), owner });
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

/** Derives a session owner ID from the user name, else the certificate, else the address. */
function ownerOf({ certificate, peer }: Call, { user }: Caller): number {
  const identity = user || (certificate ?? addressKey(peer.slice(0, peer.lastIndexOf(":"))));
  return createHash("sha256").update(identity).digest().readUIntBE(0, 6);
}
