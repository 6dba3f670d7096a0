/**
 * Measures server CPU time per no-op gRPC call, compared with plain grpc-js and raw `node:http2`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { Client, credentials } from "@grpc/grpc-js";
import { JsonProcess } from "../json_process.ts";
import { commandOf } from "../../../tests/harness/sweeps/sweep.ts";
import { PATH, same, type ServerKind } from "./call_server.ts";
import { compare, type Comparison, type Cost } from "./measure.ts";

const CALLS_IN_FLIGHT = 64;
const REQUEST = Buffer.alloc(40, 7);

/** Starts a server in a child process, so that its CPU time can be measured separately. */
async function startServer(kind: ServerKind): Promise<{ call: Cost; stop: () => Promise<void> }> {
  const server = new JsonProcess(commandOf(import.meta.resolve("./call_server.ts"), [kind]));
  const client = new Client(`127.0.0.1:${await server.read()}`, credentials.createInsecure());
  const request = () =>
    new Promise((resolve, reject) =>
      client.makeUnaryRequest(
        PATH,
        same,
        same,
        REQUEST,
        (error) => error ? reject(error) : resolve(null),
      )
    );
  const call = async (times: number): Promise<number> => {
    const before = await server.call<number>(null);
    let left = times;
    await Promise.all(Array.from({ length: CALLS_IN_FLIGHT }, async () => {
      while (left-- > 0) await request();
    }));
    return await server.call<number>(null) - before;
  };
  const stop = (): Promise<void> => {
    client.close();
    return server.kill();
  };
  return { call, stop };
}

/** Runs the gRPC call benchmark. */
export async function benchCall(): Promise<Comparison[]> {
  const measured: Comparison[] = [];
  const own = await startServer("src/server/client_port");
  for (const baseline of ["node:http2", "grpc-js"] as const) {
    const other = await startServer(baseline);
    measured.push(await compare("call: unary no-op", own.call, baseline, other.call));
    await other.stop();
  }
  await own.stop();
  return measured;
}
