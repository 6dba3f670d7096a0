/**
 * `Node` is one process of a cluster. It hosts one `Peer` per region (Raft group) over a shared
 * storage and transport, and performs all their I/O. Messages, completions, requests and ticks
 * reach the peers in one batch per event-loop tick. Across regions, messages to the same node are
 * sent together and concurrent writes share a transaction.
 *
 * A node is fail-stop. After a storage failure, fatal state machine error or invariant violation,
 * it sends and acknowledges nothing more, rejects all requests, and reports the cause through
 * `stopped`.
 *
 * @module
 */

import type { Histogram } from "../base/histogram.ts";
import { checkOptionNames } from "../base/option_names.ts";
import { PeerRequest } from "../proto/generated/raft.ts";
import {
  applyOptionTable,
  checkInteger,
  type PeerId,
  type RaftError,
  type RaftLogEntry,
} from "../raft/mod.ts";
import type { MemberRecord, Rebuild } from "../base/members.ts";
import {
  type CheckedNodeOptions,
  checkMemberAddresses,
  checkNodeOptions,
} from "./context/resolved_options.ts";
import { type Change, CHANGES_OPTIONS, type ChangesOptions } from "./contract/changes.ts";
import type { MemberChangeResult, ProposalResult, ReadResult } from "./contract/events.ts";
import type { CommandType, OfType, ResultFor } from "./contract/handlers.ts";
import {
  LEADER_TASK_OPTIONS,
  type Leadership,
  type LeaderTask,
  type LeaderTaskOptions,
} from "./contract/leader_task.ts";
import { MembershipError } from "./contract/errors.ts";
import type { BackupAgent, CommittedLog } from "./contract/backup_agent.ts";
import { committedLogOf } from "./requests/committed_log.ts";
import { streamBackup } from "./requests/backup_stream.ts";
import {
  BACKUP_OPTIONS,
  type BackupOptions,
  CREATE_REGION_OPTIONS,
  type CreateRegionOptions,
  type Member,
  type MemberStatus,
  NEW_MEMBER_OPTIONS,
  type NewMember,
  type NodeOptions,
  PROPOSAL_OPTIONS,
  type ProposalOptions,
  READ_OPTIONS,
  type ReadOptions,
  REBUILD_OPTIONS,
  type RebuildOptions,
  REMOVAL_OPTIONS,
  type RemovalOptions,
  REQUEST_OPTIONS,
  type RequestOptions,
  SESSION_END_OPTIONS,
  SESSION_ID_OPTIONS,
  SESSION_OPTIONS,
  type SessionEndOptions,
  type SessionIdOptions,
  type SessionOptions,
  STOP_OPTIONS,
  type StopOptions,
} from "./contract/options.ts";
import {
  closeResources,
  createComponents,
  handOver,
  type NodeComponents,
  startTicking,
  statusOf,
  stopComponents,
  summaryOf,
} from "./assembly.ts";
import { type LocalReplica, localReplicaOf } from "./requests/local_replica.ts";
import type { ClientSession } from "./requests/client_session.ts";
import type { NodeStatus, NodeSummary, ReplicaCheck } from "./contract/status.ts";
import { applicationEntry } from "./routing.ts";

/**
 * One process of a cluster. Requests, including membership changes, work on any member and are
 * forwarded to the leader as needed. On failure, the error's `mayHaveTakenEffect` states whether
 * the request may still be applied. An unknown option is a `ConfigError`.
 *
 * @typeParam Command Command type: bytes, or the value type of the region's `commands` codec.
 * @typeParam Result Return type of `apply`. `NodeOf` derives both from a state machine.
 */
export class Node<Command = Uint8Array, Result = unknown> implements AsyncDisposable {
  /** ID of this node. */
  readonly nodeId: number;
  /**
   * Resolves once the node has stopped and released its resources, with the fatal error or, after
   * `stop()`, with undefined. Never rejects.
   */
  readonly stopped: Promise<RaftError | undefined>;

