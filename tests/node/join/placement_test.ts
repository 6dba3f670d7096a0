/** Tests when an empty replica bootstraps or joins, on a manual clock and an in-memory network. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { LIBRARY_VERSION } from "../../../src/base/library_version.ts";
import { SYSTEM_CLOCK } from "../../../src/node/contract/clock.ts";
import { Admission, type AdmissionDeps } from "../../../src/node/join/admission.ts";
import { discover, encodeDiscoveryResponse, type Outcome } from "../../../src/node/join/codec.ts";
import { requestInit } from "../../../src/node/join/init.ts";
import {
  findPlacement,
  type Placement,
  type StoredMember,
} from "../../../src/node/join/placement.ts";
import { encodeBootstrapRecord } from "../../../src/node/bootstrap/codec.ts";
import { LeadershipPolicy, type Occasion } from "../../../src/node/peer/leadership/policy.ts";
import * as pb from "../../../src/proto/generated/raft.ts";
import type { TransportHandler } from "../../../src/transport/contract.ts";

/** Empty replicas with the initial members a, b and c. `NAME:1` is the address of each. */
class Network {
  /** The listening processes, by name. */
  readonly handlers = new Map<string, Partial<TransportHandler>>();
  readonly placements = new Map<string, Placement>();
  readonly warnings = new Map<string, string>();
  /** Names to which permits are not delivered. */
  readonly dropsPermits = new Set<string>();
  readonly #ticks = new Map<string, () => void>();

