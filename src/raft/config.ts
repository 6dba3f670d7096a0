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
import { applyOptionTable, type OptionTable } from "./option_table.ts";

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
  /**
   * Formats one or more peers for log messages, for example by name.
   *
   * @default `peer 1` or `peers 1, 2`
   */
  readonly describePeers?: (...ids: PeerId[]) => string;
  /** Receives every protocol event, for trace validation and tests. Costs nothing when unset. */
  readonly events?: EventSink;
}

/** A `Config` with defaults applied; "no limit" is `Infinity`. */
export type CheckedConfig = Required<Omit<Config, "events">> & {
  readonly events: EventSink | undefined;
};

/** The table of `Config`. Sizes may be `Infinity`, so `checkConfig` validates them itself. */
export const CONFIG_OPTIONS = {
  id: { required: true, min: 1, max: PEER_ID_MAX },
  storage: true,
  random: true,
  heartbeatTick: { default: 1, min: 1 },
  electionTick: { default: 10, min: 1 },
  applied: { default: 0, min: 0 },
  asyncStorageWrites: { default: false },
  maxSizePerMessage: { default: 1024 * 1024 },
  maxCommittedSizePerReady: true,
  maxUncommittedSize: true,
  maxInflightMessages: { default: 256, min: 1 },
  maxInflightBytes: true,
  maxInflightEntries: { default: 0, min: 0 },
  checkQuorum: { default: false },
  preVote: { default: false },
  readOnly: { default: "safe" },
  disableProposalForwarding: { default: false },
  disableConfChangeValidation: { default: false },
  stepDownOnRemoval: { default: false },
  priority: { default: 0, min: -Number.MAX_SAFE_INTEGER },
  groupCommit: { default: false },
  commitByVote: { default: false },
  logger: { default: SILENT_LOGGER },
  describePeers: { default: describeById },
  events: true,
} satisfies OptionTable<Config>;

/**
 * Validates the options and fills in defaults.
 *
 * @throws ConfigError if an option is invalid.
 */
export function checkConfig(config: Config): CheckedConfig {
  const values = applyOptionTable(config, CONFIG_OPTIONS);
  const checked: CheckedConfig = {
    ...values,
    id: config.id,
    storage: config.storage,
    random: config.random,
    maxCommittedSizePerReady: config.maxCommittedSizePerReady || values.maxSizePerMessage || 1,
    maxUncommittedSize: config.maxUncommittedSize || Infinity,
    maxInflightBytes: config.maxInflightBytes || Infinity,
    events: config.events,
  };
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

function checkSize(name: string, value: number): void {
  if (value !== Infinity && (!Number.isSafeInteger(value) || value < 0)) {
    throw new ConfigError(
      `${name} must be a number of bytes >= 0, or Infinity: current value is ${String(value)}`,
    );
  }
}

function describeById(...ids: PeerId[]): string {
  return `${ids.length > 1 ? "peers" : "peer"} ${ids.join(", ")}`;
}
