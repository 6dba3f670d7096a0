/**
 * Clients of a simulated store: they write, read, compact, and take leases, which they keep alive for a
 * while and then revoke or abandon. Each answer is compared with what the log makes of it.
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
} from "../../../../src/kv/mod.ts";
import { KvReadError } from "../../../../src/kv/model/errors.ts";
import { RequestError } from "../../../../src/node/mod.ts";
import type { RandomStream } from "../../../../src/sim/world/random.ts";
import { violated } from "../../../../src/sim/errors.ts";
import { ConnectionLostError, type Member } from "./member.ts";
import type { StoreWorld } from "./store_world.ts";

const encoder = new TextEncoder();
const NAMES = ["a", "b", "c", "d", "e", "f"];

/** The longest time to live of a lease, in seconds. */
export const TTL_MAX = 3;

/** How far back reads and watches go, in revisions. */
const AGE_MAX = 30;

/** A key, or a range of keys. */
export function someRange(chance: RandomStream): { key: Uint8Array; rangeEnd: Uint8Array } {
  const key = encoder.encode(chance.pick(NAMES));
  if (chance.hits(500)) return { key, rangeEnd: encoder.encode("") };
  return { key, rangeEnd: encoder.encode(chance.pick(["\0", "c", "e", "g"])) };
}

/** A revision that exists, has been compacted, or is yet to come. */
export function someRevision({ chance, knownRevision }: StoreWorld): number {
  return Math.max(1, knownRevision + 3 - chance.below(AGE_MAX));
}

/** Whether an error is one that clients of a cluster with faults must expect. */
function isExpected(error: unknown): boolean {
  return error instanceof ConnectionLostError || error instanceof RequestError;
}

/** One client. */
export class StoreClient {
  readonly #store: StoreWorld;
  readonly #id: number;
  #leases: readonly bigint[] = [];
  #count = 0;

  constructor(store: StoreWorld, id: number) {
    this.#store = store;
    this.#id = id;
  }

