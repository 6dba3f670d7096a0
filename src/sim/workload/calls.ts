/**
 * In-flight state of simulated clients: operations, and the request made for each attempt.
 *
 * @module
 */

import {
  type ProposalRequest,
  ReadRequest,
  type SessionKey,
  type SessionOperation,
} from "../../node/mod.ts";
import { violated } from "../errors.ts";
import type { Host } from "../cluster/host.ts";
import { inspectRead } from "../checks/effect_checks.ts";
import type { Operation } from "./machine.ts";
import type { Attempt } from "../checks/region_oracle.ts";
import type { Replica } from "../cluster/replica.ts";

/** A client operation, including all its retries. */
export interface PendingOperation {
  readonly client: number;
  readonly operation: Operation;
  /** Logical timestamp of the call, in the total order of all calls and returns. */
  readonly calledAt: number;
  /** For a write, each proposal made so far. */
  readonly attempts: Attempt[];
  /** Session and sequence number shared by all retries, if the operation uses a session. */
  readonly session: SessionOperation | undefined;
  /** Whether any attempt has an unknown outcome. */
  isUncertain: boolean;
}

/** Purpose of a request: a workload operation or session management. */
export type Purpose = PendingOperation | {
  readonly client: number;
  readonly session: SessionOperation;
};

/** A request to a node. */
export interface Call {
  readonly purpose: Purpose;
  readonly host: Host;
  /** Commit index when the request was issued. A read must not be served at a lower index. */
  readonly floor: number;
  /** The oracle's record of the proposal. Undefined for reads. */
  readonly attempt: Attempt | undefined;
  request: ProposalRequest | ReadRequest | undefined;
  /** Whether the peer has responded to this request. */
  hasResponse: boolean;
}

/** Whether a request belongs to the workload rather than to session management. */
export function isPendingOperation(purpose: Purpose): purpose is PendingOperation {
  return "operation" in purpose;
}

/** Records a response and checks that it is the request's first. */
export function recordResponse(call: Call): void {
  if (call.hasResponse) {
    violated("exactly-once", `a request of client ${call.purpose.client} received two responses`);
  }
  call.hasResponse = true;
}

/** Client-side session state. */
export interface ClientSession {
  readonly key: SessionKey;
  /** Sequence number of the session's latest command. */
  sequence: number;
  /** Sequence number up to which the client no longer needs results. */
  acknowledged: number;
}

/**
 * A linearizable read outside the client history, used by targeted faults and the convergence
 * check.
 */
export class ProbeRead {
  readonly request: ReadRequest;
  /** Whether the read succeeded. */
  isServed = false;
  /** Whether the read failed. */
  isRejected = false;

  /**
   * @param floor The current commit index.
   * @param deadline Expiry time on the member's clock, in milliseconds.
   */
  constructor(replica: Replica, floor: number, deadline: number) {
    this.request = new ReadRequest(deadline, {
      resolve: ({ index }) => {
        this.isServed = true;
        inspectRead(replica, index, floor);
      },
      reject: () => this.isRejected = true,
    });
  }
}