  /** Starts or restarts replicas without data. */
  async start(names: string, stored?: StoredMember): Promise<this> {
    for (const name of names) {
      const warn = (text: string) => void this.warnings.set(name, text);
      this.placements.delete(name);
      void findPlacement({
        cluster: "shop",
        name,
        address: `${name}:1`,
        members: [..."abc"].map((name, at) => {
          return { peerId: at + 1, nodeId: at + 1, name, address: `${name}:1` };
        }),
        isAutomatic: true,
        stored,
        logger: { debug() {}, info() {}, warn, error: warn },
        clock: {
          ...SYSTEM_CLOCK,
          every: (_, tick) => (this.#ticks.set(name, tick), () => this.#ticks.delete(name)),
        },
        transport: {
          ...this.as(name),
          start: (handler) => (this.handlers.set(name, handler), Promise.resolve()),
          close: () => (this.handlers.delete(name), Promise.resolve()),
        },
      }).then((placement) => this.placements.set(name, placement), (error) => warn(error.message));
    }
    await this.run();
    return this;
  }

  /** Runs a member that gives one response to every request. Returns the requests so far. */
  member(name: string, outcome: Outcome = {}): Uint8Array[] {
    const requests: Uint8Array[] = [];
    const response = encodeDiscoveryResponse({ exists: true, ...outcome });
    this.handlers.set(name, {
      describe: (request) => (requests.push(request), Promise.resolve(response)),
    });
    return requests;
  }

  /** Returns a transport that presents the certificate of a name. */
  as(caller: string) {
    return {
      discover: async (address: string, request: Uint8Array) => {
        const [name] = address.split(":");
        const handler = this.handlers.get(name);
        const isDropped = pb.DiscoveryRequest.decode(request).permit && this.dropsPermits.has(name);
        if (handler === undefined || isDropped) throw new Error("unreachable");
        return await handler.describe!(request, (claimed) => claimed === caller);
      },
    };
  }

  /** Sends an init request to a replica. Returns the refusal after its code, or "". */
  async init(name: string, { isDryRun = false, caller = "a" } = {}): Promise<string> {
    const { refusalCode, refusal } = await requestInit(this.as(caller), `${name}:1`, isDryRun);
    await this.run();
    return `${refusalCode} ${refusal}`.trim();
  }

  /** Delivers the status request of a leader that advertises the address of `from`. */
  call(name: string, from: string): void {
    const request = pb.PeerRequest.encode({ memberStatus: { address: `${from}:1` } });
    this.handlers.get(name)!.misdirected!(request);
  }

  /** Runs for six election timeouts, which includes the first warning. */
  async run(): Promise<void> {
    for (let tick = 0; tick < 60; tick++) {
      await setImmediate();
      for (const run of this.#ticks.values()) run();
    }
  }

  /** Names of the replicas that have begun to bootstrap. */
  get bootstrapping(): string {
    return [...this.placements].flatMap(([name, { join }]) => join ? [] : name).sort().join("");
  }
}

test("a superseded replica refuses init, and joins without naming its disk", async () => {
  const record = { disk: "1".repeat(32), origin: "", disks: [], isBootstrapped: true };
  const bootstrap = encodeBootstrapRecord({ ...record, isClaimed: true });
  const network = await new Network().start("bc");
  await network.start("a", { identity: { cluster: "shop", id: 1 }, bootstrap, regions: [] });
  assert.match(await network.init("a"), /cluster exists/);
  assert.equal(network.placements.size, 0);
  const requests = network.member("b");
  await network.run();
  assert.equal(pb.DiscoveryRequest.decode(requests.at(-1)!).join!.disk, "");
});

test("empty replicas never bootstrap by themselves, and print the init command", async () => {
  const network = await new Network().start("abcd");
  for (let round = 0; round < 20; round++) await network.run();
  assert.equal(network.placements.size, 0);
  assert.match(network.warnings.get("b")!, /no cluster was found.*`flaredb init b:1`/);
  assert.match(network.warnings.get("d")!, /`flaredb init a:1`/);
});

test("init lets all initial members bootstrap, and a dry run none", async () => {
  const network = await new Network().start("abcd");
  assert.equal(await network.init("b", { isDryRun: true }), "");
  assert.equal(network.bootstrapping, "");
  assert.equal(await network.init("b"), "");
  assert.equal(network.bootstrapping, "abc");
  assert.deepEqual([..."abc"].map((name) => network.placements.get(name)!.nodeId), [1, 2, 3]);
});

test("init waits for an initial member that is silent or has another name", async () => {
  const network = await new Network().start("abd");
  assert.equal(
    await network.init("a"),
    'all initial members must respond. "c" at c:1: unreachable',
  );
  network.handlers.set("c", network.handlers.get("d")!);
  assert.match(await network.init("a"), /^all initial .* "c" at c:1: "d" answers there/);
  assert.equal(network.bootstrapping, "");
});

test("init is refused if an initial member knows a cluster, even after it stops", async () => {
  const network = await new Network().start("ab");
  network.member("c");
  assert.match(await network.init("a"), /^CLUSTER_EXISTS "c" knows/);
  await network.start("c");
  assert.match(await network.init("a"), /^CLUSTER_EXISTS "a" knows/);
  assert.match(await network.init("c"), /^CLUSTER_EXISTS "a" knows/);
  assert.match(network.warnings.get("c")!, /the cluster exists.*flaredb recover/);
  assert.equal(network.bootstrapping, "");
});

test("init needs an initial member as its receiver and as its caller", async () => {
  const network = await new Network().start("abcd");
  assert.match(await network.init("a", { caller: "d" }), /^INIT_REFUSED .*peer certificate/);
  assert.match(await network.init("d"), /^INIT_REFUSED "d" is not an initial member/);
  assert.equal(network.bootstrapping, "");
});

test("a permit holds only for one process, and only from an initial member", async () => {
  const network = await new Network().start("b");
  const send = async (caller: string, permit = "") => {
    const { token } = await discover(network.as(caller), "b:1", { permit }, 1);
    await network.run();
    return token;
  };
  const stale = await send("a");
  await network.start("b");
  const current = await send("a", stale);
  await send("d", current);
  assert.equal(network.bootstrapping, "");
  await send("a", current);
  assert.equal(network.bootstrapping, "b");
});

test("a permit is ignored by a replica that has since seen the cluster", async () => {
  const network = await new Network().start("b");
  const { token: permit } = await discover(network.as("a"), "b:1", {}, 1);
  network.member("c");
  await network.run();
  await discover(network.as("a"), "b:1", { permit }, 1);
  await network.run();
  assert.equal(network.bootstrapping, "");
});

test("a permit is ignored until a caller, which may be a member, has been asked", async () => {
  for (const isMember of [true, false]) {
    const network = await new Network().start("b");
    const { token: permit } = await discover(network.as("a"), "b:1", {}, 1);
    const send = () => discover(network.as("a"), "b:1", { permit }, 1).then(() => network.run());
    if (isMember) network.member("e");
    network.call("b", "e");
    await send();
    assert.equal(network.bootstrapping, "");
    await send();
    assert.equal(network.bootstrapping, isMember ? "" : "b");
  }
});

test("concurrent init requests give every initial member the same cluster", async () => {
  const network = await new Network().start("abc");
  await Promise.all([..."abca"].map((name) => network.init(name)));
  assert.equal(network.bootstrapping, "abc");
  const [a, ...others] = network.placements.values();
  for (const other of others) assert.deepEqual({ ...other, nodeId: a.nodeId }, a);
});

test("an interrupted init can be repeated", async () => {
  const network = await new Network().start("abc");
  network.dropsPermits.add("c");
  assert.equal(await network.init("a"), "");
  assert.equal(network.bootstrapping, "ab");
  network.dropsPermits.clear();
  for (const name of "ab") {
    const admission = admissionOf(name, network, { isBootstrapped: false }).admission;
    network.handlers.set(name, { describe: admission.describe.bind(admission) });
  }
  await network.run();
  assert.equal(network.bootstrapping, "ab", "members that bootstrap give no permit unasked");
  assert.equal(await network.init("a"), "");
  assert.equal(network.bootstrapping, "abc");
});

test("a replica that is wiped after init has no permit", async () => {
  const network = await new Network().start("abc");
  await network.init("a");
  await network.start("abc");
  assert.equal(network.bootstrapping, "");
});

test("a wiped replica joins through the address of a leader that calls it", async () => {
  const network = await new Network().start("a");
  network.member("e", { cluster: "shop", assignedId: 6 });
  network.call("a", "e");
  await network.run();
  const { nodeId, join } = network.placements.get("a")!;
  assert.deepEqual([nodeId, join], [6, true]);
});

test("a claimed contact is not polled while a configured member responds", async () => {
  const network = new Network();
  network.member("b");
  await network.start("a");
  const requests = network.member("e", { cluster: "shop", assignedId: 6 });
  network.call("a", "e");
  await network.run();
  assert.deepEqual([requests.length, network.placements.size], [0, 0]);
  network.handlers.delete("b");
  await network.run();
  assert.equal(network.placements.get("a")?.nodeId, 6);
});

test("a replica whose library version is too old is not admitted", async () => {
  const members = [{ peerId: 2, nodeId: 2, name: "b", address: "b:1", voter: true }];
  const agreedVersions = { version: 0, libraryVersion: LIBRARY_VERSION + 1 };
  const peer = {
    state: "leader",
    leader: 2,
    establishedTerm: 2,
    members: { records: [] },
    agreedVersions,
  };
  const admission = new Admission({
    calls: { region: () => ({ peer }) },
    members: { list: () => members, ownName: () => "b" },
    bootstrap: { isComplete: true, report: { isBootstrapped: true, origin: "", disks: [] } },
    options: { autoJoin: { cluster: "shop", members }, storage: { identity: { cluster: "shop" } } },
  } as unknown as AdmissionDeps);
  const network = new Network();
  network.handlers.set("b", { describe: (...args) => admission.describe(...args) });
  await network.start("a");
  assert.equal(
    network.warnings.get("a"),
    `the cluster is at library version ${LIBRARY_VERSION + 1}, but this member supports only ` +
      `${LIBRARY_VERSION}: upgrade it`,
  );
});

/** Creates the `Admission` of an initial member that is a candidate. */
function admissionOf(name: string, network: Network, { isBootstrapped = true } = {}) {
  const members = [..."abc"].map((name, at) => {
    return { peerId: at + 1, nodeId: at + 1, name, address: `${name}:1`, voter: true };
  });
  const id = "abc".indexOf(name) + 1;
  const peer = { id, state: "candidate", leader: 0, activeLeader: 0, term: 2 };
  const world = { nowMs: 0, occasions: [] as Occasion[] };
  const considerCampaign = (occasion: Occasion) => world.occasions.push(occasion);
  const report = { isBootstrapped, origin: "", initialNodes: [1, 2, 3], disks: [] };
  const admission = new Admission({
    tickMs: 100,
    clock: { now: () => world.nowMs },
    transport: network.as(name),
    calls: { region: () => ({ peer, considerCampaign }) },
    members: { list: () => members, ownName: () => name, nodeOf: () => 0 },
    bootstrap: { isComplete: isBootstrapped, report },
    options: { autoJoin: { cluster: "shop", members }, storage: { identity: { cluster: "shop" } } },
  } as unknown as AdmissionDeps);
  return { admission, peer, world };
}

test("the first surviving voter repeats a split vote once while a replica waits", async () => {
  const join = { name: "a", address: "a:1", token: "1" };
  for (const [name, expected] of [["b", [3]], ["c", []]] as const) {
    const { admission, peer, world } = admissionOf(name, new Network());
    const core = { status: () => ({ confState: { voters: [1, 2, 3] } }) };
    const policy = new LeadershipPolicy({ id: peer.id, core } as never);
    const campaigns = [];
    for (let tick = 0; tick < 10; tick++, world.nowMs += 100) {
      await admission.describe(pb.DiscoveryRequest.encode({ cluster: "shop", join }), () => true);
      const occasion = world.occasions.pop();
      if (occasion === undefined || !policy.campaignsOn(occasion)) continue;
      campaigns.push(tick);
      peer.term++;
    }
    assert.deepEqual(campaigns, expected);
  }
});

test("a replica asks all members to admit it as soon as they have responded", async () => {
  const network = new Network();
  const requests = [network.member("a"), network.member("b")];
  network.run = () => setImmediate();
  await network.start("c");
  for (const sent of requests) {
    const names = sent.map((bytes) => pb.DiscoveryRequest.decode(bytes).join?.name);
    assert.deepEqual(names, [undefined, "c"], "before the first tick");
  }
});
