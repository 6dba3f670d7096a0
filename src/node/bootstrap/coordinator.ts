/**
 * Performs the I/O of the bootstrap protocol (`protocol.ts`): polls the other initial members,
 * persists the agreed record, and queues client requests until bootstrap completes.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { RaftError } from "../../raft/mod.ts";
import { OverloadedError, StoppedError } from "../contract/errors.ts";
import { Bootstrap, type BootstrapRecord, type BootstrapReport } from "./protocol.ts";
import {
  bootstrapMessage,
  decodeBootstrapRecord,
  encodeBootstrapRecord,
  fingerprintOf,
  randomDisk,
  readBootstrapReport,
  type StoredBootstrap,
} from "./codec.ts";
import { checkRestored, checkUnchanged, describeMachine, initialStates } from "./initial_state.ts";
import type { NodeContext } from "../context/node_context.ts";
import { CLAIM_WAIT_TIMEOUTS, claimedError, judgeClaim } from "../lost_state/claims.ts";
import { decodePayload } from "../common/payloads.ts";
import { Waiters } from "../common/waiters.ts";
import { requestFailure } from "../common/member_names.ts";

/** Timeout of a bootstrap request. */
const REQUEST_MS = 2_000;

/** Polling rounds between repeats of the warning that bootstrap is still waiting. */
const ROUNDS_BETWEEN_WARNINGS = 120;

/** Maximum number of requests queued until bootstrap completes. */
const WAITING_MAX = 16_384;

/** Maximum number of state hashes in a bootstrap report, which must fit in a 64 KiB request. */
const INITIAL_STATES_MAX = 512;

/** Dependencies of a `BootstrapCoordinator`. */
interface BootstrapDeps extends NodeContext {
  /** Opens the regions. Bootstrap is complete when the promise resolves. */
  readonly begin: () => Promise<void>;
}

/** Runs the bootstrap protocol for one node. */
export class BootstrapCoordinator {
  readonly #deps: BootstrapDeps;
  /** Requests queued until bootstrap completes. */
  readonly #waiters = new Waiters(false);
  /** Error message of the latest request to each node, if it failed. */
  readonly #failures = new Map<number, string>();
  /** Warnings logged in the last `ROUNDS_BETWEEN_WARNINGS` rounds. */
  readonly #warnings = new Set<string>();
  #bootstrap: Bootstrap | undefined;
  #local: Pick<StoredBootstrap, "machine" | "stateDigest"> = {};
  #saving: Promise<void> | undefined;
  #isComplete = false;
  #ticks = 0;
  /** Remaining ticks for which a sole initial member listens for claims. */
  #listenTicks = 0;
  #rounds = 0;
  #lastReason = "";
  #waitsFor = "the node is starting";

  constructor(deps: BootstrapDeps) {
    this.#deps = deps;
  }

  /** Whether bootstrap has completed on this node. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** This node's durable bootstrap state. */
  get report(): BootstrapReport {
    return this.#bootstrap!.report;
  }

