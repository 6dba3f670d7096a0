/**
 * Cost of encoding and decoding peer messages. The baseline is protobufjs without the limits,
 * range checks and conversions of `src/proto` and `src/transport/wire`.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import protobuf from "protobufjs";
import { createEntry, createMessage, type Message } from "../../../src/raft/mod.ts";
import { decodeMessage, encodeMessage } from "../../../src/transport/wire/mod.ts";
import { compare, type Comparison, type Cost, cpuTime } from "./measure.ts";

const COMMAND_BYTES = 256;

/** Holds results to prevent dead-code elimination. */
const sink: unknown[] = new Array(1024);

function repeat(work: () => unknown): Cost {
  return cpuTime((times) => {
    for (let done = 0; done < times; done++) sink[done % sink.length] = work();
  });
}

function append(count: number): Message {
  const entries = Array.from({ length: count }, (_, at) => {
    const command = new Uint8Array(COMMAND_BYTES).fill(at);
    return createEntry({ index: 1_234_568 + at, term: 7, command });
  });
  const header = { to: 2, from: 1, term: 7, logTerm: 7, index: 1_234_567, commit: 1_234_500 };
  return createMessage({ type: "append", ...header, entries });
}

/** Measures the codec. */
export async function benchCodec(): Promise<Comparison[]> {
  const measured: Comparison[] = [];
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) =>
    fileURLToPath(new URL(`../../../proto/${target}`, import.meta.url));
  const schema = root.loadSync("eraftpb.proto").lookupType("eraftpb.Message");
  for (const count of [1, 64]) {
    const message = append(count);
    const bytes = encodeMessage(message);
    const fields = schema.decode(bytes);
    const works = [
      ["encode", () => encodeMessage(message), () => schema.encode(fields).finish()],
      ["decode", () => decodeMessage(bytes), () => schema.decode(bytes)],
    ] as const;
    for (const [name, own, other] of works) {
      const what = `codec: ${name} an append of ${count}`;
      measured.push(await compare(what, repeat(own), "plain protobufjs", repeat(other)));
    }
  }
  return measured;
}
