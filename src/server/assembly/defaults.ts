/**
 * Server defaults. They are in a separate module so that the CLI's help does not load the server.
 *
 * @module
 */

/** Default timing and request size limit, matching etcd. */
export const SERVER_DEFAULTS = {
  tickMs: 100,
  electionTick: 10,
  requestBytesMax: 1_572_864,
};

/**
 * Upper bound of `requestBytesMax`: half of the peer message limit, above which an entry could not
 * be replicated. etcd 3.7 has no bound, and warns above 10 MiB.
 */
export const REQUEST_BYTES_BOUND: number = 32 * 1024 * 1024;
