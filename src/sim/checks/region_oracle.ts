/**
 * A global view of one region: all written and committed entries, each term's leader, and the
 * configuration and state at each index. Every replica step is checked against it incrementally.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import type { ConfState, PeerId, RaftLogEntry } from "../../raft/mod.ts";
import { type ApplyBatch, RequestError, type SessionCommand } from "../../node/mod.ts";
import type { LogImage } from "../../storage/log_image.ts";
import type { DivergenceOracle } from "./divergence_oracle.ts";
import { violated } from "../errors.ts";
import { markCommand, markOf } from "../cluster/replicated_state.ts";
import { everyQuorumOverlaps } from "./quorums.ts";
import { RequestOracle } from "./membership_oracle.ts";
import type { SessionOracle, SessionOutcome } from "./session_oracle.ts";
import type { RoleOracle } from "./role_oracle.ts";
import { VersionOracle } from "./version_oracle.ts";
import { hashBytes, hashValue, mix } from "../world/trace.ts";

/** An entry written by at least one replica, identified by its index and term. */
export interface KnownEntry {
  readonly entry: RaftLogEntry;
  /** Term of the preceding entry. */
  readonly previousTerm: number;
  /** Hash of the entry's contents. */
  readonly hash: number;
}

/** One proposal of a client command, and its outcome. */
export interface Attempt {
  /** The proposed command, prefixed with a unique number. */
  readonly command: Uint8Array;
  /** The client session operation attached to the proposal, if any. */
  readonly session: SessionCommand | undefined;
  /** Index at which the proposal committed, or 0. */
  committedIndex: number;
  /** Index at which the command was applied. 0 if uncommitted, deduplicated or rejected. */
  appliedIndex: number;
  /** Whether the proposal was reported to the client as dropped. */
  isDropped: boolean;
  /** The version that the proposal requires, if any. */
  requires?: number;
}

/** Records a region's global history and checks Raft's safety properties against it. */
export class RegionOracle {
  /** How far ahead a sole voter with a wrong clock has set the log's time, in milliseconds. */
  soleVoterAheadMs = 0;
  /** Set once divergence is injected. */
  divergence: DivergenceOracle | undefined;
  /** Set if the members have names. */
  roles: RoleOracle | undefined;
  /** Leaders by term. */
  readonly leaders = new Map<number, PeerId>();
  /** Outcomes of membership change requests. */
  readonly requests: RequestOracle = new RequestOracle();
  /** The application versions that the log implies. */
  readonly versions: VersionOracle = new VersionOracle();
  /** The highest index that is committed. */
  commitIndex: number;
  /** The newest configuration that any replica has applied, and its log index. */
  configuration: ConfState;
  configurationIndex: number;
  /** IDs of members that were removed, in the order of their removal. */
  readonly removed = new Set<PeerId>();
  readonly #known: KnownEntry[][] = [];
  readonly #committed: (KnownEntry | undefined)[] = [];
  /** The highest index that a leader of each term committed. */
  readonly #committedBy = new Map<number, number>();
  readonly #configurations = new Map<number, ConfState>();
  /** The index at which each member joined, except for the initial members. */
  readonly #addedAt = new Map<PeerId, number>();
  readonly #digests: (number | undefined)[] = [];
  readonly #results: (number | undefined)[] = [];
  /** Hashes of the cloned results of the commands that succeeded, which `Node.changes` yields. */
  readonly #changes: (number | undefined)[] = [];
  /** Proposals, indexed by their command's unique prefix. */
  readonly #attempts: Attempt[] = [];
  /** The client sessions that the committed log implies. */
  readonly sessions: SessionOracle;
  /** Expected outcome of each committed entry, by index. */
  readonly #outcomes: (SessionOutcome | undefined)[] = [];

  constructor(initialIndex: number, initial: ConfState, sessions: SessionOracle) {
    this.commitIndex = this.configurationIndex = initialIndex;
    this.configuration = initial;
    this.sessions = sessions;
    this.#configurations.set(initialIndex, initial);
  }

