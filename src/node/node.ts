/**
 * `Node`: one process of a cluster. It hosts a peer for each of its regions, over one storage and one
 * transport. Promises, timers and streams live here only: it collects what arrives (messages,
 * completions, callers, ticks), hands it to the peers once an event-loop tick, and carries their effects out.
 * Messages of all regions for one node leave in one batch, and what the regions write at one time reaches the
 * storage together, which makes one transaction of it.
 *
 * The first failure of the storage, an exception of a state machine and a broken invariant end the
 * node: nothing is sent or acknowledged any more, every caller is told, and `stopped` says why.
 *
 * @module
 */

import type { RaftError } from "../raft/mod.ts";
import { type CheckedNodeOptions, checkNodeOptions } from "./region/resolved_options.ts";
import type { ProposalResult, ReadResult } from "./contract/events.ts";
import { Membership } from "./membership/membership.ts";
import type {
  NodeOptions,
  ProposalOptions,
  RequestOptions,
  SessionEndOptions,
  SessionIdOptions,
  SessionOptions,
  StopOptions,
} from "./contract/options.ts";
import {
  closeParts,
  createParts,
  endParts,
  handOver,
  type NodeParts,
  openRegions,
  startTicking,
  statusOf,
} from "./assembly.ts";
import type { ClientSession } from "./sessions/client_session.ts";
import type { NodeStatus } from "./contract/status.ts";

/**
 * One process of a cluster.
 *
 * @typeParam Command what is proposed: bytes, or what the codec of the region's commands takes.
 * @typeParam Result what the state machine returns for a command.
 */
