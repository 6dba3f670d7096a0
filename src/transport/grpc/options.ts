/**
 * Options of the gRPC transport, with validation and defaults.
 *
 * @module
 */

import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { LONGEST_TIMER_MS } from "../../base/timers.ts";
import {
  applyOptionTable,
  checkInteger,
  ConfigError,
  type Logger,
  type OptionTable,
  SILENT_LOGGER,
} from "../../raft/mod.ts";
import { type Endpoint, listenEndpoints } from "../../base/address.ts";
import { PeerTrust, type TlsOptions } from "./trust.ts";

/** Options for a `GrpcTransport`. */
export interface GrpcTransportOptions {
  /** Cluster name: 1 to 128 bytes of UTF-8. Peers with a different name are rejected. */
  readonly cluster: string;
  /** This node's ID: a positive integer. */
  readonly id: number;
  /**
   * Listen addresses: `host:port`, or `http`, `https`, `unix` or `unixs` URLs. Port 0 selects a
   * free port, which `address()` reports.
   */
  readonly listen: string | readonly string[];
  /** Mutual TLS between all nodes. Required unless `insecure`. */
  readonly tls?: TlsOptions;
  /**
   * Uses plaintext without peer authentication.
   *
   * @default false
   */
  readonly insecure?: boolean;
  /**
   * Maximum encoded size of a sent or received Raft message, from 1 KiB to 1 GiB. Must fit the
   * largest entry or inline snapshot; streamed snapshots are exempt. Receiving a message takes
   * about three times its size in memory.
   *
   * @default 64 MiB
   */
  readonly messageBytesMax?: number;
  /**
   * Maximum size of a message batch, from 1 KiB to 64 MiB. A larger message is sent alone. Larger
   * frames reduce overhead but delay the messages behind them.
   *
   * @default 1 MiB
   */
  readonly frameBytesMax?: number;
  /**
   * Maximum bytes queued per stream, at least 1. Further messages are dropped, but an empty queue
   * always accepts one message.
   *
   * @default 2 * messageBytesMax
   */
  readonly queueBytesMax?: number;
  /**
   * Maximum messages queued per stream, at least 1. Further messages are dropped.
   *
   * @default 16384
   */
  readonly queueMessagesMax?: number;
  /**
   * Flow-control window: maximum unacknowledged bytes per peer stream (plus one frame) and per
   * snapshot transfer. At least 1 KiB. It should exceed the bandwidth-delay product by a third,
   * because each quarter is acknowledged at once. The default allows 40 MB/s at a 150 ms round trip.
   *
   * @default 8 MiB
   */
  readonly windowBytes?: number;
  /**
   * Maximum size of a snapshot chunk, from 1 KiB to 1 MiB.
   *
   * @default 256 KiB
   */
  readonly snapshotChunkBytes?: number;
  /**
   * Rate limit per outgoing snapshot in bytes per second, at least 64 KiB. A transfer also slows
   * down when the event loop is busy, and uses at most 20% of it while Raft messages are flowing.
   *
   * @default 256 MiB
   */
  readonly snapshotBytesPerSecondMax?: number;
  /**
   * Time without progress, including reconnections, after which both sides abort a snapshot
   * transfer, in milliseconds. Must exceed the receiver's fsync latency.
   *
   * @default 60000
   */
  readonly snapshotStallMs?: number;
  /**
   * Maximum inbound connections, at least 2. Above it, connections without a handshake are evicted
   * first, then those of unknown nodes. Allow two per peer, one per incoming snapshot, and some for
   * dead connections that have not been detected yet.
   *
   * @default 256
   */
  readonly connectionsMax?: number;
  /**
   * Initial reconnection delay in milliseconds. Doubles after each failure.
   *
   * @default 50
   */
  readonly backoffMs?: number;
  /**
   * Maximum reconnection delay in milliseconds. A connection that lasts this long resets the
   * backoff, and is redialed at once.
   *
   * @default 2000
   */
  readonly backoffMsMax?: number;
  /**
   * Timeout for connecting, including the handshake, in milliseconds. An inbound connection without
   * a handshake is closed after twice this time.
   *
   * @default 5000
   */
  readonly connectTimeoutMs?: number;
  /**
   * Interval between keepalive pings in milliseconds, at least 1000.
   *
   * @default 10000
   */
  readonly keepaliveMs?: number;
  /**
   * Timeout for the acknowledgement of a keepalive ping, in milliseconds. A message stream whose
   * peer is silent for this long is also replaced, even if a proxy acknowledges the pings.
   *
   * @default 5000
   */
  readonly keepaliveTimeoutMs?: number;
  /**
   * Maximum time that `close` spends sending queued messages, in milliseconds.
   *
   * @default 250
   */
  readonly drainMs?: number;
  /**
   * Monotonic clock in milliseconds.
   *
   * @default performance.now
   */
  readonly nowMs?: () => number;
  /**
   * Receives connection events and warnings.
   *
   * @default no logging
   */
  readonly logger?: Logger;
  /** @internal Completes "To join, " in the rejection of a node with another cluster name. */
  readonly joinAdvice?: string;
}

