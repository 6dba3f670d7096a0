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
import { ENCODED } from "../rpc/grpc_methods.ts";
import { type ApiMethod, METHODS, type Positioned } from "../protocol/methods.ts";
import type { EtcdHandlers } from "./kv.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { withTxnLimit } from "./validation.ts";

/** Registers the Sessions service if the node supports sessions. */
export function addSessionMethods(handlers: EtcdHandlers): void {
  const { node, txnOperationsMax } = handlers.options;
  const { openSessionId, closeSessionId } = node;
  if (openSessionId === undefined || closeSessionId === undefined) return;
  // Skip the ownership check for anonymous clients, which may reconnect from another address.
  const userOf = (call: Call): number | undefined => {
    const caller = handlers.authenticator.of(call);
    return caller.user === "" ? undefined : ownerOf(call, caller);
  };
  handlers.add(METHODS.sessionOpen, async (request, call) => {
    const owner = ownerOf(call, handlers.authenticator.of(call));
    const idleTimeoutMs = request.timeoutMs || undefined;
    const limits = { timeoutMs: handlers.remaining(call), owner, idleTimeoutMs };
    return { id: await openSessionId.call(node, limits) };
  });
  handlers.add(METHODS.sessionClose, async ({ id }, call) => {
    if (id === "") throw new CallRejection(EtcdStatus.sessionExpired);
    const owner = userOf(call);
    await closeSessionId.call(node, id, { timeoutMs: handlers.remaining(call), owner });
    return {};
  });
  const addWrite = <Request>(
    method: ApiMethod<Positioned<Request>, unknown>,
    handle: Write<Request>,
  ) =>
    handlers.addCallback(
      { ...method, response: ENCODED },
      ({ request, position }, call, respond) =>
        handle.call(handlers, request, call, respond, { ...position, owner: userOf(call) }),
    );
  addWrite(METHODS.sessionPut, handlers.put);
  addWrite(METHODS.sessionDeleteRange, handlers.deleteRange);
  addWrite(withTxnLimit(METHODS.sessionTxn, txnOperationsMax), handlers.txn);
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
