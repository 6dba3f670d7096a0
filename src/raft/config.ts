/**
 * Raft core options, defaults and validation.
 *
 * @module
 */

import { ConfigError } from "./errors.ts";
import type { EventSink } from "./events.ts";
import { type Logger, SILENT_LOGGER } from "./logger.ts";
import type { LogStorage } from "./storage.ts";
import { PEER_ID_MAX, type PeerId } from "./types.ts";

/**
 * How read-only requests are confirmed (thesis §6.4).
 *
 * - `safe`: by a heartbeat round to a quorum. Reads are linearizable.
 * - `lease-based`: by the leader alone. Requires `checkQuorum`. Reads may be stale even with
 *   perfect clocks: a partitioned leader serves reads for up to two election timeouts, while a new
 *   leader can be elected after one timeout, or immediately after a leadership transfer.
 * @ignore
 */
export type ReadOnlyMode = "safe" | "lease-based";

/** Options for a `RawNode`. */
export interface Config {
  /** This replica's id: from 1 to `PEER_ID_MAX`, never used twice in the region. */
  readonly id: PeerId;
  /** The stable log and the state to start from. */
  readonly storage: LogStorage;
  /**
   * Random source for election timeouts. Returns an integer from 0 to `bound - 1`. The core uses no
   * other randomness, so runs are reproducible.
   */
  readonly random: (bound: number) => number;
  /**
   * Ticks without a message from the leader before a follower campaigns. The actual timeout is
   * drawn from [electionTick, 2·electionTick). Must exceed `heartbeatTick`, typically tenfold.
   *
   * @default 10
   */
  readonly electionTick?: number;
  /**
   * Ticks between leader heartbeats.
   *
   * @default 1
   */
  readonly heartbeatTick?: number;
  /**
   * Last index applied to the state machine. Only later entries are returned as committed. Must not
   * exceed the last log index. A value below the stored snapshot index is raised to that index; a
   * value above the stored commit index raises the commit index.
   *
   * @default 0
   */
  readonly applied?: number;
  /**
   * Delivers storage work as `storage-append` and `storage-apply` messages. The host passes their
   * responses to `step` instead of calling `advance`.
   *
   * @default false
   */
  readonly asyncStorageWrites?: boolean;
  /**
   * Maximum bytes of entries per `append` message, measured by `entrySize`. A larger entry is sent
   * alone, so 0 means one entry per message. Small values reduce the cost of lost messages and
   * probes; large values save round trips.
   *
   * @default 1 MiB
   */
  readonly maxSizePerMessage?: number;
  /**
   * Maximum bytes of committed entries delivered to the host but not yet applied. 0 selects the
   * default.
   *
   * @default maxSizePerMessage
   */
  readonly maxCommittedSizePerReady?: number;
  /**
   * Maximum bytes of uncommitted commands in a leader's log. Further proposals are dropped. 0 means
   * no limit, so the log of a leader that lost its quorum can grow without bound.
   *
   * @default 0
   */
  readonly maxUncommittedSize?: number;
  /**
   * Maximum in-flight `append` messages per follower. At least 1.
   *
   * @default 256
   */
  readonly maxInflightMessages?: number;
  /**
   * Maximum in-flight command bytes per follower: at least `maxSizePerMessage`, or 0 for no limit.
   * The message that crosses the limit is still sent.
   *
   * @default 0
   */
  readonly maxInflightBytes?: number;
  /**
   * Maximum in-flight entries per follower, or 0 for no limit. A small entry takes several times its
   * size in memory, which `maxInflightBytes` does not count. One message carries at most a quarter
   * of the limit, and the message that crosses it is still sent. Not in etcd-io/raft.
   *
   * @default 0
   */
  readonly maxInflightEntries?: number;
  /**
   * Makes a leader step down after an election timeout without contact with a quorum, and makes
   * followers ignore candidates while their leader is active (leader lease, thesis §6.2, §6.4.1).
   *
   * @default false
   */
  readonly checkQuorum?: boolean;
  /**
   * Enables pre-vote, which keeps a rejoining replica from disrupting the cluster (thesis §9.6).
   *
   * @default false
   */
  readonly preVote?: boolean;
  /**
   * How read-only requests are confirmed. `lease-based` requires `checkQuorum`.
   *
   * @default "safe"
   */
  readonly readOnly?: ReadOnlyMode;
  /**
   * Drops proposals on followers instead of forwarding them to the leader.
   *
   * @default false
   */
  readonly disableProposalForwarding?: boolean;
  /**
   * Appends every proposed configuration change instead of replacing invalid changes with empty
   * entries. Dangerous: the host must then reject invalid changes at apply time, identically on all
   * replicas.
   *
   * @default false
   */
  readonly disableConfChangeValidation?: boolean;
  /**
   * Makes a leader step down as soon as it applies its own removal or demotion.
   *
   * @default false
   */
  readonly stepDownOnRemoval?: boolean;
  /**
   * Election priority, as in tikv/raft-rs. A replica rejects a lower-priority candidate unless the
   * candidate's log is more up to date. Has no effect when equal on all replicas.
   *
   * @default 0
   */
  readonly priority?: number;
  /**
   * Commits an entry only when a quorum and at least two commit groups (such as availability zones)
   * have stored it, as in tikv/raft-rs. See `RawNode.assignCommitGroups`.
   *
   * @default false
   */
  readonly groupCommit?: boolean;
  /**
   * Adds the commit index and its term to vote requests and rejections, so a replica that missed a
   * commit can still learn of it (as in tikv/raft-rs; etcd#12359). Enable this if voters can be
   * removed: otherwise elections can stall when only the removed voters know their removal
   * committed.
   *
   * @default false
   */
  readonly commitByVote?: boolean;
  /**
   * Destination for log messages.
   *
   * @default SILENT_LOGGER
   */
  readonly logger?: Logger;
  /** Receives every protocol event, for trace validation and tests. Costs nothing when unset. */
  readonly events?: EventSink;
}

