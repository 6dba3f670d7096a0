/**
 * Client session limits. They affect how log entries are applied, so they must be equal on all
 * members and may change only with the envelope version.
 *
 * @module
 */

/**
 * Maximum distance of a sequence number above the acknowledged one. Also bounds the number of
 * cached results per session.
 */
export const SESSION_WINDOW = 4_096;

/** Limits that affect how session entries are applied. Override them only in simulations. */
export interface SessionLimits {
  /** Maximum sessions per region. Opening another evicts a session of the owner with the most. */
  readonly sessionsMax: number;
  /** Maximum bytes of cached results per session. Further results are not cached. */
  readonly sessionResultBytesMax: number;
  /** Maximum bytes of cached results per region. Further results are not cached. */
  readonly resultBytesMax: number;
}

/** The session limits used in production. */
export const SESSION_LIMITS: SessionLimits = Object.freeze({
  sessionsMax: 4_096,
  sessionResultBytesMax: 256 * 1024,
  resultBytesMax: 64 * 1024 * 1024,
});
