/**
 * Executes a model operation through the etcd API and decodes the response.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { EtcdClient, ResponseOperation, TxnResponse } from "../../../src/server/etcd/mod.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  type KeyValue,
  NO_BYTES,
  putRequest,
  rangeRequest,
  type TxnOperation,
} from "../../../src/server/kv/mod.ts";
import type { KeyAction, KeyCompare, KeyInput, KeyOutput } from "./model.ts";
import type { SeenVersion } from "./revisions.ts";

/** An etcd response, decoded for the model and the revision checks. */
export interface OperationResult {
  readonly output: KeyOutput;
  /** The revision of the store. */
  readonly revision: number;
  /** The key's state before the operation, or undefined if it did not exist. */
  readonly before: SeenVersion | undefined;
}

/** Per-call options. */
export interface Call {
  /** The member to call. Defaults to the client's current endpoint. */
  readonly endpoint?: string;
  readonly timeoutMs: number;
  /** Whether to read the member's local, possibly stale, state. */
  readonly serializable?: boolean;
}

/**
 * Executes an operation.
 *
 * @throws EtcdError if the call fails.
 */
export async function perform(
  client: EtcdClient,
  input: KeyInput,
  call: Call,
): Promise<OperationResult> {
  const { key, compare, then } = input;
  const { endpoint, timeoutMs, serializable = false } = call;
  if (compare !== undefined) return txnResult(await performTxn(client, input, call));
  switch (then.type) {
    case "get": {
      const { kvs, header } = await client.get(key, { endpoint, timeoutMs, serializable });
      return toResult(true, kvs[0], header.revision);
    }
    case "put": {
      const options = { prevKv: true, endpoint, timeoutMs };
      const { prevKv, header } = await client.put(key, String(then.value), options);
      return toResult(true, prevKv, header.revision);
    }
    case "delete": {
      const { prevKvs, header } = await client.delete(key, {
        endpoint,
        timeoutMs,
        prevKv: true,
      });
      return toResult(true, prevKvs[0], header.revision);
    }
  }
}

function performTxn(client: EtcdClient, input: KeyInput, call: Call): Promise<TxnResponse> {
  const key = Buffer.from(input.key);
  return client.txn({
    compare: [compareRequest(key, input.compare!)],
    success: [actionRequest(key, input.then)],
    failure: [actionRequest(key, input.else)],
  }, call);
}

const OPERATORS = {
  "=": CompareResult.equal,
  "!=": CompareResult.notEqual,
  "<": CompareResult.less,
  ">": CompareResult.greater,
} as const;

const TARGETS = {
  value: CompareTarget.value,
  version: CompareTarget.version,
  modRevision: CompareTarget.mod,
  createRevision: CompareTarget.create,
} as const;

function compareRequest(key: Uint8Array, compare: KeyCompare): Compare {
  const { field, operator, operand, revision } = compare;
  return {
    result: OPERATORS[operator],
    target: TARGETS[field],
    key,
    rangeEnd: NO_BYTES,
    operand: field === "value" ? Buffer.from(String(operand)) : revision ?? operand,
  };
}

function actionRequest(key: Uint8Array, action: KeyAction): TxnOperation {
  switch (action.type) {
    case "get":
      return { kind: "range", request: rangeRequest({ key }) };
    case "put": {
      const value = Buffer.from(String(action.value));
      return { kind: "put", request: putRequest({ key, value, prevKv: true }) };
    }
    case "delete":
      return { kind: "delete-range", request: deleteRangeRequest({ key, prevKv: true }) };
  }
}

function txnResult({ succeeded, responses, header }: TxnResponse): OperationResult {
  return toResult(succeeded, pairOf(responses[0]), header.revision);
}

function pairOf(operation: ResponseOperation | undefined): KeyValue | undefined {
  switch (operation?.kind) {
    case "range":
      return operation.response.kvs[0];
    case "put":
      return operation.response.prevKv;
    case "delete-range":
      return operation.response.prevKvs[0];
    default:
      throw new Error(`unexpected transaction response: ${operation?.kind ?? "none"}`);
  }
}

function toResult(
  succeeded: boolean,
  pair: KeyValue | undefined,
  revision: number,
): OperationResult {
  const before = pair && versionOf(pair);
  const { value, version } = before ?? { value: 0, version: 0 };
  return { output: { succeeded, value, version }, revision, before };
}

function versionOf(pair: KeyValue): SeenVersion {
  const { version, createRevision, modRevision } = pair;
  const value = Number(Buffer.from(pair.value).toString());
  return { value, version, createRevision, modRevision };
}

/**
 * Reads a key at a revision.
 *
 * @throws EtcdError if the call fails.
 */
export async function readVersion(
  client: EtcdClient,
  key: string,
  revision: number,
): Promise<SeenVersion | undefined> {
  const { kvs } = await client.get(key, { revision });
  return kvs[0] && versionOf(kvs[0]);
}
