/**
 * Reserves ports for child processes, which must keep their ports across restarts. The ports lie
 * below the ephemeral range, so the OS never assigns them. They are divided into blocks, and a test
 * process locks a block by listening on its first port.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { freePorts } from "../../src/server/cli/common/addresses.ts";

const HOST = "127.0.0.1";

/** Ports per block, including the lock port. */
const BLOCK_PORTS = 32;

const FIRST_PORT = 10_240;

/**
 * Assumed start of the ephemeral range if the real one is unknown or too low. In the latter case,
 * the OS may still assign a reserved port.
 */
const SYSTEM_FIRST_PORT = 32_768;

/** Listeners that lock this process's port blocks until it exits. */
const locks: Server[] = [];

/**
 * Reserves consecutive ports on 127.0.0.1 until this process exits.
 *
 * @throws RangeError if `count` exceeds 31.
 * @throws Error if no block is free.
 */
export async function reservePorts(count: number): Promise<number[]> {
  if (count >= BLOCK_PORTS) {
    throw new RangeError(`cannot reserve ${count} ports: the maximum is ${BLOCK_PORTS - 1}`);
  }
  const blocks = Math.floor((systemFirstPort() - FIRST_PORT) / BLOCK_PORTS);
  const start = Math.floor(Math.random() * blocks);
  for (let tried = 0; tried < blocks; tried++) {
    const lockPort = FIRST_PORT + (start + tried) % blocks * BLOCK_PORTS;
    const lock = await listen(lockPort);
    if (lock === undefined) continue;
    const ports = Array.from({ length: count }, (_, at) => lockPort + 1 + at);
    if ((await freePorts(HOST, ports)).length === count) {
      locks.push(lock);
      return ports;
    }
    lock.close();
  }
  throw new Error(
    `cannot find ${count} consecutive free ports from ${FIRST_PORT} to ${systemFirstPort()}`,
  );
}

/** Returns the start of the ephemeral port range. */
export function systemFirstPort(): number {
  try {
    const text = readFileSync("/proc/sys/net/ipv4/ip_local_port_range", "utf8");
    const first = parseInt(text);
    return first >= FIRST_PORT + 100 * BLOCK_PORTS ? first : SYSTEM_FIRST_PORT;
  } catch {
    return SYSTEM_FIRST_PORT;
  }
}

/** Listens on `port` without keeping the process alive. Returns undefined if the port is in use. */
function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined));
    server.listen({ host: HOST, port, exclusive: true }, () => {
      server.unref();
      resolve(server);
    });
  });
}