  /** Why bootstrap is waiting, with each silent node's last failure. Undefined once complete. */
  get waitsFor(): string | undefined {
    if (this.#isComplete) return undefined;
    const failures = [...this.#failures].sort(([a], [b]) => a - b).map(([, text]) => text);
    return [this.#waitsFor, ...failures].join(". ");
  }

  /**
   * Loads the bootstrap record. Completes immediately if the node was already bootstrapped or is
   * the only initial member and awaits no claims.
   *
   * @throws RecoveryError if the record is unreadable.
   * @throws BootstrapError if the node must not run.
   * @throws StorageError if the storage fails.
   */
  async open(): Promise<void> {
    const { nodeId, options: { storage, nodes = {} }, checked } = this.#deps;
    const others = this.#deps.options.initialNodes ??
      (checked.regions.length > 0 ? [] : Object.keys(nodes).map(Number));
    const text = storage.bootstrapRecord();
    const record = text === undefined ? undefined : decodeBootstrapRecord(text);
    if (record?.isClaimed) {
      throw claimedError(this.#deps.describe("node", nodeId), record.isBootstrapped, true);
    }
    const states = await this.#checkMachines(record);
    const initialNodes = new Set<number>();
    const members = new Set<number>();
    for (const region of checked.regions) {
      for (const member of region.members) {
        (region.join ? members : initialNodes).add(member.nodeId);
      }
    }
    const isInitial = checked.regions.length > 0
      ? initialNodes.size > 0
      : others.length === 0 || others.includes(nodeId);
    for (const id of [nodeId, ...others]) (isInitial ? initialNodes : members).add(id);
    this.#bootstrap = new Bootstrap({
      nodeId,
      initialNodes: [...initialNodes].sort((a, b) => a - b),
      members: [...members],
      disk: randomDisk(checked.entropy),
      states,
      record,
      describe: this.#deps.describe,
    });
    const step = this.#bootstrap.next();
    if (step.type === "reject") throw step.error;
    if (step.type === "save" && step.record.isBootstrapped) {
      if (this.#deps.options.awaitsClaims) {
        this.#listenTicks = Math.ceil(CLAIM_WAIT_TIMEOUTS * this.#deps.electionTick);
        return;
      }
      await this.#write(step.record);
      this.#bootstrap.saved(step.record);
    }
    if (this.#bootstrap.isBootstrapped) this.#complete();
  }

  /**
   * Validates the state machines, and returns hashes of their initial states for comparison with
   * the other initial members.
   */
  async #checkMachines(record: StoredBootstrap | undefined): Promise<pb.InitialState[]> {
    const { options: { storage, replicas }, checked: { regions } } = this.#deps;
    const directory = storage.directory?.path;
    if (directory !== undefined) {
      this.#local = { machine: describeMachine(regions, directory, replicas !== undefined) };
    }
    if (record?.isBootstrapped) return [];
    if (record?.origin) {
      // A restored node needs no hash: the backup's identity determines its initial state.
      checkRestored(regions, storage, record.machine?.format);
      return [];
    }
    const states = await initialStates(regions);
    this.#local = { ...this.#local, stateDigest: checkUnchanged(states, record?.stateDigest) };
    return states.slice(0, INITIAL_STATES_MAX);
  }

  /** Updates the recorded state machine if it has changed. Call it once the regions are open. */
  async recordMachine(): Promise<void> {
    const text = this.#deps.options.storage.bootstrapRecord();
    const record = text === undefined ? undefined : decodeBootstrapRecord(text);
    if (record?.machine === undefined) return;
    if (JSON.stringify(record.machine) === JSON.stringify(this.#local.machine)) return;
    await this.#write(record);
  }

  #write(record: StoredBootstrap): Promise<void> {
    const text = encodeBootstrapRecord({ ...record, ...this.#local });
    return this.#deps.options.storage.saveBootstrapRecord(text);
  }

  /** Starts polling the other nodes. The transport must be running. */
  start(): void {
    this.#proceed();
  }

  /** Times out queued requests and starts a polling round when one is due. */
  tick(): void {
    this.#waiters.expire(
      this.#deps.clock.now(),
      `the cluster is not bootstrapped: ${this.waitsFor}`,
    );
    if (this.#listenTicks > 0) {
      this.#listenTicks--;
      return this.#proceed();
    }
    if (++this.#ticks % this.#deps.electionTick !== 0) return;
    this.#warnIfStalled();
    this.#bootstrap!.startRound();
    this.#proceed();
  }

  /**
   * Handles a bootstrap request from another node.
   *
   * @throws StoppedError if this node has stopped.
   */
  async respond(fromNodeId: number, request: BootstrapReport): Promise<Uint8Array> {
    const bootstrap = this.#bootstrap!;
    bootstrap.handleRequest(fromNodeId, request);
    // The caller may complete its bootstrap on this response. Wait for a pending save, or the
    // response could report a record that is about to be replaced on disk.
    while (this.#saving !== undefined) await this.#saving;
    if (this.#deps.shutdown.hasBegun) throw new StoppedError(false);
    const { nodeId, members, regions, options } = this.#deps;
    // A caller that is told of its removal stops. With `replicas`, that would be wrong: a node that
    // was removed from one region can still receive new replicas.
    const isRemoved = options.replicas === undefined &&
      [...regions.values()].some(({ peer }) => peer.id === nodeId && peer.hasLeft(fromNodeId));
    const response = bootstrap.reportFor(fromNodeId, members.isKnown(fromNodeId), isRemoved);
    this.#proceed();
    return pb.BootstrapReport.encode(bootstrapMessage(response));
  }

  /**
   * Resolves when bootstrap completes.
   *
   * @param operation Name of the waiting operation, for error messages.
   * @throws TimedOutError, CancelledError, StoppedError or OverloadedError.
   */
  async wait(operation: string, deadline: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#waiters.size >= WAITING_MAX) {
      throw new OverloadedError("requests", WAITING_MAX, this.#waiters.size);
    }
    await this.#waiters.wait({ operation, deadline, signal });
  }

  /**
   * Waits until a sole initial member that listens for claims has bootstrapped.
   *
   * @throws The error that stopped the node meanwhile.
   */
  async awaitClaims(): Promise<void> {
    const { shutdown } = this.#deps;
    if (this.#listenTicks === 0) return;
    if (!shutdown.hasBegun) await this.wait("bootstrap", Infinity, undefined).catch(() => {});
    if (shutdown.cause !== undefined) throw shutdown.cause;
  }

  /** Stops this node if another cluster rightly claims it as a member. */
  claimed(claim: pb.Claim): void {
    const { nodeId, regions, members, notifier, describe, shutdown, options: { storage } } =
      this.#deps;
    const { report } = this;
    if (shutdown.hasBegun) return;
    const peers = [...regions.values()].map(({ peer }) => peer);
    const verdict = judgeClaim(claim, {
      cluster: storage.identity.cluster,
      fingerprint: fingerprintOf(report),
      nodeId,
      name: (peers[0] && members.ownName(peers[0])) ?? "",
      isRestored: report.origin !== "",
      isAlone: report.disks.every(([id]) => id === nodeId),
    });
    if (verdict === "unrelated") return;
    // Such a node asks the members before it bootstraps or joins, and their response decides.
    if (!report.isBootstrapped && report.initialNodes.length !== 1) {
      // If all other initial members have been removed since, none will ever respond.
      if (report.initialNodes.length === 0 || report.disks.length > 0) return;
      const text = "a running cluster lists this node as its member, but this data directory is " +
        "new: start the node with its own data, or replace the member";
      return notifier.warnOnce("claimed", text);
    }
    if (verdict === "contested") {
      const text = "another cluster with a live quorum lists this node as its member, and both " +
        "keep serving: stop the obsolete cluster, or remove this member from it";
      return notifier.warnOnce("claimed", text);
    }
    const isRecorded = report.isBootstrapped ||
      (report.origin !== "" && this.#deps.options.autoJoin !== undefined);
    if (isRecorded) {
      // Without the record, each restart would serve until the next claim, and none would rejoin.
      // Closing the storage waits for the write.
      this.#write({ ...decodeBootstrapRecord(storage.bootstrapRecord()!), isClaimed: true })
        .catch((error) => this.#deps.logger.error(`cannot record the refusal: ${error.message}`));
    }
    this.#deps.fail(claimedError(describe("node", nodeId), report.isBootstrapped, isRecorded));
  }

  /** Rejects all queued requests. */
  stop(cause: RaftError | undefined): void {
    this.#waiters.stop(cause);
  }

  /** Performs the next protocol step and sends any requests that are due. */
  #proceed(): void {
    if (this.#deps.shutdown.hasBegun || this.#isComplete || this.#saving !== undefined) return;
    if (this.#listenTicks > 0) return;
    const bootstrap = this.#bootstrap!;
    const step = bootstrap.next();
    if (step.type === "reject") return this.#deps.fail(step.error);
    if (step.type === "wait") this.#waitsFor = step.reason;
    if (step.type === "save") {
      this.#saving = this.#save(step.record).catch((error) => this.#deps.fail(error));
      return;
    }
    const requests = bootstrap.takeRequests();
    if (requests.length === 0) return;
    const report = pb.PeerRequest.encode({ bootstrap: bootstrapMessage(bootstrap.report) });
    for (const { nodeId, request } of requests) void this.#send(nodeId, request, report);
  }

  async #save(record: BootstrapRecord): Promise<void> {
    await this.#write(record);
    this.#bootstrap!.saved(record);
    this.#saving = undefined;
    if (!record.isBootstrapped) return this.#proceed();
    if (this.#deps.shutdown.hasBegun) return;
    await this.#deps.begin();
    this.#complete();
  }

  async #send(nodeId: number, request: number, report: Uint8Array): Promise<void> {
    let response: BootstrapReport | undefined;
    try {
      const bytes = await this.#deps.transport.request(nodeId, report, REQUEST_MS);
      response = readBootstrapReport(decodePayload(pb.BootstrapReport, bytes));
      this.#failures.delete(nodeId);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      this.#failures.set(nodeId, requestFailure(this.#deps.describe("node", nodeId), error));
    }
    this.#bootstrap!.handleResponse(nodeId, request, response);
    if (response !== undefined) this.#proceed();
  }

  #complete(): void {
    this.#isComplete = true;
    if (this.#lastReason !== "") this.#deps.logger.info("completed bootstrap");
    this.#deps.transport.identify(this.#bootstrap!.identity);
    this.#waiters.settle();
  }

  /**
   * Warns if bootstrap waits for the same reason two rounds in a row. Nodes that start together
   * finish sooner, so they log no warning. A new failure is logged at once.
   */
  #warnIfStalled(): void {
    this.#rounds = this.#waitsFor === this.#lastReason ? this.#rounds + 1 : 0;
    this.#lastReason = this.#waitsFor;
    if (this.#rounds % ROUNDS_BETWEEN_WARNINGS === 1) this.#warnings.clear();
    const line = this.waitsFor!;
    if (this.#rounds === 0 || this.#warnings.has(line)) return;
    this.#warnings.add(line);
    this.#deps.logger.warn(`is not bootstrapped yet: ${line}`);
  }
}
