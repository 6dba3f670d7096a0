/**
 * Simulated store clients. They write, read, compact, and grant leases, which they keep alive and
 * then revoke or abandon. Every response is compared with the reference model.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import {
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  encodeCommand,
  type KvResult,
  MEMBER,
  NO_LEASE,
  putRequest,
  type RangeRequest,
  rangeRequest,
  type TxnOperation,
} from "../../../../src/server/kv/mod.ts";
import { KvReadError } from "../../../../src/server/kv/model/errors.ts";
import { RequestError } from "../../../../src/node/mod.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import { violated } from "../../../../src/sim/errors.ts";
import { ConnectionLostError, type Member } from "./member.ts";
import type { StoreWorld } from "./store_world.ts";
import { readAll } from "../../../../src/server/kv/mvcc/range_cursor.ts";

const encoder = new TextEncoder();
const NAMES = ["a", "b", "c", "d", "e", "f"];

/** Maximum lease TTL, in seconds. */
export const TTL_MAX = 3;

/** Maximum age of the revision that a read or watch requests, in revisions. */
const AGE_MAX = 30;

/** Picks a random key or key range. */
export function randomRange(random: RandomStream): { key: Uint8Array; rangeEnd: Uint8Array } {
  const key = encoder.encode(random.pick(NAMES));
  if (random.hits(500)) return { key, rangeEnd: encoder.encode("") };
  return { key, rangeEnd: encoder.encode(random.pick(["\0", "c", "e", "g"])) };
}

/** Picks a random revision, which may be compacted or in the future. */
export function randomRevision({ random, knownRevision }: StoreWorld): number {
  return Math.max(1, knownRevision + 3 - random.below(AGE_MAX));
}

/** Whether a client error is expected under fault injection. */
function isExpected(error: unknown): boolean {
  return error instanceof ConnectionLostError || error instanceof RequestError;
}

/** A client that issues random requests. */
export class StoreClient {
  readonly #store: StoreWorld;
  readonly #id: number;
  #leases: readonly bigint[] = [];
  #count = 0;

  constructor(store: StoreWorld, id: number) {
    this.#store = store;
    this.#id = id;
  }

