/**
 * A cache by SQL text that is bounded in bytes. Query builders generate a new text for each length
 * of a list, so a bound on the number of statements would not bound their memory.
 *
 * @module
 */

/** Maximum estimated memory of one cache. */
export const CACHE_BYTES_MAX = 16 * 1024 * 1024;

/** Estimated memory of a prepared statement: a fixed part, and bytecode for each character. */
const [STATEMENT_BYTES, BYTES_PER_CHARACTER] = [4096, 32];

/** Caches a value per SQL text, and evicts the oldest ones. */
export class StatementCache<Value> {
  readonly #create: (sql: string) => Value;
  readonly #values = new Map<string, Value>();
  #bytes = 0;

  constructor(create: (sql: string) => Value) {
    this.#create = create;
  }

  get(sql: string): Value {
    const cached = this.#values.get(sql);
    if (cached !== undefined) return cached;
    const value = this.#create(sql);
    // One huge statement would otherwise evict all others.
    if (bytesOf(sql) > CACHE_BYTES_MAX / 4) return value;
    this.#values.set(sql, value);
    this.#bytes += bytesOf(sql);
    for (const oldest of this.#values.keys()) {
      if (this.#bytes <= CACHE_BYTES_MAX) break;
      this.#values.delete(oldest);
      this.#bytes -= bytesOf(oldest);
    }
    return value;
  }

  clear(): void {
    this.#values.clear();
    this.#bytes = 0;
  }
}

function bytesOf(sql: string): number {
  return STATEMENT_BYTES + sql.length * BYTES_PER_CHARACTER;
}
