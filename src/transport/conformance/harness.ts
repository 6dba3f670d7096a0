/**
 * Runs the cases of the transport conformance suite, independently of any test runner.
 *
 * @module
 */

import assert from "node:assert/strict";
import { setImmediate, setTimeout } from "node:timers/promises";
import type { Transport } from "../contract.ts";
import { SinkRecorder } from "./fixtures.ts";

/** An isolated network, whose transports belong to one cluster and can reach each other. */
export interface NetworkUnderTest {
  /**
   * Creates a transport that is not yet started. The suite closes it.
   *
   * @param address The address of a closed transport, to listen on again. If undefined, choose any
   * free address.
   */
  create(nodeId: number, address?: string): Transport;
  /** Returns the `host:port` address of a started transport. */
  address(transport: Transport): string;
  /** An address with no listener. */
  readonly deadAddress: string;
}

/** A started transport and its handler. */
export interface Started {
  readonly transport: Transport;
  readonly recorder: SinkRecorder;
}

/** Creates and starts a transport, which is closed when the case ends. */
export type Start = (nodeId: number, address?: string) => Promise<Started>;

/** Body of a conformance case. */
export type Check = (network: NetworkUnderTest, start: Start) => Promise<void>;

/** Conformance cases, keyed by test name. */
export type Cases = Readonly<Record<string, Check>>;

/** Deadline of one wait, long enough for an overloaded machine. */
const TIMEOUT_MS = 120_000;

/** Runs a case, then closes its transports. */
export async function runCase(network: NetworkUnderTest, check: Check): Promise<void> {
  const transports: Transport[] = [];
  try {
    await check(network, async (nodeId, address) => {
      const transport = network.create(nodeId, address);
      transports.push(transport);
      const recorder = new SinkRecorder();
      await transport.start(recorder);
      return { transport, recorder };
    });
  } finally {
    await Promise.all(transports.map((transport) => transport.close()));
  }
}

/** Polls `condition` until it holds: on each event loop turn at first, and then every 5 ms. */
export async function until(description: string, condition: () => boolean): Promise<void> {
  const startMs = performance.now();
  while (!condition()) {
    const elapsedMs = performance.now() - startMs;
    assert.ok(
      elapsedMs < TIMEOUT_MS,
      `timed out after ${TIMEOUT_MS} ms waiting for ${description}`,
    );
    await (elapsedMs < 20 ? setImmediate() : setTimeout(5));
  }
}
