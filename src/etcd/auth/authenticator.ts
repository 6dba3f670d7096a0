/**
 * The door: who calls is found out here, once, whatever the method. What that caller may do is decided by
 * the store; for methods that do not touch it, here.
 *
 * @module
 */

import { type Call, CallRejection, type Method, type StreamCall } from "../../grpc/mod.ts";
import { type Caller, NOBODY } from "../../kv/mod.ts";
import { certificateCommonName } from "../../tls/mod.ts";
import { AUTH_STATUS } from "../api/auth_statuses.ts";
import { JwtTokens } from "./jwt.ts";
import type { CheckedServerOptions } from "../member/options.ts";
import { needOf } from "./method_policy.ts";
import { certifiedCaller, SimpleTokens, type Tokens } from "./tokens.ts";

/** What is asked of a call to find out whose it is. */
type Identified = Pick<Call, "metadata" | "certificate">;

/** Knows the callers of one server. */
export class Callers {
  readonly #options: CheckedServerOptions;
  readonly #statusOf: (error: unknown) => { code: number; details: string };
  /** The users whom certificates name, by certificate. */
  readonly #certified = new WeakMap<Uint8Array, Caller>();
  /** Whose calls are, by their headers: a token is looked up once, and counts until the call ends. */
  readonly #known = new WeakMap<Identified["metadata"], Caller>();
  /** What those who have logged in show. */
  readonly tokens: Tokens;

  /** @param statusOf what a call is answered with that failed so. */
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

  /** Whose a call is. While users do not count it is nobody's. @throws CallRejection when its token is void */
  of(call: Identified): Caller {
    return this.#options.store.authState.isEnabled ? this.#identify(call) : NOBODY;
  }

  /**
   * Whose a stream is, for as long as it goes on: also when users count only later.
   *
   * @throws CallRejection when users count, and its token is void
   */
  ofStream(call: Identified): Caller {
    try {
      return this.#identify(call);
    } catch (error) {
      if (this.#options.store.authState.isEnabled) throw error;
      return NOBODY;
    }
  }

  /** Has callers looked at before a method serves them. */
  guard(path: string, method: Method): Method {
    const need = needOf(path);
    if (need === undefined) throw new Error(`${path} does not say who may call it`);
    if (need === "nothing") return method;
    const { store } = this.#options;
    const check = (call: Call): void => {
      if (!store.authState.isEnabled) return;
      const caller = this.of(call);
      if (need !== "keys") store.as(caller).requireStanding(need);
    };
    const passes = (call: Call): boolean => {
      try {
        check(call);
        return true;
      } catch {
        return false;
      }
    };
    // Whoever is refused may be allowed by what this member has not heard of yet.
    const passesLater = async (call: Call): Promise<void> => {
      if (this.tokens.verify !== undefined) await this.#verify(call);
      const mustLearn = this.#mayLearn(call);
      if (!mustLearn && passes(call)) return;
      await this.#learn(call).catch((error) => {
        if (mustLearn) throw error;
      });
      check(call);
    };
    if (method.kind === "unary") {
      const { handle } = method;
      return {
        ...method,
        handle: (request, call, respond) => {
          if (!this.#mayLearn(call) && passes(call)) return handle(request, call, respond);
          passesLater(call)
            .then(() => handle(request, call, respond))
            .catch((error) => respond(this.#statusOf(error)));
        },
      };
    }
    const { handle } = method;
    return {
      ...method,
      handle: async (call: StreamCall<unknown, unknown>) => {
        if (this.#mayLearn(call) || !passes(call)) await passesLater(call);
        await handle(call);
      },
    };
  }

  #identify(call: Identified): Caller {
    const token = tokenOf(call);
    if (token !== undefined) {
      const caller = this.#find(call.metadata, token);
      if (caller === undefined) throw new CallRejection(AUTH_STATUS["invalid-token"]);
      return caller;
    }
    const { certificate } = call;
    if (certificate === undefined) return NOBODY;
    let caller = this.#certified.get(certificate);
    if (caller === undefined) {
      const name = certificateCommonName(certificate);
      caller = name === undefined ? NOBODY : certifiedCaller(name);
      this.#certified.set(certificate, caller);
    }
    return caller;
  }

  /** Whether another member may know more of a token, or of its user, than this one. */
  #mayLearn(call: Identified): boolean {
    const token = tokenOf(call);
    if (token === undefined) return false;
    const { isEnabled, revision } = this.#options.store.authState;
    // Whoever has a token has logged in where users count: a member that is behind learns of that.
    if (!isEnabled) return true;
    const caller = this.#find(call.metadata, token);
    return caller === undefined ? this.tokens.mayLearn : caller.revision > revision;
  }

  /** Verifies the call's token if it is not cached, so that later lookups are synchronous. */
  async #verify(call: Identified): Promise<void> {
    const token = tokenOf(call);
    if (token === undefined || this.#find(call.metadata, token) !== undefined) return;
    const caller = await this.tokens.verify?.(token);
    if (caller !== undefined) this.#known.set(call.metadata, caller);
  }

  #find(metadata: Identified["metadata"], token: string): Caller | undefined {
    const caller = this.#known.get(metadata) ?? this.tokens.find(token);
    if (caller !== undefined) this.#known.set(metadata, caller);
    return caller;
  }

  /** Waits until this member knows of every login, and every change of users, that was answered before. */
  async #learn(call: Pick<Call, "deadline">): Promise<void> {
    const { node, requestTimeoutMs } = this.#options;
    const deadlineMs = Math.max(0, Math.min(call.deadline - Date.now(), requestTimeoutMs));
    await node.read({ deadlineMs });
  }
}

/** The token of a call: in `token` as gRPC's clients have it, or in `authorization` as those of HTTP. */
function tokenOf({ metadata }: Identified): string | undefined {
  const token = metadata["token"] ?? metadata["authorization"];
  const [first] = Array.isArray(token) ? token : [token];
  return first === undefined || first === "" ? undefined : first.replace(/^Bearer /, "");
}