/** Validated transport options with defaults applied. */
export type CheckedOptions = Required<Omit<GrpcTransportOptions, "tls" | "insecure" | "listen">> & {
  readonly listen: readonly Endpoint[];
  readonly tls: PeerTrust | undefined;
};

/** The supported versions of the protocol in `proto/raft_service.proto`. */
export const PROTOCOL_VERSIONS = { min: 1, max: 1 };

/** Returns the highest supported protocol version from `min` to `max`, if there is one. */
export function commonProtocol(min: number, max: number = min): number | undefined {
  const version = Math.min(max, PROTOCOL_VERSIONS.max);
  return version >= Math.max(min, PROTOCOL_VERSIONS.min) ? version : undefined;
}

/** Maximum framing overhead of a single-message frame, in bytes. */
export const FRAME_OVERHEAD_BYTES = 64;

/** Returns the maximum inbound frame size: the advertised message limit plus framing overhead. */
export function receiveBytesMax({ messageBytesMax }: CheckedOptions): number {
  return messageBytesMax + FRAME_OVERHEAD_BYTES;
}

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;

const TRANSPORT_OPTIONS = {
  cluster: true,
  id: { required: true, min: 1 },
  listen: true,
  tls: true,
  insecure: true,
  messageBytesMax: { default: 64 * MIB, min: KIB, max: GIB },
  frameBytesMax: { default: MIB, min: KIB, max: 64 * MIB },
  queueBytesMax: { min: 1 },
  queueMessagesMax: { default: 16_384, min: 1 },
  windowBytes: { default: 8 * MIB, min: KIB },
  snapshotChunkBytes: { default: 256 * KIB, min: KIB, max: MIB },
  snapshotBytesPerSecondMax: { default: 256 * MIB, min: 64 * KIB },
  snapshotStallMs: { default: 60_000, min: 1, max: LONGEST_TIMER_MS },
  connectionsMax: { default: 256, min: 2, max: 2 ** 31 - 1 },
  connectTimeoutMs: { default: 5000, min: 1, max: LONGEST_TIMER_MS },
  keepaliveMs: { default: 10_000, min: 1000, max: LONGEST_TIMER_MS },
  keepaliveTimeoutMs: { default: 5000, min: 1, max: LONGEST_TIMER_MS },
  drainMs: { default: 250, min: 0, max: LONGEST_TIMER_MS },
  backoffMs: { default: 50, min: 1, max: LONGEST_TIMER_MS },
  // Its lower bound is `backoffMs`, so `checkOptions` validates it.
  backoffMsMax: { default: 2000 },
  nowMs: { default: () => performance.now() },
  logger: { default: SILENT_LOGGER },
  joinAdvice: { default: "add the node as a new member, then start it without data" },
} satisfies OptionTable<GrpcTransportOptions>;

const TLS_OPTION_NAMES: OptionNames<TlsOptions> = {
  certificates: true,
  dialCertificates: true,
  trust: true,
  peerName: true,
  names: true,
  allowed: true,
  skipAddressCheck: true,
  protocol: true,
  allowPlaintext: true,
};

/**
 * Validates the options and applies defaults.
 *
 * @throws ConfigError if an option is invalid.
 * @throws CertificateError if the certificates are invalid.
 */
export function checkOptions(options: GrpcTransportOptions): CheckedOptions {
  checkOptionNames(options, TRANSPORT_OPTIONS);
  const values = applyOptionTable(options, TRANSPORT_OPTIONS);
  checkInteger("backoffMsMax", values.backoffMsMax, values.backoffMs, LONGEST_TIMER_MS);
  const { id, cluster, tls } = options;
  const queueBytesMax = options.queueBytesMax ?? 2 * values.messageBytesMax;
  const common = { ...values, id, cluster, queueBytesMax };
  checkOptionNames(tls, TLS_OPTION_NAMES, "tls");
  checkName(cluster);
  const listen = listenEndpoints("listen", options.listen, tls !== undefined);
  checkSecurity(options);
  return { ...common, listen, tls: tls && new PeerTrust(tls, cluster, id, listen) };
}

function checkSecurity({ tls, insecure }: GrpcTransportOptions): void {
  if (tls === undefined && insecure !== true) {
    throw new ConfigError("tls is not set: provide certificates, or set insecure to true");
  }
  if (tls !== undefined && insecure === true) {
    throw new ConfigError("insecure cannot be combined with tls: set only one");
  }
}

function checkName(clusterId: string): void {
  const bytes = typeof clusterId === "string" ? new TextEncoder().encode(clusterId).length : 0;
  if (bytes < 1 || bytes > 128) {
    throw new ConfigError(
      `cluster must be a string of 1 to 128 bytes: current value is ${String(clusterId)}`,
    );
  }
}
