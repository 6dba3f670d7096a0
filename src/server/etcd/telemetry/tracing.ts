/**
 * OpenTelemetry tracing. Each unary client call gets a span, with child spans for its proposals and
 * reads. When a follower forwards a request, the leader adds a span too.
 *
 * The node is unaware of tracing. A command keeps the same byte array from the caller to the
 * transport, and from the transport to the state machine, so spans are keyed by that array. Trace
 * contexts travel in message fields that Raft does not use; see `docs/contributing/peer-protocol.md`.
 *
 * @module
 */

import type { Context, Span, SpanKind, SpanStatusCode, Tracer } from "@opentelemetry/api";
import {
  type Call,
  GrpcStatus,
  type Method,
  type Respond,
  type StatusError,
} from "../../client_port/mod.ts";
import type { NodeOptions, Observer } from "../../../api/node.ts";
import { createEntry, createMessage, type Message } from "../../../api/raft.ts";
import { type TraceContext, TraceContexts } from "../../proto/generated/etcd.ts";

/** The `@opentelemetry/api` module, an optional dependency that the caller loads. */
type OpenTelemetry = typeof import("@opentelemetry/api");

interface TracedNode {
  propose(command: Uint8Array, ...options: never[]): Promise<{ readonly index?: number }>;
  read(...options: never[]): Promise<unknown>;
}

const SERVER: SpanKind.SERVER = 1;
const ERROR: SpanStatusCode.ERROR = 2;

/** gRPC statuses that OpenTelemetry classifies as server errors. */
const FAULTS: ReadonlySet<number> = new Set([
  GrpcStatus.UNKNOWN,
  GrpcStatus.DEADLINE_EXCEEDED,
  GrpcStatus.UNIMPLEMENTED,
  GrpcStatus.INTERNAL,
  GrpcStatus.UNAVAILABLE,
  GrpcStatus.DATA_LOSS,
]);

/** Span options for requests forwarded by a peer. See `proto/raft_service.proto`. */
const FROM_MEMBER = servedSpan("flaredb.raft.v1.RaftService/Deliver");

/**
 * Traces the calls of one member. Pass the instance to `EtcdServer`, and pass its `observer` and
 * `transport()` to the member's `Node`.
 */
export class Tracing {
  /** Node observer that reports commits. Without it, commit and apply share one span. */
  readonly observer: Pick<Observer, "committed">;
  readonly #api: OpenTelemetry;
  readonly #tracer: Tracer;
  /** First index and commit time of the most recently committed batch. */
  #batch = { first: Infinity, committedAt: 0 };
  /** Trace context of each proposed command, keyed by its byte array. */
  readonly #commands = new WeakMap<Uint8Array, Context>();
  /** Trace contexts of reads that wait for the next ReadIndex message to the leader. */
  readonly #reads = new Set<Context>();
  /** Open spans of forwarded requests, keyed by the byte array of the command or read. */
  readonly #forwarded = new WeakMap<Uint8Array, Span[]>();

  /**
   * Sends traces to the globally registered OpenTelemetry SDK.
   *
   * @param api the `@opentelemetry/api` module.
   */
  constructor(api: OpenTelemetry) {
    this.#api = api;
    this.#tracer = api.trace.getTracer("@flaredb/raft");
    this.observer = {
      committed: (_peer, commands) => {
        this.#batch = { first: commands[0].index, committedAt: performance.now() };
        for (const { bytes } of commands) this.#endForwarded(bytes);
      },
    };
  }

  /**
   * Wraps a node's transport so that peer messages carry trace contexts. Without the wrapper, a
   * trace ends at the member that the client called.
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
            // A tracing failure must not prevent the message from being sent.
            return { regionId, message };
          }
        }),
      );
    return withMethods<NodeOptions["transport"]>(transport, { start, send }) as Wrapped;
  }

  /** @internal Wraps a method with tracing. Streams get no span, because they may last for days. */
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

  /** @internal Wraps a node so that its proposals and reads are traced. */
  node<Node extends TracedNode>(node: Node): Node {
    const propose: TracedNode["propose"] = (command, ...options) =>
      this.#traced("raft commit", (spanContext) => {
        if (spanContext !== undefined) this.#commands.set(command, spanContext);
        return node.propose(command, ...options);
      }, ({ index = 0 }, parent) => {
        const { first, committedAt: startTime } = this.#batch;
        if (index < first) return undefined;
        this.#tracer.startSpan("raft apply", { startTime }, parent).end();
        return startTime;
      });
    const read: TracedNode["read"] = (...options) =>
      this.#traced("raft read", (spanContext) => {
        if (spanContext === undefined) return node.read(...options);
        this.#reads.add(spanContext);
        return node.read(...options).finally(() => this.#reads.delete(spanContext));
      });
    return withMethods<TracedNode>(node, { propose, read }) as Node;
  }

  /**
   * Runs a node operation, in a child span if a trace is active.
   *
   * @param call receives the context of the child span.
   * @param endOf returns the span's end time; by default, the time of completion.
   */
  async #traced<Outcome>(
    name: string,
    call: (spanContext: Context | undefined) => Promise<Outcome>,
    endOf?: (outcome: Outcome, parent: Context) => number | undefined,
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

  /** Attaches trace contexts to an outgoing proposal or ReadIndex message. */
  #sent(message: Message): Message {
    const { type, entries } = message;
    if (type === "propose") {
      const traced = entries.flatMap(({ command }, entry) => {
        const context = this.#commands.get(command);
        return context === undefined ? [] : [this.#headers(context, entry)];
      });
      if (traced.length > 0) return createMessage({ ...message, context: encode(traced) });
    } else if (type === "read-index-response") {
      this.#endForwarded(entries[0].command);
    } else if (type === "read-index" && this.#reads.size > 0 && entries[0].context === undefined) {
      const context = encode([...this.#reads].map((read) => this.#headers(read, 0)));
      this.#reads.clear();
      return createMessage({ ...message, entries: [createEntry({ ...entries[0], context })] });
    }
    return message;
  }

  /** Starts spans for the requests in a forwarded proposal or ReadIndex message. */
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
        const spans = this.#forwarded.get(command) ?? [];
        spans.push(this.#tracer.startSpan(`raft ${type}`, FROM_MEMBER, parent));
        this.#forwarded.set(command, spans);
      }
    } catch {
      // Ignore a malformed trace context; the Raft message is still delivered.
    }
  }

  #headers(context: Context, entry: number): TraceContext {
    const carrier: Record<string, string> = {};
    this.#api.propagation.inject(context, carrier);
    return { entry, headers: Object.entries(carrier).map(([name, value]) => ({ name, value })) };
  }

  /** Ends the spans of a forwarded request. */
  #endForwarded(bytes: Uint8Array): void {
    this.#forwarded.get(bytes)?.forEach((span) => span.end());
    this.#forwarded.delete(bytes);
  }
}

/** Returns the server span options for a method named `package.Service/Method`. */
function servedSpan(name: string) {
  const [service, method] = name.split("/") as [string, string];
  const attributes = { "rpc.system": "grpc", "rpc.service": service, "rpc.method": method };
  return { kind: SERVER, attributes };
}

function encode(contexts: readonly TraceContext[]): Uint8Array {
  return TraceContexts.encode({ contexts });
}

/** Returns a proxy of `target` with some methods overridden. */
function withMethods<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get(_target, name) {
      if (Object.hasOwn(methods, name)) return Reflect.get(methods, name);
      const value = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
