/**
 * Passwords: hashed by scrypt where a request comes in, a few at a time, so that neither the log nor the
 * store ever holds one, and that who guesses many keeps nobody else from the processor for long.
 *
 * Whoever came last is next. Where more come than can be hashed, some are served in time so; in the order in
 * which they came, each would have given up before its turn. Equal logins of a moment share a hash.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { type Call, CallRejection } from "../../grpc/mod.ts";
import { EtcdStatus } from "../api/statuses.ts";

/** The cost: 32 MiB of memory, and as a rule less than a tenth of a second. */
const COST = { N: 32_768, r: 8, p: 1 };

const HASH_BYTES = 32;
const SALT_BYTES = 16;

/** Passwords that a member hashes side by side; further ones wait. */
export const PASSWORDS_AT_ONCE_MAX = 2;

/** Passwords that wait to be hashed; with one more, the oldest is refused. */
export const PASSWORDS_WAITING_MAX = 256;

/** What is asked of a call that a password is hashed for. */
export type PasswordCall = Pick<Call, "isOver" | "deadline">;

/** A name and a password that came together. */
export interface ShownPassword {
  readonly name: string;
  readonly password: string;
}

/** A password that is hashed, or waits for it, and the calls that wait for the same hash. */
interface Hashing {
  readonly calls: PasswordCall[];
  readonly result: Promise<Buffer>;
  readonly begin: () => void;
  readonly refuse: (error: CallRejection) => void;
}

/** By what is hashed, the one that was asked for last at the end. */
const waiting = new Map<string, Hashing>();
const running = new Map<string, Hashing>();

/**
 * The hash of a password, with all that is needed to check another one against it.
 *
 * @throws CallRejection by rejection when the call has ended, or too many wait
 */
export async function hashPassword(password: string, call: PasswordCall): Promise<string> {
  const salt = randomBytes(SALT_BYTES);
  const hash = await derive({ name: "", password }, salt, COST, call);
  return ["scrypt", COST.N, COST.r, COST.p, salt.toString("base64"), hash.toString("base64")]
    .join("$");
}

/**
 * Whether this is the password of a hash. Without one it takes as long, and is not.
 *
 * @throws CallRejection by rejection as `hashPassword`
 */
export async function isPassword(
  shown: ShownPassword,
  hash: string | undefined,
  call: PasswordCall,
): Promise<boolean> {
  const [, N, r, p, salt, expected] = (hash ?? NOBODYS_HASH).split("$");
  const cost = { N: Number(N), r: Number(r), p: Number(p) };
  const found = await derive(shown, Buffer.from(salt!, "base64"), cost, call);
  return timingSafeEqual(found, Buffer.from(expected!, "base64")) && hash !== undefined;
}

const NOBODYS_HASH = ["scrypt", COST.N, COST.r, COST.p, "AAAA", "A".repeat(43) + "="].join("$");

async function derive(
  { name, password }: ShownPassword,
  salt: Buffer,
  cost: typeof COST,
  call: PasswordCall,
): Promise<Buffer> {
  // With the name: two that nobody has would else be faster together, which tells that nobody has them.
  const key = JSON.stringify([name, password, salt.toString("base64"), cost]);
  const hashing = running.get(key) ?? waiting.get(key) ?? newHashing(password, salt, cost);
  hashing.calls.push(call);
  if (!running.has(key)) {
    waiting.delete(key);
    waiting.set(key, hashing);
    beginNext();
  }
  const hash = await hashing.result;
  if (hasGivenUp(call)) throw new CallRejection(EtcdStatus.timedOut);
  return hash;
}

function newHashing(password: string, salt: Buffer, cost: typeof COST): Hashing {
  const options = { ...cost, maxmem: 2 * 128 * cost.N * cost.r };
  const { promise: result, resolve, reject: refuse } = Promise.withResolvers<Buffer>();
  const begin = (): void =>
    resolve(
      new Promise((done, fail) => {
        scrypt(password, salt, HASH_BYTES, options, (error, hash) => {
          // Bun has undefined instead of null.
          if (error) fail(error);
          else done(hash);
        });
      }),
    );
  return { calls: [], result, begin, refuse };
}

function beginNext(): void {
  while (waiting.size > 0 && running.size < PASSWORDS_AT_ONCE_MAX) {
    const [key, hashing] = [...waiting].at(-1)!;
    waiting.delete(key);
    if (hashing.calls.every(hasGivenUp)) hashing.refuse(new CallRejection(EtcdStatus.timedOut));
    else {
      running.set(key, hashing);
      const end = (): void => {
        running.delete(key);
        beginNext();
      };
      hashing.result.then(end, end);
      hashing.begin();
    }
  }
  if (waiting.size <= PASSWORDS_WAITING_MAX) return;
  const all = [...waiting];
  const [key, { refuse }] = all.find(([, { calls }]) => calls.every(hasGivenUp)) ?? all[0]!;
  waiting.delete(key);
  refuse(new CallRejection(EtcdStatus.tooManyRequests));
}

function hasGivenUp({ isOver, deadline }: PasswordCall): boolean {
  return isOver || Date.now() >= deadline;
}
