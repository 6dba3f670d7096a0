/** IDs derived from etcd's `--initial-*` settings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type InitialClusterOptions,
  resolveInitialCluster,
} from "../../../src/server/assembly/initial_cluster.ts";

const initialCluster = "b=http://h1:1,a=http://h2:1,c=http://h3:1";

test("all members derive the same IDs, whatever the order and the names in their lists", () => {
  const a = resolveInitialCluster({ name: "a", initialCluster });
  const c = resolveInitialCluster({
    name: "z",
    initialCluster: "z=http://H3:1/, y=http://h2:1,x=http://h1:1",
  });
  assert.deepEqual([a.nodeId, c.nodeId], [2, 3]);
  assert.deepEqual(a.members.map(({ nodeId, name }) => `${nodeId}${name}`), ["1b", "2a", "3c"]);
  assert.equal(a.clusterId, c.clusterId);
});

test("another token or another set of peer URLs gives another cluster ID", () => {
  const ids = [
    { initialCluster },
    { initialCluster, initialClusterToken: "other" },
    { initialCluster: "b=http://h1:1,a=http://h2:1" },
    { initialCluster: "a=http://h1:1,a=http://h2:1,c=http://h3:1" },
  ].map((options) => resolveInitialCluster({ name: "a", ...options }).clusterId);
  assert.equal(new Set(ids).size, ids.length);
});

test("the advertised URL may be the IP address of a listed host name", () => {
  const options = { name: "a", initialCluster, initialAdvertisePeerUrls: ["http://10.0.0.2:1"] };
  assert.equal(resolveInitialCluster(options).nodeId, 2);
});

test("a list that is malformed or does not match this member is rejected", () => {
  const cases: [InitialClusterOptions, RegExp][] = [
    [{ name: "d" }, /"d" is not listed .* b, a, c/],
    [{ initialAdvertisePeerUrls: ["http://h1:1"] }, /lists "a" at http:\/\/h2:1/],
    [{ initialAdvertisePeerUrls: ["http://10.0.0.2:2"] }, /lists "a" at/],
    [{ initialCluster: "a=h:1" }, /must be http:\/\/HOST:PORT/],
    [{ initialCluster: "http://h:1" }, /NAME=PEER-URL/],
    [{ initialCluster: "," }, /must list a member/],
    [{ initialCluster: "a=http://h:1,b=https://H:1" }, /duplicate address h:1/],
    [{ initialCluster: "a=http://0.0.0.0:1,b=http://h:1" }, /others cannot connect/],
  ];
  for (const [options, message] of cases) {
    assert.throws(() => resolveInitialCluster({ name: "a", initialCluster, ...options }), {
      code: "INVALID_CONFIG",
      message,
    });
  }
});
