/**
 * The scenario of npm's etcd3; see ../README.md for what it prints. The package is found from the
 * folder in `PACKAGES`.
 */

import { createRequire } from "node:module";
import process from "node:process";
import { setTimeout as pause } from "node:timers/promises";

const require = createRequire(`${process.env.PACKAGES}/`);
const { Etcd3 } = require("etcd3");
const { ExponentialBackoff, noop } = require("cockatiel");
const CALL_DEADLINE_MS = 5_000;
const PATIENCE_MS = 15_000;

const [prefix, from, ...hosts] = process.argv.slice(2);
const user = process.env.ETCD_USER;
const callOptions = () => ({ deadline: Date.now() + CALL_DEADLINE_MS });
const client = new Etcd3({
  hosts,
  auth: user && { username: user, password: user, callOptions },
  faultHandling: {
    // Circuit breakers are disabled to avoid a hang (findings/README.md).
    host: () => noop,
    // A watch that found no member waits up to 30 seconds else, each time.
    watchBackoff: new ExponentialBackoff({ maxDelay: 1_000 }),
  },
  defaultCallOptions: ({ isStream }) => isStream ? {} : callOptions(),
});
let running = true;
process.stdin.resume().on("end", () => running = false);

function say(...record) {
  process.stdout.write(`${JSON.stringify(record)}\n`);
}

/** Some calls of the client never settle, after members and logins have gone. */
async function patiently(call) {
  const over = new AbortController();
  const late = pause(PATIENCE_MS, undefined, { signal: over.signal })
    .then(() => Promise.reject(new Error("the client does not answer")));
  late.catch(() => {});
  try {
    return await Promise.race([call, late]);
  } finally {
    over.abort();
  }
}

/** Tries a call again until it succeeds. */
async function insist(what, call) {
  for (;;) {
    try {
      return await patiently(call());
    } catch (error) {
      say("error", what, error.message);
      await pause(100);
    }
  }
}

/** Runs a part again and again, a little apart; what fails is told. */
async function repeat(what, pauseMs, part) {
  for (let number = 0; running; number++) {
    try {
      await patiently(part(number));
    } catch (error) {
      if (running) say("error", what, error.message);
    }
    await pause(pauseMs);
  }
}

function write() {
  return repeat("write", 50, async (number) => {
    const key = `${prefix}data/${number % 7}`;
    if (number % 10 === 9) {
      const { deleted, header } = await client.delete().key(key).exec();
      if (deleted === "1") say("deleted", key, Number(header.revision));
    } else {
      const { header } = await client.put(key).value(`${number}`).exec();
      say("put", key, `${number}`, Number(header.revision));
    }
  });
}

/** Users may write only keys of their own. */
async function trespass() {
  await repeat("trespass", 1_000, async () => {
    try {
      await client.put("forbidden").value("").exec();
    } catch (error) {
      if (error.constructor.name !== "EtcdPermissionDeniedError") throw error;
      say("refused");
    }
  });
}

/** The client resumes a watch by itself. */
async function watch() {
  const watcher = client.watch().prefix(prefix).startRevision(from).watcher();
  const end = Promise.withResolvers();
  watcher.on("data", ({ events }) => {
    for (const { type, kv } of events) {
      const [key, value] = [kv.key.toString(), kv.value.toString()];
      say("event", type.toUpperCase(), key, value, Number(kv.mod_revision));
      if (key === `${prefix}end`) end.resolve();
    }
  }).on("error", (error) => say("error", "watch", error.message));
  await end.promise;
}

/** A key on a lease that is kept alive, and others on leases that are not. */
async function lease() {
  let attempts = 0;
  await insist("keep", async () => {
    const key = `${prefix}kept/${++attempts}`;
    await client.lease(30).put(key).value("").exec();
    say("kept", key);
  });
  await repeat("left lease", 2_000, async (number) => {
    const sent = Date.now();
    const lease = client.lease(3, { autoKeepAlive: false });
    await lease.put(`${prefix}left/${number}`).value(`${sent + 3_000}`).exec();
  });
}

/** Writes some times as the holder of a lock or an office, each time only while it is that. */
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
      await patiently(campaign.wait());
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
await Promise.all([write(), lease(), user && trespass(), ...workers]);
await insist("end", () => client.put(`${prefix}end`).value("").exec());
// The timers by which the client connects again keep no process alive.
setInterval(() => {}, 1_000);
await watching;
process.exit(0);