  readonly #components: NodeComponents;
  readonly #accept: NodeComponents["accepted"]["run"];
  #stopTicks: () => void = () => {};
  #reportStopped: (error: RaftError | undefined) => void = () => {};

  private constructor(components: NodeComponents) {
    this.#components = components;
    this.#accept = components.accepted.run;
    this.nodeId = components.checked.nodeId;
    this.stopped = new Promise((resolve) => this.#reportStopped = resolve);
  }

  /**
   * Recovers or creates the node's regions and starts the transport. The node takes ownership of
   * the storage, transport and state machines, even if opening fails.
   *
   * Does not wait for bootstrap, which needs all initial members to be running. Until then,
   * requests are queued and `status().waitsFor` gives the reason. Later bootstrap errors are
   * reported through `stopped`.
   *
   * @throws ConfigError if an option is invalid.
   * @throws RecoveryError if the storage, state machine and options are inconsistent.
   * @throws BootstrapError if the stored initial members differ from the configured ones.
   * @throws VersionError if `version` is below the cluster's.
   * @throws StorageError if the disk fails.
   * @throws The transport's error if it cannot listen.
   *
   * @example In-memory storage and transport (`open` provides SQLite and gRPC)
   * ```ts
   * import { Node } from "@flaredb/raft/node";
   * import { MemoryNodeStorage } from "@flaredb/raft/storage";
   * import { MemoryNetwork } from "@flaredb/raft/transport";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * await using node = await Node.open({
   *   id: 1,
   *   storage: new MemoryNodeStorage({ id: 1, cluster: "a" }),
   *   transport: new MemoryNetwork().transport(1),
   *   regions: [{ machine, members: [{ peerId: 1 }] }],
   * });
   * await node.propose(Uint8Array.of(5));
   * ```
   */
  static async open<Command = Uint8Array, Result = unknown>(
    options: NodeOptions,
  ): Promise<Node<Command, Result>> {
    let checked: CheckedNodeOptions;
    try {
      checked = checkNodeOptions(options);
    } catch (error) {
      await closeResources(options);
      throw error;
    }
    const components = createComponents(options, checked, (error) => void node.#shutDown(error));
    const node: Node<Command, Result> = new Node(components);
    try {
      for (const [id, address] of Object.entries(options.nodes ?? {})) {
        node.addNode(Number(id), address);
      }
      await components.bootstrap.open();
      await components.lifecycle.openAll(components.bootstrap.isComplete);
      await components.bootstrap.recordMachine();
      node.#stopTicks = await startTicking(components);
      await components.bootstrap.awaitClaims();
    } catch (error) {
      await node.#shutDown(undefined);
      throw error;
    }
    return node;
  }

  /**
   * Replicates a command. Can be called on any member: followers forward to the leader, and the
   * command is queued while there is no leader.
   *
   * @param command The command to apply. Bytes must not be modified afterwards.
   * @returns The command's log position and result, once the local state machine has applied it.
   * With `handlers`, the result has the return type of the command's handler.
   * @throws RequestError: `OverloadedError`, `CommandTooLargeError`, `InvalidCommandError`,
   * `TimedOutError`, `CancelledError`, `StoppedError`, `UnknownRegionError`, `ApplyError`,
   * `VersionError` or `SessionError`. Check `mayHaveTakenEffect` before retrying.
   * @throws ConfigError if `session` is malformed, or the command is not bytes and no codec is set.
   *
   * @example
   * ```ts
   * import { mkdtempSync } from "node:fs";
   * import { tmpdir } from "node:os";
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: mkdtempSync(`${tmpdir()}/raft-`), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const { result } = await node.propose(Uint8Array.of(5), { timeoutMs: 10_000 });
   * if (result !== 1) throw new Error(`found ${result}`);
   * ```
   */
  propose<Type extends CommandType<Command> = never>(
    command: Command & OfType<Type>,
    options: ProposalOptions = {},
  ): Promise<ProposalResult<ResultFor<Command, Result, Type>>> {
    try {
      checkOptionNames(options, PROPOSAL_OPTIONS);
    } catch (error) {
      return Promise.reject(error);
    }
    const { calls, sessions } = this.#components;
    const { session } = options;
    if (session === undefined) return this.#accept(() => calls.propose(command, options));
    return this.#accept(() => sessions.propose(command, options, session));
  }

  /**
   * Waits until the local state machine can serve a linearizable read, that is, until it has
   * applied every write acknowledged before the call (thesis §6.4). Works on any member.
   *
   * @throws RequestError: `OverloadedError`, `TimedOutError`, `CancelledError`, `StoppedError` or
   * `UnknownRegionError`.
   */
  read(options: ReadOptions = {}): Promise<ReadResult> {
    try {
      checkOptionNames(options, READ_OPTIONS);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.#accept(() => this.#components.calls.read(options));
  }

  /**
   * Yields each command that this member applies after the call, with its result, once the state
   * machine has committed it. Omits rejected commands and session duplicates. Works on
   * any member; see `docs/library/changes.md`.
   *
   * A `reload` event replaces the commands that a snapshot covers, or that exceed the reader's queue
   * of 10,000 commands or 16 MiB. Read the state right after this call and after each `reload`,
   * before any `await`: the events then continue it without a gap or duplicate.
   *
   * The iteration ends when the node stops. To end it earlier, leave the loop, call `return()` or
   * abort `signal`.
   *
   * @throws UnknownRegionError, StoppedError or DivergedError. The iteration throws them if the region
   * is destroyed, the node fails or the member diverges, `CancelledError` if `signal` is aborted,
   * and `ConfigError` if `structuredClone` cannot copy a result.
   */
  changes(options: ChangesOptions = {}): AsyncIterableIterator<Change<Command, Result>> {
    checkOptionNames(options, CHANGES_OPTIONS);
    const region = this.#components.calls.region(options.regionId);
    region.throwIfDiverged();
    return region.feed.open(options.signal) as AsyncIterableIterator<Change<Command, Result>>;
  }

  /**
   * Runs `task` once in each term in which this member leads, after the state machine has applied
   * all entries of earlier terms. Its signal is aborted when the member stops leading. A run never
   * starts before the previous run on this member has ended. A task that throws runs again after
   * `retryMs`; one that returns does not run again in the same term.
   *
   * A partitioned or paused leader notices late that it was replaced, so runs on different members
   * can overlap. Use `term` as a fencing token; see `docs/library/leader-tasks.md`.
   *
   * @throws ConfigError if an argument is invalid. See `status` for other errors.
   */
  whileLeader(
    task: (leadership: Leadership) => unknown,
    options: LeaderTaskOptions = {},
  ): LeaderTask {
    checkOptionNames(options, LEADER_TASK_OPTIONS);
    const { calls, tasks } = this.#components;
    const { regionId, peer } = calls.region(options.regionId);
    return tasks.add(task, options, regionId, peer.establishedTerm);
  }

  /**
   * Streams a checksummed backup file that includes every write acknowledged before iteration
   * starts. Writes continue meanwhile. Finish or cancel the iteration, or abort `signal`, to
   * release the snapshot. `saveBackup` in `@flaredb/raft/backup` writes the stream to a file.
   *
   * @throws The errors of `read` and of a durable state machine's `snapshot`.
   * @throws BackupError if the snapshot of an in-memory state machine cannot be saved, or
   * `BACKUP_INTERRUPTED` if this member installs a snapshot meanwhile.
   */
  backup(options: BackupOptions = {}): AsyncGenerator<Uint8Array, void> {
    checkOptionNames(options, BACKUP_OPTIONS);
    return streamBackup(this.#components, options);
  }

  /**
   * Describes the cluster at `index`, for a backup that the key-value store streams itself.
   * @internal
   */
  lineage(index: number): object {
    const region = this.#components.calls.region(undefined);
    const { fingerprint, removedNames } = region.describeBackup();
    const upgrade = region.peer.members.upgrades?.findLast((it) => it.index <= index);
    return { fingerprint, removedNames, versions: upgrade?.versions };
  }

  /**
   * Opens a client session. Its commands are applied once despite retries, lost responses, leader
   * changes and restarts (thesis §6.3). The object is bound to this member, but its ID works on any
   * member through `ProposalOptions.session`. It sends keep-alives until it is closed, so close it
   * after use.
   *
   * @throws SessionError `SESSIONS_UNSUPPORTED` if the state machine has no `resultCodec`.
   * @throws The errors of `propose`. A session left behind by a failed call expires.
   *
   * @example
   * ```ts
   * import { mkdtempSync } from "node:fs";
   * import { tmpdir } from "node:os";
   * import { json, open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const data = mkdtempSync(`${tmpdir()}/raft-`);
   * const options = { id: 1, cluster: "a", data, machine, results: json() };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const session = await node.openSession();
   * await session.propose(Uint8Array.of(5));
   * await session.close();
   * ```
   */
  async openSession(options: SessionOptions = {}): Promise<ClientSession<Command, Result>> {
    checkOptionNames(options, SESSION_OPTIONS);
    return await this.#accept(() =>
      this.#components.sessions.open<Command, Result>(options, this.#accept)
    );
  }

  /**
   * Opens a session for a remote client to use in `ProposalOptions.session`. Only its commands keep
   * it alive. See `openSession` for errors.
   *
   * @returns The session ID, valid on any member.
   */
  async openSessionId(options: SessionIdOptions = {}): Promise<string> {
    checkOptionNames(options, SESSION_ID_OPTIONS);
    return await this.#accept(() => this.#components.sessions.openId(options));
  }

  /**
   * Closes a session by ID. Succeeds if the session does not exist.
   *
   * @throws ConfigError if the ID is malformed. See `propose` for other errors.
   */
  async closeSessionId(id: string, options: SessionEndOptions = {}): Promise<void> {
    checkOptionNames(options, SESSION_END_OPTIONS);
    await this.#accept(() => this.#components.sessions.closeId(id, options));
  }

  /**
   * Returns the members of a region, from this node's local state.
   *
   * @throws UnknownRegionError or StoppedError.
   */
  members(regionId?: number): MemberStatus[] {
    const { calls, members } = this.#components;
    return members.list(calls.region(regionId).peer);
  }

  /** @internal Starts the continuous backup of the only region. It ends when the node stops. */
  attachBackup(start: (log: CommittedLog) => BackupAgent): void {
    const { backup, shutdown } = this.#components;
    if (!shutdown.hasBegun) {
      backup.agent = start(committedLogOf(this.#components));
    }
  }

  /** @internal Returns what a client inside this process needs to know of a replica. */
  localReplica(regionId?: number): LocalReplica {
    return localReplicaOf(this.#components, regionId);
  }

  /** @internal Seconds from each local proposal until this member applied it. */
  get proposalDurations(): Histogram {
    return this.#components.proposalDurations;
  }

  /** @internal Member names by node ID that other members reported, which the log may lack. */
  get learnedNames(): ReadonlyMap<number, string> {
    return this.#components.members.learnedNames;
  }

  /**
   * Returns whether a removed name claims a node ID. It may still use no ID (0), to ask for
   * admission, or a removed one, to learn of its removal.
   * @internal
   */
  isBarred(name: string, nodeId: number): boolean {
    return nodeId !== 0 &&
      [...this.#components.regions.values()].some(({ peer }) =>
        peer.members.removedNames?.includes(name) && !peer.isRemoved(nodeId)
      );
  }

  /**
   * Returns an unused peer ID for `addLearner`, based on the changes this node has applied.
   *
   * @throws UnknownRegionError or StoppedError.
   */
  nextPeerId(regionId?: number): PeerId {
    const { calls, members } = this.#components;
    return members.nextPeerId(calls.region(regionId).peer);
  }

  /**
   * Adds a non-voting member. With `becomesVoter`, the leader promotes it once it has caught up and
   * all voters respond. Start the new node with `join: true`, or with `open` and an ID that is not
   * in `members`.
   *
   * @returns The new configuration, once the leader has applied it.
   * @throws MembershipError, TimedOutError, StoppedError or UnknownRegionError.
   * @throws ConfigError if an ID or address is malformed.
   *
   * @example Add a member that is promoted once it catches up
   * ```ts
   * import { mkdtempSync } from "node:fs";
   * import { tmpdir } from "node:os";
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { cluster: "a", members: { 1: "127.0.0.1:17391" }, machine };
   * const temporary = () => mkdtempSync(`${tmpdir()}/raft-`);
   * await using node = await open({ ...options, id: 1, data: temporary() });
   * const address = "127.0.0.1:17392";
   * const { learners } = await node.addLearner({ peerId: 2, address, becomesVoter: true });
   * await using _joined = await open({ ...options, id: 2, address, data: temporary() });
   * if (learners[0] !== 2) throw new Error(`found ${learners}`);
   * ```
   */
  async addLearner(member: NewMember, options: RequestOptions = {}): Promise<MemberChangeResult> {
    checkOptionNames(options, REQUEST_OPTIONS);
    return await this.#accept(async () => {
      const change = { kind: "add-learner", member: this.#recordOf(member, options) } as const;
      return await this.#components.calls.changeMembers(change, options);
    });
  }

  /**
   * Promotes a learner, given by ID or name, to a voter. One that replaces a voter is promoted
   * automatically, and the call fails with `CHANGE_IN_PROGRESS`.
   *
   * @throws MembershipError `NOT_CAUGHT_UP` if the learner does not respond, or lacks more than
   * 1,024 committed entries and does not receive them within an election timeout, or
   * `QUORUM_AT_RISK` if no majority of the new voters responds. See `addLearner` for other errors.
   */
  async promote(
    member: PeerId | string,
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    checkOptionNames(options, REQUEST_OPTIONS);
    return await this.#accept(async () => {
      const peerId = typeof member === "string"
        ? (await this.#named(member, options)).at(-1)!
        : member;
      return await this.#components.calls.changeMembers({ kind: "promote", peerId }, options);
    });
  }

  /**
   * Updates a member's addresses or its name, which has up to 253 characters. Omitted fields are
   * unchanged. Without `peerId`, `name` selects the member. The new addresses immediately override
   * those in the other members' options. See `addLearner` for errors.
   */
  async updateMember(
    member: Partial<Pick<Member, "peerId" | "address" | "clientAddress" | "name">>,
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    checkOptionNames(options, REQUEST_OPTIONS);
    return await this.#accept(async () => {
      const { calls, members } = this.#components;
      const { address, clientAddress, name } = member;
      const { peerId = name ? (await this.#named(name, options)).at(-1)! : undefined! } = member;
      checkInteger("peerId", peerId, 1);
      checkMemberAddresses("", member, this.#components.options.localOnly);
      const nodeId = members.nodeOf(calls.region(options.regionId).peer, peerId) || peerId;
      const record = { peerId, nodeId, address, clientAddress, name };
      return await calls.changeMembers({ kind: "update", member: record }, options);
    });
  }

  /**
   * Removes a member, given by ID or name. Its ID can never be reused, and its name stays out until
   * it is added again. A learner that replaces it under the same name is removed with it. The leader
   * transfers leadership before it is removed.
   *
   * @throws MembershipError `QUORUM_AT_RISK` if too few remaining voters are active. See
   * `addLearner` for other errors.
   */
  async remove(member: PeerId | string, options: RemovalOptions = {}): Promise<MemberChangeResult> {
    checkOptionNames(options, REMOVAL_OPTIONS);
    return await this.#accept(async () => {
      const { force = false } = options;
      const peerId = typeof member === "string" ? (await this.#named(member, options))[0] : member;
      return await this.#components.calls.changeMembers({ kind: "remove", peerId, force }, options);
    });
  }

  /**
   * Replaces a voter, given by ID or name, with a new member or a learner, without reducing the number of voters. Calls
   * `addLearner` with `replaces`, and waits until the leader has swapped the two through joint
   * consensus (thesis §4.3). Idempotent.
   *
   * Once recorded, the replacement continues after a timeout, cancellation or restart. To withdraw
   * it, remove the learner or replace the voter with another member. See `addLearner` for errors.
   */
  async replace(
    voter: PeerId | string,
    by: NewMember,
    options: RequestOptions = {},
  ): Promise<MemberChangeResult> {
    checkOptionNames(options, REQUEST_OPTIONS);
    return await this.#accept(async () => {
      const replaces = typeof voter === "string" ? (await this.#named(voter, options))[0] : voter;
      checkInteger("peerId", replaces, 1);
      const { calls, members, forwarding } = this.#components;
      const { peer } = calls.region(options.regionId);
      const {
        peerId = members.list(peer).find((member) =>
          !member.voter && by.name !== undefined && member.name === by.name
        )?.peerId,
      } = by;
      const nodeId = by.nodeId ?? (members.nodeOf(peer, peerId ?? 0) || peerId);
      const member = this.#recordOf({ ...by, peerId, nodeId, replaces }, options);
      return await calls.atLeader(
        "replacement",
        options,
        (call) => forwarding.replace(call, member),
      );
    });
  }

  /**
   * Transfers leadership to a member, given by ID or name. Resolves once this member sees it lead.
   *
   * @throws MembershipError `UNKNOWN_PEER`, or `CANNOT_LEAD` if the peer is a learner, lags or does
   * not respond. Writes are not paused in these cases.
   * @throws TimedOutError or CancelledError. A transfer that has begun may still complete.
   */
  async transferLeader(to: PeerId | string, options: RequestOptions = {}): Promise<void> {
    checkOptionNames(options, REQUEST_OPTIONS);
    await this.#accept(() =>
      this.#components.calls.transferLeader(this.#idOf("to", to, options), options)
    );
  }

  /**
   * Compares all members now: the outcomes of their commands and, if the state machine has one, its
   * digest at one log index. `timeoutMs` limits the wait for that index to commit. The call then
   * waits for as long as members are hashing or catching up. See `docs/library/divergence.md`.
   *
   * @throws The errors of `propose`.
   */
  async checkReplicas(options: RequestOptions = {}): Promise<ReplicaCheck> {
    checkOptionNames(options, REQUEST_OPTIONS);
    return await this.#accept(() => this.#components.divergence.check(options));
  }

  /**
   * Replaces a member's state with that of `source`, and resolves once it is restored. Each is given
   * by ID or name. The member first saves its own state as a backup, whose path is the result's
   * `keptAt`. Can be called on any member. The log records the rebuild, so it survives restarts, and
   * only one runs at a time.
   *
   * @throws MembershipError `CANNOT_REBUILD` if the source is missing or unusable, or the member
   * lacks the disk space. `CHANGE_IN_PROGRESS` during another rebuild. See `addLearner` for others.
   * @throws TimedOutError or CancelledError. A rebuild that has begun continues: repeat the call.
   */
  async rebuild(member: PeerId | string, options: RebuildOptions = {}): Promise<Rebuild> {
    checkOptionNames(options, REBUILD_OPTIONS);
    return await this.#accept(async () => {
      const peerId = this.#idOf("peerId", member, options);
      const source = options.source === undefined
        ? 0
        : this.#idOf("source", options.source, options);
      return await this.#components.divergence.rebuild(peerId, source, options);
    });
  }

