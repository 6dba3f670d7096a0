/**
 * Failover and exactly-once writes for the SQL service. Unlike the etcd client's calls, an attempt
 * gets most of the deadline, because a statement may be slow on every member.
 *
 * @module
 */

import type { Method } from "../../api/internal_client.ts";
import { escapeControls } from "../base/escape_controls.ts";
import { steadyNow } from "../channel/mod.ts";
import {
  type ApiMethod,
  attemptCall,
  type EndpointPool,
  EtcdError,
  EtcdSession,
  EtcdStatus,
  GrpcStatus,
  isTransient,
  mostInformativeError,
  pause,
  unlessCancelled,
} from "../etcd/client/mod.ts";
import { type SqlRequest, type SqlResponse, SqlService } from "../proto/generated/etcd.ts";

const RETRY_WAIT_MS = 100;
const CLOSE_MS = 1_000;
const NO_POSITION = { id: "", sequence: 0, acknowledged: 0 };

const NO_SQL_SERVICE = "this port does not serve SQL, and may be an etcd client port or a peer " +
  "port: use the admin port of a service that calls openDatabase()";

/** The end of a call. */
export interface Limits {
  /** On the `steadyNow()` clock. */
  readonly deadline: number;
  readonly signal?: AbortSignal | undefined;
}

/** Sends the requests of one client to one region. */
export class SqlCalls {
  readonly #endpoints: EndpointPool;
  readonly #regionId: number;
  readonly #session = new EtcdSession();

  constructor(endpoints: EndpointPool, regionId: number) {
    this.#endpoints = endpoints;
    this.#regionId = regionId;
  }

  query(statements: string, isLocal: boolean, limits: Limits): Promise<SqlResponse> {
    return this.#call(SqlService.Query, { statements, isLocal }, limits);
  }

  /** Sends a write. All attempts that may take effect have the same session position. */
  async write(statements: string, limits: Limits): Promise<SqlResponse> {
    // Other writes wait for the same session, so this one must not cancel it.
    const open = async () =>
      (await this.#call(SqlService.OpenSession, {}, { deadline: limits.deadline })).id;
    const write = await this.#session.begin();
    try {
      for (;;) {
        const position = await unlessCancelled(write.position(open), limits.signal);
        try {
          return await this.#call(SqlService.Write, { statements, position }, limits);
        } catch (error) {
          if (!(error instanceof EtcdError)) throw error;
          write.isInDoubt = error.mayHaveTakenEffect;
          const isExpired = error.reason === EtcdStatus.sessionExpired.details;
          if (!isExpired || !write.leaveSession()) throw error;
        }
      }
    } finally {
      write.end();
    }
  }

  async close(): Promise<void> {
    const limits = { deadline: steadyNow() + CLOSE_MS };
    const close = (id: string) =>
      this.#call(SqlService.CloseSession, { position: { ...NO_POSITION, id } }, limits);
    // A session that is not closed expires.
    await unlessCancelled(this.#session.end(close), AbortSignal.timeout(CLOSE_MS)).catch(() => {});
    this.#endpoints.close();
  }

  /** Repeats a request until a member answers it. An error covers all attempts. */
  async #call<Response>(
    method: Method<SqlRequest, Response>,
    fields: Partial<SqlRequest>,
    { deadline, signal }: Limits,
  ): Promise<Response> {
    const request = { regionId: this.#regionId, ...fields };
    const write = method.path === SqlService.Write.path;
    const called = { ...method, write } as ApiMethod<Partial<SqlRequest>, Response>;
    const count = this.#endpoints.countFor(undefined);
    const lackRegion = new Set<string>();
    let mayHaveTakenEffect = false;
    let reported: EtcdError | undefined;
    for (let isFirst = true;; isFirst = false) {
      let endpoint;
      try {
        if (!isFirst) await pause(RETRY_WAIT_MS, signal);
        endpoint = await this.#endpoints.connected(undefined, deadline, signal);
        // If this member hangs, another one must have time to tell the outcome of the write.
        const until = write && isFirst && count > 1 ? (steadyNow() + deadline) / 2 : deadline;
        const limits = { deadline: until, headersDeadline: until, signal };
        const response = await attemptCall(endpoint, called, request, limits);
        if (mayHaveTakenEffect) checkRetry(response as SqlResponse, endpoint.name);
        return response;
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
        mayHaveTakenEffect ||= error.mayHaveTakenEffect;
        reported = mostInformativeError(reported, error);
        const isElsewhere = error.status === GrpcStatus.NOT_FOUND &&
          error.reason !== EtcdStatus.sessionExpired.details &&
          lackRegion.add(error.endpoint).size < count;
        if (endpoint !== undefined && (isElsewhere || isTransient(error))) {
          this.#endpoints.leave(endpoint);
          if (steadyNow() + 2 * RETRY_WAIT_MS < deadline) continue;
        }
        const isOtherService = error.status === GrpcStatus.UNIMPLEMENTED;
        const reason = isOtherService ? `flaredb: ${NO_SQL_SERVICE}` : reported.reason;
        const retryable = reported.retryable && !mayHaveTakenEffect;
        throw new EtcdError({ ...reported, reason, mayHaveTakenEffect, retryable });
      }
    }
  }
}

/**
 * Throws unless the response to a repeated write must have come from the log. A member with other
 * limits, or of another release, can refuse a write that the first member has committed.
 */
function checkRetry({ errorCode, errorMessage }: SqlResponse, endpoint: string): void {
  if (errorCode === "" || /^(SQLITE_CONSTRAINT|UNEXPECTED_CHANGES)/.test(errorCode)) return;
  const reason = `a retry failed with ${errorCode}: ${escapeControls(errorMessage)}`;
  throw new EtcdError({ status: GrpcStatus.FAILED_PRECONDITION, reason, endpoint });
}
