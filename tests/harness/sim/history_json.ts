/**
 * The JSON format of the client-observed history of a run.
 *
 * The format is `{"version": 1, "operations": [...]}`. Each operation has a numeric `client`,
 * logical timestamps `call` and `return`, an `input` and an `output`. `return` and `output` are
 * absent if the outcome is unknown: the operation may take effect at any time after `call`, or
 * never. Operations known to have had no effect are omitted.
 *
 * For Porcupine, map each to `Operation{ClientId, Input, Call, Output, Return}`. For unknown
 * outcomes, set `Return` to the largest integer and have the model accept any output.
 *
 * @module
 */

import { type HistoryOperation, InvariantViolation } from "../../../src/sim/mod.ts";

/** Writes a history as JSON. */
export function historyToJson(operations: readonly HistoryOperation[]): string {
  const lines = operations.map((operation) => `  ${JSON.stringify(operation)}`);
  return `{"version": 1, "operations": [\n${lines.join(",\n")}\n]}\n`;
}

/**
 * Parses a history from JSON.
 *
 * @throws InvariantViolation if the version or an operation is invalid.
 */
export function historyFromJson(text: string): HistoryOperation[] {
  const parsed = JSON.parse(text) as { version?: unknown; operations?: unknown };
  if (parsed.version !== 1 || !Array.isArray(parsed.operations)) {
    throw new InvariantViolation(
      "linearizability",
      `a history must be of version 1 with a list of operations: found version ${parsed.version}`,
    );
  }
  return parsed.operations.map((operation, position) => checked(operation, position));
}

function checked(value: unknown, position: number): HistoryOperation {
  const { client, call, return: returned, input, output } = value as HistoryOperation;
  const isOrdered = returned === undefined || (Number.isSafeInteger(returned) && returned > call);
  if (!Number.isSafeInteger(client) || !Number.isSafeInteger(call) || !isOrdered) {
    throw new InvariantViolation(
      "linearizability",
      `operation ${position} must have a client, a call and a later return: found ` +
        `${client}, ${call}, ${returned}`,
    );
  }
  return { client, call, return: returned, input, output };
}
