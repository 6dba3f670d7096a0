/**
 * What a transport counts. Every message that is not delivered shows in exactly one `dropped…`
 * counter of its sender or one `refused…` counter of its receiver, or was on a connection that broke.
 *
 * @module
 */

/** Counts since a transport was created. Bytes are those of frames, without gRPC's own overhead. */
export class TransportCounters {
  /** Frames handed to connections; `messagesSent / framesSent` is what batching achieves. */
  framesSent = 0;
  /** Messages in those frames. */
  messagesSent = 0;
  /** Bytes of those frames. */
  bytesSent = 0;
  /** Frames that arrived, refused ones included. */
  framesReceived = 0;
  /** Messages handed to the handler. */
  messagesReceived = 0;
  /** Bytes of the frames that arrived. */
  bytesReceived = 0;
  /** The node's queue was full. */
  droppedQueueFull = 0;
  /** The node had not been added, or the transport was closed. */
  droppedUnknownNode = 0;
  /** The node could not be reached, or its connection broke while they waited. */
  droppedUnreachable = 0;
  /** Larger than this node or the receiver takes. */
  droppedOversized = 0;
  /** Of a local kind, or holding what cannot be written. */
  droppedUnencodable = 0;
  /** Streams refused for another cluster's id. */
  rejectedCluster = 0;
  /** Streams refused because they meant another node. */
  rejectedTarget = 0;
  /** Streams refused because their node's certificate does not carry its name. */
  rejectedCertificate = 0;
  /** Streams refused for another protocol version, or without a readable opening. */
  rejectedHandshake = 0;
  /** Frames or messages that could not be read. */
  rejectedMalformed = 0;
  /** Messages of a type that is unknown or never travels. */
  rejectedUnknownType = 0;
  /** Messages with an integer beyond 2^53-1. */
  rejectedIntegerRange = 0;
  /** Frames or messages larger than the limit. */
  rejectedOversized = 0;
  /** Streams to other nodes that were accepted there. */
  connectionsOpened = 0;
  /** Streams of other nodes that were accepted here. */
  connectionsAccepted = 0;
  /** Streams to other nodes that broke after they had been accepted. */
  connectionsLost = 0;
  /** Attempts to reach another node that failed or were refused there. */
  connectionsFailed = 0;
  /** Snapshots streamed to other nodes, whole. */
  snapshotsSent = 0;
  /** Transfers of snapshots to other nodes that failed or were given up. */
  snapshotsFailed = 0;
  /** Snapshots streamed to this node, whole. */
  snapshotsReceived = 0;
  /** Transfers of snapshots to this node that were refused, failed or were given up. */
  snapshotsRejected = 0;
  /** Transfers of snapshots to this node that went on after their connection had broken. */
  snapshotsResumed = 0;
  /** Bytes of snapshots sent, what was sent again included. */
  snapshotBytesSent = 0;
  /** Bytes of snapshots stored. */
  snapshotBytesReceived = 0;
  /** Calls of `handler.unreachable`. */
  unreachableReports = 0;
  /** Calls of the handler that threw. */
  handlerErrors = 0;
}

const REJECTIONS: Readonly<Record<string, keyof TransportCounters>> = {
  WIRE_UNKNOWN_TYPE: "rejectedUnknownType",
  WIRE_LOCAL_TYPE: "rejectedUnknownType",
  WIRE_INTEGER_RANGE: "rejectedIntegerRange",
  WIRE_LIMIT: "rejectedOversized",
};

/** The counter of what the wire codec refused, by the code of its error. */
export function rejectionCounter(code: string): keyof TransportCounters {
  return REJECTIONS[code] ?? "rejectedMalformed";
}
