/**
 * How the calls of a client reach a server: at one endpoint after the other as long as that is safe, and with
 * a session once.
 *
 * @module
 */

import { steadyNow } from "../../grpc/client/mod.ts";
import { GrpcStatus } from "../../grpc/status.ts";
import { ConfigError } from "../../raft/errors.ts";
import type { CallOptions, EtcdClientOptions, WriteOptions } from "./options.ts";
import { attemptCall } from "./endpoint.ts";
import { closedError, type Endpoints } from "./endpoint_pool.ts";
import { EtcdError, tellingError } from "../api/errors.ts";
import { attemptOnce, mayPass } from "./exactly_once.ts";
import { type ApiMethod, METHODS, type Positioned } from "../api/methods.ts";
import type { EtcdSession } from "./session.ts";

/** How long to wait before a round of all endpoints is tried again. */
const RETRY_WAIT_MS_MIN = 50;
const RETRY_WAIT_MS_MAX = 500;
const DEADLINE_MS_DEFAULT = 5_000;

/** The calls of one client. */
export class ClientCalls {
  /** How long a call may take that does not say so, in milliseconds. */
  readonly deadlineMs: number;
  readonly #endpoints: Endpoints;
  readonly #session: EtcdSession | undefined;

  /** @throws ConfigError when the deadline is none */
  constructor(
    endpoints: Endpoints,
    { deadlineMs = DEADLINE_MS_DEFAULT, session }: EtcdClientOptions,
  ) {
    this.deadlineMs = checkDeadline(deadlineMs);
    this.#endpoints = endpoints;
    this.#session = session;
  }

  /** When a call that begins now must have ended, as of `steadyNow()`. @throws ConfigError */
  deadlineOf({ deadlineMs = this.deadlineMs }: CallOptions): number {
    return steadyNow() + checkDeadline(deadlineMs);
  }

  /** Ends the session, if there is one. @throws EtcdError */
  async endSession(options: CallOptions): Promise<void> {
    await this.#session?.end((id) => this.call(METHODS.sessionClose, { id }, options));
  }

  /** Writes: once, where the client has a session. @throws EtcdError */
  async write<Request, Response>(
    plain: ApiMethod<Request, Response>,
    once: ApiMethod<Positioned<Request>, Response>,
    request: Request,
    options: WriteOptions,
  ): Promise<Response> {
    const session = this.#session;
    if (session === undefined) return await this.call(plain, request, options);
    const write = options.write ?? await session.begin();
    const deadline = this.deadlineOf(options);
    try {
      return await attemptOnce(write, deadline, {
        open: async (deadlineMs) => {
          const opening = { ...options, deadlineMs };
          return (await this.call(METHODS.sessionOpen, { timeoutMs: 0 }, opening)).id;
        },
        plain: (deadlineMs) => this.call(plain, request, { ...options, deadlineMs }),
        attempt: (position, until) =>
          this.#attempt(once, { position, request }, options.endpoint, until, until),
        hasLoggedInAgain: ({ reason }) => this.#endpoints.login?.mayHelp(reason) === true,
      });
    } finally {
      if (options.write === undefined) write.end();
    }
  }

  /** Calls, and calls again elsewhere while that is safe and may help. @throws EtcdError */
  async call<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    const deadline = this.deadlineOf(options);
    const count = this.#endpoints.countFor(options.endpoint);
    let waitMs = RETRY_WAIT_MS_MIN;
    let told: EtcdError | undefined;
    for (let attempt = 0;; attempt++) {
      // What may be repeated leaves each endpoint its share of the time.
      const shares = method.write ? 1 : Math.max(1, count - attempt);
      const begunBy = steadyNow() + (deadline - steadyNow()) / shares;
      try {
        return await this.#attempt(method, request, options.endpoint, deadline, begunBy);
      } catch (error) {
        if (!(error instanceof EtcdError) || !error.retryable) throw error;
        told = tellingError(told, error);
        if ((attempt + 1) % count !== 0) continue;
        // With hardly any time left, another attempt would make an unknown outcome of a clear response.
        if (steadyNow() + 2 * waitMs > deadline) throw told;
        await new Promise((resolve) => setTimeout(resolve, waitMs));
        if (steadyNow() + waitMs > deadline) throw told;
        waitMs = Math.min(waitMs * 2, RETRY_WAIT_MS_MAX);
      }
    }
  }

  /** Calls once, at the endpoint that this client stays with, and leaves that when it is not well. */
  async #attempt<Request, Response>(
    method: ApiMethod<Request, Response>,
    request: Request,
    name: string | undefined,
    deadline: number,
    begunBy: number,
  ): Promise<Response> {
    const current = this.#endpoints.get(name);
    const endpoint = current.channel.isReady
      ? current
      : await this.#endpoints.connected(name, deadline);
    const { login, token } = this.#endpoints;
    const attempt = () => attemptCall(endpoint, method, request, { deadline, begunBy });
    try {
      return await attempt().catch(async (error) => {
        const isLoggedOut = error instanceof EtcdError && login?.mayHelp(error.reason);
        if (!isLoggedOut) throw error;
        await login!.renew(token, deadline);
        return await attempt();
      });
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (mayPass(error)) this.#endpoints.leave(endpoint);
      throw this.errorOf(error);
    }
  }

  /** A call that broke off since the client was closed says so. */
  errorOf(error: EtcdError): EtcdError {
    if (!this.#endpoints.isClosed || error.status !== GrpcStatus.UNAVAILABLE) return error;
    return closedError(error.endpoint, error.mayHaveTakenEffect);
  }
}

function checkDeadline(deadlineMs: number): number {
  if (Number.isSafeInteger(deadlineMs) && deadlineMs > 0) return deadlineMs;
  throw new ConfigError(
    `Cannot set deadlineMs as it must be a positive integer: found ${deadlineMs}`,
  );
}
