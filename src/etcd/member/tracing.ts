/**
 * Traces with OpenTelemetry: a span for each call of a client that takes one message, and within it spans
 * for its commands and reads. A follower forwards these to the leader, which adds a span of its own.
 *
 * The node knows nothing of traces. A command is one byte array from the caller to the transport, and from
 * the transport to the state machine, so its spans are kept by that array. The context of a span travels
 * in fields of the messages that Raft does not use; see `docs/reference/peer-protocol.md`.
 *
 * @module
 */

import {
  type Call,
  GrpcStatus,
  type Method,
  type Respond,
  type StatusError,
} from "../../grpc/mod.ts";
import type { NodeOptions, Observer } from "../../node/mod.ts";
import { type TraceContext, TraceContexts } from "../../proto/generated/raft.ts";
import { createEntry, createMessage, type Message } from "../../raft/mod.ts";

/** What is used of a span of OpenTelemetry. */
export interface Span {
  /** Adds what is known of it. */
  setAttribute(name: string, value: string | number): unknown;
  /** Says how it went. */
  setStatus(status: { code: number; message?: string }): unknown;
  /** Ends it, now or at a time of `performance.now()`. */
  end(time?: number): void;
}

/** What is used of `@opentelemetry/api`; the module itself is one. */
export interface OpenTelemetry {
  /** Makes spans. */
  readonly trace: {
    getTracer(name: string): {
      startSpan(
        name: string,
        options: { kind?: number; startTime?: number; attributes?: Record<string, string> },
        context: unknown,
      ): Span;
    };
    setSpan(context: unknown, span: Span): unknown;
    getSpanContext(context: unknown): unknown;
  };
  /** Knows which span is under way. */
  readonly context: {
    active(): unknown;
    with<T>(context: unknown, action: () => T): T;
  };
  /** Reads the span of a caller from headers, and writes it there. */
  readonly propagation: {
    extract(context: unknown, headers: unknown): unknown;
    inject(context: unknown, headers: unknown): void;
  };
  /** The context without a span. */
  readonly ROOT_CONTEXT: unknown;
}

interface TracedNode {
  propose(command: Uint8Array, ...options: never[]): Promise<{ readonly index?: number }>;
  read(...options: never[]): Promise<unknown>;
}

/** `SpanKind.SERVER` */
const SERVER = 1;
/** `SpanStatusCode.ERROR` */
const ERROR = 2;

/** The statuses that are faults of the server, as OpenTelemetry has them. */
const FAULTS: ReadonlySet<number> = new Set([
  GrpcStatus.UNKNOWN,
  GrpcStatus.DEADLINE_EXCEEDED,
  GrpcStatus.UNIMPLEMENTED,
  GrpcStatus.INTERNAL,
  GrpcStatus.UNAVAILABLE,
  GrpcStatus.DATA_LOSS,
]);

/** How members ask each other; see `proto/raft_service.proto`. */
const FROM_MEMBER = servedSpan("flaredb.raft.v1.RaftService/Deliver");

/**
 * Traces the calls of one member: for `EtcdServer`, and its `observer` and `transport` for the member's
 * `Node`.
 */
export class Tracing {
  /** Tells it when commands are committed. Without it the span of a command is not divided. */
  readonly observer: Pick<Observer, "committed">;
  readonly #api: OpenTelemetry;
  readonly #tracer: ReturnType<OpenTelemetry["trace"]["getTracer"]>;
  /** The batch that was applied last. */
  #batch = { first: Infinity, committedAt: 0 };
  /** The contexts of commands, by their bytes. */
  readonly #commands = new WeakMap<Uint8Array, unknown>();
  /** The contexts of reads that wait for the next message to the leader. */
  readonly #reads = new Set<unknown>();
  /** The spans of what other members asked for, by the bytes of the command or the read. */
  readonly #asked = new WeakMap<Uint8Array, Span[]>();

  /**
   * Traces to the SDK that is registered.
   *
   * @param api the module `@opentelemetry/api`.
   */
  constructor(api: OpenTelemetry) {
    this.#api = api;
    this.#tracer = api.trace.getTracer("@flaredb/raft");
    this.observer = {
      committed: (_peer, commands) => {
        this.#batch = { first: commands[0].index, committedAt: performance.now() };
        for (const { bytes } of commands) this.#answered(bytes);
      },
    };
  }

