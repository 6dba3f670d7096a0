/**
 * Authenticates each call from its metadata, before its request is read, and checks the method's
 * access level. The store checks key permissions.
 *
 * @module
 */

import {
  type Call,
  CallRejection,
  GrpcStatus,
  type Method,
  SMALL_REQUEST_BYTES,
} from "../../client_port/mod.ts";
import {
  ANONYMOUS,
  type Caller,
  CERTIFICATE_REVISION,
  KvAccessError,
  type Privilege,
} from "../../kv/mod.ts";
import { certificateCommonName } from "../../../api/internal.ts";
import { AUTH_STATUS } from "../protocol/auth_statuses.ts";
import { clusterClaim, JwtTokens } from "./jwt.ts";
import type { CheckedServerOptions } from "../options.ts";
import { accessLevelOf } from "./method_policy.ts";
import { SimpleTokens, type Tokens } from "./tokens.ts";

/** The fields of a call that carry credentials. */
type CallCredentials = Pick<Call, "metadata" | "certificate">;

/** Authenticates the calls of one server. */
export class Authenticator {
  readonly #options: CheckedServerOptions;
  /** Waits until this member has applied all acknowledged logins and auth changes. */
  readonly #catchUp: (call: Call) => Promise<unknown>;
  /** Cache of the user that each client certificate names. */
  readonly #byCertificate = new WeakMap<Uint8Array, Caller>();
  /** Callers by call metadata. A token is looked up once and stays valid until the call ends. */
  readonly #byMetadata = new WeakMap<CallCredentials["metadata"], Caller>();
  /** Issues and verifies auth tokens. */
  readonly tokens: Tokens;

  constructor(options: CheckedServerOptions, catchUp: (call: Call) => Promise<unknown>) {
    this.#catchUp = catchUp;
    this.#options = options;
    if (options.authToken === "simple") {
      const tokens = new SimpleTokens(options.authTokenTtlMs, options.clusterIdentity);
      options.store.onLogin = (login, timeMs) =>
        tokens.learn(login, options.clusterTimeMs() - timeMs);
      this.tokens = tokens;
    } else {
      const { authToken, clusterId, clusterIdentity } = options;
      this.tokens = new JwtTokens(authToken, () => clusterClaim(clusterId, clusterIdentity()));
    }
  }

  /**
   * Returns the caller of a call, which is anonymous while authentication is disabled.
   *
   * @throws CallRejection if the token is invalid.
   */
  of(call: CallCredentials): Caller {
    return this.#options.store.authState.isEnabled ? this.#identify(call) : ANONYMOUS;
  }

  /**
   * Returns the caller of a stream. The caller is identified even while authentication is disabled,
   * because it may be enabled during the stream's lifetime.
   *
   * @throws CallRejection if authentication is enabled and the token is invalid.
   */
  ofStream(call: CallCredentials): Caller {
    try {
      return this.#identify(call);
    } catch (error) {
      if (this.#options.store.authState.isEnabled) throw error;
      return ANONYMOUS;
    }
  }

  /** Wraps a method so that each call is authenticated before its request is read. */
  guard(path: string, method: Method): Method {
    const access = accessLevelOf(path);
    if (access === undefined) {
      throw new Error(`${path} has no access policy: add it to method_policy.ts`);
    }
    if (access === "nothing") return { ...method, admit: () => SMALL_REQUEST_BYTES };
    const privilege = access === "root" ? access : "user";
    const admitSlowly = async (call: Call): Promise<number> => {
      try {
        await this.require(call, privilege);
        return Infinity;
      } catch (error) {
        // As in etcd, an invalid token cancels each new watch and leaves the stream open.
        const isWatch = access === "optional" && method.kind === "stream";
        if (isWatch && error instanceof CallRejection) return SMALL_REQUEST_BYTES;
        if (!(error instanceof KvAccessError)) throw error;
        if (access === "optional") return SMALL_REQUEST_BYTES;
        // As in etcd, the Lock and Election services report errors with code UNKNOWN.
        if (!/^\/v3(lock|election)pb\./.test(path)) throw error;
        throw new CallRejection({ ...AUTH_STATUS[error.reason], code: GrpcStatus.UNKNOWN });
      }
    };
    const admit = (call: Call) => this.#has(call, privilege) ? Infinity : admitSlowly(call);
    if (method.kind === "stream" || access === "optional") return { ...method, admit };
    return {
      ...method,
      admit,
      handle: (request, call, respond) => {
        // The caller may have lost the privilege while the request was in transit.
        this.#check(call, privilege);
        method.handle(request, call, respond);
      },
    };
  }

  /**
   * Requires a privilege. This member's auth state may be stale, so it catches up with the leader
   * before rejecting a call.
   *
   * @throws CallRejection if the token is unknown.
   * @throws KvAccessError if the caller lacks the privilege.
   */
  async require(call: Call, privilege: Privilege): Promise<void> {
    if (this.tokens.verify !== undefined) await this.#verify(call);
    if (this.#has(call, privilege)) return;
    const mustCatchUp = this.#mayBeStale(call);
    await this.#catchUp(call).catch((error) => {
      if (mustCatchUp) throw error;
    });
    this.#check(call, privilege);
  }

