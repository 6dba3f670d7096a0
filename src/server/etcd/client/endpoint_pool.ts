/**
 * Endpoint selection. A client stays on one endpoint while it is healthy. Connection attempts are
 * staggered and overlap, so a hung endpoint causes only a short delay.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { ConfigError, GrpcStatus, LONGEST_TIMER_MS } from "../../../api/internal_client.ts";
import { steadyNow } from "../../channel/mod.ts";
import type { Credentials, EtcdClientTls } from "./options.ts";
import { type Endpoint, openEndpoint } from "./endpoint.ts";
import { EtcdError, type UnreachableEndpoint } from "../protocol/errors.ts";
import { pause, throwIfCancelled, unlessCancelled } from "./deadline.ts";
import { Login } from "./login.ts";

/** Time to wait for an endpoint's handshake before also trying the next endpoint. */
const HEAD_START_MS = 50;

/** Backoff bounds after connections to all endpoints have failed. */
const RETRY_WAIT_MS_MIN = 50;
const RETRY_WAIT_MS_MAX = 500;

/** The endpoints of one client. */
export class EndpointPool {
  readonly #all: readonly Endpoint[];
  /** Login state, or undefined if the client has no credentials. */
  readonly login: Login | undefined;
  #current = 0;
  #isClosed = false;

  /** @throws ConfigError if `names` is empty or an endpoint is malformed. */
  constructor(
    names: readonly string[],
    tls: EtcdClientTls | undefined,
    credentials: Credentials | undefined,
  ) {
    if (names.length === 0) {
      throw new ConfigError(
        "endpoints is empty: specify at least one",
      );
    }
    this.#all = names.map((name) => openEndpoint(name, tls));
    this.login = credentials && new Login(this, credentials);
  }

  /** The auth token sent with each call, or undefined before login. */
  get token(): string | undefined {
    return this.#all[0]!.channel.metadata["token"];
  }

  set token(token: string) {
    for (const { channel } of this.#all) channel.metadata = { token };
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
        if (this.login !== undefined) await unlessCancelled(this.login.begin(deadline), signal);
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
    const deadlineTimer = setTimeout(
      end,
      Math.max(0, Math.min(deadline - steadyNow(), LONGEST_TIMER_MS)),
    );
    next();
  });
}

/** Creates the error for a call on a closed client. */
export function closedError(endpoint: string, mayHaveTakenEffect = false): EtcdError {
  return new EtcdError({
    status: GrpcStatus.CANCELLED,
    reason: "the client is closed",
    endpoint,
    mayHaveTakenEffect,
    retryable: false,
  });
}

function unreachableError(endpoints: readonly Endpoint[]): EtcdError {
  const unreachable: UnreachableEndpoint[] = endpoints.map(({ name, channel }) => {
    const { kind, text } = channel.problem;
    return { endpoint: name, kind, text };
  });
  const [first, ...others] = unreachable;
  return new EtcdError({
    status: GrpcStatus.UNAVAILABLE,
    reason: [first!.text, ...others.map(({ endpoint, text }) => `${endpoint}: ${text}`)].join("; "),
    endpoint: first!.endpoint,
    mayHaveTakenEffect: false,
    retryable: true,
    unreachable,
  });
}
