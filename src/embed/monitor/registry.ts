/**
 * Exports the metrics of nodes through an application's prom-client registry. The registry is
 * typed structurally, so prom-client is never loaded here.
 *
 * @module
 */

import { ConfigError } from "../../raft/mod.ts";
import type { Labels, MetricFamily, Metrics } from "./metrics.ts";

/** The methods of prom-client's `Registry` that a node uses. */
export interface MetricsRegistry {
  /** Adds a metric. */
  registerMetric(metric: object): void;
  /** Returns the metric with the given name, if any. */
  getSingleMetric(name: string): unknown;
  /** Removes a metric. */
  removeSingleMetric(name: string): void;
}

/** Returns a node's current samples of the named metric. */
type Source = (name: string) => MetricFamily["values"];

/** A prom-client metric that reads its samples from one or more nodes at scrape time. */
class NodeMetric {
  /** Exported name. An OpenMetrics registry removes the `_total` suffix from this property. */
  name: string;
  readonly type: string;
  readonly help: string;
  readonly sources = new Set<Source>();
  readonly #key: string;

  constructor({ name, type, help }: MetricFamily) {
    this.name = this.#key = name;
    this.type = type;
    this.help = help;
  }

  get(): Promise<MetricFamily & { aggregator: "sum" }> {
    const { name, type, help } = this;
    const values = [...this.sources].flatMap((source) => source(this.#key));
    return Promise.resolve({ name, type, help, values, aggregator: "sum" });
  }

  /** Ignores `Registry.resetMetrics()`, because the node owns the counts. */
  reset(): void {}
}

/**
 * Registers a node's metrics and returns a function that removes them.
 *
 * @param labels Labels that distinguish the node from others in the same registry.
 * @param collect Returns the same set of metrics on every call, or undefined once the node stops.
 * @throws ConfigError if the application already uses a metric's name. Nothing is then registered.
 */
export function registerMetrics(
  registry: MetricsRegistry,
  labels: Labels,
  collect: () => Metrics | undefined,
): () => void {
  let scrape: Metrics | undefined;
  const source: Source = (name) => {
    // A registry reads all of its metrics synchronously, so collect once for all of them.
    if (scrape === undefined) queueMicrotask(() => scrape = undefined);
    scrape ??= collect();
    const samples = scrape?.families.get(name)?.values ?? [];
    return samples.map((sample) => ({ ...sample, labels: { ...labels, ...sample.labels } }));
  };
  const metrics = [...collect()?.families ?? []].map(([name, family]) => {
    const metric = registry.getSingleMetric(name) ?? new NodeMetric(family);
    if (metric instanceof NodeMetric) return { name, metric };
    throw new ConfigError(`the metrics registry already contains ${name}: use a separate registry`);
  });
  for (const { name, metric } of metrics) {
    if (registry.getSingleMetric(name) !== metric) registry.registerMetric(metric);
    metric.sources.add(source);
  }
  return () => {
    for (const { name, metric } of metrics) {
      metric.sources.delete(source);
      const isUnused = metric.sources.size === 0 && registry.getSingleMetric(name) === metric;
      if (isUnused) registry.removeSingleMetric(name);
    }
  };
}
