/**
 * Bootstrap encodings: protobuf reports between nodes, and a versioned JSON record on disk.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type * as pb from "../../proto/generated/raft.ts";
import type { Init } from "../../proto/mod.ts";
import { NodeRequestError, RecoveryError } from "../contract/errors.ts";
import type { MachineDescriptor } from "../contract/state_machine.ts";
import {
  type BootstrapDisks,
  type BootstrapRecord,
  type BootstrapReport,
  identityOf,
} from "./protocol.ts";
import { isId } from "../common/payloads.ts";
import { RECORD_VERSION, TOO_NEW_ADVICE } from "../../base/library_version.ts";
import { unpredictableSeed } from "../common/random.ts";

const DISK = /^[0-9a-f]{32}$/;

/** A bootstrap record with the fields that are not sent to other nodes. */
export interface StoredBootstrap extends BootstrapRecord {
  /** The node's state machine, for offline tools. Absent without a data directory. */
  readonly machine?: MachineDescriptor | undefined;
  /** Combined hash of the initial state machines that this node reported. */
  readonly stateDigest?: string | undefined;
  /** Whether another cluster has claimed this node, which must then never run again. */
  readonly isClaimed?: boolean | undefined;
  /** Nodes that a recovery of this node's regions declared lost. */
  readonly lostNodes?: readonly number[] | undefined;
}

/** Converts this node's bootstrap state to the message of a request or response. */
export function bootstrapMessage(report: BootstrapReport): Init<pb.BootstrapReport> {
  const disks = report.disks.map(([nodeId, diskId]) => ({ nodeId, diskId }));
  return { ...report, diskId: report.disk, disks, complete: report.isBootstrapped };
}

/**
 * Validates a decoded `BootstrapReport`.
 *
 * @throws NodeRequestError if it is invalid.
 */
export function readBootstrapReport(message: pb.BootstrapReport): BootstrapReport {
  const { diskId, complete, ...rest } = message;
  const disks = message.disks.map(({ nodeId, diskId }) => [nodeId, diskId] as const);
  if (!isDisk(diskId) || !isDisks(disks) || !rest.initialNodes.every(isId)) {
    throw new NodeRequestError(
      "invalid BootstrapReport: node IDs must be >= 1, disk IDs 32 lowercase hexadecimal digits",
    );
  }
  return { ...rest, disk: diskId, disks, isBootstrapped: complete };
}

/** Encodes the stored bootstrap record. */
export function encodeBootstrapRecord(record: StoredBootstrap): string {
  return JSON.stringify({ version: RECORD_VERSION, ...record });
}

/**
 * Decodes the stored bootstrap record.
 *
 * @throws RecoveryError if its format is unknown.
 */
export function decodeBootstrapRecord(text: string): StoredBootstrap {
  const { version, disk, origin, disks, isBootstrapped, ...local } = parseObject(text);
  const isKnown = version === RECORD_VERSION && isDisk(disk) && isDisks(disks);
  if (isKnown && typeof origin === "string" && typeof isBootstrapped === "boolean") {
    return { disk, origin, disks, isBootstrapped, ...local };
  }
  throw new RecoveryError(
    `cannot read the bootstrap record: its format is unknown (version ${version}); ` +
      TOO_NEW_ADVICE,
  );
}

/**
 * Creates the record for `NodeStorage.saveBootstrapRecord` after restoring a backup. Bootstrap
 * then runs as usual, and completes only if all initial members have the same origin.
 *
 * @param origin Identifies the restored data and its member set, for example by a hash.
 */
export function restoredBootstrap(origin: string, machine: MachineDescriptor): string {
  return encodeBootstrapRecord({
    disk: randomDisk(),
    origin,
    disks: [],
    isBootstrapped: false,
    machine,
  });
}

/**
 * Creates the record for `NodeStorage.saveBootstrapRecord` to force a new single-node cluster.
 * Nodes of the old cluster are then rejected, even if the cluster name is unchanged.
 */
export function soleBootstrap(nodeId: number, machine?: MachineDescriptor): string {
  const disk = randomDisk();
  return encodeBootstrapRecord({
    disk,
    origin: "recovery",
    disks: [[nodeId, disk]],
    isBootstrapped: true,
    machine,
  });
}

/**
 * Returns the state machine that a stored bootstrap record describes, if any. A relative path
 * starts at the data directory.
 *
 * @throws RecoveryError if the record's format is unknown.
 */
export function recordedMachine(record: string | undefined): MachineDescriptor | undefined {
  return record === undefined ? undefined : decodeBootstrapRecord(record).machine;
}

/** Returns a hash of the secret cluster identity that may be shown, or "" before bootstrap. */
export function fingerprintOf({ isBootstrapped, disks }: BootstrapRecord): string {
  if (!isBootstrapped) return "";
  return createHash("sha256").update(identityOf(disks)).digest("hex").slice(0, 16);
}

/** Returns the IDs of the initial nodes and of the lost nodes in a stored bootstrap record. */
export function recordedNodes(
  text: string | undefined,
): Record<"initial" | "lost", readonly number[]> {
  const { disks = [], lostNodes = [] } = text === undefined ? {} : decodeBootstrapRecord(text);
  return { initial: disks.map(([nodeId]) => nodeId), lost: lostNodes };
}

/** Returns a stored bootstrap record with further lost nodes. */
export function withLostNodes(text: string, nodeIds: readonly number[]): string {
  const record = decodeBootstrapRecord(text);
  const lostNodes = [...new Set([...record.lostNodes ?? [], ...nodeIds])];
  return encodeBootstrapRecord({ ...record, lostNodes });
}

function parseObject(text: string): Record<string, unknown> {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}

/** Generates a disk ID of 32 hexadecimal digits. */
export function randomDisk(entropy: () => number = unpredictableSeed): string {
  const words = [entropy(), entropy(), entropy()];
  return words.map((word) => word.toString(16).padStart(12, "0")).join("").slice(-32);
}

function isDisk(value: unknown): value is string {
  return typeof value === "string" && DISK.test(value);
}

function isDisks(value: unknown): value is BootstrapDisks {
  return Array.isArray(value) &&
    value.every((pair) => Array.isArray(pair) && isId(pair[0]) && isDisk(pair[1]));
}

/** Starts the origin of data that comes from another program, and so continues no earlier cluster. */
export const IMPORT_ORIGIN = "import ";
