/**
 * Password hashing with bcrypt, as in etcd, so that passwords survive a migration in either
 * direction. The member that receives a request hashes the password, so plaintext never reaches the
 * log or the store. Concurrency is limited so that password guessing cannot monopolize the CPU.
 *
 * Client addresses take turns, so a flood from one does not lock out the others. The queue of each
 * is LIFO: under overload some logins still finish in time, whereas with FIFO all would time out
 * while queued. Identical concurrent logins share one hash computation.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { randomBytes, timingSafeEqual } from "node:crypto";
import { type Call, CallRejection } from "../../client_port/mod.ts";
import { EtcdStatus } from "../protocol/statuses.ts";
import { bcrypt } from "./bcrypt.ts";

/** Version and cost of new hashes: etcd's default, which takes less than 100 ms. */
const PREFIX = "$2a$10$";

/** Matches a bcrypt hash, and captures its version, cost and salt. */
const HASH = /^(\$2[aby]\$(?:0[4-9]|[12]\d|3[01])\$[./A-Za-z\d]{22})[./A-Za-z\d]{31}$/;

/** Maximum size of a new password in bytes. bcrypt ignores all further bytes. */
export const PASSWORD_BYTES_MAX = 72;

/** Maximum number of passwords hashed concurrently. Further passwords are queued. */
export const CONCURRENT_HASHES_MAX = 2;

/** Maximum number of passwords queued for hashing. Beyond it, the busiest address loses one. */
export const PASSWORDS_WAITING_MAX = 256;

/** The fields of a call that show who its client is, and whether it still waits for the hash. */
export type PasswordCall = Pick<Call, "isOver" | "deadline"> & Partial<Pick<Call, "peer">>;

/** User name and password of a login attempt. */
export interface LoginCredentials {
  readonly name: string;
  readonly password: string;
}

/** A queued or running hash computation, and the calls that wait for it. */
interface HashJob {
  /** Address of the first caller, without the port. */
  readonly address: string;
  readonly calls: PasswordCall[];
  readonly result: Promise<string>;
  readonly begin: () => void;
  readonly reject: (error: CallRejection) => void;
}

/** Queued hash jobs by input, with the most recently requested job last. */
const waiting = new Map<string, HashJob>();
const running = new Map<string, HashJob>();
/** Addresses with queued jobs, in the order of their next turn. */
const turns = new Set<string>();

/**
 * Hashes a password. The result includes the salt and the cost.
 *
 * @throws CallRejection if the call has ended or the queue overflows.
 */
export function hashPassword(password: string, call: PasswordCall): Promise<string> {
  const salt = randomBytes(16).toString("base64").slice(0, 22).replaceAll("+", ".");
  return derive({ name: "", password }, PREFIX + salt, call);
}

/**
 * Verifies a password against a hash. If there is no valid hash, returns false after the same
 * amount of work, so that timing does not reveal unknown users.
 *
 * @throws CallRejection if the call has ended or the queue overflows.
 */
export async function verifyPassword(
  credentials: LoginCredentials,
  hash: string | undefined,
  call: PasswordCall,
): Promise<boolean> {
  const [expected, salt = DUMMY_SALT] = HASH.exec(hash ?? "") ?? [];
  const found = await derive(credentials, salt, call);
  return expected !== undefined && timingSafeEqual(Buffer.from(found), Buffer.from(expected));
}

const DUMMY_SALT = PREFIX + ".".repeat(22);

async function derive(
  { name, password }: LoginCredentials,
  salt: string,
  call: PasswordCall,
): Promise<string> {
  // The key includes the user name. Otherwise logins of two unknown users would share a job, and
  // timing would reveal that they do not exist.
  const key = JSON.stringify([name, password, salt]);
  const job = running.get(key) ?? waiting.get(key) ?? createJob(password, salt, call);
  job.calls.push(call);
  if (!running.has(key)) {
    waiting.delete(key);
    waiting.set(key, job);
    turns.add(job.address);
    beginNext();
  }
  const hash = await job.result;
  if (isAbandoned(call)) throw new CallRejection(EtcdStatus.timedOut);
  return hash;
}

function createJob(password: string, salt: string, { peer = "" }: PasswordCall): HashJob {
  const { promise: result, resolve, reject } = Promise.withResolvers<string>();
  const begin = (): void => resolve(bcrypt(password, salt));
  return { address: peer.replace(/:\d+$/, ""), calls: [], result, begin, reject };
}

function beginNext(): void {
  while (waiting.size > 0 && running.size < CONCURRENT_HASHES_MAX) {
    const [address] = turns;
    const queue = queueOf(address);
    const [key, job] = queue.at(-1)!;
    waiting.delete(key);
    turns.delete(address);
    if (queue.length > 1) turns.add(address);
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
  const [key, { address, reject }] = all.find(([, { calls }]) => calls.every(isAbandoned)) ??
    [...Map.groupBy(all, ([, job]) => job.address).values()]
      .reduce((longest, queue) => queue.length > longest.length ? queue : longest)[0];
  waiting.delete(key);
  if (queueOf(address).length === 0) turns.delete(address);
  reject(new CallRejection(EtcdStatus.tooManyRequests));
}

/** Returns the queued jobs of an address, oldest first. */
function queueOf(address: string): [string, HashJob][] {
  return [...waiting].filter(([, job]) => job.address === address);
}

function isAbandoned({ isOver, deadline }: PasswordCall): boolean {
  return isOver || Date.now() >= deadline;
}
