/**
 * How a client logs in: before its first call, and again when a server says that it must, once for all calls
 * that were told so.
 *
 * @module
 */

import { steadyNow } from "../../grpc/client/mod.ts";
import { AUTH_STATUS } from "../api/auth_statuses.ts";
import { METHODS } from "../api/methods.ts";
import type { Credentials } from "./options.ts";
import { attemptCall, type Endpoint } from "./endpoint.ts";
import { EtcdError } from "../api/errors.ts";
import { mayPass } from "./exactly_once.ts";

/** What servers say to those who have not logged in, or whose login is void. */
const LOGGED_OUT: readonly string[] = [
  AUTH_STATUS["user-name-empty"].details,
  AUTH_STATUS["invalid-token"].details,
  // Servers of etcd say so to JSON Web Tokens after any change of users.
  "etcdserver: revision of auth store is old",
];

const DENIED = AUTH_STATUS["permission-denied"].details;

/** Where a client logs in, and whom it shows its login; `Endpoints` are such. */
export interface LoginEndpoints {
  /** What servers are shown of a login; undefined for nothing. */
  token: string | undefined;
  /** See `Endpoints.connected`. */
  connected(name: string | undefined, deadline: number): Promise<Endpoint>;
  /** See `Endpoints.countFor`. */
  countFor(name: string | undefined): number;
  /** See `Endpoints.leave`. */
  leave(endpoint: Endpoint): void;
}

/** The login of one client. */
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
   * Logs in for the first time, if that was not tried yet.
   *
   * @throws EtcdError by rejection as `renew`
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

  /** Whether a call that was refused so may be served after another login. */
  mayHelp(reason: string): boolean {
    // Before, the call may have been taken for that of another user, whom the certificate names.
    const isFirst = this.#endpoints.token === undefined && reason.endsWith(DENIED);
    return isFirst || LOGGED_OUT.some((text) => reason.endsWith(text));
  }

  /**
   * Logs in, unless another call has done so meanwhile.
   *
   * @param token the one that was refused; undefined for none.
   * @param deadline as of `steadyNow()`.
   * @throws EtcdError by rejection when the credentials are wrong, or the endpoint does not answer: the next
   *   attempt goes to another one; not when users do not count there
   */
  async renew(token: string | undefined, deadline: number): Promise<void> {
    if (this.#endpoints.token !== token) return;
    this.#renewal ??= this.#logIn(deadline).finally(() => this.#renewal = undefined);
    await this.#renewal;
  }

  async #logIn(deadline: number): Promise<void> {
    const { user: name, password } = this.#credentials;
    const endpoint = await this.#endpoints.connected(undefined, deadline);
    // An endpoint that is silent leaves the others their share of the time.
    const shareMs = (deadline - steadyNow()) / this.#endpoints.countFor(undefined);
    const limits = { deadline, begunBy: steadyNow() + shareMs };
    const request = { name, password };
    try {
      const { token } = await attemptCall(endpoint, METHODS.authenticate, request, limits);
      this.#endpoints.token = token;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (error.reason === AUTH_STATUS["auth-not-enabled"].details) return;
      if (mayPass(error)) this.#endpoints.leave(endpoint);
      throw error;
    }
  }
}