export class Node<Command = Uint8Array, Result = unknown> extends Membership
  implements AsyncDisposable {
  /** This node. */
  readonly nodeId: number;
  /**
   * Resolves when the node has stopped and released everything: with undefined after `stop()`, with
   * the error that ended it otherwise. Never rejects.
   */
  readonly stopped: Promise<RaftError | undefined>;

  readonly #parts: NodeParts;
  #stopTicks: () => void = () => {};
  #hasEnded = false;
  #reportStopped: (error: RaftError | undefined) => void = () => {};

  private constructor(parts: NodeParts) {
    super(parts);
    this.#parts = parts;
    this.nodeId = parts.checked.nodeId;
    this.stopped = new Promise((resolve) => this.#reportStopped = resolve);
  }

  /**
   * Opens a node: recovers its regions from the storage, or creates them, and starts to listen. The
   * node owns the storage, the transport and the state machines from here on, also when this rejects.
   *
   * A new cluster begins once all its first nodes run. This resolves before; `status().waitsFor` says whom
   * the node waits for, and requests wait until their deadline.
   *
   * @throws ConfigError when an option is invalid; RecoveryError when storage, state machine and
   *   options do not fit together; BootstrapError when the data was made to found another cluster;
   *   StorageError when the disk fails; what the transport rejects with when it cannot listen. One that
   *   finds out later that it must not take part ends: see `stopped`.
   *
   * @example In memory. `open` of `@flaredb/raft` brings a disk and a network.
   * ```ts
   * import { Node } from "@flaredb/raft/node";
   * import { MemoryNodeStorage } from "@flaredb/raft/storage";
   * import { MemoryNetwork } from "@flaredb/raft/transport";
   *
   * const stateMachine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * await using node = await Node.open({
   *   nodeId: 1,
   *   storage: new MemoryNodeStorage({ clusterId: "a", nodeId: 1 }),
   *   transport: new MemoryNetwork().transport(1),
   *   regions: [{ stateMachine, members: [{ peerId: 1 }] }],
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
      await closeParts(options);
      throw error;
    }
    const begin = (): Promise<void> => openRegions(parts, true);
    const parts = createParts(options, checked, begin, (error) => void node.#end(error));
    const node = new Node<Command, Result>(parts);
    try {
      await parts.bootstrap.open();
      await openRegions(parts, parts.bootstrap.isComplete);
      node.#stopTicks = await startTicking(parts);
    } catch (error) {
      await node.#end(undefined);
      throw error;
    }
    return node;
  }

  /**
   * Replicates a command. It may be called on any member; a follower forwards to the leader, and
   * while there is none the command waits.
   *
   * @param command what the state machine applies; bytes must not change afterwards.
   * @returns where it is in the log and what the local state machine returned for it, once applied.
   * @throws RequestError by rejection: `OverloadedError`, `CommandTooLargeError`, `TimedOutError`,
   *   `CancelledError`, `StoppedError`, `UnknownRegionError`, `ApplyError`, and with `session`
   *   `SessionError`. Each says in `mayHaveTakenEffect` whether the command may still
   *   be applied. ConfigError by rejection when the command is no bytes and there is no codec for it, or
   *   `session` is malformed.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const { result } = await node.propose(Uint8Array.of(5), { deadlineMs: 10_000 });
   * if (result !== 1) throw new Error(`found ${result}`);
   * ```
   */
  propose<Outcome = Result>(
    command: Command,
    options: ProposalOptions = {},
  ): Promise<ProposalResult<Outcome>> {
    const { calls, sessions } = this.#parts;
    if (options.session === undefined) return calls.propose(command, options);
    return sessions.propose(command, options, options.session);
  }

  /**
   * A linearizable barrier, on any member: once it resolves, the local state machine holds everything
   * that was acknowledged anywhere before the call, and may answer reads (thesis §6.4).
   *
   * @throws RequestError by rejection: `OverloadedError`, `TimedOutError`, `CancelledError`,
   *   `StoppedError`, `UnknownRegionError`.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * let sum = 0;
   * const machine = { apply: () => sum += 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.propose(Uint8Array.of(5));
   * await node.read();
   * if (sum !== 1) throw new Error(`found ${sum}`);
   * ```
   */
  read(options: RequestOptions = {}): Promise<ReadResult> {
    return this.#parts.calls.read(options);
  }

  /**
   * Opens a client session: commands that are proposed through it take effect once, however often they
   * are tried, across lost responses, leaders and restarts (thesis §6.3). Its methods work on this
   * member; its id on any (`ProposalOptions.session`). Close it when it is not needed any more.
   *
   * @throws SessionError by rejection, `SESSIONS_UNSUPPORTED`, when the state machine has no
   *   `resultCodec` or a member has not confirmed session support (see `docs/guides/sessions.md`);
   *   the errors of `propose`: what was opened and not learned of expires by itself.
   *
   * @example
   * ```ts
   * import { json, open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine, results: json() };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const session = await node.openSession();
   * await session.propose(Uint8Array.of(5));
   * await session.close();
   * ```
   */
  openSession(options: SessionOptions = {}): Promise<ClientSession<Command, Result>> {
    return this.#parts.sessions.open(options);
  }

  /**
   * Opens a client session for a remote client, which names it in `ProposalOptions.session`; nobody
   * keeps it alive but its commands.
   *
   * @returns its id, for any member.
   * @throws as `openSession`.
   *
   * @example A command that is proposed twice, and takes effect once
   * ```ts
   * import { json, open } from "@flaredb/raft";
   *
   * let sum = 0;
   * const machine = { apply: () => sum += 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine, results: json() };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const session = { id: await node.openSessionId(), sequence: 1, acknowledged: 0 };
   * for (let attempt = 0; attempt < 2; attempt++) await node.propose(Uint8Array.of(5), { session });
   * if (sum !== 1) throw new Error(`found ${sum}`);
   * ```
   */
  openSessionId(options: SessionIdOptions = {}): Promise<string> {
    return this.#parts.sessions.openId(options);
  }

  /**
   * Closes a session by its id; one that is not there is closed already.
   *
   * @throws the errors of `propose`; ConfigError when it is no id.
   *
   * @example
   * ```ts
   * import { json, open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine, results: json() };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.closeSessionId(await node.openSessionId());
   * if (node.status().sessions !== 0) throw new Error("it is still there");
   * ```
   */
  closeSessionId(id: string, options: SessionEndOptions = {}): Promise<void> {
    return this.#parts.sessions.closeId(id, options);
  }

  /**
   * The state of this node's replica of a region, the first one by default.
   *
   * @throws UnknownRegionError when the region is not hosted here, StoppedError when the node has
   *   stopped.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * const { index } = await node.propose(Uint8Array.of(5));
   * const { lastApplied, role } = node.status();
   * if (lastApplied < index || role !== "leader") throw new Error(`${role} at ${lastApplied}`);
   * ```
   */
  status(regionId?: number): NodeStatus {
    return statusOf(this.#parts, this.#parts.calls.region(regionId));
  }

  /**
   * Makes a node known to the transport, or changes its address (`host:port`). Members are made known by
   * themselves; this is for the other `founders`.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * await using node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * node.addNode(2, "127.0.0.1:17392");
   * ```
   */
  addNode(nodeId: number, address: string): void {
    if (nodeId !== this.nodeId) this.#parts.options.transport.addNode(nodeId, address);
  }

  /**
   * Stops: a leader lets another member lead first, as well as it can; then every caller is rejected, the
   * transport closed, and what is being written and applied ends before the state machines and the storage
   * are closed. Idempotent.
   *
   * @example
   * ```ts
   * import { open } from "@flaredb/raft";
   *
   * const machine = { apply: () => 1, snapshot: () => new Uint8Array(), restore() {} };
   * const options = { id: 1, cluster: "a", data: Deno.makeTempDirSync(), machine };
   * const node = await open({ ...options, members: { 1: "127.0.0.1:17391" } });
   * await node.stop();
   * if (await node.stopped !== undefined) throw new Error("an error has ended it");
   * ```
   */
  async stop(options: StopOptions = {}): Promise<void> {
    if (!this.#hasEnded) await handOver(this.#parts, options.handoverMs);
    await this.#end(undefined);
  }

  /** The same as `stop`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  /** Ends the node, once: nothing leaves it from the first line on. */
  async #end(error: RaftError | undefined): Promise<void> {
    if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.#stopTicks();
      await endParts(this.#parts, error);
      this.#reportStopped(error);
    }
    await this.stopped;
  }
}
