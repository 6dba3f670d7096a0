/**
 * Limits that the proposing member attaches to commands as `CommandLimits`. Those on stored state
 * shrink with less than 2 GiB of memory.
 *
 * @module
 */

const MIB = 1024 * 1024;

/** Maximum bytes that a write transaction compares: keys, values that are read, and 64 per key. */
export const COMPARED_BYTES_MAX: number = 256 * MIB;

/** Maximum number of leases. Each takes about 512 bytes of heap on every member. */
export const LEASES_MAX = 524_288;

/** Maximum size of all users and roles: names, keys, and 128 bytes per item. */
export const AUTH_BYTES_MAX: number = 32 * MIB;

/** Number of active alarms at which a client can raise no more. */
export const ALARMS_MAX = 1_024;
