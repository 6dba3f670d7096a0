/**
 * The compatibility scenario for the `etcdctl` binary in `ETCDCTL`; `README.md` describes the
 * output. Each call starts a process, so this scenario makes fewer calls than the others.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";

const [prefix, from, ...endpoints] = process.argv.slice(2);
const program = process.env.ETCDCTL ?? "etcdctl";
const user = process.env.ETCD_USER;
let running = true;
process.stdin.resume().on("end", () => running = false);

function emit(...record: unknown[]): void {
  process.stdout.write(`${JSON.stringify(record)}\n`);
}

const children = new Set<ChildProcess>();
process.once("SIGTERM", () => process.exit(143));
process.once("exit", () => children.forEach((child) => child.kill("SIGKILL")));

function start(...args: string[]): ChildProcess {
  const env = {
    ...process.env,
    ETCDCTL_ENDPOINTS: endpoints.join(),
    ...user && { ETCDCTL_USER: `${user}:${user}` },
  };
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "pipe"] });
  children.add(child);
  return child.once("close", () => children.delete(child));
}

/** Runs etcdctl and returns its output. On failure, throws the last line of standard error. */
async function call(input: string, ...args: string[]): Promise<string> {
  const child = start(...args);
  let [output, stderr] = ["", ""];
  child.stdout!.on("data", (chunk) => output += chunk);
  child.stderr!.on("data", (chunk) => stderr += chunk);
  child.stdin!.on("error", () => {}).end(input);
  const code = await new Promise((resolve) => child.once("close", resolve));
  if (code === 0) return output;
  throw new Error(`etcdctl ${args[0]}: ${stderr.trim().split("\n").at(-1)}`);
}

async function repeat(what: string, part: (number: number) => Promise<unknown>): Promise<void> {
  for (let number = 0; running; number++) {
    try {
      await part(number);
    } catch (error) {
      if (running) emit("error", what, (error as Error).message);
    }
    await pause(300);
  }
}

function write(): Promise<void> {
  return repeat("write", async (number) => {
    const key = `${prefix}data/${number % 7}`;
    const isDeletion = number % 10 === 9;
    const args = isDeletion ? ["del", key] : ["put", key, `${number}`];
    const { header, deleted } = JSON.parse(await call("", ...args, "--write-out=json"));
    if (!isDeletion) emit("put", key, `${number}`, header.revision);
    else if (deleted === 1) emit("deleted", key, header.revision);
  });
}

/** Checks that a write outside the user's key range is denied. */
async function writeForbidden(): Promise<void> {
  await repeat("forbidden write", async () => {
    try {
      await call("", "put", "forbidden", "");
    } catch (error) {
      if (!(error as Error).message.includes("permission denied")) throw error;
      emit("denied");
    }
  });
}

/** Records watch events. etcdctl resumes a watch automatically unless its member has no leader. */
async function watch(): Promise<void> {
  let next = Number(from);
  for (;;) {
    const child = start("watch", prefix, "--prefix", `--rev=${next}`, "--write-out=json");
    for await (const line of createInterface({ input: child.stdout! })) {
      for (const { type, kv } of JSON.parse(line).Events ?? []) {
        const [key, value] = [kv.key, kv.value ?? ""].map((text) =>
          Buffer.from(text, "base64").toString()
        );
        emit("event", type === 1 ? "DELETE" : "PUT", key, value, kv.mod_revision);
        next = kv.mod_revision + 1;
        if (key !== `${prefix}end`) continue;
        child.kill();
        return;
      }
    }
    emit("error", "watch", "the watch ended unexpectedly");
  }
}

/** Keeps one leased key alive and lets other leased keys expire. */
async function lease(): Promise<void> {
  const grant = async (seconds: number): Promise<string> =>
    (await call("", "lease", "grant", `${seconds}`)).split(" ")[1];
  const kept = repeat("keep", async (number) => {
    const [id, key] = [await grant(30), `${prefix}kept/${number}`];
    await call("", "put", key, "", `--lease=${id}`);
    emit("kept", key);
    // etcdctl abandons the lease if the first response exceeds the dial timeout by a second.
    const child = start("lease", "keep-alive", id, "--dial-timeout=30s");
    let respondedAt = Date.now();
    child.stdout!.on("data", (chunk) => {
      // Count only renewals: the last output line reports the lease's expiry.
      if (`${chunk}`.includes("keepalived")) respondedAt = Date.now();
    });
    while (running && child.exitCode === null) await pause(100);
    if (running) emit("abandoned", key, Date.now() - respondedAt);
    child.kill();
  });
  await repeat("left lease", async (number) => {
    const end = Date.now() + 3_000;
    await call("", "put", `${prefix}left/${number}`, `${end}`, `--lease=${await grant(3)}`);
  });
  await kept;
}

/** Performs three writes, each fenced by the existence of the lock key. */
async function hold(section: string, holder: string, key: string): Promise<void> {
  for (let count = 0; count < 3; count++) {
    await call(`create("${key}") > "0"\n\nput ${prefix}section/${section} ${holder}\n\n\n`, "txn");
  }
}

/** Runs `body` while `etcdctl lock` or `elect` holds the key that it prints first. */
async function whileHolder(args: string[], body: (key: string) => Promise<void>): Promise<void> {
  const child = start(...args);
  const ended = new Promise((resolve) => child.once("close", resolve));
  const end = setInterval(() => running || child.kill("SIGINT"), 100);
  try {
    for await (const key of createInterface({ input: child.stdout! })) {
      await body(key);
      break;
    }
  } finally {
    child.kill("SIGINT");
    await ended;
    clearInterval(end);
  }
}

function lock(name: string): Promise<void> {
  return repeat(
    "lock",
    (number) =>
      whileHolder(
        ["lock", `${prefix}lock`, "--ttl=10"],
        (key) => hold("lock", `${name}-${number}`, key),
      ),
  );
}

function campaign(name: string): Promise<void> {
  return repeat(
    "election",
    (number) =>
      whileHolder(
        ["elect", `${prefix}election`, name],
        (key) => hold("election", `${name}-${number}`, key),
      ),
  );
}

const watching = watch();
const holders = ["one", "other"].flatMap((name) => [lock(name), campaign(name)]);
await Promise.all([write(), lease(), user && writeForbidden(), ...holders]);
running = true;
await repeat("end", async () => {
  await call("", "put", `${prefix}end`, "");
  running = false;
});
await watching;
process.exit(0);
