/**
 * Promise-based handlers for unary methods outside the hot path, where the cost of an extra promise
 * does not matter.
 *
 * @module
 */

import { type Call, CallRejection, type Method } from "../../client_port/mod.ts";
import { type Caller, type IncrementalRead, type StoreView, withCaller } from "../../kv/mod.ts";
import type { EtcdHandlers } from "../services/kv.ts";
import { type ResponseEncoder, unaryMethod } from "./grpc_methods.ts";
import type { ApiMethod } from "../protocol/methods.ts";
import type { ResponseHeader } from "../protocol/messages.ts";
import type { MemberHandlers } from "../member/handlers.ts";
import type { CheckedServerOptions, MemberOptions } from "../options.ts";
import { statusOfFailure } from "./status_errors.ts";

/** Registers promise-based unary methods. */
export class MemberMethods<Handlers extends MemberHandlers = MemberHandlers> {
  readonly #served: Map<string, Method>;
  /** The state that all services share. */
  readonly handlers: Handlers;
  readonly #options: MemberOptions;

  constructor(served: Map<string, Method>, handlers: Handlers, options: MemberOptions) {
    this.#served = served;
    this.handlers = handlers;
    this.#options = options;
  }

  /** Registers a unary method. `handle` may throw a {@linkcode CallRejection}. */
  add<Request, Response>(
    { path, request, response }: Pick<ApiMethod<Request, unknown>, "path" | "request"> & {
      readonly response: ResponseEncoder<Response>;
    },
    handle: (request: Request, call: Call) => Response | Promise<Response>,
  ): void {
    const method = unaryMethod<Request, Response>(request, response, (...args) => {
      const [message, call, respond] = args;
      new Promise<Response>((resolve) => resolve(handle(message, call))).then(
        (result) => respond(null, result),
        (error) => respond(this.handlers.statusOf(error)),
      );
    });
    this.#served.set(path, method);
  }

  /** Linearizable read barrier: waits until the local store has all acknowledged writes. */
  async barrier(call: Call): Promise<void> {
    await this.#options.node.read({ timeoutMs: this.handlers.remaining(call) });
  }
}

/** Adds the common operations of methods that use the key-value store. */
export class AsyncMethods extends MemberMethods<EtcdHandlers> {
  readonly #options: CheckedServerOptions;

  constructor(served: Map<string, Method>, handlers: EtcdHandlers, options: CheckedServerOptions) {
    super(served, handlers, options);
    this.#options = options;
  }

  /**
   * Authorizes and replicates a command, and returns the response header.
   *
   * @param caller the user to authorize the command as; by default, the call's user.
   * @throws CallRejection if the store rejects the command. Node errors propagate.
   */
  async propose(
    command: Uint8Array,
    call: Call,
    caller: Caller = this.handlers.authenticator.of(call),
  ): Promise<ResponseHeader> {
    await this.handlers.authorize(command, call, caller);
    const timeoutMs = this.handlers.remaining(call);
    const called = withCaller(command, caller);
    const { term, result } = await this.#options.node.propose(called, { timeoutMs });
    if (result.kind === "failure") throw new CallRejection(statusOfFailure(result));
    return this.handlers.header(term, result.kind === "none" ? undefined : result.revision);
  }

  /** Returns a view of the store that enforces the caller's permissions. */
  storeOf(call: Call): StoreView {
    return this.#options.store.as(this.handlers.authenticator.of(call));
  }

  /** Runs a chunked read on the read scheduler. Never settles if the call ends first. */
  read<Result>(reading: IncrementalRead<Result>, call: Call): Promise<Result> {
    const until = Date.now() + this.handlers.remaining(call);
    return new Promise((resolve, reject) => {
      this.handlers.reads.read(reading, call, until, false, (error, result) => {
        if (error === null) resolve(result!);
        else reject(error);
      });
    });
  }
}
