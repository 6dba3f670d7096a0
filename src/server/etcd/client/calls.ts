/**
 * Retries and failover for client calls. A call is retried only when that is safe; writes in a
 * session are applied exactly once.
 *
 * @module
 */

import { steadyNow } from "../../channel/mod.ts";
import { ConfigError, GrpcStatus } from "../../../api/internal_client.ts";
import type { CallOptions, EtcdClientOptions, WriteOptions } from "./options.ts";
import { pause, throwIfCancelled, unlessCancelled } from "./deadline.ts";
import { attemptCall } from "./endpoint.ts";
import { closedError, type EndpointPool } from "./endpoint_pool.ts";
import { EtcdError, mostInformativeError } from "../protocol/errors.ts";
import { isTransient, writeExactlyOnce } from "./exactly_once.ts";
import { type ApiMethod, METHODS, type Positioned } from "../protocol/methods.ts";
import type { EtcdSession, SessionWrite } from "./session.ts";

/** Backoff bounds between rounds of attempts on all endpoints. */
const RETRY_WAIT_MS_MIN = 50;
const RETRY_WAIT_MS_MAX = 500;
const TIMEOUT_MS_DEFAULT = 5_000;

/** Executes the unary calls of one client. */
export class ClientCalls {
  /** Default timeout of a call, in milliseconds. */
  readonly timeoutMs: number;
  readonly #endpoints: EndpointPool;
  readonly #session: EtcdSession | undefined;

  /** @throws ConfigError if `timeoutMs` is not a positive integer. */
  constructor(
    endpoints: EndpointPool,
    { timeoutMs = TIMEOUT_MS_DEFAULT, session }: EtcdClientOptions,
  ) {
    this.timeoutMs = checkTimeout(timeoutMs);
    this.#endpoints = endpoints;
    this.#session = session;
  }

  /**
   * Returns the deadline, on the `steadyNow()` clock, of a call that starts now.
   *
   * @throws ConfigError if `timeoutMs` is not a positive integer.
   */
  deadlineOf({ timeoutMs = this.timeoutMs }: CallOptions): number {
    return steadyNow() + checkTimeout(timeoutMs);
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
   * Sends a write, with exactly-once semantics if the client has a session.
   *
   * @throws EtcdError if the call fails.
   */
  async write<Request, Response>(
    plain: ApiMethod<Request, Response>,
    once: ApiMethod<Positioned<Request>, Response>,
    request: Request,
    options: WriteOptions,
  ): Promise<Response> {
    const session = this.#session;
    if (session === undefined) return await this.call(plain, request, options);
    const { signal } = options;
    const write = options.write ?? await beginWrite(session, signal);
    try {
      return await writeExactlyOnce(write, this.deadlineOf(options), {
        open: async (timeoutMs) => {
          // Other writes wait for the same session, so this one must not cancel it.
          const opening = { endpoint: options.endpoint, timeoutMs };
          return (await this.call(METHODS.sessionOpen, { timeoutMs: 0 }, opening)).id;
        },
        plain: (timeoutMs) => this.call(plain, request, { ...options, timeoutMs }),
        attempt: (position, until) =>
          this.#attempt(once, { position, request }, options, until, until),
        hasLoggedInAgain: ({ reason }) => this.#endpoints.login?.mayHelp(reason) === true,
        signal,
      });
    } finally {
      if (options.write === undefined) write.end();
    }
  }

  /**
   * Calls a method, failing over to other endpoints on retryable errors.
   *
   * @throws EtcdError if the call fails.
   */
  async call<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    const deadline = this.deadlineOf(options);
    const count = this.#endpoints.countFor(options.endpoint);
    let waitMs = RETRY_WAIT_MS_MIN;
    let reportedError: EtcdError | undefined;
    for (let attempt = 0;; attempt++) {
      // Reads are safe to retry, so divide the remaining time among the untried endpoints.
      const shares = method.write ? 1 : Math.max(1, count - attempt);
      const headersDeadline = steadyNow() + (deadline - steadyNow()) / shares;
      try {
        return await this.#attempt(method, request, options, deadline, headersDeadline);
      } catch (error) {
        if (!(error instanceof EtcdError) || !error.retryable) throw error;
        reportedError = mostInformativeError(reportedError, error);
        if ((attempt + 1) % count !== 0) continue;
        // A retry this close to the deadline could turn a definite failure into an unknown outcome.
        if (steadyNow() + 2 * waitMs > deadline) throw reportedError;
        await pause(waitMs, options.signal);
        throwIfCancelled(options.signal);
        if (steadyNow() + waitMs > deadline) throw reportedError;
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
    const { login, token } = this.#endpoints;
    const attempt = () =>
      attemptCall(endpoint, method, request, { deadline, headersDeadline, signal });
    try {
      return await attempt().catch(async (error) => {
        const isLoggedOut = error instanceof EtcdError && login?.mayHelp(error.reason);
        if (!isLoggedOut) throw error;
        await unlessCancelled(login!.renew(token, deadline), signal);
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
