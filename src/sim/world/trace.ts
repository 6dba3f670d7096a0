/**
 * A run's trace: a rolling hash of all events (see `fingerprint.ts`).
 *
 * @module
 */

/** A rolling hash of a run, kept as two 32-bit values that are identical on every runtime. */
export class Trace {
  #high = 0x811c_9dc5 | 0;
  #low = 0x1b87_3593 | 0;

  /** Adds the low 32 bits of an integer to the hash. */
  add(value: number): void {
    const bits = value | 0;
    this.#high = Math.imul(this.#high ^ bits, 0x0100_0193);
    this.#low = Math.imul((this.#low ^ bits) + (this.#high >>> 15), 0x85eb_ca6b);
  }

  /** Adds a named event, such as a fault or a client response, and its number or log index. */
  addEvent(name: string, number: number): void {
    this.add(mix(hashText(name), number));
  }

  /** The hash so far: 16 hexadecimal digits. */
  digest(): string {
    return hex(this.#high ^ (this.#high >>> 13)) + hex(this.#low ^ (this.#low >>> 16));
  }
}

/** A 32-bit hash of bytes (FNV-1a). */
export function hashBytes(bytes: Uint8Array, seed = 0x811c_9dc5): number {
  let hash = seed | 0;
  for (let position = 0; position < bytes.length; position++) {
    hash = Math.imul(hash ^ bytes[position], 0x0100_0193);
  }
  return hash;
}

/** A 32-bit hash of a text. */
export function hashText(text: string): number {
  let hash = 5;
  for (let position = 0; position < text.length; position++) {
    hash = mix(hash, text.charCodeAt(position));
  }
  return hash;
}

/** Hashes plain data. Undefined properties are ignored, as in JSON. */
export function hashValue(value: unknown): number {
  if (typeof value === "number") return hashNumber(value);
  if (typeof value === "boolean") return value ? 2 : 3;
  if (typeof value !== "object" || value === null) return hashText(String(value));
  let hash = 7;
  if (Array.isArray(value)) {
    for (let position = 0; position < value.length; position++) {
      hash = mix(hash, hashValue(value[position]));
    }
    return hash;
  }
  // Avoid `for in`, which V8 repeatedly recompiles for objects of many shapes.
  const names = Object.keys(value);
  for (let position = 0; position < names.length; position++) {
    const part = (value as Record<string, unknown>)[names[position]];
    if (part !== undefined) hash = mix(mix(hash, hashText(names[position])), hashValue(part));
  }
  return hash;
}

/** Hashes a number, using its string form if it is not a 32-bit integer. */
function hashNumber(value: number): number {
  return value === (value | 0) ? mix(1, value) : hashText(String(value));
}

/** Mixes a number into a 32-bit hash. */
export function mix(hash: number, value: number): number {
  const mixed = Math.imul((hash ^ value) | 0, 0x9e37_79b1);
  return mixed ^ (mixed >>> 15);
}

function hex(bits: number): string {
  return (bits >>> 0).toString(16).padStart(8, "0");
}
