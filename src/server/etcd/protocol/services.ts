/**
 * The methods of the etcd v3 API, without FlareDB's extensions and the health service.
 *
 * @module
 */

import { SERVICES } from "../../proto/generated/etcd.ts";
import type { Method } from "../../../api/internal.ts";

/** Methods by gRPC path. */
export const API_METHODS: ReadonlyMap<string, Method<object, object>> = new Map(
  Object.entries(SERVICES)
    .filter(([name]) => /^(etcdserverpb|v3lockpb|v3electionpb)\./.test(name))
    .flatMap(([, methods]) => Object.values(methods))
    .map((method) => [method.path, method]),
);
