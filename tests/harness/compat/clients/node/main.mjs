/**
 * Compatibility scenario for npm's etcd3, which is loaded from the directory in `PACKAGES`. See
 * ../README.md for the output.
 */

import { createRequire } from "node:module";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";

const require = createRequire(`${process.env.PACKAGES}/`);
const { Etcd3 } = require("etcd3");
const { ExponentialBackoff, noop } = require("cockatiel");
const CALL_TIMEOUT_MS = 5_000;
const HANG_TIMEOUT_MS = 15_000;

const [prefix, from, ...hosts] = process.argv.slice(2);
const user = process.env.ETCD_USER;
const callOptions = () => ({ deadline: Date.now() + CALL_TIMEOUT_MS });
const client = new Etcd3({
  hosts,
  auth: user && { username: user, password: user, callOptions },
  faultHandling: {
    // Circuit breakers are disabled to avoid a hang (findings/README.md).
    host: () => noop,
    // By default, a watch waits up to 30 seconds between reconnection attempts.
    watchBackoff: new ExponentialBackoff({ maxDelay: 1_000 }),
  },
  defaultCallOptions: ({ isStream }) => isStream ? {} : callOptions(),
});
let running = true;
process.stdin.resume().on("end", () => running = false);

function emit(...record) {
  process.stdout.write(`${JSON.stringify(record)}\n`);
}

/** Applies a timeout, because some etcd3 calls never settle under fault injection. */
async function withTimeout(call) {
  const over = new AbortController();
  const late = pause(HANG_TIMEOUT_MS, undefined, { signal: over.signal })
    .then(() => Promise.reject(new Error("the etcd3 call timed out")));
  late.catch(() => {});
  try {
    return await Promise.race([call, late]);
  } finally {
    over.abort();
  }
}

/** Retries a call until it succeeds. */
async function retry(what, call) {
  for (;;) {
    try {
      return await withTimeout(call());
    } catch (error) {
      emit("error", what, error.message);
      await pause(100);
    }
  }
}

/** Runs a step repeatedly with a pause in between, and reports its errors. */
async function repeat(what, pauseMs, part) {
  for (let number = 0; running; number++) {
    try {
      await withTimeout(part(number));
    } catch (error) {
      if (running) emit("error", what, error.message);
    }
    await pause(pauseMs);
  }
}

function write() {
  return repeat("write", 50, async (number) => {
    const key = `${prefix}data/${number % 7}`;
    if (number % 10 === 9) {
      const { deleted, header } = await client.delete().key(key).exec();
      if (deleted === "1") emit("deleted", key, Number(header.revision));
    } else {
      const { header } = await client.put(key).value(`${number}`).exec();
      emit("put", key, `${number}`, Number(header.revision));
    }
  });
}

/** Checks that a write outside the user's key range is denied. */
async function writeForbidden() {
  await repeat("forbidden write", 1_000, async () => {
    try {
      await client.put("forbidden").value("").exec();
    } catch (error) {
      if (error.constructor.name !== "EtcdPermissionDeniedError") throw error;
      emit("denied");
    }
  });
}

/** Records watch events. etcd3 resumes a watch automatically. */
async function watch() {
  const watcher = client.watch().prefix(prefix).startRevision(from).watcher();
  const end = Promise.withResolvers();
  watcher.on("data", ({ events }) => {
    for (const { type, kv } of events) {
      const [key, value] = [kv.key.toString(), kv.value.toString()];
      emit("event", type.toUpperCase(), key, value, Number(kv.mod_revision));
      if (key === `${prefix}end`) end.resolve();
    }
  }).on("error", (error) => emit("error", "watch", error.message));
  await end.promise;
}

/** Keeps one leased key alive and lets other leased keys expire. */
async function lease() {
  let attempts = 0;
  await retry("keep", async () => {
    const key = `${prefix}kept/${++attempts}`;
    await client.lease(30).put(key).value("").exec();
    emit("kept", key);
  });
  await repeat("left lease", 2_000, async (number) => {
    const sent = Date.now();
    const lease = client.lease(3, { autoKeepAlive: false });
    await lease.put(`${prefix}left/${number}`).value(`${sent + 3_000}`).exec();
  });
}

/** Performs three writes, each fenced by ownership of the lock or election. */
async function hold(section, holder, ...isHolder) {
  for (let count = 0; count < 3; count++) {
    const write = client.put(`${prefix}section/${section}`).value(holder);
    await client.if(...isHolder).then(write).commit();
  }
}

function lock(name) {
  const key = `${prefix}lock`;
  return repeat("lock", 50, async (number) => {
    const lock = client.lock(key).ttl(10);
    try {
      await lock.acquire();
    } catch (error) {
      if (error.constructor.name === "EtcdLockFailedError") return;
      throw error;
    }
    try {
      await hold("lock", `${name}-${number}`, key, "Lease", "==", await lock.leaseId());
    } finally {
      await lock.release();
    }
  });
}

function campaign(name) {
  const election = client.election(`${prefix}election`, 10);
  return repeat("election", 50, async (number) => {
    const campaign = election.campaign(name);
    campaign.on("error", () => {});
    try {
      // The timeout guards against a hang (findings/README.md).
      await withTimeout(campaign.wait());
      const key = await campaign.getCampaignKey();
      await hold("election", `${name}-${number}`, key, "Create", "==", campaign.keyRevision);
    } finally {
      await campaign.resign();
    }
  });
}

/** Moves money between accounts by software transactional memory; the sum stays 0. */
function transfer(worker) {
  return repeat("transfer", 100, async (number) => {
    const source = `${prefix}account/${(worker + number) % 4}`;
    const target = `${prefix}account/${(worker + number * 3 + 1) % 4}`;
    if (source === target) return;
    await client.stm({ retries: 10 }).transact(async (memory) => {
      for (const [key, change] of [[source, -1], [target, 1]]) {
        const balance = Number(await memory.get(key) ?? 0);
        await memory.put(key).value(`${balance + change}`);
      }
    });
  });
}

const watching = watch();
const workers = [0, 1, 2].flatMap((worker) => {
  const name = `worker-${worker}`;
  return [lock(name), campaign(name), transfer(worker)];
});
await Promise.all([write(), lease(), user && writeForbidden(), ...workers]);
await retry("end", () => client.put(`${prefix}end`).value("").exec());
// Keep the process alive: etcd3's reconnection timers do not.
setInterval(() => {}, 1_000);
await watching;
process.exit(0);
