/**
 * Client login: before the first call, and again whenever a server rejects the token. Concurrently
 * rejected calls share one login.
 *
 * @module
 */

import { steadyNow } from "../../channel/mod.ts";
import { AUTH_STATUS } from "../protocol/auth_statuses.ts";
import { METHODS } from "../protocol/methods.ts";
import type { Credentials } from "./options.ts";
import { awaitShared } from "./deadline.ts";
import { attemptCall, type Endpoint } from "./endpoint.ts";
import { EtcdError } from "../protocol/errors.ts";
import { isTransient } from "./exactly_once.ts";

/** Server errors for a missing or invalid auth token. */
const LOGGED_OUT: readonly string[] = [
  AUTH_STATUS["user-name-empty"].details,
  AUTH_STATUS["invalid-token"].details,
  // etcd returns this for a JWT issued before the latest change to users or roles.
  "etcdserver: revision of auth store is old",
];

const DENIED = AUTH_STATUS["permission-denied"].details;

/** The part of `EndpointPool` that login uses. */
export interface LoginEndpoints {
  /** The auth token sent with each call, or undefined before login. */
  token: string | undefined;
  /** Returns a connected endpoint. */
  connected(name: string | undefined, deadline: number): Promise<Endpoint>;
  /** Returns the number of endpoints that a call may use. */
  countFor(name: string | undefined): number;
  /** Switches to the next endpoint if `endpoint` is the current one. */
  leave(endpoint: Endpoint): void;
}

/** Obtains and renews the auth token of one client. */
export class Login {
  readonly #endpoints: LoginEndpoints;
  readonly #credentials: Credentials;
  #renewal: Promise<void> | undefined;
  #hasBegun = false;

  constructor(endpoints: LoginEndpoints, credentials: Credentials) {
    this.#endpoints = endpoints;
    this.#credentials = credentials;
  }

  /**
   * Performs the initial login, unless it has already started.
   *
   * @throws EtcdError if the login fails.
   */
  async begin(deadline: number): Promise<void> {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    try {
      await this.renew(undefined, deadline);
    } catch (error) {
      this.#hasBegun = false;
      throw error;
    }
  }

  /** Whether a call rejected with `reason` may succeed after a new login. */
  mayHelp(reason: string): boolean {
    // Without a token, the server may have authorized the call as the client certificate's user.
    const isFirst = this.#endpoints.token === undefined && reason.endsWith(DENIED);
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
  async renew(token: string | undefined, deadline: number): Promise<void> {
    if (this.#endpoints.token !== token) return;
    if (this.#renewal !== undefined) return await awaitShared(this.#renewal, deadline, "the login");
    this.#renewal = this.#logIn(deadline).finally(() => this.#renewal = undefined);
    await this.#renewal;
  }

  async #logIn(deadline: number): Promise<void> {
    const { user: name, password } = this.#credentials;
    const endpoint = await this.#endpoints.connected(undefined, deadline);
    // Divide the time among the endpoints, so that a hung endpoint cannot use all of it.
    const shareMs = (deadline - steadyNow()) / this.#endpoints.countFor(undefined);
    const limits = { deadline, headersDeadline: steadyNow() + shareMs };
    const request = { name, password };
    try {
      const { token } = await attemptCall(endpoint, METHODS.authenticate, request, limits);
      this.#endpoints.token = token;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (error.reason === AUTH_STATUS["auth-not-enabled"].details) return;
      if (isTransient(error)) this.#endpoints.leave(endpoint);
      throw error;
    }
  }
}
