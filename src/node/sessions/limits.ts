/**
 * Client session limits. They affect how log entries are applied, so they must be equal on all
 * members and may change only with the envelope version.
 *
 * @module
 */

/** Maximum sessions per region. Opening another evicts a session of the owner with the most. */
export const SESSIONS_MAX = 4_096;

/**
 * Maximum distance of a sequence number above the acknowledged one. Also bounds the number of
 * cached results per session.
 */
export const SESSION_WINDOW = 4_096;

/** Maximum bytes of cached results per session. Further results are not cached. */
export const SESSION_RESULT_BYTES_MAX: number = 256 * 1024;

/** Maximum bytes of cached results per region. Further results are not cached. */
export const SESSIONS_RESULT_BYTES_MAX: number = 64 * 1024 * 1024;

/** Limits that affect how session entries are applied. Override them only in simulations. */
export interface SessionLimits {
  /** See `SESSIONS_MAX`. */
  readonly sessionsMax: number;
  /** See `SESSION_RESULT_BYTES_MAX`. */
  readonly sessionResultBytesMax: number;
  /** See `SESSIONS_RESULT_BYTES_MAX`. */
  readonly resultBytesMax: number;
}

/** The session limits used in production. */
export const SESSION_LIMITS: SessionLimits = Object.freeze({
  sessionsMax: SESSIONS_MAX,
  sessionResultBytesMax: SESSION_RESULT_BYTES_MAX,
  resultBytesMax: SESSIONS_RESULT_BYTES_MAX,
});

/** Default idle timeout of a session, in milliseconds. */
export const SESSION_TIMEOUT_MS_DEFAULT = 300_000;

/** Maximum idle timeout of a session, in milliseconds (30 days). */
export const SESSION_TIMEOUT_MS_MAX = 2_592_000_000;

/** Default interval at which the leader advances the session clock, in milliseconds. */
export const SESSION_CLOCK_MS_DEFAULT = 10_000;
