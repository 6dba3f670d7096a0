/**
 * Server for the gRPC call benchmark. Prints its port, then its CPU time in microseconds for each
 * input line.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import process from "node:process";
import * as grpc from "@grpc/grpc-js";
import { GrpcServer, type UnaryMethod } from "../../../src/server/client_port/mod.ts";

/** gRPC path of the no-op method. */
export const PATH = "/bench.Bench/Call";

const RESPONSE = Buffer.alloc(30, 7);

/** Adds the gRPC length prefix to a message. */
function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Codec that leaves a message as it is. */
export const same = <Bytes>(bytes: Bytes): Bytes => bytes;

function serveOurs(): Promise<number> {
  const method: UnaryMethod<Uint8Array, Uint8Array> = {
    kind: "unary",
    decode: same,
    encode: same,
    handle: (_request, _call, respond) => respond(null, RESPONSE),
  };
  const server = new GrpcServer({
    tls: "insecure",
    methods: new Map([[PATH, method]]),
    http: () => ({ status: 404, body: "" }),
    isKnownAs: () => false,
    statusOf: (error) => ({ code: grpc.status.INTERNAL, details: String(error) }),
    limits: {},
    logger: console,
  });
  return server.listen("127.0.0.1:0");
}

function serveGrpcJs(): Promise<number> {
  const server = new grpc.Server({ "grpc.enable_channelz": 0 });
  const definition = {
    path: PATH,
    requestStream: false,
    responseStream: false,
    requestSerialize: same<Buffer>,
    requestDeserialize: same<Buffer>,
    responseSerialize: same<Buffer>,
    responseDeserialize: same<Buffer>,
  };
  const handle: grpc.handleUnaryCall<Buffer, Buffer> = (_call, respond) => respond(null, RESPONSE);
  server.addService({ Call: definition }, { Call: handle });
  return new Promise((resolve, reject) => {
    const credentials = grpc.ServerCredentials.createInsecure();
    server.bindAsync("127.0.0.1:0", credentials, (error, port) => {
      if (error === null) resolve(port);
      else reject(error);
    });
  });
}

function serveBare(): Promise<number> {
  const frame = framed(RESPONSE);
  const server = createServer();
  server.on("stream", (stream) => {
    stream.resume();
    stream.on("end", () => {
      stream.respond({ ":status": 200, "content-type": "application/grpc" }, {
        waitForTrailers: true,
      });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(frame);
    });
  });
  return new Promise((resolve) => {
    server.listen(0, "127.0.0.1", () => resolve((server.address() as AddressInfo).port));
  });
}

const SERVERS = {
  "src/server/client_port": serveOurs,
  "grpc-js": serveGrpcJs,
  "node:http2": serveBare,
};

/** Server implementation to benchmark. */
export type ServerKind = keyof typeof SERVERS;

if (import.meta.main) {
  console.log(`${await SERVERS[process.argv[2] as ServerKind]()}`);
  process.stdin.on("data", () => {
    const { user, system } = process.cpuUsage();
    console.log(`${user + system}`);
  });
}