/** A `Config` with defaults applied; "no limit" is `Infinity`. */
export type CheckedConfig = Required<Omit<Config, "events">> & {
  readonly events: EventSink | undefined;
};

const MESSAGE_BYTES_DEFAULT = 1024 * 1024;

/**
 * Validates the options and fills in defaults.
 *
 * @throws ConfigError if an option is invalid.
 */
export function checkConfig(config: Config): CheckedConfig {
  const maxSizePerMessage = config.maxSizePerMessage ?? MESSAGE_BYTES_DEFAULT;
  const checked: CheckedConfig = {
    id: config.id,
    storage: config.storage,
    random: config.random,
    electionTick: config.electionTick ?? 10,
    heartbeatTick: config.heartbeatTick ?? 1,
    applied: config.applied ?? 0,
    asyncStorageWrites: config.asyncStorageWrites ?? false,
    maxSizePerMessage,
    maxCommittedSizePerReady: config.maxCommittedSizePerReady || maxSizePerMessage || 1,
    maxUncommittedSize: config.maxUncommittedSize || Infinity,
    maxInflightMessages: config.maxInflightMessages ?? 256,
    maxInflightBytes: config.maxInflightBytes || Infinity,
    maxInflightEntries: config.maxInflightEntries ?? 0,
    checkQuorum: config.checkQuorum ?? false,
    preVote: config.preVote ?? false,
    readOnly: config.readOnly ?? "safe",
    disableProposalForwarding: config.disableProposalForwarding ?? false,
    disableConfChangeValidation: config.disableConfChangeValidation ?? false,
    stepDownOnRemoval: config.stepDownOnRemoval ?? false,
    priority: config.priority ?? 0,
    groupCommit: config.groupCommit ?? false,
    commitByVote: config.commitByVote ?? false,
    logger: config.logger ?? SILENT_LOGGER,
    events: config.events,
  };
  checkInteger("id", checked.id, 1, PEER_ID_MAX);
  checkInteger("heartbeatTick", checked.heartbeatTick, 1);
  checkInteger("electionTick", checked.electionTick, 1);
  checkInteger("applied", checked.applied, 0);
  checkInteger("maxInflightMessages", checked.maxInflightMessages, 1);
  checkInteger("maxInflightEntries", checked.maxInflightEntries, 0);
  checkInteger("priority", checked.priority, -Number.MAX_SAFE_INTEGER);
  checkSize("maxSizePerMessage", checked.maxSizePerMessage);
  checkSize("maxCommittedSizePerReady", checked.maxCommittedSizePerReady);
  checkSize("maxUncommittedSize", checked.maxUncommittedSize);
  checkSize("maxInflightBytes", checked.maxInflightBytes);
  if (checked.electionTick <= checked.heartbeatTick) {
    throw new ConfigError(
      `electionTick must be greater than heartbeatTick (${checked.heartbeatTick}): ` +
        `current value is ${checked.electionTick}`,
    );
  }
  if (checked.maxInflightBytes < checked.maxSizePerMessage) {
    throw new ConfigError(
      `maxInflightBytes must be at least maxSizePerMessage (${checked.maxSizePerMessage}): ` +
        `current value is ${checked.maxInflightBytes}`,
    );
  }
  if (checked.readOnly !== "safe" && checked.readOnly !== "lease-based") {
    throw new ConfigError(
      `readOnly must be "safe" or "lease-based": current value is ${String(checked.readOnly)}`,
    );
  }
  if (checked.readOnly === "lease-based" && !checked.checkQuorum) {
    throw new ConfigError(
      "checkQuorum must be enabled when readOnly is lease-based: current value is false",
    );
  }
  if (typeof checked.storage !== "object" || checked.storage === null) {
    throw new ConfigError(
      `storage must be a LogStorage: current value is ${String(config.storage)}`,
    );
  }
  if (typeof checked.random !== "function") {
    throw new ConfigError(`random must be a function: current value is ${String(config.random)}`);
  }
  return checked;
}

/**
 * Validates an integer option.
 *
 * @throws ConfigError if `value` is not an integer from `min` to `max`.
 */
export function checkInteger(
  name: string,
  value: number,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Number.MAX_SAFE_INTEGER ? `>= ${min}` : `from ${min} to ${max}`;
  throw new ConfigError(`${name} must be an integer ${range}: current value is ${String(value)}`);
}

function checkSize(name: string, value: number): void {
  if (value !== Infinity && (!Number.isSafeInteger(value) || value < 0)) {
    throw new ConfigError(
      `${name} must be a number of bytes >= 0, or Infinity: current value is ${String(value)}`,
    );
  }
}
