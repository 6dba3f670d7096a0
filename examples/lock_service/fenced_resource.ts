/**
 * A lock-protected resource that rejects writes with a stale fencing token.
 *
 * @module
 */

/** A value that only the newest holder of a lock may write. */
export class FencedResource<Value> {
  value: Value | undefined;
  #highestToken = 0;

  /**
   * Writes the value unless a higher token has been seen. Returns whether the write was accepted.
   */
  write(token: number, value: Value): boolean {
    if (token < this.#highestToken) return false;
    this.#highestToken = token;
    this.value = value;
    return true;
  }
}
