/**
 * In-process client sessions. A session numbers its commands, acknowledges their results, and
 * safely retries attempts whose outcome is unknown.
 *
 * @module
 */

import { checkOptionNames } from "../../base/option_names.ts";
import { applyOptionTable, checkInteger } from "../../raft/mod.ts";
import {
  OverloadedError,
  RequestError,
  SessionError,
  TimedOutError,
  UnknownRegionError,
} from "../contract/errors.ts";
import type { ProposalResult } from "../contract/events.ts";
import type { CommandType, OfType, ResultFor } from "../contract/handlers.ts";
import type { AcceptedRequests } from "../common/accepted_requests.ts";
import { inDoubt, throwIfCancelled } from "../common/cancellation.ts";
import { EPOCH_BOUND } from "../common/integers.ts";
import {
  type ProposalOptions,
  REQUEST_OPTIONS,
  type RequestOptions,
  SESSION_OPTIONS,
  SESSION_PROPOSAL_OPTIONS,
  type SessionEndOptions,
  type SessionIdOptions,
  type SessionOptions,
  type SessionPosition,
} from "../contract/options.ts";
import { SESSION_WINDOW } from "../sessions/limits.ts";
import { formatSessionId, parseSessionId, type SessionKey } from "../sessions/operation.ts";
import { SequenceNumbers } from "../sessions/sequence_numbers.ts";
import type { Calls } from "./calls.ts";
import type { NodeContext } from "../context/node_context.ts";

/** Dependencies and timeouts of a `ClientSession`. */
interface ClientSessionDeps {
  readonly node: Calls;
  /** Admits a call with all of its attempts. */
  readonly accept: AcceptedRequests["run"];
  readonly regionId: number | undefined;
  /** Milliseconds to wait for one attempt of a command before retrying. */
  readonly attemptMs: number;
  readonly idleTimeoutMs: number;
  /** Stops the session's keep-alives. */
  readonly closed: () => void;
}

const KEEP_ALIVES_PER_TIMEOUT = 3;

/** A session whose commands are applied at most once despite retries. See `Node.openSession`. */
export class ClientSession<Command = Uint8Array, Result = unknown> {
  /** Session ID, valid on every member of the cluster. */
  readonly id: string;
  readonly #key: SessionKey;
  readonly #deps: ClientSessionDeps;
  readonly #numbers = new SequenceNumbers();
  #usedAt: number;
  #ended: SessionError | undefined;

  /**
   * Called only by `Node.openSession`.
   * @internal
   */
  constructor(key: SessionKey, deps: ClientSessionDeps) {
    this.id = formatSessionId(key);
    this.#key = key;
    this.#deps = deps;
    this.#usedAt = deps.node.now();
  }

  /** Whether the session was closed or has expired. */
  get isEnded(): boolean {
    return this.#ended !== undefined;
  }