  /** Whether the local auth state suffices to grant a privilege. */
  #has(call: Call, privilege: Privilege): boolean {
    try {
      if (this.#mayBeStale(call)) return false;
      this.#check(call, privilege);
      return true;
    } catch {
      return false;
    }
  }

  #check(call: Call, privilege: Privilege): void {
    const { store } = this.#options;
    if (store.authState.isEnabled) store.as(this.#identify(call)).requirePrivilege(privilege);
  }

  #identify(call: CallCredentials): Caller {
    const token = tokenOf(call);
    if (token !== undefined) {
      const caller = this.#find(call.metadata, token);
      if (caller === undefined) throw new CallRejection(AUTH_STATUS["invalid-token"]);
      return caller;
    }
    const { certificate } = call;
    if (certificate === undefined) return ANONYMOUS;
    let caller = this.#byCertificate.get(certificate);
    if (caller === undefined) {
      const name = certificateCommonName(certificate);
      // A certificate is valid at every auth revision.
      caller = name === undefined ? ANONYMOUS : { user: name, revision: CERTIFICATE_REVISION };
      this.#byCertificate.set(certificate, caller);
    }
    return caller;
  }

  /** Whether this member may not have applied the login or auth revision of the call's token. */
  #mayBeStale(call: CallCredentials): boolean {
    const token = tokenOf(call);
    if (token === undefined) return false;
    const { isEnabled, revision } = this.#options.store.authState;
    // A token implies that authentication was enabled, which this member may not have applied yet.
    if (!isEnabled) return true;
    const caller = this.#find(call.metadata, token);
    return caller === undefined ? this.tokens.mayBeStale : caller.revision > revision;
  }

  /** Verifies the call's token if it is not cached, so that later lookups are synchronous. */
  async #verify(call: CallCredentials): Promise<void> {
    const token = tokenOf(call);
    if (token === undefined || this.#find(call.metadata, token) !== undefined) return;
    const caller = await this.tokens.verify?.(token);
    if (caller !== undefined) this.#byMetadata.set(call.metadata, caller);
  }

  #find(metadata: CallCredentials["metadata"], token: string): Caller | undefined {
    const caller = this.#byMetadata.get(metadata) ?? this.tokens.find(token);
    if (caller !== undefined) this.#byMetadata.set(metadata, caller);
    return caller;
  }
}

/** Reads the auth token from `token` (gRPC clients) or `authorization` (HTTP clients). */
function tokenOf({ metadata }: CallCredentials): string | undefined {
  const token = metadata["token"] ?? metadata["authorization"];
  const [first] = Array.isArray(token) ? token : [token];
  return first === undefined || first === "" ? undefined : first.replace(/^Bearer /, "");
}