  /**
   * Starts an election on this member. Has no effect if there is an active leader or this member is
   * not eligible.
   */
  campaign(regionId?: number): void {
    const region = this.#components.calls.region(regionId);
    if (this.#components.bootstrap.isComplete) region.considerCampaign({ kind: "requested" });
  }

  /**
   * Creates this node's replica of a region. Resolves once it is durable, after which every start
   * reopens it. Call it on each initial member with the same `members`, or with `join` on a node
   * that is to be added to a running region. Does nothing if the replica is open, and reopens one
   * that failed to open, so a failed call can be repeated. See `docs/library/regions.md`.
   *
   * @throws ConfigError if an option is invalid, `NodeOptions.replicas` is not set, the node hosts
   * another or a removed replica of the region, or `peerId` is not above that of a destroyed one.
   * @throws BackupError if `backup` is unreadable, corrupt or of another state machine.
   * @throws RecoveryError if the state machine is not empty, or this node is not in `members`.
   * @throws SnapshotStoreError or StateMachineError if a destroyed replica's data cannot be deleted.
   * @throws StorageError, StoppedError, or TimedOutError while the cluster is not bootstrapped.
   *
   * @example
   * ```ts
   * import { mkdtempSync } from "node:fs";
   * import { tmpdir } from "node:os";
   * import { openMultiRegion } from "@flaredb/raft";
   *
   * const machine = () => ({ apply: () => 1, snapshot: () => new Uint8Array(), restore() {} });
   * const options = { id: 1, cluster: "a", data: mkdtempSync(`${tmpdir()}/raft-`), machine };
   * await using node = await openMultiRegion({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.createRegion({ regionId: 7, members: [{ peerId: 1 }] });
   * await node.propose(Uint8Array.of(5), { regionId: 7 });
   * ```
   */
  async createRegion(options: CreateRegionOptions): Promise<void> {
    checkOptionNames(options, CREATE_REGION_OPTIONS);
    await this.#accept(() => this.#components.lifecycle.create(options));
  }

  /**
   * Permanently deletes this node's replica of a region, if it has one. Pending requests fail with
   * `UnknownRegionError`. Call it on every member to delete a region. To the other members it
   * looks like a lost disk, so use `replace` or `remove` to take one replica out of a region.
   *
   * @throws StorageError or StoppedError. After a restart the replica is either intact or gone.
   * @throws StateMachineError if `ReplicaFactory.destroy` throws. The replica is gone, and
   * repeating the call deletes its data.
   */
  destroyRegion(regionId: number): Promise<void> {
    return this.#accept(() => this.#components.lifecycle.destroy(regionId));
  }

  /** Returns the IDs of the regions that this node hosts, in ascending order. */
  regionIds(): number[] {
    return [...this.#components.regions.keys()].sort((a, b) => a - b);
  }

  /** Counts this node's regions by state, and lists the replicas that failed to open. */
  summary(): NodeSummary {
    return summaryOf(this.#components);
  }

  /**
   * Returns the status of the local replica of a region, by default the first configured one.
   *
   * @throws UnknownRegionError if this node does not host the region.
   * @throws StoppedError if the node has stopped.
   */
  status(regionId?: number): NodeStatus {
    return statusOf(this.#components, this.#components.calls.region(regionId));
  }

  /**
   * Returns the retained entries of a region's local log from `index` on, within `bytesMax` but at
   * least one if any exists. They may be uncommitted, and must not be modified. See `status` for
   * errors.
   */
  logEntries(index: number, bytesMax: number, regionId?: number): readonly RaftLogEntry[] {
    return this.#components.calls.region(regionId).peer.logEntries(index, bytesMax);
  }

  /**
   * Sends a request to another member's `serveRequests` handler, outside the Raft log. Request and
   * response are limited to 63 KiB each.
   *
   * @throws NoResponseError if the request fails or takes more than `timeoutMs` milliseconds.
   */
  request(nodeId: number, request: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const bytes = PeerRequest.encode({ application: request });
    return this.#components.transport.request(nodeId, bytes, timeoutMs, { reuseConnection: true });
  }

  /**
   * Sets the handler for other members' `request` calls, replacing any earlier one.
   *
   * @param options By default, requests are refused until this node has completed the bootstrap,
   * because its empty state may stand for a lost disk. `beforeBootstrap: true` serves them
   * regardless, which suits status reports.
   */
  serveRequests(
    handler: (request: Uint8Array) => Promise<Uint8Array>,
    options?: { readonly beforeBootstrap?: boolean },
  ): void {
    checkOptionNames(options, { beforeBootstrap: true });
    this.#components.table.application = applicationEntry(handler, !options?.beforeBootstrap);
  }

  /**
   * Registers or updates a node's address (`host:port`) until this node stops, like an entry of
   * `NodeOptions.nodes`, and accepts its `request` calls. Members are registered automatically.
   *
   * @throws ConfigError if the ID or the address is invalid.
   */
  addNode(nodeId: number, address: string): void {
    const { members, options } = this.#components;
    checkInteger("nodeId", nodeId, 1);
    checkMemberAddresses("", { address }, options.localOnly);
    members.addNode(nodeId, address);
  }

  /**
   * Stops the node. New requests fail at once with a `StoppedError` without effect, and leader tasks
   * are aborted. Accepted requests have `drainMs` to finish; the streams of `changes` and `backup`
   * are not awaited. A leader then tries to transfer leadership.
   *
   * Remaining requests are rejected and the transport is closed. In-flight writes and applies finish
   * before the state machines and storage are closed, as do leader tasks that end within
   * `requestTimeoutMs`. Idempotent; of several calls, the earliest deadline applies.
   */
  async stop(options: StopOptions = {}): Promise<void> {
    checkOptionNames(options, STOP_OPTIONS);
    applyOptionTable(options, STOP_OPTIONS);
    if (!this.#components.shutdown.hasBegun) await handOver(this.#components, options);
    await this.#shutDown(undefined);
  }

  /** Calls `stop`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /** Returns the current IDs of the members with a name, ascending. There is at least one. */
  async #named(name: string, options: RequestOptions): Promise<PeerId[]> {
    // A replacement gives a name a new ID. Without the read, a stale member list could direct the
    // change at the former ID and miss the current one.
    await this.#components.calls.read(options);
    return this.#namedLocally(name, options);
  }

  /**
   * Resolves a member without a read, which a diverged member cannot serve. A stale ID is harmless
   * to a transfer or rebuild: IDs are never reused, so the leader rejects it.
   */
  #idOf(argument: string, member: PeerId | string, options: RequestOptions): PeerId {
    if (typeof member === "string") return this.#namedLocally(member, options)[0];
    checkInteger(argument, member, 1);
    return member;
  }

  #namedLocally(name: string, options: RequestOptions): PeerId[] {
    const found = this.members(options.regionId).filter((member) => member.name === name);
    if (found.length > 0) return found.map(({ peerId }) => peerId);
    throw new MembershipError("UNKNOWN_PEER", `no member has the name "${name}"`, false);
  }

  /** Validates a new member. */
  #recordOf(member: NewMember, { regionId }: RequestOptions): MemberRecord {
    checkOptionNames(member, NEW_MEMBER_OPTIONS);
    const { name, address, clientAddress, becomesVoter, replaces } = member;
    const { peerId = name ? this.nextPeerId(regionId) : undefined!, nodeId = peerId } = member;
    checkInteger("peerId", peerId, 1);
    checkInteger("nodeId", nodeId, 1);
    checkMemberAddresses("", member, this.#components.options.localOnly);
    if (replaces !== undefined) checkInteger("replaces", replaces, 1);
    const goal = becomesVoter || replaces !== undefined ? { becomesVoter: true, replaces } : {};
    const record = { peerId, nodeId, address, clientAddress, ...(name && { name }), ...goal };
    return this.#components.members.withAddress(record);
  }

  /** Shuts the node down once. Sending stops synchronously. */
  async #shutDown(error: RaftError | undefined): Promise<void> {
    if (!this.#components.shutdown.hasBegun) {
      this.#stopTicks();
      await stopComponents(this.#components, error);
      this.#reportStopped(error);
    }
    await this.stopped;
  }
}
