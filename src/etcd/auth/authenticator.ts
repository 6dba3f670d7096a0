/**
 * Authenticates each call once, for all methods. The store checks key permissions; this module
 * authorizes the methods that do not access keys.
 *
 * @module
 */

import { type Call, CallRejection, type Method, type StreamCall } from "../../grpc/mod.ts";
import { ANONYMOUS, type Caller } from "../../kv/mod.ts";
import { certificateCommonName } from "../../tls/mod.ts";
import { AUTH_STATUS } from "../api/auth_statuses.ts";
import { JwtTokens } from "./jwt.ts";
import type { CheckedServerOptions } from "../member/options.ts";
import { accessLevelOf } from "./method_policy.ts";
import { certificateCaller, SimpleTokens, type Tokens } from "./tokens.ts";

/** The fields of a call that carry credentials. */
type CallCredentials = Pick<Call, "metadata" | "certificate">;

/** Authenticates the calls of one server. */
export class Authenticator {
  readonly #options: CheckedServerOptions;
  readonly #statusOf: (error: unknown) => { code: number; details: string };
  /** Cache of the user that each client certificate names. */
  readonly #byCertificate = new WeakMap<Uint8Array, Caller>();
  /** Callers by call metadata. A token is looked up once and stays valid until the call ends. */
  readonly #byMetadata = new WeakMap<CallCredentials["metadata"], Caller>();
  /** Issues and verifies auth tokens. */
  readonly tokens: Tokens;

  /** @param statusOf maps an error to the gRPC status that the client receives. */
  constructor(
    options: CheckedServerOptions,
    statusOf: (error: unknown) => { code: number; details: string },
  ) {
    this.#options = options;
    this.#statusOf = statusOf;
    if (options.authToken === "simple") {
      const tokens = new SimpleTokens(options.authTokenTtlMs);
      options.store.onLogin = (login) => tokens.learn(login);
      this.tokens = tokens;
    } else this.tokens = new JwtTokens(options.authToken);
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

  /** Wraps a method so that each call is authorized before the handler runs. */
  guard(path: string, method: Method): Method {
    const access = accessLevelOf(path);
    if (access === undefined) {
      throw new Error(`${path} has no access policy: add it to method_policy.ts`);
    }
    if (access === "nothing") return method;
    const { store } = this.#options;
    const check = (call: Call): void => {
      if (!store.authState.isEnabled) return;
      const caller = this.of(call);
      if (access !== "keys") store.as(caller).requirePrivilege(access);
    };
    const isAuthorized = (call: Call): boolean => {
      try {
        check(call);
        return true;
      } catch {
        return false;
      }
    };
    // This member's auth state may be stale, so catch up with the leader before rejecting a call.
    const checkAfterCatchUp = async (call: Call): Promise<void> => {
      if (this.tokens.verify !== undefined) await this.#verify(call);
      const mustCatchUp = this.#mayBeStale(call);
      if (!mustCatchUp && isAuthorized(call)) return;
      await this.#catchUp(call).catch((error) => {
        if (mustCatchUp) throw error;
      });
      check(call);
    };
    if (method.kind === "unary") {
      const { handle } = method;
      return {
        ...method,
        handle: (request, call, respond) => {
          if (!this.#mayBeStale(call) && isAuthorized(call)) return handle(request, call, respond);
          checkAfterCatchUp(call)
            .then(() => handle(request, call, respond))
            .catch((error) => respond(this.#statusOf(error)));
        },
      };
    }
    const { handle } = method;
    return {
      ...method,
      handle: async (call: StreamCall<unknown, unknown>) => {
        if (this.#mayBeStale(call) || !isAuthorized(call)) await checkAfterCatchUp(call);
        await handle(call);
      },
    };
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
      caller = name === undefined ? ANONYMOUS : certificateCaller(name);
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

  /** Waits until this member has applied all acknowledged logins and auth changes. */
  async #catchUp(call: Pick<Call, "deadline">): Promise<void> {
    const { node, requestTimeoutMs } = this.#options;
    const deadlineMs = Math.max(0, Math.min(call.deadline - Date.now(), requestTimeoutMs));
    await node.read({ deadlineMs });
  }
}

/** Reads the auth token from `token` (gRPC clients) or `authorization` (HTTP clients). */
function tokenOf({ metadata }: CallCredentials): string | undefined {
  const token = metadata["token"] ?? metadata["authorization"];
  const [first] = Array.isArray(token) ? token : [token];
  return first === undefined || first === "" ? undefined : first.replace(/^Bearer /, "");
}
