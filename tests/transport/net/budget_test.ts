/** Tests of fair resource sharing between clients. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { addressKey } from "../../../src/server/client_port/addresses.ts";
import { Budget, Share } from "../../../src/transport/net/budget.ts";

/** Allocates until the budget denies more, and returns the share's usage. */
function takeAll(budget: Budget, share: Share): number {
  while (budget.hasCapacity(share, 1)) budget.take(share, 1);
  return share.used;
}

test("one address gets at most three quarters of a budget, leaving capacity for others", () => {
  const budget = new Budget(4_096);
  const first = new Share();
  assert.equal(takeAll(budget, first), 3_072);
  const others = Array.from({ length: 20 }, () => takeAll(budget, new Share()));
  assert.ok(others[0]! >= 768, `${others}`);
  assert.ok(others.slice(0, 5).every((used) => used > 0), `${others}`);
  assert.ok(budget.used <= 4_096);
});

test("a small budget can be used up", () => {
  for (const total of [1, 2, 3]) assert.equal(takeAll(new Budget(total), new Share()), total);
});

test("only a connection's first allocation may exceed the per-connection limit", () => {
  const budget = new Budget(1_000, 100);
  const connection = new Share(new Share());
  assert.ok(budget.hasCapacity(connection, 500));
  budget.take(connection, 60);
  assert.ok(budget.hasCapacity(connection, 40));
  assert.ok(!budget.hasCapacity(connection, 41));
  assert.ok(
    budget.hasCapacity(new Share(connection.address), 100),
    "another connection from the same address",
  );
});

test("waiters run in order as capacity is released, and cancelled waiters are skipped", () => {
  const budget = new Budget(100, 50);
  const [share, other] = [new Share(new Share()), new Share(new Share())];
  const ran: string[] = [];
  budget.take(share, 50);
  budget.whenCapacity(share, 30, () => {
    ran.push("first");
    budget.take(share, 30);
  }, () => false);
  budget.whenCapacity(share, 30, () => ran.push("second"), () => false);
  budget.whenCapacity(share, 1, () => ran.push("over"), () => true);
  budget.whenCapacity(other, 10, () => ran.push("other"), () => false);
  assert.deepEqual(ran, ["other"]);
  budget.release(share, 50);
  assert.deepEqual(ran, ["other", "first"]);
  budget.release(share, 30);
  assert.deepEqual(ran, ["other", "first", "second"]);
});

test("addressKey() groups clients by IPv4 address or IPv6 /64 prefix", () => {
  const same = (a: string, b: string) => assert.equal(addressKey(a), addressKey(b), `${a} ${b}`);
  same("10.0.0.1", "::ffff:10.0.0.1");
  same("2001:db8:1:2::1", "2001:0db8:1:2:ffff:0:0:9");
  same("fe80::1%eth0", "fe80:0:0:0:5::");
  assert.notEqual(addressKey("10.0.0.1"), addressKey("10.0.0.2"));
  assert.notEqual(addressKey("2001:db8:1:2::1"), addressKey("2001:db8:1:3::1"));
  assert.notEqual(addressKey("::1"), addressKey("2001:db8::1"));
});
