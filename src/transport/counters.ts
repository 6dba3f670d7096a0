/**
 * Transport metrics. Unless it was lost with a connection, each undelivered message appears in
 * exactly one `dropped…` counter of the sender or `rejected…` counter of the receiver.
 *
 * @module
 */

/** Cumulative transport counters. Byte counts exclude gRPC overhead. */
export class TransportCounters {
  /** Frames sent. `messagesSent / framesSent` is the mean batch size. */
  framesSent = 0;
  /** Raft messages sent. */
  messagesSent = 0;
  /** Total size of the frames sent. */
  bytesSent = 0;
  /** Frames received, including rejected frames. */
  framesReceived = 0;
  /** Raft messages delivered to the handler. */
  messagesReceived = 0;
  /** Total size of the frames received. */
  bytesReceived = 0;
  /** Messages dropped because the send queue was full. */
  droppedQueueFull = 0;
  /** Messages dropped because the destination was unknown or the transport was closed. */
  droppedUnknownNode = 0;
  /** Messages dropped because the destination was unreachable. */
  droppedUnreachable = 0;
  /** Messages dropped for exceeding the sender's or receiver's size limit. */
  droppedOversized = 0;
  /** Messages dropped because they were local-only or could not be encoded. */
  droppedUnencodable = 0;
  /** Streams rejected for a mismatched cluster ID or identity. */
  rejectedCluster = 0;
  /** Streams rejected because they were addressed to another node. */
  rejectedTarget = 0;
  /** Streams and connections rejected because their certificate is revoked or has the wrong names. */
  rejectedCertificate = 0;
  /** Streams and requests rejected because another process runs under the sender's node ID. */
  rejectedProcess = 0;
  /** Streams rejected for an unsupported protocol version or an invalid handshake. */
  rejectedHandshake = 0;
  /** Frames or messages that could not be decoded. */
  rejectedMalformed = 0;
  /** Messages rejected for an unknown or local-only type. */
  rejectedUnknownType = 0;
  /** Messages rejected for an integer above 2^53-1. */
  rejectedIntegerRange = 0;
  /** Frames or messages rejected for exceeding the size limit. */
  rejectedOversized = 0;
  /** Outbound streams that completed the handshake. */
  connectionsOpened = 0;
  /** Inbound streams that completed the handshake. */
  connectionsAccepted = 0;
  /** Established outbound streams that were lost. */
  connectionsLost = 0;
  /** Outbound connection attempts that failed or were rejected. */
  connectionsFailed = 0;
  /** Completed outgoing snapshot transfers. */
  snapshotsSent = 0;
  /** Outgoing snapshot transfers that failed or were aborted. */
  snapshotsFailed = 0;
  /** Completed incoming snapshot transfers. */
  snapshotsReceived = 0;
  /** Incoming snapshot transfers that were rejected, failed or were aborted. */
  snapshotsRejected = 0;
  /** Resumptions of incoming snapshot transfers after a lost connection. */
  snapshotsResumed = 0;
  /** Snapshot bytes sent, including retransmissions. */
  snapshotBytesSent = 0;
  /** Snapshot bytes received and stored. */
  snapshotBytesReceived = 0;
  /** Calls of `handler.unreachable`. */
  unreachableReports = 0;
  /** Exceptions thrown by the transport handler. */
  handlerErrors = 0;
}

const REJECTIONS: Readonly<Record<string, keyof TransportCounters>> = {
  WIRE_UNKNOWN_TYPE: "rejectedUnknownType",
  WIRE_LOCAL_TYPE: "rejectedUnknownType",
  WIRE_INTEGER_RANGE: "rejectedIntegerRange",
  WIRE_LIMIT: "rejectedOversized",
};

/** Maps a `WireError` code to its rejection counter. */
export function rejectionCounter(code: string): keyof TransportCounters {
  return REJECTIONS[code] ?? "rejectedMalformed";
}
