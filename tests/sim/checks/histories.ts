/**
 * A text notation for register histories, one operation per line: `client call-return op`. `op` is
 * `put v`, `get v` (the value read), `cas a b yes|no` or `del`, with an optional key prefix (`x:put
 * 1`). A return time of `?` means an unknown outcome.
 *
 * @module
 */

import type { HistoryOperation, Model } from "../../../src/sim/mod.ts";

/** An operation on a register. */
export interface RegisterInput {
  readonly key: string;
  readonly type: "put" | "get" | "cas" | "del";
  readonly value: number;
  readonly expected: number;
}

/** The value read, or whether a compare-and-swap succeeded. */
export type RegisterOutput = number | boolean | undefined;

/** Model of registers with initial value 0. */
export const REGISTER: Model<RegisterInput, RegisterOutput, number> = {
  partition: (input) => input.key,
  initial: () => 0,
  step(state, { type, value, expected }) {
    switch (type) {
      case "put":
        return { state: value, output: undefined };
      case "del":
        return { state: 0, output: undefined };
      case "get":
        return { state, output: state };
      case "cas":
        return state === expected ? { state: value, output: true } : { state, output: false };
    }
  },
  equal: (observed, expected) => observed === expected,
  stateKey: (state) => state,
};

/** Parses a history in this module's text notation. */
export function history(text: string): HistoryOperation<RegisterInput, RegisterOutput>[] {
  return text.trim().split("\n").map((line) => operation(line.trim()));
}

function operation(line: string): HistoryOperation<RegisterInput, RegisterOutput> {
  const [client, times, what, ...words] = line.split(/\s+/);
  const [call, returned] = times.split("-");
  const [key, type] = what.includes(":") ? what.split(":") : ["k", what];
  const numbers = words.filter((word) => /^\d+$/.test(word)).map(Number);
  const isCas = type === "cas";
  const input: RegisterInput = {
    key,
    type: type as RegisterInput["type"],
    value: isCas ? numbers[1] : type === "put" ? numbers[0] : 0,
    expected: isCas ? numbers[0] : 0,
  };
  const isUnknown = returned === "?";
  const output = type === "get" ? numbers[0] : isCas ? words[2] === "yes" : undefined;
  return {
    client: Number(client),
    call: Number(call),
    return: isUnknown ? undefined : Number(returned),
    input,
    output: isUnknown ? undefined : output,
  };
}
