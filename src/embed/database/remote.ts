/**
 * Runs the statements of a client that is not a member. None of them runs on the event loop.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { RequestError, type SessionPosition } from "../../node/mod.ts";
import { encodeResults, isFailure, type Rows } from "../sqlite_machine/mod.ts";
import { bind, type Bound, onlyReads } from "./binding.ts";
import type { SqlStatement } from "./contract.ts";
import { errorOf, readOnlyError, SqlError } from "./errors.ts";
import { type Call, delay, type Host, withinCall } from "./host.ts";
import type { Member } from "./member.ts";
import { SLICE_MS } from "./round.ts";

/** Runs queries on the member's copy once `barrier` has resolved, and returns encoded results. */
export async function queryForClient(
  { host }: Member,
  statements: readonly SqlStatement[],
  barrier: () => Promise<unknown> | undefined,
  call: Call,
): Promise<string> {
  const bound = await bindInSlices(host, statements);
  if (!onlyReads(bound)) throw readOnlyError();
  await barrier();
  host.checkServing();
  const ended = new AbortController();
  const reading = host.machine.readForClient(bound, ended.signal).catch((error) => {
    if (error instanceof RequestError) throw error;
    // If the member has stopped, the client must try another one.
    host.checkServing();
    throw new SqlError("SQLITE_INTERRUPT", errorMessage(error));
  });
  const results = await withinCall(host.clock, call, "read", reading).finally(() => ended.abort());
  if (typeof results !== "string") throw errorOf(results);
  return results;
}

/**
 * Makes one attempt at a batch in the client's session.
 *
 * @returns The encoded results. Undefined if they are too large, or if this member did not apply
 * this attempt: the batch has committed all the same.
 */
export async function writeForClient(
  { host, proposer, turns }: Member,
  statements: readonly SqlStatement[],
  session: SessionPosition,
  call: Call,
): Promise<string | undefined> {
  const bound = await bindInSlices(host, statements);
  if (bound.every(({ kind }) => kind === "savepoint")) {
    throw new SqlError("SQLITE_MISUSE", "a savepoint ends with its call: use it inside a batch");
  }
  if (turns.current?.isExclusive) await withinCall(host.clock, call, "write", turns.changed());
  const draft = { kind: "batch", statements: bound, isBackground: true } as const;
  const verdict = await proposer.propose(draft, call, session);
  if (isFailure(verdict)) throw errorOf(verdict);
  return verdict.outcomes.length === 0 ? undefined : encodeResults(verdict.outcomes as Rows[]);
}

async function bindInSlices({ clock }: Host, statements: readonly SqlStatement[]) {
  const bound: Bound[] = [];
  let yieldedAt = clock.now();
  for (const statement of statements) {
    bound.push(bind(statement));
    if (clock.now() - yieldedAt < SLICE_MS) continue;
    await delay(clock, 0);
    yieldedAt = clock.now();
  }
  return bound;
}