  /**
   * Proposes a command that takes effect at most once, retrying until the deadline while its
   * outcome is unknown. Up to 4,096 commands may be in flight, and they may be applied in any
   * order.
   *
   * A command that timed out or was cancelled cannot take effect after a later command of the
   * session, provided that no earlier command was still in flight.
   *
   * @param command The command to apply. Bytes must not be modified afterwards.
   * @returns The log position and result of the command's first application.
   * @throws SessionError `SESSION_EXPIRED` if the session has ended. `mayHaveTakenEffect` covers
   * all attempts of this command. See `Node.propose` for other errors.
   */
  async propose<Type extends CommandType<Command> = never>(
    command: Command & OfType<Type>,
    options: Omit<ProposalOptions, "regionId" | "session"> = {},
  ): Promise<ProposalResult<ResultFor<Command, Result, Type>>> {
    checkOptionNames(options, SESSION_PROPOSAL_OPTIONS);
    if (this.#ended !== undefined) throw withoutEffect(this.#ended);
    const numbers = this.#numbers;
    if (!numbers.hasNext) {
      throw new OverloadedError("session commands", SESSION_WINDOW, numbers.inUse);
    }
    const deadline = this.#deps.node.deadline(options);
    const sequence = numbers.begin();
    try {
      return await this.#deps.accept(() => this.#attempt(command, sequence, options, deadline));
    } finally {
      numbers.end(sequence);
    }
  }

  /**
   * Closes the session on all members and frees its slot. In-flight commands may still take effect.
   * Idempotent.
   *
   * @throws The errors of `Node.propose`. The session then expires after its timeout.
   */
  async close(options: Omit<RequestOptions, "regionId"> = {}): Promise<void> {
    checkOptionNames(options, REQUEST_OPTIONS);
    throwIfCancelled("proposal", options.signal);
    this.#deps.closed();
    if (this.#ended !== undefined) return;
    this.#ended = new SessionError("SESSION_EXPIRED", "the session was closed", true);
    const { node, regionId, accept } = this.#deps;
    await accept(() => node.propose(undefined, { ...options, regionId }, { close: this.#key }));
  }

  /** Sends a keep-alive if the session has proposed nothing for a third of its timeout. */
  tick(): void {
    const { node, regionId, idleTimeoutMs } = this.#deps;
    if (this.#ended !== undefined) return;
    if (node.now() - this.#usedAt < idleTimeoutMs / KEEP_ALIVES_PER_TIMEOUT) return;
    this.#usedAt = node.now();
    // A lost keep-alive needs no retry: the next keep-alive or command detects any expiry.
    node.propose(undefined, { regionId }, { keepAlive: this.#key }).catch((error) => {
      // The local replica was destroyed, so every further keep-alive would fail. Stop them without
      // ending the session, which may still be in use on other members.
      if (error instanceof UnknownRegionError) this.#deps.closed();
      this.#detectExpiry(error);
    });
  }

  async #attempt<Outcome>(
    command: Command,
    sequence: number,
    { signal, requires }: ProposalOptions,
    deadline: number,
  ): Promise<ProposalResult<Outcome>> {
    const { node, regionId, attemptMs } = this.#deps;
    let isInDoubt = false;
    for (;;) {
      const now = this.#usedAt = node.now();
      const timeoutMs = Math.max(0, Math.min(deadline - now, attemptMs));
      const { acknowledged } = this.#numbers;
      const operation = { command: { session: this.#key, sequence, acknowledged } };
      try {
        const options = { regionId, signal, timeoutMs, requires };
        return await node.propose<Outcome>(command, options, operation, deadline);
      } catch (error) {
        this.#detectExpiry(error);
        if (!(error instanceof RequestError)) throw error;
        const isRetryable = error instanceof TimedOutError;
        if (isRetryable && node.isApplying(regionId)) await this.#catchUp(signal, deadline);
        if (!isRetryable || node.now() >= deadline) {
          throw isInDoubt ? inDoubt("proposal", error) : withoutEffect(error);
        }
        isInDoubt ||= error.mayHaveTakenEffect;
      }
    }
  }

  /**
   * Waits for this member to apply what has committed. Behind a long entry, every attempt would time
   * out and add a copy of its command to the log.
   */
  async #catchUp(signal: AbortSignal | undefined, deadline: number): Promise<void> {
    const { node, regionId } = this.#deps;
    const timeoutMs = deadline - node.now();
    // The next attempt reports a cancellation or a stopped node.
    if (timeoutMs > 0) await node.read({ regionId, signal, timeoutMs }).catch(() => {});
  }

  #detectExpiry(error: unknown): void {
    if (!(error instanceof SessionError) || error.code !== "SESSION_EXPIRED") return;
    this.#ended ??= error;
    this.#deps.closed();
  }
}

/** Marks a session expiry error as safe to retry. No attempt may have an unknown outcome. */
function withoutEffect(error: RequestError): RequestError {
  if (error.code !== "SESSION_EXPIRED") return error;
  return new SessionError("SESSION_EXPIRED", error.message, false, { cause: error.cause });
}

/** Opens sessions and keeps them alive. Invalid arguments reject the returned promise. */
export class ClientSessions {
  readonly #node: Calls;
  readonly #context: NodeContext;
  readonly #keptAlive = new Set<{ tick(): void }>();

  constructor(node: Calls, context: NodeContext) {
    this.#node = node;
    this.#context = context;
  }

  /** Opens a session for callers on this node. */
  async open<Command, Result>(
    options: SessionOptions,
    accept: AcceptedRequests["run"],
  ): Promise<ClientSession<Command, Result>> {
    const { electionTick, tickMs } = this.#context;
    const { regionId } = options;
    const { idleTimeoutMs } = applyOptionTable(options, SESSION_OPTIONS);
    const session = new ClientSession<Command, Result>(await this.#open(options), {
      node: this.#node,
      accept,
      regionId,
      attemptMs: 2 * electionTick * tickMs,
      idleTimeoutMs,
      closed: () => void this.#keptAlive.delete(session),
    });
    this.#keptAlive.add(session);
    return session;
  }

  /** Opens a session for a remote client. */
  async openId(options: SessionIdOptions): Promise<string> {
    return formatSessionId(await this.#open(options));
  }

  async closeId(id: string, options: SessionEndOptions): Promise<void> {
    const close = { ...parseSessionId(id), owner: ownerOf(options) };
    await this.#node.propose(undefined, options, { close });
  }

  /** Proposes a command with a caller-supplied session ID and sequence number. */
  async propose<Result>(
    command: unknown,
    options: RequestOptions,
    position: SessionPosition,
  ): Promise<ProposalResult<Result>> {
    const { id, sequence, acknowledged } = position;
    const session = { ...parseSessionId(id), owner: ownerOf(position) };
    checkInteger("session sequence", sequence, 1, EPOCH_BOUND - 1);
    checkInteger("session acknowledged", acknowledged, 0, sequence - 1);
    const operation = { command: { session, sequence, acknowledged } };
    return await this.#node.propose(command, options, operation);
  }

  /** Sends keep-alives for idle sessions. */
  tick(): void {
    for (const session of this.#keptAlive) session.tick();
  }

  async #open(options: SessionIdOptions): Promise<SessionKey> {
    const { idleTimeoutMs: timeoutMs } = applyOptionTable(options, SESSION_OPTIONS);
    const open = {
      nonce: this.#context.entropy() % EPOCH_BOUND,
      owner: ownerOf(options),
      timeoutMs,
    };
    return (await this.#node.propose<SessionKey>(undefined, options, { open })).result;
  }
}

/** Validates a client identity, or returns 0. */
function ownerOf({ owner = 0 }: { readonly owner?: number }): number {
  checkInteger("session owner", owner, 0, EPOCH_BOUND - 1);
  return owner;
}
