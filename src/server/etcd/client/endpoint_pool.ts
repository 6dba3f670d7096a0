/**
 * Endpoint selection and login. A client stays on one endpoint while it is healthy. Connection
 * attempts are staggered and overlap, so a hung endpoint causes only a short delay.
 *
 * A client logs in before the first call, and again whenever a server rejects the token.
 * Concurrently rejected calls share one login.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { ConfigError } from "../../../api/internal_client.ts";
import { atDeadline, steadyNow } from "../../channel/mod.ts";
import type { Credentials, EtcdClientTls } from "./options.ts";
import { attemptCall, type Endpoint, isTransient, openEndpoint } from "./endpoint.ts";
import { EtcdError } from "../protocol/errors.ts";
import { awaitShared, pause, throwIfCancelled, unlessCancelled } from "./deadline.ts";
import { AUTH_STATUS } from "../protocol/auth_statuses.ts";
import { METHODS } from "../protocol/methods.ts";
import { GrpcStatus } from "../../base/grpc_status.ts";

/** Time to wait for an endpoint's handshake before also trying the next endpoint. */
const HEAD_START_MS = 50;

/** Backoff bounds after connections to all endpoints have failed. */
const RETRY_WAIT_MS_MIN = 50;
const RETRY_WAIT_MS_MAX = 500;

/** Server errors for a missing or invalid auth token. */
const LOGGED_OUT: readonly string[] = [
  AUTH_STATUS["user-name-empty"].details,
  AUTH_STATUS["invalid-token"].details,
  // etcd returns this for a JWT issued before the latest change to users or roles.
  "etcdserver: revision of auth store is old",
];

const DENIED = AUTH_STATUS["permission-denied"].details;

/** The endpoints and the auth token of one client. */
export class EndpointPool {
  readonly #all: readonly Endpoint[];
  readonly #credentials: Credentials | undefined;
  /** The login in progress, if any. */
  #login: Promise<void> | undefined;
  /** Whether the initial login is in progress or has succeeded. */
  #hasBegunLogin = false;
  #current = 0;
  #isClosed = false;

  /** @throws ConfigError if `names` is empty or an endpoint is malformed. */
  constructor(
    names: readonly string[],
    tls: EtcdClientTls | undefined,
    credentials: Credentials | undefined,
  ) {
    if (names.length === 0) throw new ConfigError("endpoints is empty: specify at least one");
    this.#all = names.map((name) => openEndpoint(name, tls));
    this.#credentials = credentials;
  }

  /** The auth token sent with each call, or undefined before login. */
  get token(): string | undefined {
    return this.#all[0]!.channel.metadata["token"];
  }

  /** Returns the number of endpoints that a call may use: 1 if it names an endpoint. */
  countFor(name: string | undefined): number {
    return name === undefined ? this.#all.length : 1;
  }

  /** Returns the named endpoint, or the current endpoint if `name` is undefined. */
  get(name: string | undefined): Endpoint {
    if (name === undefined) return this.#all[this.#current]!;
    const found = this.#all.find((endpoint) => endpoint.name === name);
    if (found !== undefined) return found;
    const names = this.#all.map((endpoint) => endpoint.name).join(", ");
    throw new ConfigError(`endpoint must be one of ${names}: found ${name}`);
  }

