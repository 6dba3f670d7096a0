/**
 * Password hashing with scrypt. The member that receives a request hashes the password, so
 * plaintext never reaches the log or the store. Concurrency is limited so that password guessing
 * cannot monopolize the CPU.
 *
 * The queue is LIFO: under overload some logins still finish in time, whereas with FIFO all would
 * time out while queued. Identical concurrent logins share one hash computation.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { randomBytes, scrypt, timingSafeEqual } from "node:crypto";
import { type Call, CallRejection } from "../../grpc/mod.ts";
import { EtcdStatus } from "../api/statuses.ts";

/** scrypt parameters: 32 MiB of memory and typically less than 100 ms per hash. */
const COST = { N: 32_768, r: 8, p: 1 };

const HASH_BYTES = 32;
const SALT_BYTES = 16;

/** Maximum number of passwords hashed concurrently. Further passwords are queued. */
export const CONCURRENT_HASHES_MAX = 2;

/** Maximum number of passwords queued for hashing. On overflow, the oldest is rejected. */
export const PASSWORDS_WAITING_MAX = 256;

/** The fields of a call that show whether its client still waits for the hash. */
export type PasswordCall = Pick<Call, "isOver" | "deadline">;

/** User name and password of a login attempt. */
export interface LoginCredentials {
  readonly name: string;
  readonly password: string;
}

/** A queued or running hash computation, and the calls that wait for it. */
interface HashJob {
  readonly calls: PasswordCall[];
  readonly result: Promise<Buffer>;
  readonly begin: () => void;
  readonly reject: (error: CallRejection) => void;
}

/** Queued hash jobs by input, with the most recently requested job last. */
const waiting = new Map<string, HashJob>();
const running = new Map<string, HashJob>();

/**
 * Hashes a password. The result includes the salt and the scrypt parameters.
 *
 * @throws CallRejection if the call has ended or the queue overflows.
 */
export async function hashPassword(password: string, call: PasswordCall): Promise<string> {
  const salt = randomBytes(SALT_BYTES);
  const hash = await derive({ name: "", password }, salt, COST, call);
  return ["scrypt", COST.N, COST.r, COST.p, salt.toString("base64"), hash.toString("base64")]
    .join("$");
}

/**
 * Verifies a password against a hash. If there is no hash, returns false after the same amount of
 * work, so that timing does not reveal unknown users.
 *
 * @throws CallRejection if the call has ended or the queue overflows.
 */
export async function verifyPassword(
  credentials: LoginCredentials,
  hash: string | undefined,
  call: PasswordCall,
): Promise<boolean> {
  const [, N, r, p, salt, expected] = (hash ?? DUMMY_HASH).split("$");
  const cost = { N: Number(N), r: Number(r), p: Number(p) };
  const found = await derive(credentials, Buffer.from(salt!, "base64"), cost, call);
  return timingSafeEqual(found, Buffer.from(expected!, "base64")) && hash !== undefined;
}

const DUMMY_HASH = ["scrypt", COST.N, COST.r, COST.p, "AAAA", "A".repeat(43) + "="].join("$");

async function derive(
  { name, password }: LoginCredentials,
  salt: Buffer,
  cost: typeof COST,
  call: PasswordCall,
): Promise<Buffer> {
  // The key includes the user name. Otherwise logins of two unknown users would share a job, and
  // timing would reveal that they do not exist.
  const key = JSON.stringify([name, password, salt.toString("base64"), cost]);
  const job = running.get(key) ?? waiting.get(key) ?? createJob(password, salt, cost);
  job.calls.push(call);
  if (!running.has(key)) {
    waiting.delete(key);
    waiting.set(key, job);
    beginNext();
  }
  const hash = await job.result;
  if (isAbandoned(call)) throw new CallRejection(EtcdStatus.timedOut);
  return hash;
}

function createJob(password: string, salt: Buffer, cost: typeof COST): HashJob {
  const options = { ...cost, maxmem: 2 * 128 * cost.N * cost.r };
  const { promise: result, resolve, reject } = Promise.withResolvers<Buffer>();
  const begin = (): void =>
    resolve(
      new Promise((done, fail) => {
        scrypt(password, salt, HASH_BYTES, options, (error, hash) => {
          // On success, Bun passes undefined instead of null.
          if (error) fail(error);
          else done(hash);
        });
      }),
    );
  return { calls: [], result, begin, reject };
}

function beginNext(): void {
  while (waiting.size > 0 && running.size < CONCURRENT_HASHES_MAX) {
    const [key, job] = [...waiting].at(-1)!;
    waiting.delete(key);
    if (job.calls.every(isAbandoned)) job.reject(new CallRejection(EtcdStatus.timedOut));
    else {
      running.set(key, job);
      const end = (): void => {
        running.delete(key);
        beginNext();
      };
      job.result.then(end, end);
      job.begin();
    }
  }
  if (waiting.size <= PASSWORDS_WAITING_MAX) return;
  const all = [...waiting];
  const [key, { reject }] = all.find(([, { calls }]) => calls.every(isAbandoned)) ?? all[0]!;
  waiting.delete(key);
  reject(new CallRejection(EtcdStatus.tooManyRequests));
}

function isAbandoned({ isOver, deadline }: PasswordCall): boolean {
  return isOver || Date.now() >= deadline;
}
