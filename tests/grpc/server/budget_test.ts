/** How what there is of a server is shared. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { addressKey } from "../../../src/grpc/server/addresses.ts";
import { Budget, Share } from "../../../src/grpc/server/budget.ts";

/** How much an address gets that takes all it can. */
function takeAll(budget: Budget, share: Share): number {
  while (budget.hasRoom(share, 1)) budget.take(share, 1);
  return share.used;
}

test("one address gets three quarters of a budget, and there is always room for the next", () => {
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

test("a connection has a limit of its own, but for one amount that is larger by itself", () => {
  const budget = new Budget(1_000, 100);
  const connection = new Share(new Share());
  assert.ok(budget.hasRoom(connection, 500));
  budget.take(connection, 60);
  assert.ok(budget.hasRoom(connection, 40));
  assert.ok(!budget.hasRoom(connection, 41));
  assert.ok(budget.hasRoom(new Share(connection.address), 100), "another of the same address");
});

test("who waits for room goes on in turn, unless it is over or there is none for it", () => {
  const budget = new Budget(100, 50);
  const [one, other] = [new Share(new Share()), new Share(new Share())];
  const ran: string[] = [];
  budget.take(one, 50);
  budget.whenRoom(one, 30, () => {
    ran.push("first");
    budget.take(one, 30);
  }, () => false);
  budget.whenRoom(one, 30, () => ran.push("second"), () => false);
  budget.whenRoom(one, 1, () => ran.push("over"), () => true);
  budget.whenRoom(other, 10, () => ran.push("other"), () => false);
  assert.deepEqual(ran, ["other"]);
  budget.release(one, 50);
  assert.deepEqual(ran, ["other", "first"]);
  budget.release(one, 30);
  assert.deepEqual(ran, ["other", "first", "second"]);
});

test("an address is one of IPv4, or a network of 64 bits", () => {
  const same = (a: string, b: string) => assert.equal(addressKey(a), addressKey(b), `${a} ${b}`);
  same("10.0.0.1", "::ffff:10.0.0.1");
  same("2001:db8:1:2::1", "2001:0db8:1:2:ffff:0:0:9");
  same("fe80::1%eth0", "fe80:0:0:0:5::");
  assert.notEqual(addressKey("10.0.0.1"), addressKey("10.0.0.2"));
  assert.notEqual(addressKey("2001:db8:1:2::1"), addressKey("2001:db8:1:3::1"));
  assert.notEqual(addressKey("::1"), addressKey("2001:db8::1"));
});
