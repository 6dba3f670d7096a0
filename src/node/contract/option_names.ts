/**
 * The accepted names of the options in `options.ts`, for `checkOptionNames`.
 *
 * @module
 */

import type { OptionNames } from "../../base/option_names.ts";
import type { LeaderTaskOptions } from "./leader_task.ts";
import type * as options from "./options.ts";

/** The options of `Node.open` that `open` also has. */
export const SHARED_OPTIONS = {
  id: true,
  cluster: true,
  snapshotSendsMax: true,
  initialNodes: true,
  quiesce: true,
  tickMs: true,
  electionTick: true,
  heartbeatTick: true,
  requestTimeoutMs: true,
  sessionClockMs: true,
  compaction: true,
  limits: true,
  logger: true,
  observer: true,
  onStop: true,
  seed: true,
  clock: true,
} as const satisfies Partial<OptionNames<options.NodeOptions>>;

export const NODE_OPTIONS: OptionNames<options.NodeOptions> = {
  ...SHARED_OPTIONS,
  storage: true,
  transport: true,
  localOnly: true,
  nodes: true,
  regions: true,
  replicas: true,
};

export const REGION_OPTIONS: OptionNames<options.RegionOptions> = {
  machine: true,
  commands: true,
  results: true,
  regionId: true,
  peerId: true,
  members: true,
  join: true,
};

export const NEW_MEMBER_OPTIONS: OptionNames<options.NewMember> = {
  peerId: true,
  nodeId: true,
  address: true,
  clientAddress: true,
  becomesVoter: true,
  replaces: true,
};

export const REQUEST_OPTIONS: OptionNames<options.RequestOptions> = {
  regionId: true,
  signal: true,
  timeoutMs: true,
};

export const PROPOSAL_OPTIONS: OptionNames<options.ProposalOptions> = {
  ...REQUEST_OPTIONS,
  session: true,
};

export const READ_OPTIONS: OptionNames<options.ReadOptions> = {
  ...REQUEST_OPTIONS,
  waitForApply: true,
};

export const BACKUP_OPTIONS: OptionNames<options.BackupOptions> = {
  ...REQUEST_OPTIONS,
  stale: true,
};

export const REMOVAL_OPTIONS: OptionNames<options.RemovalOptions> = {
  ...REQUEST_OPTIONS,
  force: true,
};

export const CREATE_REGION_OPTIONS: OptionNames<options.CreateRegionOptions> = {
  ...REQUEST_OPTIONS,
  peerId: true,
  members: true,
  join: true,
};

export const SESSION_OPTIONS: OptionNames<options.SessionOptions> = {
  ...REQUEST_OPTIONS,
  idleTimeoutMs: true,
  attemptMs: true,
  keepsAlive: true,
};

export const SESSION_ID_OPTIONS: OptionNames<options.SessionIdOptions> = {
  ...REQUEST_OPTIONS,
  idleTimeoutMs: true,
  owner: true,
};

export const SESSION_END_OPTIONS: OptionNames<options.SessionEndOptions> = {
  ...REQUEST_OPTIONS,
  owner: true,
};

export const LEADER_TASK_OPTIONS: OptionNames<LeaderTaskOptions> = {
  regionId: true,
  retryMs: true,
  onError: true,
};

export const STOP_OPTIONS: OptionNames<options.StopOptions> = {
  handoverMs: true,
};
