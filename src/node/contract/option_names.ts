/**
 * The accepted names of the options in `options.ts`, for `checkOptionNames`.
 *
 * @module
 */

import type { OptionNames } from "../../base/option_names.ts";
import type { ChangesOptions } from "./changes.ts";
import type { LeaderTaskOptions } from "./leader_task.ts";
import type { Observer } from "./observer.ts";
import type * as options from "./options.ts";

/** The options of `Node.open` that `open` also has. */
export const SHARED_OPTIONS = {
  id: true,
  cluster: true,
  version: true,
  holdVersion: true,
  snapshotSendsMax: true,
  initialNodes: true,
  quiesce: true,
  tickMs: true,
  electionTick: true,
  heartbeatTick: true,
  requestTimeoutMs: true,
  sessionClockMs: true,
  checkIntervalMs: true,
  compaction: true,
  limits: true,
  logger: true,
  observer: true,
  onStop: true,
  seed: true,
  clock: true,
} as const satisfies Partial<OptionNames<options.NodeOptions>>;

/** The keys of `NodeOptions`. */
export const NODE_OPTIONS: OptionNames<options.NodeOptions> = {
  ...SHARED_OPTIONS,
  storage: true,
  transport: true,
  localOnly: true,
  autoJoin: true,
  nodes: true,
  regions: true,
  replicas: true,
};

/** The keys of `RegionOptions`. */
export const REGION_OPTIONS: OptionNames<options.RegionOptions> = {
  machine: true,
  commands: true,
  results: true,
  regionId: true,
  peerId: true,
  members: true,
  join: true,
};

/** The methods of `Observer`. */
export const OBSERVER_METHODS: OptionNames<Observer> = {
  leaderChanged: true,
  roleChanged: true,
  committed: true,
  removed: true,
  stopped: true,
};

/** The keys of `Member`, and of `MemberStatus` so that `members` can be `node.members()`. */
export const MEMBER_OPTIONS: OptionNames<options.Member & options.MemberStatus> = {
  peerId: true,
  nodeId: true,
  address: true,
  clientAddress: true,
  name: true,
  replaces: true,
  version: true,
  holdVersion: true,
  voter: true,
  leader: true,
};

/** The keys of `NewMember`. */
export const NEW_MEMBER_OPTIONS: OptionNames<options.NewMember> = {
  peerId: true,
  nodeId: true,
  address: true,
  clientAddress: true,
  name: true,
  becomesVoter: true,
  replaces: true,
};

/** The keys of `RequestOptions`. */
export const REQUEST_OPTIONS: OptionNames<options.RequestOptions> = {
  regionId: true,
  signal: true,
  timeoutMs: true,
};

/** The keys of `ProposalOptions`. */
export const PROPOSAL_OPTIONS: OptionNames<options.ProposalOptions> = {
  ...REQUEST_OPTIONS,
  session: true,
  requires: true,
};

/** The keys of `ProposalOptions` that a `ClientSession` accepts. */
export const SESSION_PROPOSAL_OPTIONS: OptionNames<Omit<options.ProposalOptions, "session">> = {
  ...REQUEST_OPTIONS,
  requires: true,
};

/** The keys of `ReadOptions`. */
export const READ_OPTIONS: OptionNames<options.ReadOptions> = {
  ...REQUEST_OPTIONS,
  waitForApply: true,
};

/** The keys of `BackupOptions`. */
export const BACKUP_OPTIONS: OptionNames<options.BackupOptions> = {
  ...REQUEST_OPTIONS,
  stale: true,
};

/** The keys of `RemovalOptions`. */
export const REMOVAL_OPTIONS: OptionNames<options.RemovalOptions> = {
  ...REQUEST_OPTIONS,
  force: true,
};

/** The keys of `CreateRegionOptions`. */
export const CREATE_REGION_OPTIONS: OptionNames<options.CreateRegionOptions> = {
  ...REQUEST_OPTIONS,
  peerId: true,
  members: true,
  join: true,
  backup: true,
};

/** The keys of `SessionOptions`. */
export const SESSION_OPTIONS: OptionNames<options.SessionOptions> = {
  ...REQUEST_OPTIONS,
  idleTimeoutMs: true,
};

/** The keys of `SessionIdOptions`. */
export const SESSION_ID_OPTIONS: OptionNames<options.SessionIdOptions> = {
  ...SESSION_OPTIONS,
  owner: true,
};

/** The keys of `SessionEndOptions`. */
export const SESSION_END_OPTIONS: OptionNames<options.SessionEndOptions> = {
  ...REQUEST_OPTIONS,
  owner: true,
};

/** The keys of `ChangesOptions`. */
export const CHANGES_OPTIONS: OptionNames<ChangesOptions> = { regionId: true, signal: true };

/** The keys of `LeaderTaskOptions`. */
export const LEADER_TASK_OPTIONS: OptionNames<LeaderTaskOptions> = {
  regionId: true,
  retryMs: true,
  onError: true,
};

/** The keys of `StopOptions`. */
export const STOP_OPTIONS: OptionNames<options.StopOptions> = {
  handoverMs: true,
};
