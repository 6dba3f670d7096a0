import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import { EtcdStatus } from "../../../../src/server/etcd/mod.ts";
import { METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import { checkTxn, withTxnLimit } from "../../../../src/server/etcd/services/validation.ts";
import {
  deleteRangeRequest,
  putRequest,
  rangeRequest,
  type TxnOperation,
  type TxnRequest,
} from "../../../../src/server/kv/mod.ts";

const key = (text: string) => new TextEncoder().encode(text);
const put = (name: string): TxnOperation => ({
  kind: "put",
  request: putRequest({ key: key(name) }),
});
const range = (name: string): TxnOperation => ({
  kind: "range",
  request: rangeRequest({ key: key(name) }),
});
const remove = (name: string, end = ""): TxnOperation => ({
  kind: "delete-range",
  request: deleteRangeRequest({ key: key(name), rangeEnd: key(end) }),
});
const nested = (success: TxnOperation[], failure: TxnOperation[] = []): TxnOperation => ({
  kind: "txn",
  request: txn(success, failure),
});

function txn(success: TxnOperation[], failure: TxnOperation[] = []): TxnRequest {
  return { compare: [], success, failure };
}

test("conflicting writes to one key in a branch are rejected", () => {
  const conflicting = [
    [put("a"), put("a")],
    [put("b"), remove("a", "c")],
    [remove("b"), put("b")],
    [put("a"), nested([put("a")])],
    [put("a"), nested([], [put("a")])],
    [nested([put("a")]), nested([put("a")])],
    [put("a"), nested([remove("a")])],
    [remove("a"), nested([put("a")])],
  ];
  for (const operations of conflicting) {
    assert.equal(checkTxn(txn(operations), 128), EtcdStatus.duplicateKey);
    assert.equal(checkTxn(txn([], operations), 128), EtcdStatus.duplicateKey);
  }
});

test("disjoint writes and writes in mutually exclusive branches are accepted", () => {
  const disjoint = [
    [put("a"), put("b")],
    [put("c"), remove("a", "c")],
    [remove("a"), remove("a", "c")],
    // As in etcd, an unbounded deletion conflicts with no put.
    [put("z"), remove("a", "\0")],
    [put("a"), range("a")],
    [nested([put("a")], [put("a")])],
    [put("\u00e9"), put("e")],
  ];
  for (const operations of disjoint) {
    assert.equal(checkTxn(txn(operations), 128), undefined);
  }
  assert.equal(checkTxn(txn([put("a")], [put("a")]), 128), undefined);
});

test("too many operations, empty keys and unknown operations are rejected", () => {
  const puts = Array.from({ length: 128 }, (_, index) => put(`key ${index}`));
  assert.equal(checkTxn(txn(puts), 128), undefined);
  assert.equal(checkTxn(txn([...puts, put("more")]), 128), EtcdStatus.tooManyOperations);
  assert.equal(checkTxn(txn([put("a"), put("b")]), 1), EtcdStatus.tooManyOperations);
  assert.equal(checkTxn(txn([nested([put("a")])]), 1), EtcdStatus.tooManyOperations);
  assert.equal(checkTxn(txn([put("")]), 128), EtcdStatus.keyNotProvided);
  assert.equal(checkTxn(txn([{ kind: "none" }]), 128), EtcdStatus.keyNotFound);
  const compare = [{ result: 0, target: 0, key: key(""), rangeEnd: key(""), operand: 0 }];
  assert.equal(checkTxn({ compare, success: [], failure: [] }, 128), EtcdStatus.keyNotProvided);
});

test("a transaction's total size is limited to that of etcd's largest flat transaction", () => {
  const puts = (count: number, name: string) =>
    Array.from({ length: count }, (_, index) => put(`${name} ${index}`));
  const compare = Array.from({ length: 128 }, (_, index) => {
    return { result: 0, target: 0, key: key(`${index}`), rangeEnd: key(""), operand: 0 };
  });
  const { request } = withTxnLimit(METHODS.txn, 128);
  const check = (txn: TxnRequest) => checkTxn(request.decode(request.encode(txn)), 128);
  assert.equal(check({ ...txn(puts(128, "a"), puts(128, "b")), compare }), undefined);
  // etcd limits only each nesting path, so it accepts even 40 x 40 x 40 = 64,000 operations.
  const level = (count: number) =>
    txn(Array.from({ length: count }, (_, index) => nested(puts(12, `${index}`))));
  assert.equal(check(level(29)), undefined);
  assert.throws(() => check(level(30)), { status: EtcdStatus.tooManyOperations });
});

test("conflict detection stays fast with many puts and deleted ranges", () => {
  const count = 40_000;
  const name = (index: number) => String(index).padStart(6, "0");
  const operations = Array.from({ length: count }, (_, index) => [
    remove(name(2 * index), name(2 * index + 1)),
    put(name(2 * index + 1)),
  ]).flat();
  // Measure CPU time, which other processes do not affect.
  const before = process.cpuUsage();
  assert.equal(checkTxn(txn(operations), 2 * count), undefined);
  const ms = process.cpuUsage(before).user / 1000;
  assert.ok(ms < 2_000, `${ms} ms`);
  assert.equal(checkTxn(txn([...operations, put(name(0))]), 3 * count), EtcdStatus.duplicateKey);
});
