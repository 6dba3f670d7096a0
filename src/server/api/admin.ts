/**
 * The admin port of an embedded node, for the `flaredb` CLI, health checks and metrics.
 *
 * @module
 */

export { adminPort } from "../admin/mod.ts";

export type { AdminPortOptions } from "../admin/mod.ts";
export type { AdminPort } from "../../../mod.ts";
export type { Certificates, CertificateSource } from "../../api/transport_grpc.ts";
