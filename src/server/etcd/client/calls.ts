/**
 * Retries and failover for client calls. A call is retried only when that is safe; writes in a
 * session are applied exactly once.
 *
 * @module
 */

import { steadyNow } from "../../channel/mod.ts";
import { checkOptionNames, ConfigError } from "../../../api/internal_client.ts";
import type { Clock, SessionPosition } from "../../../api/node.ts";
import {
  CALL_OPTIONS,
  type CallOptions,
  CLIENT_OPTIONS,
  type EtcdClientOptions,
  type WriteOptions,
} from "./options.ts";
import { awaitShared, pause, throwIfCancelled, unlessCancelled } from "./deadline.ts";
import { attemptCall, isTransient } from "./endpoint.ts";
import { closedError, type EndpointPool } from "./endpoint_pool.ts";
import { EtcdError, mostInformativeError } from "../protocol/errors.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { type ApiMethod, METHODS, type Positioned } from "../protocol/methods.ts";
import type { EtcdSession, SessionWrite } from "./session.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

/** Backoff bounds between rounds of attempts on all endpoints. */
const RETRY_WAIT_MS_MIN = 50;
const RETRY_WAIT_MS_MAX = 500;

/** Initial backoff between the attempts of a session write. */
const SESSION_WAIT_MS_MIN = 20;

/** Maximum duration of one attempt before a session write fails over to another endpoint. */
const ATTEMPT_MS_MAX = 3_000;

/** Executes the unary calls of one client. */
export class ClientCalls {
  /** Default timeout of a call, in milliseconds. */
  readonly timeoutMs: number;
  readonly #endpoints: EndpointPool;
  readonly #session: EtcdSession | undefined;
  readonly #clock: Pick<Clock, "now">;

  /**
   * @param clock decides when retries end. It must not be behind `steadyNow()`, on which each
   * attempt's deadline expires.
   * @throws ConfigError if `timeoutMs` is not a positive integer.
   */
  constructor(
    endpoints: EndpointPool,
    { timeoutMs = CLIENT_OPTIONS.timeoutMs.default, session }: EtcdClientOptions,
    clock: Pick<Clock, "now"> = { now: steadyNow },
  ) {
    this.timeoutMs = checkTimeout(timeoutMs);
    this.#endpoints = endpoints;
    this.#session = session;
    this.#clock = clock;
  }

  /**
   * Returns the deadline, on the `steadyNow()` clock, of a call that starts now.
   *
   * @throws ConfigError if `timeoutMs` is not a positive integer.
   */
  deadlineOf({ timeoutMs = this.timeoutMs }: CallOptions): number {
    return this.#clock.now() + checkTimeout(timeoutMs);
  }

  /**
   * Closes the client's session, if it has one.
   *
   * @throws EtcdError if the call fails.
   */
  async endSession(options: CallOptions): Promise<void> {
    throwIfCancelled(options.signal);
    const ended = this.#session?.end((id) => this.call(METHODS.sessionClose, { id }, options));
    if (ended !== undefined) await unlessCancelled(ended, options.signal);
  }

  /**
   * Sends a write. In a session, it is retried across endpoints until it gets a response or times
   * out, which is safe because the servers deduplicate the writes of a session.
   *
   * @throws EtcdError whose `mayHaveTakenEffect` covers all attempts.
   */
  async write<Request, Response>(
    plain: ApiMethod<Request, Response>,
    once: ApiMethod<Positioned<Request>, Response>,
    request: Request,
    options: WriteOptions,
  ): Promise<Response> {
    const session = this.#session;
    if (session === undefined) return await this.#retry(plain, request, options);
    const write = options.write ?? await beginWrite(session, options.signal);
    try {
      const deadline = this.deadlineOf(options);
      let reportedError: EtcdError | undefined;
      let wasLoggedOut = false;
      for (let waitMs = SESSION_WAIT_MS_MIN;; waitMs = Math.min(waitMs * 2, RETRY_WAIT_MS_MAX)) {
        try {
          const position = await this.#positionOf(write, options, deadline);
          if (position === undefined) break;
          // Leave time for another attempt.
          const until = this.#clock.now() +
            Math.min(ATTEMPT_MS_MAX, (deadline - this.#clock.now()) / 2);
          return await this.#attempt(once, { position, request }, options, until, until);
        } catch (error) {
          if (!(error instanceof EtcdError)) throw error;
          write.isInDoubt ||= error.mayHaveTakenEffect;
          reportedError = mostInformativeError(reportedError, error);
          // The session caches an auth rejection and would replay it even after a new login.
          const isCached: boolean = !wasLoggedOut && this.#endpoints.needsLogin(error.reason);
          wasLoggedOut ||= isCached;
          const isExpired = error.reason === EtcdStatus.sessionExpired.details;
          const isMoved = (isExpired || isCached && !write.isInDoubt) && write.leaveSession();
          if (!isMoved && !isTransient(error) || this.#clock.now() + waitMs >= deadline) {
            throw new EtcdError({ ...reportedError, mayHaveTakenEffect: write.isInDoubt });
          }
          await pause(waitMs, options.signal);
        }
      }
      // Without sessions, a write with an unknown outcome must not be retried.
      return await this.#retry(plain, request, options, deadline);
    } finally {
      if (options.write === undefined) write.end();
    }
  }

  /** Returns a write's position, or undefined if the server, like etcd, has no sessions. */
  #positionOf(
    write: SessionWrite,
    { endpoint, signal }: CallOptions,
    deadline: number,
  ): Promise<SessionPosition | undefined> {
    throwIfCancelled(signal);
    let isOpening = false;
    const pending = write.position(() => {
      isOpening = true;
      // Other writes wait for the same session, so this one must not cancel it.
      const opening = this.#retry(METHODS.sessionOpen, { timeoutMs: 0 }, { endpoint }, deadline);
      return opening.then(({ id }) => id, (error) => {
        if (error instanceof EtcdError && error.status === GrpcStatus.UNIMPLEMENTED) {
          return undefined;
        }
        throw error;
      });
    });
    const opened = isOpening ? pending : awaitShared(pending, deadline, "the session");
    return unlessCancelled(opened, signal);
  }

  /**
   * Calls a method, failing over to other endpoints on retryable errors.
   *
   * @throws EtcdError if the call fails.
   * @throws ConfigError if an option is unknown.
   */
  async call<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    checkOptionNames(options, CALL_OPTIONS);
    return await this.#retry(method, request, options);
  }

