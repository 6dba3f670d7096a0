/**
 * The endpoints of a client, of which it stays with one as long as that is well. Where there is no
 * connection they are tried one after the other, the next without waiting for the last to fail: one that
 * hangs costs a moment only.
 *
 * @module
 */

import { clearTimeout, setTimeout } from "node:timers";
import { ConfigError } from "../../raft/errors.ts";
import { steadyNow } from "../../grpc/client/mod.ts";
import type { Credentials, EtcdClientTls } from "./options.ts";
import { type Endpoint, openEndpoint } from "./endpoint.ts";
import { EtcdError, type UnreachedEndpoint } from "../api/errors.ts";
import { Login } from "./login.ts";
import { GrpcStatus } from "../../grpc/status.ts";

/** How long an endpoint may take to greet before the next one is tried as well. */
const HEAD_START_MS = 50;

/** How long to wait before endpoints that all refused are tried again. */
const AGAIN_MS_MIN = 50;
const AGAIN_MS_MAX = 500;

/** The endpoints of one client. */
export class Endpoints {
  readonly #all: readonly Endpoint[];
  /** How to log in; undefined for clients without credentials. */
  readonly login: Login | undefined;
  #current = 0;
  #isClosed = false;

  /** @throws ConfigError when an endpoint is malformed or there is none */
  constructor(
    names: readonly string[],
    tls: EtcdClientTls | undefined,
    credentials: Credentials | undefined,
  ) {
    if (names.length === 0) {
      throw new ConfigError(
        "Cannot create client as endpoints must hold at least one: found none",
      );
    }
    this.#all = names.map((name) => openEndpoint(name, tls));
    this.login = credentials && new Login(this, credentials);
  }

  /** What servers are shown of a login; undefined for nothing. */
  get token(): string | undefined {
    return this.#all[0]!.channel.metadata["token"];
  }

  set token(token: string) {
    for (const { channel } of this.#all) channel.metadata = { token };
  }

  /** How many a call may go to: all, or the one that is named. */
  countFor(name: string | undefined): number {
    return name === undefined ? this.#all.length : 1;
  }

  /** The endpoint that calls go to: the one that is named, or the one that this client stays with. */
  get(name: string | undefined): Endpoint {
    if (name === undefined) return this.#all[this.#current]!;
    const found = this.#all.find((endpoint) => endpoint.name === name);
    if (found !== undefined) return found;
    const names = this.#all.map((endpoint) => endpoint.name).join(", ");
    throw new ConfigError(`Cannot call endpoint as it must be one of ${names}: found ${name}`);
  }

  /**
   * The endpoint for a call, with a connection.
   *
   * @param deadline as of `steadyNow()`.
   * @throws EtcdError by rejection when there is none in time, or the client is closed
   */
  async connected(name: string | undefined, deadline: number): Promise<Endpoint> {
    for (let waitMs = AGAIN_MS_MIN;; waitMs = Math.min(waitMs * 2, AGAIN_MS_MAX)) {
      if (this.#isClosed) throw closedError(this.get(name).name);
      const endpoint = this.get(name);
      if (endpoint.channel.isReady) {
        await this.login?.begin(deadline);
        return endpoint;
      }
      const candidates = name === undefined
        ? [...this.#all.slice(this.#current), ...this.#all.slice(0, this.#current)]
        : [endpoint];
      const found = await firstReady(candidates, deadline);
      if (found !== undefined) {
        if (name === undefined) this.#current = this.#all.indexOf(found);
        continue;
      }
      if (!this.#isClosed && steadyNow() + waitMs > deadline) throw unreachedError(candidates);
      await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
  }

  /** Stays with another endpoint from now on, unless that is so already. */
  leave(endpoint: Endpoint): void {
    const index = this.#all.indexOf(endpoint);
    if (index === this.#current) this.#current = (index + 1) % this.#all.length;
  }

  /** Whether calls fail as the client was closed. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Closes the connections; calls under way fail. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const { channel } of this.#all) channel.close();
  }
}

/** The first endpoint that greets; undefined when all have failed, or none has greeted in time. */
function firstReady(
  endpoints: readonly Endpoint[],
  deadline: number,
): Promise<Endpoint | undefined> {
  return new Promise((resolve) => {
    let begun = 0;
    let failed = 0;
    let headStart: ReturnType<typeof setTimeout> | undefined;
    const end = (found?: Endpoint): void => {
      clearTimeout(headStart);
      clearTimeout(late);
      resolve(found);
    };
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
    const late = setTimeout(end, Math.max(0, Math.min(deadline - steadyNow(), 2 ** 31 - 1)));
    next();
  });
}

/** The client was closed before the call, or between two attempts. */
export function closedError(endpoint: string, mayHaveTakenEffect = false): EtcdError {
  return new EtcdError({
    status: GrpcStatus.CANCELLED,
    reason: "the client is closed",
    endpoint,
    mayHaveTakenEffect,
    retryable: false,
  });
}

function unreachedError(endpoints: readonly Endpoint[]): EtcdError {
  const unreached: UnreachedEndpoint[] = endpoints.map(({ name, channel }) => {
    const { kind, text } = channel.problem;
    return { endpoint: name, kind, text };
  });
  const [first, ...others] = unreached;
  return new EtcdError({
    status: GrpcStatus.UNAVAILABLE,
    reason: [first!.text, ...others.map(({ endpoint, text }) => `${endpoint}: ${text}`)].join("; "),
    endpoint: first!.endpoint,
    mayHaveTakenEffect: false,
    retryable: true,
    unreached,
  });
}
