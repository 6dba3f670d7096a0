/**
 * Serialization of command outcomes (`proto/etcd/outcome.proto`) for client sessions.
 *
 * @module
 */

import * as pb from "../../proto/generated/etcd.ts";
import { WireError } from "../../../api/wire.ts";
import { TXN_MESSAGE_DEPTH } from "./request_codec.ts";
import type { KvFailureReason, KvOutcome, OutcomeSuccess } from "./types.ts";

/** The outcome of a deletion nests two levels deeper than its request. */
const OUTCOME = pb.Outcome.with({ depthMax: TXN_MESSAGE_DEPTH + 2 });

/** The store's `StateMachine.resultCodec`. Both functions throw `WireError` on invalid input. */
export const RESULT_CODEC = {
  /** Encodes deterministically. Copies the result, so that a session retains no shared buffer. */
  encode: (outcome: KvOutcome): Uint8Array => OUTCOME.encode(toProto(outcome)).slice(),
  /** Decodes the output of `encode`. */
  decode: (bytes: Uint8Array): KvOutcome => fromProto(OUTCOME.decode(bytes)),
};

function toProto(outcome: KvOutcome): pb.Outcome {
  if (outcome.kind === "delete-range") return { deleteRange: outcome };
  if (outcome.kind !== "txn") return { [outcome.kind]: outcome };
  return { txn: { ...outcome, outcomes: outcome.outcomes.map(toProto) } };
}

function fromProto({ put, deleteRange, range, txn, none, failure, done }: pb.Outcome): KvOutcome {
  if (put) return { kind: "put", ...put };
  if (deleteRange) return { kind: "delete-range", previous: undefined, ...deleteRange };
  if (range) return { kind: "range", ...range };
  if (txn) return { kind: "txn", ...txn, outcomes: txn.outcomes.map(nestedFromProto) };
  if (none) return { kind: "none" };
  if (failure) return { kind: "failure", ...failure, reason: failure.reason as KvFailureReason };
  if (done) return { kind: "done", ...done };
  throw new WireError("WIRE_UNKNOWN_TYPE", "cannot decode outcome: unknown kind");
}

function nestedFromProto(message: pb.Outcome): OutcomeSuccess {
  const outcome = fromProto(message);
  if (outcome.kind !== "failure" && outcome.kind !== "done") return outcome;
  throw new WireError("WIRE_MALFORMED", `cannot decode outcome: ${outcome.kind} in a transaction`);
}
