/**
 * The admin port of an embedded node, for the `flaredb` CLI, health checks and metrics.
 *
 * @module
 */

export type { AdminPort, AdminTarget } from "../../embed/open/mod.ts";
export type { MetricsRegistry } from "../../embed/monitor/mod.ts";
export { adminPort, type AdminPortOptions } from "./admin_port.ts";