  /**
   * Returns a connected endpoint for a call.
   *
   * @param deadline a time on the `steadyNow()` clock.
   * @throws EtcdError if no endpoint connects in time, the client is closed or `signal` aborts.
   */
  async connected(
    name: string | undefined,
    deadline: number,
    signal?: AbortSignal,
  ): Promise<Endpoint> {
    for (let waitMs = RETRY_WAIT_MS_MIN;; waitMs = Math.min(waitMs * 2, RETRY_WAIT_MS_MAX)) {
      throwIfCancelled(signal);
      if (this.#isClosed) throw closedError(this.get(name).name);
      const endpoint = this.get(name);
      if (endpoint.channel.isReady) {
        if (this.#credentials) await unlessCancelled(this.#logInFirst(deadline), signal);
        return endpoint;
      }
      const candidates = name === undefined
        ? [...this.#all.slice(this.#current), ...this.#all.slice(0, this.#current)]
        : [endpoint];
      const found = await firstReady(candidates, deadline, signal);
      throwIfCancelled(signal);
      if (found !== undefined) {
        if (name === undefined) this.#current = this.#all.indexOf(found);
        continue;
      }
      if (!this.#isClosed && steadyNow() + waitMs > deadline) throw unreachableError(candidates);
      await pause(waitMs, signal);
    }
  }

  /** Switches to the next endpoint if `endpoint` is still the current one. */
  leave(endpoint: Endpoint): void {
    const index = this.#all.indexOf(endpoint);
    if (index === this.#current) this.#current = (index + 1) % this.#all.length;
  }

  /**
   * Performs the initial login, unless it has already started.
   *
   * @throws EtcdError if the login fails.
   */
  async #logInFirst(deadline: number): Promise<void> {
    if (this.#hasBegunLogin) return;
    this.#hasBegunLogin = true;
    try {
      await this.logIn(undefined, deadline);
    } catch (error) {
      this.#hasBegunLogin = false;
      throw error;
    }
  }

  /** Whether a call rejected with `reason` may succeed after a new login. */
  needsLogin(reason: string): boolean {
    if (this.#credentials === undefined) return false;
    // Without a token, the server may have authorized the call as the client certificate's user.
    const isFirst = this.token === undefined && reason.endsWith(DENIED);
    return isFirst || LOGGED_OUT.some((text) => reason.endsWith(text));
  }

  /**
   * Logs in, unless another call has already replaced the token. Succeeds without a token if
   * authentication is disabled.
   *
   * @param token the rejected token, if any.
   * @param deadline a time on the `steadyNow()` clock.
   * @throws EtcdError if the credentials are wrong or the endpoint does not respond. In the latter
   * case, the next attempt uses another endpoint.
   */
  async logIn(token: string | undefined, deadline: number): Promise<void> {
    if (this.token !== token) return;
    if (this.#login !== undefined) return await awaitShared(this.#login, deadline, "the login");
    this.#login = this.#authenticate(deadline).finally(() => this.#login = undefined);
    await this.#login;
  }

  async #authenticate(deadline: number): Promise<void> {
    const { user: name, password } = this.#credentials!;
    const endpoint = await this.connected(undefined, deadline);
    // Divide the time among the endpoints, so that a hung endpoint cannot use all of it.
    const shareMs = (deadline - steadyNow()) / this.#all.length;
    const limits = { deadline, headersDeadline: steadyNow() + shareMs };
    const request = { name, password };
    try {
      const { token } = await attemptCall(endpoint, METHODS.authenticate, request, limits);
      for (const { channel } of this.#all) channel.metadata = { token };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (error.reason === AUTH_STATUS["auth-not-enabled"].details) return;
      if (isTransient(error)) this.leave(endpoint);
      throw error;
    }
  }

  /** Whether the client has been closed. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Closes the connections; calls in flight fail. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const { channel } of this.#all) channel.close();
  }
}

/** Returns the first endpoint to complete a handshake, or undefined on failure, timeout or abort. */
function firstReady(
  endpoints: readonly Endpoint[],
  deadline: number,
  signal: AbortSignal | undefined,
): Promise<Endpoint | undefined> {
  return new Promise((resolve) => {
    let begun = 0;
    let failed = 0;
    let headStart: ReturnType<typeof setTimeout> | undefined;
    const end = (found?: Endpoint): void => {
      clearTimeout(headStart);
      clearTimeout(deadlineTimer);
      signal?.removeEventListener("abort", abort);
      resolve(found);
    };
    const abort = (): void => end();
    signal?.addEventListener("abort", abort);
    const next = (): void => {
      clearTimeout(headStart);
      const endpoint = endpoints[begun];
      if (endpoint === undefined) return;
      begun++;
      headStart = setTimeout(next, HEAD_START_MS);
      endpoint.channel.connect().then(() => end(endpoint), () => {
        failed++;
        if (failed === endpoints.length) end();
        else next();
      });
    };
    const deadlineTimer = atDeadline(deadline, end);
    next();
  });
}

/** Creates the error for a call on a closed client. */
export function closedError(endpoint: string, mayHaveTakenEffect = false): EtcdError {
  const reason = "the client is closed";
  return new EtcdError({ status: GrpcStatus.CANCELLED, reason, endpoint, mayHaveTakenEffect });
}

function unreachableError(endpoints: readonly Endpoint[]): EtcdError {
  const unreachable = endpoints.map(({ name, channel }) => ({
    endpoint: name,
    ...channel.problem,
  }));
  const [first, ...others] = unreachable;
  return new EtcdError({
    status: GrpcStatus.UNAVAILABLE,
    reason: [first!.text, ...others.map(({ endpoint, text }) => `${endpoint}: ${text}`)].join("; "),
    endpoint: first!.endpoint,
    retryable: true,
    unreachable,
  });
}