  async #retry<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: Request,
    options: CallOptions,
    deadline = this.deadlineOf(options),
  ): Promise<Response> {
    const count = this.#endpoints.countFor(options.endpoint);
    let waitMs = RETRY_WAIT_MS_MIN;
    let reportedError: EtcdError | undefined;
    for (let attempt = 0;; attempt++) {
      // Reads are safe to retry, so divide the remaining time among the untried endpoints.
      const shares = method.write ? 1 : Math.max(1, count - attempt);
      const headersDeadline = this.#clock.now() + (deadline - this.#clock.now()) / shares;
      try {
        return await this.#attempt(method, request, options, deadline, headersDeadline);
      } catch (error) {
        if (!(error instanceof EtcdError) || !error.retryable) throw error;
        reportedError = mostInformativeError(reportedError, error);
        if ((attempt + 1) % count !== 0) continue;
        // A retry this close to the deadline could turn a definite failure into an unknown outcome.
        if (this.#clock.now() + 2 * waitMs > deadline) throw reportedError;
        await pause(waitMs, options.signal);
        throwIfCancelled(options.signal);
        if (this.#clock.now() + waitMs > deadline) throw reportedError;
        waitMs = Math.min(waitMs * 2, RETRY_WAIT_MS_MAX);
      }
    }
  }

  /** Makes one attempt on the current endpoint, and switches endpoints on a transient error. */
  async #attempt<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: Request,
    { endpoint: name, signal }: CallOptions,
    deadline: number,
    headersDeadline: number,
  ): Promise<Response> {
    const current = this.#endpoints.get(name);
    const endpoint = current.channel.isReady
      ? current
      : await this.#endpoints.connected(name, deadline, signal);
    const { token } = this.#endpoints;
    const attempt = () =>
      attemptCall(endpoint, method, request, { deadline, headersDeadline, signal });
    try {
      return await attempt().catch(async (error) => {
        if (!(error instanceof EtcdError && this.#endpoints.needsLogin(error.reason))) throw error;
        await unlessCancelled(this.#endpoints.logIn(token, deadline), signal);
        return await attempt();
      });
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (isTransient(error)) this.#endpoints.leave(endpoint);
      throw this.errorOf(error);
    }
  }

  /** Reports a connection error that `close()` caused as "the client is closed". */
  errorOf(error: EtcdError): EtcdError {
    if (!this.#endpoints.isClosed || error.status !== GrpcStatus.UNAVAILABLE) return error;
    return closedError(error.endpoint, error.mayHaveTakenEffect);
  }
}

/** Waits for a sequence number. One that becomes free after an abort is released again. */
async function beginWrite(session: EtcdSession, signal?: AbortSignal): Promise<SessionWrite> {
  const begun = session.begin();
  try {
    return await unlessCancelled(begun, signal);
  } catch (error) {
    void begun.then((write) => write.end());
    throw error;
  }
}

function checkTimeout(timeoutMs: number): number {
  if (Number.isSafeInteger(timeoutMs) && timeoutMs > 0) return timeoutMs;
  throw new ConfigError(
    `timeoutMs must be a positive integer: found ${timeoutMs}`,
  );
}
