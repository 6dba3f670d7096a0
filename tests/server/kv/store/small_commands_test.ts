/** Checks compaction, lease, alarm and auth commands against `proto/etcd/command.proto`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  AlarmAction,
  decodeCommand,
  encodeCommand,
  type KvCommand,
  MEMBER,
  withCaller,
} from "../../../../src/server/kv/mod.ts";
import { reflect } from "../model/reflection.ts";

/** A lease ID beyond the safe integer range, and a negative ID. */
const [LARGE, NEGATIVE] = [2n ** 63n - 1n, -5n];
const alarm = { memberId: 2n ** 64n - 1n, type: 1 };

const CASES: readonly (readonly [command: KvCommand, proto: object])[] = [
  [{ kind: "compact", request: { revision: 7 } }, { compaction: { revision: "7" } }],
  [
    { kind: "lease-grant", request: { id: LARGE, ttl: 60 } },
    { leaseGrant: { TTL: "60", ID: String(LARGE) } },
  ],
  [{ kind: "bump-revision", request: { amount: 9 } }, { revisionBump: { amount: "9" } }],
  [{ kind: "lease-revoke", request: { id: NEGATIVE } }, { leaseRevoke: { ID: "-5" } }],
  [
    { kind: "lease-expire", request: { id: LARGE, term: 3, index: 99 } },
    { leaseExpiry: { ID: String(LARGE), term: "3", index: "99" } },
  ],
  [
    { kind: "alarm", request: { action: AlarmAction.activate, ...alarm } },
    { alarm: { action: "ACTIVATE", memberID: String(alarm.memberId), alarm: "NOSPACE" } },
  ],
  [
    { kind: "alarm", request: { action: AlarmAction.deactivate, ...alarm } },
    { alarm: { action: "DEACTIVATE", memberID: String(alarm.memberId), alarm: "NOSPACE" } },
  ],
  [
    { kind: "auth", request: { method: "RoleAdd", request: { name: "r" } } },
    { authRoleAdd: { name: "r" } },
  ],
  [
    { kind: "login", request: { user: "ann", revision: 7, tokenHash: "x" } },
    { login: { user: "ann", revision: "7", tokenHash: "x" } },
  ],
];

const type = reflect("flaredb.kv.Command");
const toProto = (bytes: Uint8Array) =>
  type.toObject(type.decode(bytes), { longs: String, enums: String });

for (const [command, proto] of CASES) {
  test(`${Object.keys(proto)[0]} round-trips and matches the .proto schema`, () => {
    const bytes = encodeCommand(command.kind, command.request);
    assert.deepEqual(decodeCommand(bytes), command);
    assert.deepEqual(toProto(bytes), { version: 1, ...proto });
  });
}

test("withCaller() encodes the caller in the command", () => {
  const bytes = withCaller(encodeCommand("compact", { revision: 7 }), MEMBER);
  const command = { kind: "compact", request: { revision: 7 }, caller: MEMBER };
  assert.deepEqual(decodeCommand(bytes), command);
  const proto = { version: 1, caller: { isMember: true }, compaction: { revision: "7" } };
  assert.deepEqual(toProto(bytes), proto);
});
