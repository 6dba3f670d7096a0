/**
 * The admin port of an embedded node, for the `flaredb` CLI, health checks and metrics.
 *
 * @module
 */

export type { AdminPort, MetricsRegistry } from "../../../mod.ts";
export type { AdminTarget } from "../../api/internal.ts";
export { adminPort, type AdminPortOptions } from "./admin_port.ts";
