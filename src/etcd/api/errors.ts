/**
 * What the server and the client of the etcd API throw.
 *
 * @module
 */

import { RaftError } from "../../raft/errors.ts";
import type { ConnectionProblem } from "../../grpc/client/mod.ts";
import { GrpcStatus, grpcStatusName } from "../../grpc/status.ts";

/** An endpoint that a client has no connection to. */
export interface UnreachedEndpoint extends ConnectionProblem {
  /** Its name, as the client was given it. */
  readonly endpoint: string;
}

/** The facts of an {@linkcode EtcdError}. */
export interface EtcdErrorFacts {
  /** The number of the gRPC status. */
  readonly status: number;
  /** What the server says, or what happened to the call. */
  readonly reason: string;
  /** Who was asked. */
  readonly endpoint: string;
  /** Whether a write may have been done, or may still be. */
  readonly mayHaveTakenEffect: boolean;
  /** Whether the same call may succeed later, or elsewhere. */
  readonly retryable: boolean;
  /** Why no endpoint was reached, when that is why the call failed. Default: none. */
  readonly unreached?: readonly UnreachedEndpoint[];
}

/** A call failed. `code` is the name of the gRPC status, such as `"UNAVAILABLE"`. */
export class EtcdError extends RaftError {
  /** The gRPC status, by number. */
  readonly status: number;
  /** What the server, or the connection, said: `"etcdserver: no leader"`. */
  readonly reason: string;
  /** The endpoint that was asked last. */
  readonly endpoint: string;
  /** Whether a write may have happened, or may happen yet; false for reads. */
  readonly mayHaveTakenEffect: boolean;
  /** Whether asking again, or another endpoint, is safe and may help. */
  readonly retryable: boolean;
  /** Why no endpoint was reached, when that is why the call failed; else empty. */
  readonly unreached: readonly UnreachedEndpoint[];

  /** Makes the error of these facts. */
  constructor(facts: EtcdErrorFacts) {
    const outcome = facts.mayHaveTakenEffect ? " (the write may have taken effect)" : "";
    super(grpcStatusName(facts.status), `${facts.endpoint}: ${facts.reason}${outcome}`);
    this.status = facts.status;
    this.reason = facts.reason;
    this.endpoint = facts.endpoint;
    this.mayHaveTakenEffect = facts.mayHaveTakenEffect;
    this.retryable = facts.retryable;
    this.unreached = facts.unreached ?? [];
  }
}

/** Of the errors of two attempts the one that says why: a later one that is only late says nothing. */
export function tellingError(earlier: EtcdError | undefined, later: EtcdError): EtcdError {
  return later.status === GrpcStatus.DEADLINE_EXCEEDED ? earlier ?? later : later;
}

/** The server cannot listen on its address; `cause` says why. */
export class ListenError extends RaftError {
  /** Names the address and says why. */
  constructor(address: string, cause: Error) {
    super("LISTEN", `Cannot listen on ${address}: ${cause.message}`, { cause });
  }
}
