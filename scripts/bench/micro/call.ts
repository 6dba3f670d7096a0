/**
 * Measures server CPU time per no-op gRPC call, compared with plain grpc-js and raw `node:http2`.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { Http2Connection } from "../cluster/http2_connection.ts";
import { commandOf } from "../../../tests/harness/sweeps/sweep.ts";
import { PATH, type ServerKind } from "./call_server.ts";
import { compare, type Comparison, type Cost } from "./measure.ts";

const CALLS_IN_FLIGHT = 64;
const REQUEST = new Uint8Array(40).fill(7);

/** Starts a server in a child process, so that its CPU time can be measured separately. */
async function startServer(kind: ServerKind): Promise<{ call: Cost; stop: () => void }> {
  const [program, ...args] = commandOf(import.meta.resolve("./call_server.ts"), [kind]);
  const server = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface(server.stdout)[Symbol.asyncIterator]();
  const read = async (): Promise<number> => Number((await lines.next()).value);
  const connection = await Http2Connection.connect(`127.0.0.1:${await read()}`);
  const cpuTime = (): Promise<number> => {
    server.stdin.write("\n");
    return read();
  };
  const call = async (times: number): Promise<number> => {
    const before = await cpuTime();
    let left = times;
    await Promise.all(Array.from({ length: CALLS_IN_FLIGHT }, async () => {
      while (left-- > 0) await connection.request(PATH, REQUEST);
    }));
    return await cpuTime() - before;
  };
  const stop = (): void => {
    connection.close();
    server.kill();
  };
  return { call, stop };
}

/** Runs the gRPC call benchmark. */
export async function benchCall(): Promise<Comparison[]> {
  const measured: Comparison[] = [];
  const own = await startServer("src/grpc");
  for (const baseline of ["node:http2", "grpc-js"] as const) {
    const other = await startServer(baseline);
    measured.push(await compare("call: unary no-op", own.call, baseline, other.call));
    other.stop();
  }
  own.stop();
  return measured;
}
