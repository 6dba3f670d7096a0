/**
 * HPACK (RFC 7541) encoding of gRPC request headers. Each header is sent as a literal once, and as
 * a dynamic table index afterwards.
 *
 * @module
 */

import { Buffer } from "node:buffer";

type Header = readonly [name: string, value: string];

/** Static table indexes of complete headers. */
const WHOLE: Readonly<Record<string, number>> = { ":method POST": 3, ":scheme http": 6 };
/** Static table indexes of header names. */
const NAMES: Readonly<Record<string, number>> = {
  ":authority": 1,
  ":path": 4,
  "content-type": 31,
  "user-agent": 58,
};
const STATIC_HEADERS = 61;
const ENTRY_OVERHEAD_BYTES = 32;

/** Request header encoder for one connection. */
export class RequestHeaders {
  /** Minimum dynamic table size that the server must allow. */
  static readonly tableBytes = 1024;
  readonly #authority: string;
  /** Mirror of the server's dynamic table, newest entry first. */
  readonly #table: string[] = [];
  #tableBytes = 0;
  /** Cached header blocks by path, valid until the dynamic table changes. */
  readonly #encoded = new Map<string, Buffer>();

  constructor(authority: string) {
    this.#authority = authority;
  }

  /** Returns the header block for a call to the method at `path`. */
  encode(path: string): Buffer {
    const known = this.#encoded.get(path);
    if (known !== undefined) return known;
    const size = this.#table.length;
    const block = Buffer.concat(this.#headersOf(path).map((header) => this.#encode(header)));
    if (this.#table.length === size) this.#encoded.set(path, block);
    else this.#encoded.clear();
    return block;
  }

  #headersOf(path: string): Header[] {
    return [
      [":method", "POST"],
      [":scheme", "http"],
      [":path", path],
      [":authority", this.#authority],
      ["content-type", "application/grpc"],
      ["te", "trailers"],
      ["user-agent", "flaredb-bench"],
    ];
  }

  #encode([name, value]: Header): Buffer {
    const header = `${name} ${value}`;
    const position = this.#table.indexOf(header);
    const index = WHOLE[header] ?? (position < 0 ? undefined : STATIC_HEADERS + 1 + position);
    // All indexes and lengths are below 127, so each fits in one byte.
    if (index !== undefined) return Buffer.from([0x80 | index]);
    this.#remember(header, name.length + value.length);
    const named = NAMES[name];
    const nameBytes = named === undefined ? text(name) : Buffer.alloc(0);
    return Buffer.concat([Buffer.from([0x40 | (named ?? 0)]), nameBytes, text(value)]);
  }

  #remember(header: string, bytes: number): void {
    this.#tableBytes += bytes + ENTRY_OVERHEAD_BYTES;
    if (this.#tableBytes > RequestHeaders.tableBytes) {
      throw new RangeError(`HPACK table exceeds ${RequestHeaders.tableBytes} bytes`);
    }
    this.#table.unshift(header);
  }
}

function text(value: string): Buffer {
  if (value.length >= 127) throw new RangeError(`Cannot encode ${value}: it is too long`);
  return Buffer.concat([Buffer.from([value.length]), Buffer.from(value, "latin1")]);
}