  /** Does one thing after the other until the clients end. */
  async live(): Promise<void> {
    const { chance } = this.#store;
    for (;;) {
      await this.#store.sleep(chance.skewed(200, 4_000) / 1_000);
      if (this.#store.isOver) return;
      const member = await this.#store.someMember();
      try {
        await this.#act(member, chance.below(100));
      } catch (error) {
        if (!isExpected(error)) throw error;
        this.#store.count("writes of unknown outcome");
      }
    }
  }

  async #act(member: Member, drawn: number): Promise<void> {
    const { chance } = this.#store;
    if (drawn < 45) {
      return void await this.#write(member, encodeCommand("put", this.#put()));
    }
    if (drawn < 53) {
      const request = deleteRangeRequest({ ...someRange(chance), prevKv: chance.hits(500) });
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
    const { chance } = this.#store;
    const lease = this.#leases.length > 0 && chance.hits(500)
      ? chance.pick(this.#leases)
      : NO_LEASE;
    const key = encoder.encode(chance.pick(NAMES));
    const value = encoder.encode(`${this.#id}.${this.#count++}`);
    return putRequest({ key, value, lease, prevKv: chance.hits(500) });
  }

  #transaction(): Uint8Array {
    const { chance, knownRevision } = this.#store;
    const target = chance.hits(500) ? CompareTarget.version : CompareTarget.mod;
    const operand = target === CompareTarget.version ? chance.below(3) : knownRevision - 2;
    const compare = {
      key: encoder.encode(chance.pick(NAMES)),
      rangeEnd: encoder.encode(""),
      target,
      operand,
      result: chance.pick(Object.values(CompareResult)),
    };
    const put: TxnOperation = { kind: "put", request: this.#put() };
    const deletion = deleteRangeRequest({ ...someRange(chance), prevKv: true });
    const success: TxnOperation[] = [{ kind: "delete-range", request: deletion }, put];
    const another = { ...this.#put(), key: encoder.encode("g") };
    const range = rangeRequest(someRange(chance));
    return encodeCommand("txn", {
      compare: [compare],
      success: chance.hits(500) ? success : [put, { kind: "put", request: another }],
      failure: [{ kind: "range", request: range }],
    });
  }

  /** Writes, and compares the answer with what the log makes of the command. */
  async #write(member: Member, command: Uint8Array): Promise<KvResult> {
    const before = this.#store.knownRevision;
    const { index, result } = await member.connect(member.propose(command));
    const expected = this.#store.oracle.resultAt(index);
    let answer: KvResult;
    try {
      answer = member.store.as(MEMBER).resultOf(result);
    } catch (error) {
      if (!(error instanceof KvReadError)) throw error;
      return expected;
    }
    if (answer.kind === "failure") answer = { ...answer, message: "" };
    if (!isDeepStrictEqual(answer, expected)) {
      violated(
        "store-semantics",
        `index ${index}: expected ${show(expected)}, got ${show(answer)}`,
      );
    }
    if ("revision" in answer) this.#learn(before, answer.revision);
    this.#store.count("writes acknowledged");
    return answer;
  }

  /** What was known when something was asked for is seen by the answer. */
  #learn(before: number, revision: number): void {
    if (revision < before) {
      violated("linearizability", `revision ${revision} is answered, and ${before} was known`);
    }
    this.#store.knownRevision = Math.max(this.#store.knownRevision, revision);
  }

  async #compact(member: Member): Promise<void> {
    const { chance, knownRevision } = this.#store;
    const revision = Math.max(1, knownRevision + 2 - chance.below(AGE_MAX));
    const answer = await this.#write(
      member,
      encodeCommand("compact", { revision }),
    );
    if (answer.kind === "done") this.#store.count("compactions by clients");
  }

  async #read(member: Member): Promise<void> {
    const { chance, oracle, knownRevision } = this.#store;
    const revision = chance.hits(500) ? someRevision(this.#store) : 0;
    const request = rangeRequest({ ...someRange(chance), revision });
    await member.connect(member.read());
    const { store } = member;
    this.#learn(knownRevision, store.revision);
    if (revision > 0) this.#store.count("reads of old revisions");
    const [oldest, newest] = [store.compactedRevision, store.revision];
    const refusal = revision > newest
      ? "KV_FUTURE_REVISION"
      : revision > 0 && revision < oldest
      ? "KV_COMPACTED"
      : undefined;
    if (refusal === "KV_COMPACTED") this.#store.count("reads refused as compacted");
    const expected = refusal ?? oracle.reference.range(request, newest);
    const found = readOrCode(member, request);
    if (!isDeepStrictEqual(found, expected)) {
      const what = `a read at revision ${revision} of ${newest}, compacted at ${oldest}`;
      violated("store-semantics", `${what}: expected ${show(expected)}, found ${show(found)}`);
    }
    this.#store.count("reads served");
  }

  async #grant(member: Member): Promise<void> {
    const ttl = this.#store.chance.between(1, TTL_MAX);
    const id = BigInt(this.#id * 1_000 + ++this.#count);
    const answer = await this.#write(
      member,
      encodeCommand("lease-grant", { id, ttl }),
    );
    if (answer.kind !== "done") violated("store-semantics", `lease ${id} is not granted`);
    this.#leases = [...this.#leases, id];
    this.#store.run(this.#keepAlive(id, ttl));
  }

  /** Keeps a lease alive for a while, and then revokes or abandons it. */
  async #keepAlive(id: bigint, ttl: number): Promise<void> {
    const { chance } = this.#store;
    for (let left = chance.below(8); left > 0; left--) {
      await this.#store.sleep(ttl * chance.between(100, 1_100) / 1_000);
      if (this.#store.isOver) return;
      if (!await this.#renew(id, ttl)) break;
    }
    if (chance.hits(400)) await this.#revoke(id);
    this.#leases = this.#leases.filter((one) => one !== id);
  }

  /** Returns whether the lease may live. */
  async #renew(id: bigint, ttl: number): Promise<boolean> {
    const { times, reference } = this.#store.oracle;
    const askedAt = times.now();
    const member = await this.#store.someMember();
    try {
      const left = await member.connect(member.lessor.renew(id));
      if (left > 0) {
        this.#store.count("leases kept alive");
        times.acknowledged(id, ttl, askedAt);
        return true;
      }
      this.#store.count("keep-alives that came too late");
      if (reference.leases.has(id)) violated("lease-life", `lease ${id} lives, and is said not to`);
      return false;
    } catch (error) {
      if (!isExpected(error)) throw error;
      return true;
    }
  }

  async #revoke(id: bigint): Promise<void> {
    try {
      const member = await this.#store.someMember();
      const answer = await this.#write(
        member,
        encodeCommand("lease-revoke", { id }),
      );
      if (answer.kind === "done") this.#store.count("leases revoked");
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

/** An answer for people. */
function show(value: unknown): string {
  const decoder = new TextDecoder();
  return JSON.stringify(value, (_, part) => {
    if (typeof part === "bigint") return String(part);
    return part instanceof Uint8Array ? decoder.decode(part) : part;
  });
}