  /**
   * Whether a configuration change that some replica has written is committed but not applied, or
   * can still commit. It cannot once another entry commits at its index, or any entry of a later
   * term commits: all future leaders have that entry, and log terms never decrease (Raft §5.4).
   */
  get hasOpenChange(): boolean {
    const commitTerm = this.committedTerm(this.commitIndex) ?? 0;
    return this.#known.slice(this.configurationIndex + 1).flat().some(({ entry }) => {
      const { type, index, term } = entry;
      if (type === "normal") return false;
      return index > this.commitIndex ? term >= commitTerm : term === this.committedTerm(index);
    });
  }

  /** Registers a client proposal and gives its command a unique prefix. */
  propose(command: Uint8Array, session?: SessionCommand): Attempt {
    const attempt = {
      command: markCommand(command, this.#attempts.length),
      session,
      committedIndex: 0,
      appliedIndex: 0,
      isDropped: false,
    };
    this.#attempts.push(attempt);
    return attempt;
  }

  /** Checks that a response has the index and result of the command's single application. */
  checkResponse(attempt: Attempt, index: number, result: unknown): void {
    const outcome = this.#outcomes[attempt.committedIndex];
    const expected = outcome?.type === "duplicate" ? outcome.index : attempt.committedIndex;
    if (index !== expected || outcome?.type === "rejected") {
      violated(
        "exactly-once",
        `a write returned index ${index} but is committed at ${attempt.committedIndex} and ` +
          `is ${outcome?.type ?? "not applied"} there`,
      );
    }
    if (outcome?.type === "duplicate" && !this.sessions.retained.has(index)) {
      violated("exactly-once", `the result of index ${index} was retained despite the size limit`);
    }
    if (this.#results[index] === hashValue(result)) return;
    violated("exactly-once", `the response for index ${index} is not the result of its command`);
  }

  /** Checks that the committed log justifies rejecting a session request with `code`. */
  checkRejection(attempt: Attempt, code: string): void {
    const outcome = this.#outcomes[attempt.committedIndex];
    if (outcome?.type === "rejected" && outcome.reason === code) return;
    const isForgotten = outcome?.type === "duplicate" &&
      !this.sessions.retained.has(outcome.index);
    if (isForgotten && code === "RESULT_FORGOTTEN") return;
    violated(
      "exactly-once",
      `a request committed at ${attempt.committedIndex} failed with ${code} but is ` +
        `${outcome?.type ?? "not committed"}`,
    );
  }

  /** Records that a proposal was reported as dropped, so it must never commit. */
  dropped(attempt: Attempt): void {
    attempt.isDropped = true;
    if (attempt.committedIndex === 0) return;
    violated(
      "exactly-once",
      `the command at index ${attempt.committedIndex} is committed but was reported as dropped`,
    );
  }

  /** Records a term's leader and checks election safety. Returns whether the leader is new. */
  leads(peer: PeerId, term: number): boolean {
    const leader = this.leaders.get(term);
    if (leader === peer) return false;
    if (leader !== undefined) {
      violated("election-safety", `term ${term} has two leaders: ${leader} and ${peer}`);
    }
    this.leaders.set(term, peer);
    return true;
  }

  /** Records a written entry and checks log matching. Returns a hash of the entry's contents. */
  written(entry: RaftLogEntry, previousTerm: number): number {
    const variants = this.#known[entry.index] ??= [];
    for (const known of variants) {
      if (known.entry.term !== entry.term) continue;
      if (known.previousTerm !== previousTerm) {
        violated(
          "log-matching",
          `entry ${entry.term}/${entry.index} follows term ${previousTerm} here and term ` +
            `${known.previousTerm} elsewhere`,
        );
      }
      if (known.entry !== entry && entryHash(entry) !== known.hash) {
        violated("log-matching", `entry ${entry.term}/${entry.index} differs between replicas`);
      }
      return known.hash;
    }
    const hash = entryHash(entry);
    variants.push({ entry, previousTerm, hash });
    this.versions.write(entry);
    return hash;
  }

  /** Whether an entry's checksum matches the entry originally written. */
  isIntact(entry: RaftLogEntry): boolean {
    const known = this.#find(entry.index, entry.term);
    return known !== undefined && (known.entry === entry || known.hash === entryHash(entry));
  }

  /**
   * Records a commit and checks state machine safety. Returns whether this is the first replica to
   * commit `index`.
   */
  commits(index: number, term: number): boolean {
    const committed = this.#committed[index];
    if (committed !== undefined) {
      if (committed.entry.term === term) return false;
      violated(
        "state-machine-safety",
        `conflicting commits at index ${index}: terms ${committed.entry.term} and ${term}`,
      );
    }
    const known = this.#find(index, term);
    if (known === undefined) {
      violated("log-matching", `entry ${term}/${index} is committed but was never written`);
    }
    this.#committed[index] = known;
    this.commitIndex = Math.max(this.commitIndex, index);
    this.#decide(known.entry);
    return true;
  }

  /** Records that the leader of `term` committed up to `index`. */
  committedBy(term: number, index: number): void {
    this.#committedBy.set(term, Math.max(index, this.#committedBy.get(term) ?? 0));
  }

  /** Checks leader completeness: the leader has every entry committed in earlier terms. */
  checkComplete(leader: PeerId, term: number, log: LogImage): void {
    let index = 0;
    for (const [earlier, committed] of this.#committedBy) {
      if (earlier < term) index = Math.max(index, committed);
    }
    if (index <= log.truncatedIndex) return;
    const expected = this.#committed[index]?.entry.term;
    if (log.termAt(index) === expected) return;
    violated(
      "leader-completeness",
      `leader ${leader} of term ${term} has term ${log.termAt(index)} at index ${index}, where ` +
        `term ${expected} is committed`,
    );
  }

  /** Returns the term committed at `index`, or undefined if it is uncommitted. */
  committedTerm(index: number): number | undefined {
    return this.#committed[index]?.entry.term;
  }

  /** Checks that a batch contains exactly the committed commands after `lastApplied`. */
  checkBatch(batch: ApplyBatch, lastApplied: number): void {
    let position = 0;
    for (let index = lastApplied + 1; index <= batch.lastApplied; index++) {
      const entry = this.#committed[index]?.entry;
      if (entry === undefined) violated("index-order", `uncommitted index ${index} was applied`);
      if (this.#outcomes[index]?.type !== "applied") continue;
      const command = batch.commands[position++];
      if (command?.index !== index || command.term !== entry.term) {
        violated(
          "state-machine-safety",
          `entry ${entry.term}/${index} was committed but ${command?.term}/${command?.index} was applied`,
        );
      }
      if (
        command.bytes !== entry.command && hashBytes(command.bytes) !== hashBytes(entry.command)
      ) {
        violated(
          "state-machine-safety",
          `the command applied at index ${index} differs from the log`,
        );
      }
    }
    if (position === batch.commands.length && batch.lastApplied >= lastApplied) return;
    violated(
      "exactly-once",
      `a batch up to ${batch.lastApplied} after ${lastApplied} has ${batch.commands.length} ` +
        `commands: expected ${position}`,
    );
  }

  /**
   * Checks that results and state match other replicas at the same index. Returns a hash of both.
   */
  checkState(batch: ApplyBatch, results: readonly unknown[], digest: number): number {
    let hash = digest;
    for (let position = 0; position < batch.commands.length; position++) {
      const { index } = batch.commands[position];
      const result = hashValue(results[position]);
      hash = mix(hash, result);
      if (this.#results[index] === undefined) {
        this.sessions.retained.settle(index, results[position]);
        if (!(results[position] instanceof RequestError)) {
          this.#changes[index] = hashOfClone(results[position]);
        }
      }
      if ((this.#results[index] ??= result) !== result) {
        violated("equal-state", `replicas returned different results for index ${index}`);
      }
    }
    this.checkDigest(batch.lastApplied, digest);
    return hash;
  }

  /** Returns the index of the first successful command in `(after, last]`, if there is one. */
  nextChange(after: number, last: number): number | undefined {
    for (let index = after + 1; index <= last; index++) {
      if (this.#changes[index] !== undefined) return index;
    }
  }

  /** Whether the successful command at `index` has these bytes and a clone of this result. */
  isChange(index: number, command: Uint8Array, result: unknown): boolean {
    return hashBytes(command) === hashBytes(this.#committed[index]!.entry.command) &&
      hashValue(result) === this.#changes[index];
  }

  /** Checks that all replicas have the same state digest at `index`. */
  checkDigest(index: number, digest: number): void {
    if ((this.#digests[index] ??= digest) === digest) return;
    violated("equal-state", `replicas have different states at index ${index}`);
  }

  /** Records and checks a configuration applied at `index`. Returns whether it is new. */
  configured(index: number, applied: ConfState): boolean {
    // A stored snapshot may list a learner that was added after it was taken.
    const learners = applied.learners.filter((id) => (this.#addedAt.get(id) ?? 0) <= index);
    const confState = { ...applied, learners };
    const known = this.#configurations.get(index);
    if (known !== undefined) {
      if (isDeepStrictEqual(known, confState)) return false;
      violated("equal-state", `replicas differ in the configuration at index ${index}`);
    }
    if (index > this.configurationIndex) {
      if (!everyQuorumOverlaps(this.configuration, confState)) {
        violated(
          "overlapping-quorums",
          `voters ${this.configuration.voters}|${this.configuration.votersOutgoing} are followed ` +
            `by ${confState.voters}|${confState.votersOutgoing} at index ${index}`,
        );
      }
      this.#checkIds(this.configuration, confState, index);
      this.requests.configured(this.configuration, confState, index);
      this.configuration = confState;
      this.configurationIndex = index;
    }
    this.#configurations.set(index, confState);
    return true;
  }

  /** Checks that a removed member's ID is never reused, and records who joined and left. */
  #checkIds(before: ConfState, after: ConfState, index: number): void {
    const members = new Set([...after.voters, ...after.learners, ...after.learnersNext]);
    const earlier = [...before.voters, ...before.learners, ...before.votersOutgoing];
    for (const id of members) {
      if (!earlier.includes(id)) this.#addedAt.set(id, index);
      if (!this.removed.has(id)) continue;
      violated("unique-peers", `removed peer ${id} is a member again at index ${index}`);
    }
    for (const id of earlier) {
      if (!members.has(id)) this.removed.add(id);
    }
  }

  #find(index: number, term: number): KnownEntry | undefined {
    return this.#known[index]?.find((known) => known.entry.term === term);
  }

  /** Computes the expected outcome of the next committed entry. */
  #decide(entry: RaftLogEntry): void {
    const isCommand = entry.type === "normal" && entry.command.length > 0;
    const attempt = isCommand ? this.#commitAttempt(entry) : undefined;
    this.versions.commit(entry, attempt?.requires);
    if (entry.type !== "normal") return;
    const outcome = this.#outcomes[entry.index] = this.sessions.commit(entry, attempt?.session);
    if (attempt !== undefined && outcome.type === "applied") attempt.appliedIndex = entry.index;
  }

  /** Checks that a command was proposed and may commit. Returns its proposal. */
  #commitAttempt(entry: RaftLogEntry): Attempt {
    const attempt = this.#attempts[markOf(entry.command)];
    if (attempt === undefined) {
      violated(
        "state-machine-safety",
        `the command committed at ${entry.index} was never proposed`,
      );
    }
    if (attempt.committedIndex !== 0 || attempt.isDropped) {
      const before = attempt.isDropped
        ? "was reported as dropped"
        : `is committed at index ${attempt.committedIndex} already`;
      violated("exactly-once", `a command is committed at index ${entry.index} that ${before}`);
    }
    attempt.committedIndex = entry.index;
    return attempt;
  }
}

function hashOfClone(result: unknown): number {
  try {
    return hashValue(structuredClone(result));
  } catch {
    // Such a result ends the iteration.
    return 0;
  }
}

function entryHash(entry: RaftLogEntry): number {
  const hash = mix(hashBytes(entry.command), entry.type === "normal" ? 1 : 2);
  return entry.context === undefined ? hash : hashBytes(entry.context, hash);
}
