/** Tests when an empty replica bootstraps or joins, on a manual clock with scripted responses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  type ClusterDescription,
  decodeDiscoveryRequest,
  encodeDescription,
  NO_CLUSTER,
} from "../../src/node/join/codec.ts";
import { Admission, type AdmissionDeps } from "../../src/node/join/admission.ts";
import { findPlacement, type Placement } from "../../src/node/join/placement.ts";
import { SYSTEM_CLOCK } from "../../src/node/contract/clock.ts";
import * as pb from "../../src/proto/generated/raft.ts";
import type { TransportHandler } from "../../src/transport/contract.ts";

/** The search of `db-0`. The other initial members respond as empty until a test changes that. */
class Replica {
  readonly responses = new Map<string, Partial<ClusterDescription>>();
  readonly warnings: string[] = [];
  /** Names of the pods that the service lists, or undefined if the lookup fails. */
  pods: string[] | undefined;
  placement: Placement | undefined;
  joinRequests = 0;
  readonly #domain: string;
  #tick = () => {};
  #handler: TransportHandler | undefined;

  constructor(size: number, domain = "db") {
    this.#domain = domain;
    const names = this.pods = Array.from({ length: size }, (_, at) => `db-${at}`);
    for (const name of names) this.responses.set(name, {});
    const warn = (text: string) => void this.warnings.push(text);
    void findPlacement({
      cluster: "shop",
      name: "db-0",
      address: this.#address("db-0"),
      members: names.map((name, at) => {
        return { peerId: at + 1, nodeId: at + 1, name, address: this.#address(name) };
      }),
      isAutomatic: true,
      stored: undefined,
      sighting: { get: () => undefined, set() {} },
      logger: { debug() {}, info() {}, warn, error: warn },
      clock: { ...SYSTEM_CLOCK, every: (_, tick) => (this.#tick = tick, () => {}) },
      lookup: (host) => {
        const answer = host === domain ? this.pods : [host.split(".")[0]];
        return answer ? Promise.resolve(answer) : Promise.reject(new Error("EAI_AGAIN"));
      },
      transport: {
        start: (handler) => (this.#handler = handler, Promise.resolve()),
        close: () => Promise.resolve(),
        discover: (address, request) => {
          const [name] = address.split(".");
          const response = this.responses.get(name);
          if (decodeDiscoveryRequest(request).join) this.joinRequests++;
          if (response === undefined) return Promise.reject(new Error("unreachable"));
          return Promise.resolve(encodeDescription({ ...NO_CLUSTER, name, ...response }));
        },
      },
    }).then((placement) => this.placement = placement);
  }

  /** Runs for six election timeouts, which includes the first warning. */
  async run(): Promise<void> {
    for (let tick = 0; tick < 60; tick++) {
      await setImmediate();
      if (this.placement === undefined) this.#tick();
    }
  }

  /** Starts a replica that is no initial member, and asks to join. */
  async startEmpty(name: string, response: Partial<ClusterDescription> = {}): Promise<void> {
    this.responses.set(name, response);
    const join = { name, address: this.#address(name), token: "1", version: 0, disk: "" };
    const request = pb.DiscoveryRequest.encode({ cluster: "shop", join });
    await this.#handler!.describe!(request, () => true);
  }

  #address(name: string): string {
    return `${name}.${this.#domain}:2380`;
  }
}

for (const domain of ["db", "db.shop.svc", "db.shop.svc.cluster.local"]) {
  test(`bootstrap waits until every pod of the service ${domain} responds as empty`, async () => {
    const replica = new Replica(3, domain);
    replica.pods!.push("db-3");
    await replica.run();
    assert.match(replica.warnings[0], /may hold data \(db-3\).*flaredb recover/);
    replica.pods = undefined;
    await replica.run();
    assert.equal(replica.placement?.join, undefined, "a failed lookup hides no pod");
    await replica.startEmpty("db-3");
    await replica.run();
    assert.equal(replica.placement?.join, false);
  });
}

test("bootstrap ignores a parent domain that is no service or does not resolve", async () => {
  const [unrelated, unresolved] = [new Replica(3, "example.com"), new Replica(3)];
  unrelated.pods = ["www"];
  unresolved.pods = undefined;
  for (const replica of [unrelated, unresolved]) {
    await replica.run();
    assert.equal(replica.placement?.join, false);
  }
});

test("bootstrap ignores a parent domain that lists no member for a minute", async () => {
  const [unrelated, service, stale] = [1, 2, 3].map(() => new Replica(3, "prod"));
  unrelated.pods = ["www"];
  service.pods!.push("db-3");
  stale.pods = ["db-3"];
  const replicas = [unrelated, service, stale];
  const runAll = () => Promise.all(replicas.map((replica) => replica.run()));
  for (let seconds = 0; seconds < 54; seconds += 6) await runAll();
  assert.equal(unrelated.placement?.join, undefined, "the answer may be cached");
  stale.pods = undefined;
  await runAll();
  await runAll();
  assert.deepEqual(replicas.map((it) => it.placement?.join), [false, undefined, undefined]);
});

test("bootstrap waits if an empty later member knows of a cluster", async () => {
  const replica = new Replica(3, "example.com");
  await replica.startEmpty("db-3", { exists: true });
  await replica.run();
  assert.equal(replica.placement, undefined);
  assert.match(replica.warnings[0], /the cluster exists/);
});

for (
  const [size, unused, repeats] of [[5, 3, true], [5, 2, false], [4, 2, true], [
    3,
    1,
    false,
  ]] as const
) {
  const outcome = repeats ? "is repeated" : "is not repeated";
  test(`a bootstrap ${outcome} if ${unused} of its ${size} disks are left, all unused`, async () => {
    const replica = new Replica(size);
    const disks = Array.from({ length: size }, (_, at) => `disk-${at}`);
    for (let at = size - unused; at < size; at++) {
      replica.responses.set(`db-${at}`, { unusedDisk: disks[at] });
    }
    replica.responses.set("db-1", { disks, exists: true });
    await replica.run();
    assert.equal(replica.placement?.join, undefined);
    replica.responses.set("db-1", {});
    await replica.run();
    assert.equal(replica.placement?.join, repeats ? false : undefined);
  });
}

test("a replica that reaches two clusters joins neither until one is stopped", async () => {
  const replica = new Replica(3);
  replica.responses.set("db-1", { disks: ["old"], exists: true });
  replica.responses.set("db-2", { disks: ["new"], exists: true });
  await replica.run();
  assert.match(replica.warnings[0], /two clusters.*"db-1".*"db-2".*flaredb recover/);
  replica.joinRequests = 0;
  replica.responses.set("db-1", { disks: ["old"], exists: true, assignedId: 4 });
  await replica.run();
  assert.deepEqual([replica.placement?.nodeId, replica.joinRequests], [undefined, 0]);
  replica.responses.delete("db-2");
  await replica.run();
  assert.equal(replica.placement?.nodeId, 4);
});

/** Creates the `Admission` of a follower. Of the five members, the first three are initial. */
function member(id: number) {
  const members = [1, 2, 3, 4, 5].map((id) => {
    return { peerId: id, nodeId: id, name: `db-${id}`, address: `db-${id}:1`, voter: true };
  });
  const agreedVersions = { version: 0 };
  const peer = { id, state: "follower", leader: 1, activeLeader: 1, term: 2, agreedVersions };
  const world = { dialed: [] as string[], disks: ["disk"], inbox: [] as unknown[] };
  const discover = (address: string) => {
    world.dialed.push(address);
    return Promise.resolve(encodeDescription({ ...NO_CLUSTER, disks: world.disks }));
  };
  const admission = new Admission({
    nodeId: id,
    electionTick: 2,
    calls: { region: () => ({ peer: { ...peer, establishedTerm: 0 }, inbox: world.inbox }) },
    members: { list: () => members, records: () => members, ownName: () => `db-${id}` },
    bootstrap: { isComplete: true, report: { isBootstrapped: true, disks: [[1, "disk"]] } },
    options: {
      autoJoin: { cluster: "shop", members: members.slice(0, 3) },
      storage: { identity: { cluster: "shop" } },
      transport: { discover },
    },
  } as unknown as AdmissionDeps);
  return { admission, peer, world };
}

test("a follower announces its cluster unless its leader is an initial member", async () => {
  const { admission, peer, world } = member(5);
  const announcements = async () => {
    admission.tick();
    await setImmediate();
    return world.dialed.splice(0).length;
  };
  assert.equal(await announcements(), 0);
  peer.leader = peer.activeLeader = 4;
  assert.deepEqual([await announcements(), await announcements()], [3, 1]);
  world.disks = [];
  assert.deepEqual([await announcements(), await announcements()], [1, 3]);
});

test("the first surviving voter repeats a split vote once while a replica waits", async () => {
  const join = { name: "db-1", address: "db-1:1", token: "1", version: 0, disk: "" };
  for (const [id, expected] of [[2, [3]], [3, []]] as const) {
    const { admission, peer, world } = member(id);
    Object.assign(peer, { state: "candidate", leader: 0, activeLeader: 0 });
    const campaigns = [];
    for (let tick = 0; tick < 10; tick++) {
      await admission.describe(pb.DiscoveryRequest.encode({ cluster: "shop", join }), () => true);
      if (world.inbox.pop()) campaigns.push(tick);
      admission.tick();
    }
    assert.deepEqual(campaigns, expected);
  }
});