  /**
   * The transport for the member's `Node`: its messages take the context of each call along. Without it a
   * trace ends at the member that the client has asked.
   */
  transport<Wrapped extends NodeOptions["transport"]>(transport: Wrapped): Wrapped {
    const start: Wrapped["start"] = (handler) => {
      const receive: typeof handler.receive = (nodeId, batch) => {
        for (const { message } of batch) this.#received(message);
        handler.receive(nodeId, batch);
      };
      return transport.start(withMethods(handler, { receive }));
    };
    const send: Wrapped["send"] = (nodeId, batch) =>
      transport.send(
        nodeId,
        batch.map(({ regionId, message }) => {
          try {
            return { regionId, message: this.#sent(message) };
          } catch {
            // An SDK that fails must not keep a message from leaving.
            return { regionId, message };
          }
        }),
      );
    return withMethods<NodeOptions["transport"]>(transport, { start, send }) as Wrapped;
  }

  /** @internal The method with its calls traced. A stream has no span, as it may last for days. */
  method(path: string, method: Method): Method {
    const { trace, context, propagation } = this.#api;
    const contextOf = (call: Call) => propagation.extract(context.active(), call.metadata);
    if (method.kind === "stream") {
      const handle: typeof method.handle = (call) =>
        context.with(contextOf(call), () => method.handle(call));
      return { ...method, handle };
    }
    const name = path.slice(1);
    const options = servedSpan(name);
    return {
      ...method,
      handle: (request: unknown, call: Call, respond: Respond<unknown>) => {
        const parent = contextOf(call);
        const span = this.#tracer.startSpan(name, options, parent);
        const end = (error: StatusError | null): void => {
          const code = error?.code ?? GrpcStatus.OK;
          span.setAttribute("rpc.grpc.status_code", code);
          if (FAULTS.has(code)) span.setStatus({ code: ERROR, message: error!.details });
          span.end();
        };
        context.with(
          trace.setSpan(parent, span),
          () =>
            method.handle(request, call, (error, response) => {
              end(error);
              respond(error, response);
            }),
        );
      },
    };
  }

  /** @internal The node with its proposals and reads traced. */
  node<Node extends TracedNode>(node: Node): Node {
    const propose: TracedNode["propose"] = (command, ...options) =>
      this.#traced("raft commit", (own) => {
        if (own !== undefined) this.#commands.set(command, own);
        return node.propose(command, ...options);
      }, ({ index = 0 }, parent) => {
        const { first, committedAt: startTime } = this.#batch;
        if (index < first) return undefined;
        this.#tracer.startSpan("raft apply", { startTime }, parent).end();
        return startTime;
      });
    const read: TracedNode["read"] = (...options) =>
      this.#traced("raft read", (own) => {
        if (own !== undefined) this.#reads.add(own);
        return node.read(...options).finally(() => this.#reads.delete(own));
      });
    return withMethods<TracedNode>(node, { propose, read }) as Node;
  }

  /**
   * Asks the node for something, within a span where that belongs to a trace.
   *
   * @param call takes the context of that span.
   * @param endOf when the span has ended. Default: now.
   */
  async #traced<Outcome>(
    name: string,
    call: (own: unknown) => Promise<Outcome>,
    endOf?: (outcome: Outcome, parent: unknown) => number | undefined,
  ): Promise<Outcome> {
    const { context, trace } = this.#api;
    const parent = context.active();
    if (trace.getSpanContext(parent) === undefined) return await call(undefined);
    const span = this.#tracer.startSpan(name, {}, parent);
    let endedAt: number | undefined;
    try {
      const outcome = await call(trace.setSpan(parent, span));
      endedAt = endOf?.(outcome, parent);
      return outcome;
    } catch (error) {
      span.setStatus({ code: ERROR, message: (error as Error).message });
      throw error;
    } finally {
      span.end(endedAt);
    }
  }

  /** The message with the contexts of what it asks the leader for. */
  #sent(message: Message): Message {
    const { type, entries } = message;
    if (type === "propose") {
      const traced = entries.flatMap(({ command }, entry) => {
        const context = this.#commands.get(command);
        return context === undefined ? [] : [this.#headers(context, entry)];
      });
      if (traced.length > 0) return createMessage({ ...message, context: encode(traced) });
    } else if (type === "read-index-response") {
      this.#answered(entries[0].command);
    } else if (type === "read-index" && this.#reads.size > 0 && entries[0].context === undefined) {
      const context = encode([...this.#reads].map((read) => this.#headers(read, 0)));
      this.#reads.clear();
      return createMessage({ ...message, entries: [createEntry({ ...entries[0], context })] });
    }
    return message;
  }

  /** Begins the spans of what another member asks for. */
  #received({ type, entries, context }: Message): void {
    if (type !== "propose" && type !== "read-index") return;
    const contexts = type === "propose" ? context : entries[0]?.context;
    if (contexts === undefined) return;
    const { propagation, trace, ROOT_CONTEXT } = this.#api;
    try {
      for (const { entry, headers } of TraceContexts.decode(contexts).contexts) {
        const { command } = entries[entry];
        const carrier = Object.fromEntries(headers.map(({ name, value }) => [name, value]));
        const parent = propagation.extract(ROOT_CONTEXT, carrier);
        if (trace.getSpanContext(parent) === undefined) continue;
        const spans = this.#asked.get(command) ?? [];
        spans.push(this.#tracer.startSpan(`raft ${type}`, FROM_MEMBER, parent));
        this.#asked.set(command, spans);
      }
    } catch {
      // What is damaged is not traced. The message counts all the same.
    }
  }

  #headers(context: unknown, entry: number): TraceContext {
    const carrier: Record<string, string> = {};
    this.#api.propagation.inject(context, carrier);
    return { entry, headers: Object.entries(carrier).map(([name, value]) => ({ name, value })) };
  }

  /** Ends the spans of what another member asked for. */
  #answered(bytes: Uint8Array): void {
    this.#asked.get(bytes)?.forEach((span) => span.end());
    this.#asked.delete(bytes);
  }
}

/** The options of the span of a call that is served: `package.Service/Method`. */
function servedSpan(name: string) {
  const [service, method] = name.split("/") as [string, string];
  const attributes = { "rpc.system": "grpc", "rpc.service": service, "rpc.method": method };
  return { kind: SERVER, attributes };
}

function encode(contexts: readonly TraceContext[]): Uint8Array {
  return TraceContexts.encode({ contexts });
}

/** The object with some methods replaced. */
function withMethods<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get(_target, name) {
      if (Object.hasOwn(methods, name)) return Reflect.get(methods, name);
      const value = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
