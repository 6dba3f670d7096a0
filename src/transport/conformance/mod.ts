/**
 * Conformance suite for custom transports. The public entry point,
 * `src/api/transport_conformance.ts`, documents its use.
 *
 * @module
 */

import type { ConformanceCase } from "../../base/conformance_case.ts";
import { type Cases, type NetworkUnderTest, runCase } from "./harness.ts";
import { IDENTITY_CASES } from "./identity_cases.ts";
import { MESSAGE_CASES, SHORT_QUEUE_CASES } from "./message_cases.ts";
import { DISCOVERY_CASES, REQUEST_CASES } from "./request_cases.ts";
import { SNAPSHOT_CASES } from "./snapshot_cases.ts";

export type { ConformanceCase, NetworkUnderTest };

/**
 * Returns all conformance cases. They run in real time, and reject with an `AssertionError` if the
 * transport violates a guarantee or an expected event does not occur within two minutes.
 *
 * @param makeNetwork Called once per case. If `limits.queueMessagesMax` is set, each transport must
 * queue at most that many messages per destination.
 * @param options Set `canDiscover` to false to skip the cases of the optional `discover` method.
 */
export function transportConformance(
  makeNetwork: (
    limits: { readonly queueMessagesMax?: number },
  ) => NetworkUnderTest | Promise<NetworkUnderTest>,
  options: { readonly canDiscover?: boolean } = {},
): ConformanceCase[] {
  const { canDiscover = true } = options;
  const bind = (cases: Cases, skip: string | false, limits = {}): ConformanceCase[] =>
    Object.entries(cases).map(([name, check]) => (
      { name, skip, run: async () => runCase(await makeNetwork(limits), check) }
    ));
  return [
    ...bind({ ...MESSAGE_CASES, ...REQUEST_CASES, ...SNAPSHOT_CASES, ...IDENTITY_CASES }, false),
    ...bind(SHORT_QUEUE_CASES, false, { queueMessagesMax: 4 }),
    ...bind(DISCOVERY_CASES, !canDiscover && "the transport does not implement discover()"),
  ];
}
