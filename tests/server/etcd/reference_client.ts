/**
 * An etcd client that shares no code with `EtcdClient`: plain grpc-js with reflection over the
 * .proto files. It works against both FlareDB and etcd.
 */

import * as grpc from "@grpc/grpc-js";
import { fileURLToPath } from "node:url";
import protobuf from "protobufjs";

const root = new protobuf.Root();
for (const name of ["rpc", "lock", "election"]) {
  root.loadSync(fileURLToPath(new URL(`../../../proto/etcd/${name}.proto`, import.meta.url)));
}
root.resolveAll();

/** A message as plain values: 64-bit integers and bytes are strings; unset fields are absent. */
// deno-lint-ignore no-explicit-any
export type Plain = any;

const PLAIN = { longs: String, enums: String, bytes: String } as const;

/** The status of a failed call. */
export interface Rejection {
  /** Numeric gRPC status code. */
  readonly code: number;
  readonly text: string;
}

/** A bidirectional stream. */
export interface Stream {
  send(request: Plain): void;
  /** Half-closes the stream. */
  end(): void;
  cancel(): void;
  /** Returns the next response. Rejects with the stream's final status, or after `ms`. */
  next(ms?: number): Promise<Plain>;
  /** Collects responses until the stream has been idle for `quietMs`. */
  rest(quietMs?: number): Promise<Plain[]>;
}

/** A reflection-based etcd client for one endpoint. */
export class ReferenceClient {
  readonly #client: grpc.Client;
  /** Metadata for every call, such as the auth token. */
  readonly #metadata = new grpc.Metadata();

  constructor(address: string, token?: string) {
    if (token !== undefined) this.#metadata.set("token", token);
    this.#client = new grpc.Client(address, grpc.credentials.createInsecure(), {
      "grpc.max_receive_message_length": -1,
    });
  }

  close(): void {
    this.#client.close();
  }

  /** Calls a method such as `KV/Put`. Rejects with a {@linkcode Rejection} on failure. */
  call(method: string, request: Plain = {}): Promise<Plain> {
    const { path, encode, decode } = describe(method);
    return new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + 30_000 };
      const done = (error: grpc.ServiceError | null, response: Plain): void => {
        if (error) reject(rejectionOf(error));
        else resolve(response);
      };
      this.#client.makeUnaryRequest(
        path,
        encode,
        decode,
        request,
        this.#metadata,
        options,
        done,
      );
    });
  }

  /** Makes a call that must fail and returns its status. */
  rejection(method: string, request: Plain = {}): Promise<Rejection> {
    return this.call(method, request).then(
      (response) =>
        Promise.reject(new Error(`the call unexpectedly succeeded: ${JSON.stringify(response)}`)),
      (rejection) => rejection,
    );
  }

  /** Collects all responses of a server-streaming method. */
  async collect(method: string, request: Plain = {}): Promise<Plain[]> {
    const { path, encode, decode } = describe(method);
    const call = this.#client.makeServerStreamRequest(
      path,
      encode,
      decode,
      request,
      this.#metadata,
      {
        deadline: Date.now() + 30_000,
      },
    );
    const responses: Plain[] = [];
    try {
      for await (const response of call) responses.push(response);
    } catch (error) {
      throw rejectionOf(error as grpc.ServiceError);
    }
    return responses;
  }

  /** Opens a bidirectional stream, by default without a timeout. */
  stream(method: string, metadata: Record<string, string> = {}, timeoutMs = Infinity): Stream {
    const { path, encode, decode } = describe(method);
    const headers = this.#metadata.clone();
    for (const [name, value] of Object.entries(metadata)) headers.set(name, value);
    return new BidiStream(this.#client.makeBidiStreamRequest(path, encode, decode, headers, {
      deadline: Date.now() + timeoutMs,
    }));
  }
}

class BidiStream implements Stream {
  readonly #call: grpc.ClientDuplexStream<Plain, Plain>;
  readonly #arrived: Plain[] = [];
  #end: Rejection | undefined;
  #wake = (): void => {};

  constructor(call: grpc.ClientDuplexStream<Plain, Plain>) {
    this.#call = call;
    call.on("data", (response) => {
      this.#arrived.push(response);
      this.#wake();
    });
    call.on("error", () => {});
    call.on("status", ({ code, details }) => {
      this.#end = { code, text: details };
      this.#wake();
    });
  }

  send(request: Plain): void {
    this.#call.write(request);
  }

  end(): void {
    this.#call.end();
  }

  cancel(): void {
    this.#call.cancel();
  }

  async next(ms = 10_000): Promise<Plain> {
    const deadline = Date.now() + ms;
    while (this.#arrived.length === 0) {
      if (this.#end !== undefined) throw this.#end;
      const left = deadline - Date.now();
      if (left <= 0) throw new Error("timed out waiting for a stream response");
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, left);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    return this.#arrived.shift();
  }

  async rest(quietMs = 200): Promise<Plain[]> {
    const responses: Plain[] = [];
    try {
      for (;;) responses.push(await this.next(quietMs));
    } catch {
      return responses;
    }
  }
}

function rejectionOf({ code, details }: grpc.ServiceError): Rejection {
  return { code, text: details };
}

function describe(method: string) {
  const [service, name] = method.split("/") as [string, string];
  const found = root.lookupService(service);
  const { resolvedRequestType: request, resolvedResponseType: response } = found.methods[name];
  if (request === null || response === null) throw new Error(`${method} is not resolved`);
  return {
    path: `/${found.fullName.slice(1)}/${name}`,
    encode: (value: Plain) =>
      Buffer.from(request.encode(request.fromObject(withBytes(request, value))).finish()),
    decode: (bytes: Buffer) => withText(response, response.toObject(response.decode(bytes), PLAIN)),
  };
}

/** Converts the strings in `bytes` fields to buffers; protobufjs would parse them as base64. */
function withBytes(type: protobuf.Type, value: Plain): Plain {
  return mapFields(type, value, (text) => Buffer.from(text));
}

function withText(type: protobuf.Type, value: Plain): Plain {
  return mapFields(type, value, (text) => Buffer.from(text, "base64").toString());
}

function mapFields(type: protobuf.Type, value: Plain, ofBytes: (text: string) => Plain): Plain {
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => {
      const { type: kind, resolvedType } = type.fields[name] ?? {};
      const map = (element: Plain): Plain => {
        if (typeof element === "bigint") return String(element);
        if (kind === "bytes" && typeof element === "string") return ofBytes(element);
        return resolvedType instanceof protobuf.Type
          ? mapFields(resolvedType, element, ofBytes)
          : element;
      };
      return [name, Array.isArray(field) ? field.map(map) : map(field)];
    }),
  );
}
