/**
 * HTTP/2 (RFC 9113) and gRPC framing constants for the load generator.
 *
 * @module
 */

/** Size of an HTTP/2 frame header. */
export const FRAME_HEADER_BYTES = 9;

/** Size of the gRPC message prefix: compression flag and length. */
export const GRPC_PREFIX_BYTES = 5;

/** HTTP/2 frame types. */
export const Frame = {
  data: 0,
  headers: 1,
  resetStream: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
} as const;

/** HTTP/2 frame flags. */
export const Flag = { acknowledge: 1, endStream: 1, endHeaders: 4, padded: 8 } as const;

/** SETTINGS parameter identifiers. */
export const Setting = { headerTableBytes: 1, initialWindow: 4 } as const;
