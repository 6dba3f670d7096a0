/**
 * Server defaults. They are in a separate module so that the CLI's help does not load the server.
 *
 * @module
 */

/** Default timing and request size limit, matching etcd. */
export const SERVER_DEFAULTS = {
  tickMs: 100,
  electionTicks: 10,
  heartbeatTicks: 1,
  requestBytesMax: 1_572_864,
};
