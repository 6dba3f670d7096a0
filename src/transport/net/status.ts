/**
 * The gRPC status codes and errors of grpc-js.
 *
 * @module
 */

import type { StatusObject } from "@grpc/grpc-js";

export { status as GrpcStatus } from "@grpc/grpc-js";

/** A gRPC status that is not OK. */
export type StatusError = Readonly<Pick<StatusObject, "code" | "details">>;
