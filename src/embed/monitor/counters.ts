/**
 * Counters of a node's components, for metrics and `flaredb doctor`.
 *
 * @module
 */

import type { Histogram } from "../../base/histogram.ts";
import type { NodeStatus } from "../../node/mod.ts";
import type { DiskSpaceMonitor } from "./disk_space.ts";

/** Counter values, keyed as `component.counter`. */
export type Counters = Readonly<Record<string, number>>;

/** The components that have counters. */
export interface CounterSources {
  readonly node: {
    status(): Pick<NodeStatus, "nodeCounters"> & Partial<Pick<NodeStatus, "counters">>;
  };
  readonly storage: { counters(): object; commitDurations(): Histogram } | undefined;
  readonly transport: { counters(): object };
  readonly certificates: Record<"peer" | "client", { readonly daysLeft: number } | undefined>;
  readonly space: DiskSpaceMonitor | undefined;
}

/** Collects all counters. A value is undefined if it is not applicable or not yet measured. */
export function allCountersOf(sources: CounterSources): Partial<Counters> {
  const { node, storage, transport, certificates, space } = sources;
  const freeFraction = space?.freeFraction;
  const { counters = {}, nodeCounters } = node.status();
  const transactionSeconds = storage?.commitDurations().latestMedian;
  const components = {
    node: {
      ...nodeCounters,
      unixMsNow: Date.now(),
      diskPercentLeft: freeFraction && Math.floor(100 * freeFraction),
    },
    peer: counters,
    storage: {
      ...storage?.counters(),
      transactionMsNow: transactionSeconds && Math.round(1000 * transactionSeconds),
    },
    transport: transport.counters(),
    certificates: {
      peerDaysLeft: certificates.peer?.daysLeft,
      clientDaysLeft: certificates.client?.daysLeft,
    },
  };
  return Object.fromEntries(
    Object.entries(components).flatMap(([component, counts]) =>
      Object.entries(counts).map(([name, count]) => [`${component}.${name}`, count])
    ),
  );
}

/** Collects the counters that have a value. */
export function countersOf(sources: CounterSources): Counters {
  const known = Object.entries(allCountersOf(sources)).filter(([, count]) => count !== undefined);
  return Object.fromEntries(known) as Counters;
}
