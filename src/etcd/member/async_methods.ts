/**
 * Methods that are called rarely, written as functions that return a response, or a promise of it, or throw:
 * a promise more costs them nothing.
 *
 * @module
 */

import { type Call, CallRejection, type Method } from "../../grpc/mod.ts";
import { type Caller, type Reading, type StoreView, withCaller } from "../../kv/mod.ts";
import type { EtcdHandlers } from "../services/kv.ts";
import { type ResponseEncoder, unaryMethod } from "./grpc_methods.ts";
import type { ApiMethod } from "../api/methods.ts";
import type { ResponseHeader } from "../api/messages.ts";
import type { CheckedServerOptions } from "./options.ts";
import { statusOfFailure } from "./status_errors.ts";

/** Registers rare methods, and does for them what they have in common. */
export class RareMethods {
  readonly #served: Map<string, Method>;
  /** What the methods share. */
  readonly handlers: EtcdHandlers;
  readonly #options: CheckedServerOptions;

  constructor(served: Map<string, Method>, handlers: EtcdHandlers, options: CheckedServerOptions) {
    this.#served = served;
    this.handlers = handlers;
    this.#options = options;
  }

  /** Registers a method. @param handle may throw a {@linkcode CallRejection}. */
  add<Request, Response>(
    { path, request, response }: Pick<ApiMethod<Request, unknown>, "path" | "request"> & {
      readonly response: ResponseEncoder<Response>;
    },
    handle: (request: Request, call: Call) => Response | Promise<Response>,
  ): void {
    const method = unaryMethod<Request, Response>(request, response, (...asked) => {
      const [message, call, respond] = asked;
      new Promise<Response>((resolve) => resolve(handle(message, call))).then(
        (result) => respond(null, result),
        (error) => respond(this.handlers.statusOf(error)),
      );
    });
    this.#served.set(path, method);
  }

  /**
   * Replicates a command, and returns the header of the response.
   *
   * @param caller on whose behalf. Default: that of whoever calls.
   * @throws CallRejection by rejection when the store refuses it; the errors of the node
   */
  async propose(
    command: Uint8Array,
    call: Call,
    caller: Caller = this.handlers.callers.of(call),
  ): Promise<ResponseHeader> {
    const deadlineMs = this.handlers.remaining(call);
    const called = withCaller(command, caller);
    const { term, result } = await this.#options.node.propose(called, { deadlineMs });
    if (result.kind === "failure") throw new CallRejection(statusOfFailure(result));
    return this.handlers.header(term, result.kind === "none" ? undefined : result.revision);
  }

  /** The store as the caller of a method may use it. */
  storeOf(call: Call): StoreView {
    return this.#options.store.as(this.handlers.callers.of(call));
  }

  /** Reads in pieces, in turn with others. Never settles when the call ends before. */
  read<Result>(reading: Reading<Result>, call: Call): Promise<Result> {
    const until = Date.now() + this.handlers.remaining(call);
    return new Promise((resolve, reject) => {
      this.handlers.reads.read(reading, call, until, false, (error, result) => {
        if (error === null) resolve(result!);
        else reject(error);
      });
    });
  }

  /** Waits until the local store holds everything acknowledged before. */
  async barrier(call: Call): Promise<void> {
    await this.#options.node.read({ deadlineMs: this.handlers.remaining(call) });
  }
}
