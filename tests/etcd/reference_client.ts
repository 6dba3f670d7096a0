/**
 * A client of the etcd API that shares no code with ours: grpc-js, and messages by reflection from the
 * .proto files. Tests speak with it to this server, and people to a real etcd beside it.
 */

import * as grpc from "@grpc/grpc-js";
import { fileURLToPath } from "node:url";
import protobuf from "protobufjs";

const root = new protobuf.Root();
for (const name of ["rpc", "lock", "election"]) {
  root.loadSync(fileURLToPath(new URL(`../../proto/etcd/${name}.proto`, import.meta.url)));
}
root.resolveAll();

/** A message as plain values: 64-bit integers are text, bytes are text too, what is unset is absent. */
// deno-lint-ignore no-explicit-any
export type Plain = any;

const PLAIN = { longs: String, enums: String, bytes: String } as const;

/** What a call failed with. */
export interface Rejection {
  /** The number of the gRPC status. */
  readonly code: number;
  readonly text: string;
}

/** A stream in both directions. */
export interface Stream {
  send(request: Plain): void;
  /** Half-closes the stream. */
  end(): void;
  /** Gives the call up. */
  cancel(): void;
  /** The next response; rejects with the status that ends the stream, or when `ms` have passed. */
  next(ms?: number): Promise<Plain>;
  /** What arrives until nothing has for `quietMs`. */
  rest(quietMs?: number): Promise<Plain[]>;
}

/** A connection. */
export class ReferenceClient {
  readonly #client: grpc.Client;
  /** Sent with every call and stream, the token of a user for one. */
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

  /** Calls a method, `KV/Put` for one; rejects with a {@linkcode Rejection}. */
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

  /** What a call is refused with. */
  refusal(method: string, request: Plain = {}): Promise<Rejection> {
    return this.call(method, request).then(
      (response) => Promise.reject(new Error(`it is answered: ${JSON.stringify(response)}`)),
      (refusal) => refusal,
    );
  }

  /** Collects what a method streams. */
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

  /**
   * Opens a stream in both directions.
   *
   * @param timeoutMs after how many milliseconds the call ends; default: never.
   */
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
      if (left <= 0) throw new Error("nothing arrives");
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

/** Keys, values and names are bytes that tests write as text, where protobufjs has base64. */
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
      const map = (one: Plain): Plain => {
        if (typeof one === "bigint") return String(one);
        if (kind === "bytes" && typeof one === "string") return ofBytes(one);
        return resolvedType instanceof protobuf.Type ? mapFields(resolvedType, one, ofBytes) : one;
      };
      return [name, Array.isArray(field) ? field.map(map) : map(field)];
    }),
  );
}
