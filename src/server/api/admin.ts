/**
 * The admin port of an embedded node, for the `flaredb` CLI, health checks and metrics.
 *
 * @module
 */

export { adminPort } from "../admin/admin_port.ts";

export type { AdminPortOptions } from "../admin/admin_port.ts";
export type { AdminPort } from "../../../mod.ts";
export type { Certificates, CertificateSource } from "../../api/transport_grpc.ts";