  /** Issues requests sequentially until the workload stops. */
  async run(): Promise<void> {
    const { random } = this.#store;
    for (;;) {
      await this.#store.sleep(random.skewed(200, 4_000) / 1_000);
      if (this.#store.isOver) return;
      const member = await this.#store.randomMember();
      try {
        await this.#act(member, random.below(100));
      } catch (error) {
        if (!isExpected(error)) throw error;
        this.#store.count("writes of unknown outcome");
      }
    }
  }

  async #act(member: Member, drawn: number): Promise<void> {
    const { random } = this.#store;
    if (drawn < 45) {
      return void await this.#write(member, encodeCommand("put", this.#put()));
    }
    if (drawn < 53) {
      const request = deleteRangeRequest({ ...randomRange(random), prevKv: random.hits(500) });
      return void await this.#write(
        member,
        encodeCommand("delete-range", request),
      );
    }
    if (drawn < 63) return void await this.#write(member, this.#transaction());
    if (drawn < 68) return await this.#compact(member);
    if (drawn < 78) return await this.#grant(member);
    await this.#read(member);
  }

  #put() {
    const { random } = this.#store;
    const lease = this.#leases.length > 0 && random.hits(500)
      ? random.pick(this.#leases)
      : NO_LEASE;
    const key = encoder.encode(random.pick(NAMES));
    if (random.hits(100)) return putRequest({ key, lease, ignoreValue: true });
    const value = encoder.encode(`${this.#id}.${this.#count++}`);
    return putRequest({ key, value, lease, prevKv: random.hits(500) });
  }

  #transaction(): Uint8Array {
    const { random, knownRevision } = this.#store;
    const target = random.hits(500) ? CompareTarget.version : CompareTarget.mod;
    const operand = target === CompareTarget.version ? random.below(3) : knownRevision - 2;
    const compare = {
      ...randomRange(random),
      target,
      operand,
      result: random.pick(Object.values(CompareResult)),
    };
    const put: TxnOperation = { kind: "put", request: this.#put() };
    const deletion = deleteRangeRequest({ ...randomRange(random), prevKv: true });
    const success: TxnOperation[] = [{ kind: "delete-range", request: deletion }, put];
    const another = { ...this.#put(), key: encoder.encode("g") };
    const range = rangeRequest(randomRange(random));
    return encodeCommand("txn", {
      compare: [compare],
      success: random.hits(500) ? success : [put, { kind: "put", request: another }],
      failure: [{ kind: "range", request: range }],
    });
  }

  /** Proposes a command and compares the response with the reference model. */
  async #write(member: Member, command: Uint8Array): Promise<KvResult> {
    const before = this.#store.knownRevision;
    const { index, result } = await member.connect(member.propose(command));
    const expected = this.#store.oracle.resultAt(index);
    let response: KvResult;
    try {
      response = readAll(member.store.as(MEMBER).readResult(result));
    } catch (error) {
      if (!(error instanceof KvReadError)) throw error;
      return expected;
    }
    if (response.kind === "failure") response = { ...response, message: "" };
    if (!isDeepStrictEqual(response, expected)) {
      violated(
        "store-semantics",
        `index ${index}: expected ${show(expected)}, got ${show(response)}`,
      );
    }
    if ("revision" in response) this.#observeRevision(before, response.revision);
    this.#store.count("writes acknowledged");
    return response;
  }

  /** Checks that a response's revision is at least the highest seen before the request was sent. */
  #observeRevision(before: number, revision: number): void {
    if (revision < before) {
      violated(
        "linearizability",
        `response has revision ${revision}, but ${before} was already observed`,
      );
    }
    this.#store.knownRevision = Math.max(this.#store.knownRevision, revision);
  }

  async #compact(member: Member): Promise<void> {
    const { random, knownRevision } = this.#store;
    const revision = Math.max(1, knownRevision + 2 - random.below(AGE_MAX));
    const response = await this.#write(
      member,
      encodeCommand("compact", { revision }),
    );
    if (response.kind === "done") this.#store.count("compactions by clients");
  }

  async #read(member: Member): Promise<void> {
    const { random, oracle, knownRevision } = this.#store;
    const revision = random.hits(500) ? randomRevision(this.#store) : 0;
    const request = rangeRequest({ ...randomRange(random), revision });
    await member.connect(member.read());
    const { store } = member;
    this.#observeRevision(knownRevision, store.revision);
    if (revision > 0) this.#store.count("reads of old revisions");
    const [oldest, newest] = [store.compactedRevision, store.revision];
    const rejection = revision > newest
      ? "KV_FUTURE_REVISION"
      : revision > 0 && revision < oldest
      ? "KV_COMPACTED"
      : undefined;
    if (rejection === "KV_COMPACTED") this.#store.count("reads rejected as compacted");
    const expected = rejection ?? oracle.reference.range(request, newest);
    const found = readOrCode(member, request);
    if (!isDeepStrictEqual(found, expected)) {
      const what = `a read at revision ${revision} of ${newest}, compacted at ${oldest}`;
      violated("store-semantics", `${what}: expected ${show(expected)}, found ${show(found)}`);
    }
    this.#store.count("reads served");
  }

  async #grant(member: Member): Promise<void> {
    const ttl = this.#store.random.between(1, TTL_MAX);
    const id = BigInt(this.#id * 1_000 + ++this.#count);
    const response = await this.#write(
      member,
      encodeCommand("lease-grant", { id, ttl }),
    );
    if (response.kind !== "done") violated("store-semantics", `lease ${id} is not granted`);
    this.#leases = [...this.#leases, id];
    this.#store.run(this.#keepAlive(id, ttl));
  }

  /** Keeps a lease alive for a while, and then revokes or abandons it. */
  async #keepAlive(id: bigint, ttl: number): Promise<void> {
    const { random } = this.#store;
    // The leader may not have applied the grant yet.
    if (random.hits(500)) await this.#renew(id, ttl);
    for (let left = random.below(8); left > 0; left--) {
      await this.#store.sleep(ttl * random.between(100, random.hits(300) ? 2_000 : 1_100) / 1_000);
      if (this.#store.isOver) return;
      if (random.hits(200)) this.#store.run(this.#timeToLive(id, ttl));
      if (!await this.#renew(id, ttl)) break;
    }
    if (random.hits(400)) {
      await this.#revoke(id);
      // The leader may not have applied the revocation yet.
      if (!this.#store.isOver) await this.#renew(id, ttl);
    }
    this.#leases = this.#leases.filter((leaseId) => leaseId !== id);
  }

  /** Sends a keep-alive. Returns false only if the server reports that the lease has expired. */
  async #renew(id: bigint, ttl: number): Promise<boolean> {
    const { times, reference } = this.#store.oracle;
    const requestedAt = times.now();
    const member = await this.#store.randomMember();
    const existed = reference.leases.has(id);
    try {
      const left = await member.connect(member.lessor.renew(id));
      if (left > 0) {
        if (!existed) {
          violated("lease-life", `lease ${id} was renewed after its expiry or revocation`);
        }
        this.#store.count("leases kept alive");
        times.acknowledged(id, ttl, requestedAt);
        return true;
      }
      this.#store.count("keep-alives for expired leases");
      if (reference.leases.has(id)) {
        violated("lease-life", `lease ${id} is active but was reported as expired`);
      }
      return false;
    } catch (error) {
      if (!isExpected(error)) throw error;
      return true;
    }
  }

  /** Checks that a TTL is reported only for a live lease, and that the lease lasts that long. */
  async #timeToLive(id: bigint, grantedTtl: number): Promise<void> {
    const { times, reference } = this.#store.oracle;
    const member = await this.#store.randomMember();
    const [requestedAt, existed] = [times.now(), reference.leases.has(id)];
    try {
      const { ttl } = await member.connect(member.lessor.timeToLive(id));
      if (ttl < 0 ? reference.leases.has(id) : !existed) {
        violated("lease-life", `lease ${id} has the stale TTL ${ttl}`);
      }
      // A renewal cancels the grace period of a new leader.
      if (ttl > 0) times.acknowledged(id, Math.min(ttl, grantedTtl), requestedAt);
      this.#store.count("TTLs reported");
    } catch (error) {
      if (!isExpected(error)) throw error;
    }
  }

  async #revoke(id: bigint): Promise<void> {
    try {
      const member = await this.#store.randomMember();
      const response = await this.#write(
        member,
        encodeCommand("lease-revoke", { id }),
      );
      if (response.kind === "done") this.#store.count("leases revoked");
    } catch (error) {
      if (!isExpected(error)) throw error;
    }
  }
}

function readOrCode({ store }: Member, request: RangeRequest): unknown {
  try {
    return store.as(MEMBER).range(request);
  } catch (error) {
    if (error instanceof KvReadError) return error.code;
    throw error;
  }
}

/** Formats a response for an error message. */
function show(value: unknown): string {
  const decoder = new TextDecoder();
  return JSON.stringify(value, (_, part) => {
    if (typeof part === "bigint") return String(part);
    return part instanceof Uint8Array ? decoder.decode(part) : part;
  });
}
