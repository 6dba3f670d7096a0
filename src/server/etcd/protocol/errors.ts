/**
 * Errors thrown by the etcd server and client.
 *
 * @module
 */

import { RaftError } from "../../../api/internal_client.ts";
import type { ConnectionProblem } from "../../channel/mod.ts";
import { GrpcStatus, grpcStatusName } from "../../base/grpc_status.ts";

/**
 * An endpoint that the client failed to connect to, with the cause.
 * @ignore
 */
export interface UnreachableEndpoint extends ConnectionProblem {
  /** The endpoint as passed to the client. */
  readonly endpoint: string;
}

/** Thrown when a call fails. `code` is the gRPC status name, such as `"UNAVAILABLE"`. */
export class EtcdError extends RaftError {
  static {
    this.brand("EtcdError");
  }

  /** Numeric gRPC status code. */
  readonly status: number;
  /** Error message from the server or the connection, such as `"etcdserver: no leader"`. */
  readonly reason: string;
  /** The last endpoint that was called. */
  readonly endpoint: string;
  /** Whether the write may have been applied, or may be applied later. False for reads. */
  readonly mayHaveTakenEffect: boolean;
  /** Whether a retry, possibly on another endpoint, is safe and may succeed. */
  readonly retryable: boolean;
  /** Connection failure of each endpoint if no endpoint was reachable; otherwise empty. */
  readonly unreachable: readonly UnreachableEndpoint[];

  /**
   * Creates an error whose message names the endpoint and the reason. By default, it concerns no
   * particular endpoint, had no effect and is not retryable.
   * @internal
   */
  constructor(init: Pick<EtcdError, "status" | "reason"> & Partial<EtcdError>) {
    const { status, reason, endpoint = "the cluster", mayHaveTakenEffect = false } = init;
    const outcome = mayHaveTakenEffect ? " (the write may have taken effect)" : "";
    super(grpcStatusName(status), `${endpoint}: ${reason}${outcome}`);
    this.status = status;
    this.reason = reason;
    this.endpoint = endpoint;
    this.mayHaveTakenEffect = mayHaveTakenEffect;
    this.retryable = init.retryable ?? false;
    this.unreachable = init.unreachable ?? [];
  }
}

/** Chooses the error to report after a retry: the later error, unless it is only a timeout. */
export function mostInformativeError(earlier: EtcdError | undefined, later: EtcdError): EtcdError {
  return later.status === GrpcStatus.DEADLINE_EXCEEDED ? earlier ?? later : later;
}

/** Thrown when the server cannot listen on its address. `cause` is the underlying error. */
export class ListenError extends RaftError {
  static {
    this.brand("ListenError");
  }

  /** Creates an error with code `LISTEN`. */
  constructor(address: string, cause: Error) {
    super("LISTEN", `cannot listen on ${address}: ${cause.message}`, { cause });
  }
}
