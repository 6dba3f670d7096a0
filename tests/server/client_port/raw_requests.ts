/**
 * Requests as bytes on the wire. A test that sends them has no client library in its heap, and
 * controls the framing.
 */

import { Buffer } from "node:buffer";

/** A request in any protocol. */
export interface RawRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The body, with one element per HTTP/1 chunk or HTTP/2 frame. */
  readonly pieces: readonly Uint8Array[];
  /** Whether the body ends after `pieces`. */
  readonly isFinished: boolean;
}

/** Encodes requests for one HTTP/1 connection. */
export function http1Bytes(requests: readonly RawRequest[]): Buffer {
  return Buffer.from(
    requests.map(({ method, path, headers, pieces, isFinished }) => {
      const fields = Object.entries({
        ...headers,
        host: "localhost",
        "transfer-encoding": "chunked",
      })
        .map(([name, value]) => `${name}: ${value}\r\n`);
      const chunks = pieces.map((piece) =>
        `${piece.length.toString(16)}\r\n${Buffer.from(piece)}\r\n`
      );
      const end = isFinished ? "0\r\n\r\n" : "";
      return `${method} ${path} HTTP/1.1\r\n${fields.join("")}\r\n${chunks.join("")}${end}`;
    }).join(""),
  );
}

const [DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE] = [0, 1, 3, 4, 8];
const INITIAL_WINDOW_SIZE = Uint8Array.of(0, 4);
const [END_STREAM, END_HEADERS] = [1, 4];
const CANCEL = uint32(8);

/**
 * Encodes requests for one HTTP/2 connection.
 *
 * @param windowBytes Response bytes that flow control lets through.
 */
export function http2Bytes(
  requests: readonly RawRequest[],
  isCancelled: boolean,
  windowBytes = 0,
): Buffer {
  const frames = requests.flatMap(({ method, path, headers, pieces, isFinished }, index) => {
    const id = 2 * index + 1;
    const pseudo = {
      ":method": method,
      ":scheme": "http",
      ":authority": "localhost",
      ":path": path,
    };
    const block = Object.entries({ ...pseudo, ...headers })
      .flatMap(([name, value]) => [Uint8Array.of(0), literal(name), literal(value)]);
    return [
      frame(HEADERS, END_HEADERS, id, Buffer.concat(block)),
      ...pieces.map((piece) => frame(DATA, 0, id, piece)),
      ...isFinished ? [frame(DATA, END_STREAM, id, new Uint8Array())] : [],
      ...isCancelled ? [frame(RST_STREAM, 0, id, CANCEL)] : [],
    ];
  });
  const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  return Buffer.concat([
    preface,
    frame(SETTINGS, 0, 0, Buffer.concat([INITIAL_WINDOW_SIZE, uint32(windowBytes)])),
    frame(WINDOW_UPDATE, 0, 0, uint32(windowBytes + 1)),
    ...frames,
  ]);
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function frame(type: number, flags: number, id: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(9 + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes.set([type, flags], 3);
  bytes.writeUInt32BE(id, 5);
  bytes.set(payload, 9);
  return bytes;
}

/** Encodes an ASCII string of less than 16 KiB (RFC 7541, section 5.2). */
function literal(text: string): Buffer {
  const rest = text.length - 127;
  const length = rest < 0 ? [text.length] : [127, rest % 128 + 128, rest >> 7];
  return Buffer.concat([Uint8Array.from(length), Buffer.from(text)]);
}
