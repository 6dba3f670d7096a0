/**
 * What a call costs a server whose method does nothing, beside grpc-js, and beside a bare exchange of the
 * same frames on `node:http2`.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { Http2Connection } from "../cluster/http2_connection.ts";
import { commandOf } from "../../../tests/harness/sweeps/sweep.ts";
import { PATH, type ServerKind } from "./call_server.ts";
import { compare, type Comparison, type Cost } from "./measure.ts";

const CALLS_UNDER_WAY = 64;
const REQUEST = new Uint8Array(40).fill(7);

/** A server in a process of its own, whose processor time is what a call costs. */
async function startServer(kind: ServerKind): Promise<{ call: Cost; stop: () => void }> {
  const [program, ...args] = commandOf("./call_server.ts", [kind]);
  const server = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface(server.stdout)[Symbol.asyncIterator]();
  const read = async (): Promise<number> => Number((await lines.next()).value);
  const connection = await Http2Connection.connect(`127.0.0.1:${await read()}`);
  const processorTime = (): Promise<number> => {
    server.stdin.write("\n");
    return read();
  };
  const call = async (times: number): Promise<number> => {
    const before = await processorTime();
    let left = times;
    await Promise.all(Array.from({ length: CALLS_UNDER_WAY }, async () => {
      while (left-- > 0) await connection.ask(PATH, REQUEST);
    }));
    return await processorTime() - before;
  };
  const stop = (): void => {
    connection.close();
    server.kill();
  };
  return { call, stop };
}

/** Measures calls. */
export async function benchCall(): Promise<Comparison[]> {
  const measured: Comparison[] = [];
  const own = await startServer("src/grpc");
  for (const yardstick of ["node:http2", "grpc-js"] as const) {
    const other = await startServer(yardstick);
    measured.push(await compare("call: of a client", own.call, yardstick, other.call));
    other.stop();
  }
  own.stop();
  return measured;
}
