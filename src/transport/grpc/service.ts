/**
 * The grpc-js definition of `RaftService` in `proto/raft_service.proto`.
 *
 * @module
 */

import type { MethodDefinition } from "@grpc/grpc-js";
import { Buffer } from "node:buffer";
import { RaftService } from "../../proto/generated/raft.ts";

/** A method whose messages stay encoded: flow control and the counters need their sizes. */
export type RaftMethod = MethodDefinition<Uint8Array, Uint8Array>;

function method(name: keyof typeof RaftService): RaftMethod {
  const { path, requestStream, responseStream } = RaftService[name];
  const toBuffer = (bytes: Uint8Array) =>
    Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    path,
    requestStream,
    responseStream,
    requestSerialize: toBuffer,
    responseSerialize: toBuffer,
    requestDeserialize: (bytes) => bytes,
    responseDeserialize: (bytes) => bytes,
  };
}

/** The methods of `RaftService`. */
export const RAFT_SERVICE: Readonly<Record<"deliver" | "sendSnapshot" | "ask", RaftMethod>> = {
  deliver: method("Deliver"),
  sendSnapshot: method("SendSnapshot"),
  ask: method("Ask"),
};

/** Start of the status details with which a listener rejects the certificate of a connection. */
export const CONNECTION_REJECTED = "it rejected this node: ";
