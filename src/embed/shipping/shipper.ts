/**
 * Runs the continuous backup of one member. Nothing here is on the path of a write.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { errorMessage } from "../../base/error_message.ts";
import type { Repairs } from "../../base/members.ts";
import {
  type BackupAgent,
  type BackupStatus,
  type CommittedLog,
  type LogHold,
  timeOf,
} from "../../node/mod.ts";
import type { BackupDescription } from "../../storage/backup_format.ts";
import { expire, fullIntervalMs } from "./expiry.ts";
import type { Archive, History } from "./history.ts";
import { contradicts, copyLog, LOOKBACK_ENTRIES, positionAt, proposalAt } from "./log_copy.ts";
import { keyIdOf } from "./object_format.ts";
import type { ShippingSettings } from "./options.ts";
import type { Position } from "./segment.ts";
import { type Survey, survey } from "./survey.ts";

/** Time between surveys. A follower's tells it which entries it may compact. */
const SURVEY_MS = { leader: 300_000, follower: 10_000 };
/** Time between updates of the head while the log grows, and while it does not. */
const HEAD_MS = { busy: 10_000, idle: 60_000 };
/** Longest wait after a failed round, and between attempts at a full backup. */
const BACKOFF_MS_MAX = { round: 4_000, full: 600_000 };
/** A new full backup bounds the time of a restore once the log after the last one exceeds this. */
const REPLAY_MAX = { segments: 20_000, bytes: 256 * 1024 * 1024 };
/** Age, beyond the interval, at which a backup that reports no error has a problem. */
const STALE_MS = 180_000;
const FLUSH_MS = 5_000;

/** Ships the log in rounds, one at a time. A full backup runs beside them. */
export class Shipper implements BackupAgent {
  readonly #log: CommittedLog;
  readonly #settings: ShippingSettings;
  readonly #archive: Archive;
  readonly #stopping = new AbortController();
  readonly #startedAt: number;
  readonly #failures: { log?: string | undefined; full?: string | undefined } = {};
  #survey: Survey | undefined;
  /** The survey holds while the member leads this term, or 0, and until this time. */
  #surveyed = { leaderTerm: 0, until: 0 };
  #rounds: Promise<void> = Promise.resolve();
  #cancelRound: () => void = () => {};
  #full: Promise<void> | undefined;
  #fullBackoff = { delayMs: 0, until: 0 };
  #headAt = -Infinity;
  /** See `Head.completeMs`. */
  #completeMs = 0;
  #gaps = 0;

  constructor(log: CommittedLog, settings: ShippingSettings) {
    this.#log = log;
    this.#settings = settings;
    this.#archive = { ...settings.archive, signal: this.#stopping.signal };
    this.#startedAt = log.clock.now();
    this.#schedule(settings.intervalMs);
  }

  hold(): LogHold {
    return { index: this.#doneIndex - LOOKBACK_ENTRIES, bytesMax: this.#settings.logBytesMax };
  }

  status(): BackupStatus {
    const ageMs = this.#completeMs === 0
      ? Math.floor(this.#log.clock.now() - this.#startedAt)
      : Math.max(0, this.#log.wallMs() - this.#completeMs);
    const stale = ageMs > STALE_MS + this.#settings.intervalMs
      ? `the continuous backup in ${this.#archive.destination.url} is ${
        Math.round(ageMs / 1000)
      } ` +
        "s old: check the leader's log, and that all members share this destination"
      : undefined;
    const problem = this.#failures.log ?? this.#failures.full ?? stale;
    return { index: this.#survey?.end?.index ?? 0, ageMs, gaps: this.#gaps, problem };
  }

  async flush(): Promise<void> {
    const { lastApplied } = this.#log.state();
    const shipping = this.#enqueueRound(true).then(async () => {
      if (this.#full === undefined || (this.#survey && isRestorable(this.#survey))) return;
      await this.#full;
      await this.#enqueueRound(true);
    });
    await new Promise<void>((resolve) => {
      void shipping.then(this.#log.clock.after(FLUSH_MS, resolve)).then(resolve);
    });
    if ((this.#survey?.end?.index ?? 0) >= lastApplied) return;
    this.#log.logger.warn(`stopping before the continuous backup has reached index ${lastApplied}`);
  }

  stop(): void {
    this.#stopping.abort();
    this.#cancelRound();
  }

  /** The index up to which the destination needs nothing from this member. */
  get #doneIndex(): number {
    return Math.min(this.#survey?.end?.index ?? 0, this.#survey?.pendingIndex ?? 0);
  }

  #schedule(delayMs: number): void {
    if (this.#stopping.signal.aborted) return;
    this.#cancelRound = this.#log.clock.after(delayMs, async () => {
      await this.#enqueueRound(false);
      const backoffMs = this.#failures.log ? Math.min(2 * delayMs, BACKOFF_MS_MAX.round) : 0;
      this.#schedule(Math.max(backoffMs, this.#settings.intervalMs));
    });
  }

  /** @param isForced Ships the log and updates the head now, even on a follower. */
  #enqueueRound(isForced: boolean): Promise<void> {
    return this.#rounds = this.#rounds.then(() => this.#round(isForced)).then(
      () => this.#report("log", undefined),
      (error) => {
        // A failed request may have taken effect, or the destination may have been replaced.
        this.#surveyed.until = 0;
        this.#report("log", `cannot ship the log${this.#describe(error)}`);
      },
    );
  }

  async #round(isForced: boolean): Promise<void> {
    const log = this.#log;
    const { leaderTerm, lastApplied, hasLeader } = log.state();
    if (lastApplied === 0 || log.identity().fingerprint === "") return;
    const isLeader = leaderTerm !== 0;
    // Without a quorum, no leader will ship the last entries.
    const helps = !isLeader && (isForced || (!hasLeader && lastApplied > this.#doneIndex));
    if (helps || leaderTerm !== this.#surveyed.leaderTerm || this.#isSurveyDue) {
      const until = log.clock.now() + (isLeader ? SURVEY_MS.leader : SURVEY_MS.follower);
      this.#surveyed = { leaderTerm, until };
      this.#survey = await survey(log, this.#archive, isLeader, this.#doneIndex);
      this.#completeMs = this.#survey?.head?.completeMs ?? 0;
    }
    if (!isLeader) this.#failures.full = undefined;
    const found = this.#survey;
    if (found === undefined) return;
    if (isLeader || helps) await this.#ship(found, leaderTerm, isForced || helps);
    if (isLeader) this.#considerFull(found);
  }

  get #isSurveyDue(): boolean {
    return this.#log.clock.now() >= this.#surveyed.until;
  }

  async #ship(found: Survey, surveyedTerm: number, isForced: boolean): Promise<void> {
    const log = this.#log;
    const { lastApplied, commitIndex } = log.state();
    // Another command can still get the current millisecond.
    const coveredMs = lastApplied >= commitIndex
      ? log.wallMs() - 1
      : timeOf(proposalAt(log, lastApplied)?.context) - 1;
    const before = found.end;
    if (before !== undefined && before.index < lastApplied) {
      // A follower may not have had this entry during its survey.
      if (surveyedTerm === 0 && contradicts(log, before)) return;
      for await (const { end, bytes } of copyLog(log, found.history, before, lastApplied)) {
        found.end = end;
        found.replay.segments++;
        found.replay.bytes += bytes;
      }
    }
    const isLeader = surveyedTerm !== 0 && log.state().leaderTerm === surveyedTerm;
    if (isLeader && (found.end?.index ?? 0) < lastApplied) await this.#skipToEnd(found);
    if (found.end === undefined) return;
    const isComplete = isLeader && isRestorable(found) && coveredMs > 0;
    const head = { index: found.end.index, completeMs: isComplete ? coveredMs : this.#completeMs };
    const isNews = head.index > (found.head?.index ?? 0) || (isComplete && !found.head?.completeMs);
    const waitMs = !isNews ? HEAD_MS.idle : found.end === before ? 0 : HEAD_MS.busy;
    if (isLeader ? isForced || log.clock.now() - this.#headAt >= waitMs : isNews) {
      await found.history.putHead(head);
      found.head = head;
      this.#headAt = log.clock.now();
    }
    this.#completeMs = head.completeMs;
  }

  /** Restarts the shipped log at the leader's applied index, with an empty segment. */
  async #skipToEnd(found: Survey): Promise<void> {
    const { lastApplied, leaderTerm, members: { upgrades, removedNames } } = this.#log.state();
    const end = positionAt(this.#log, lastApplied, leaderTerm);
    const from = found.end?.index ?? found.full?.index;
    await found.history.putSegment({ start: end, end, upgrades, removedNames }, new Uint8Array());
    found.end = end;
    found.unbrokenFrom = end.index;
    if (from === undefined || from >= end.index) return;
    this.#gaps++;
    this.#log.logger.warn(
      `the continuous backup has a gap from index ${from + 1} to ${end.index}, because this ` +
        "member's log no longer reaches back that far: a new full backup follows",
    );
  }

  #considerFull(found: Survey): void {
    if (this.#full !== undefined || this.#isSurveyDue) return;
    const { clock } = this.#log;
    if (!this.#needsFull(found)) {
      this.#fullBackoff = { delayMs: 0, until: 0 };
      return this.#report("full", undefined);
    }
    if (clock.now() < this.#fullBackoff.until) return;
    this.#full = this.#shipFull(found.history).then(
      () => this.#expire(found.history),
      (error) => this.#report("full", `cannot ship a full backup${this.#describe(error)}`),
    ).then(() => {
      const delayMs = Math.min(2 * this.#fullBackoff.delayMs || 1_000, BACKOFF_MS_MAX.full);
      this.#fullBackoff = { delayMs, until: clock.now() + delayMs };
      this.#full = undefined;
    });
  }

  #needsFull(found: Survey): boolean {
    const { full, replay } = found;
    if (full === undefined || !isRestorable(found)) return true;
    const { repairs } = this.#log.state().members;
    // The last full backup may hold the state of the member that has since been found wrong.
    if (full.index < lastRepairIndex(repairs)) return true;
    return full.build !== this.#log.build() ||
      full.keyId !== keyIdOf(this.#archive.keys.at(0)) ||
      Math.abs(this.#log.wallMs() - full.timeMs) >= fullIntervalMs(this.#settings.retentionMs) ||
      replay.segments >= REPLAY_MAX.segments ||
      replay.bytes >= Math.max(REPLAY_MAX.bytes, 2 * full.bytes);
  }

  /** Continues after a change of leader, or frequent elections would prevent every full backup. */
  async #shipFull(history: History): Promise<void> {
    const log = this.#log;
    const build = log.build();
    const hash = createHash("sha256");
    let taken: { description: BackupDescription; position: Position; timeMs: number };
    let bytes = 0;
    const snapshot = log.snapshot((description) => {
      const { index, term } = description;
      // An earlier leader's clock may have been ahead, and no included command may be later.
      const timeMs = Math.max(log.wallMs(), timeOf(proposalAt(log, index)?.context));
      taken = { description, position: positionAt(log, index, term!), timeMs };
      hash.update(JSON.stringify(description));
    }, this.#stopping.signal);
    async function* measured() {
      for await (const chunk of snapshot) {
        hash.update(chunk);
        bytes += chunk.length;
        yield chunk;
      }
    }
    // An open snapshot makes a database's WAL grow, so it must not wait for the destination.
    await this.#settings.spool(measured(), async (state) => {
      const { description, position, timeMs } = taken;
      const { index } = position;
      // A survey detects a rollback at the end of the log, so no full backup may lie beyond it.
      await this.#enqueueRound(true);
      if (this.#survey?.history.id !== history.id || (this.#survey.head?.index ?? 0) < index) {
        throw new Error("the log before it has not been shipped");
      }
      const [sha256, keyId] = [hash.digest("hex"), keyIdOf(this.#archive.keys.at(0))];
      const header = { description, position, sha256, keyId, build };
      await history.putFull({ index, timeMs, bytes }, header, state);
      this.#surveyed.until = 0;
      log.logger.info(`shipped a full backup of ${bytes} bytes at index ${index}`);
    });
  }

  /** A failure is only logged, because the backup is intact, and deletions may be forbidden. */
  async #expire(history: History): Promise<void> {
    try {
      await expire(history, this.#settings.retentionMs, this.#log.wallMs());
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      this.#log.logger.warn(`cannot expire old backups: ${errorMessage(error)}`);
    }
  }

  #describe(error: unknown): string {
    return ` to ${this.#archive.destination.url}: ${errorMessage(error)}`;
  }

  /** Logs the start and the end of a failure. */
  #report(task: "log" | "full", problem: string | undefined): void {
    if (this.#stopping.signal.aborted) return;
    const hadFailed = this.#failures[task] !== undefined;
    this.#failures[task] = problem;
    if (problem !== undefined && !hadFailed) this.#log.logger.warn(problem);
    if (problem === undefined && hadFailed) this.#log.logger.info("the continuous backup resumed");
  }
}

/** Returns whether a full backup and an unbroken log lead to the end of a history. */
function isRestorable({ full, unbrokenFrom }: Survey): boolean {
  return full !== undefined && full.index >= unbrokenFrom;
}

/** Returns the last index at which the state of a member was rejected, or 0. */
function lastRepairIndex({ findings, rebuilds }: Repairs = { findings: [], rebuilds: [] }): number {
  return Math.max(
    0,
    ...findings.filter(({ isStopped }) => isStopped).map(({ recordedAt }) => recordedAt),
    // Until a rebuild has ended, the wrong member may lead.
    ...rebuilds.filter(({ isRunning }) => !isRunning).map(({ index }) => index),
  );
}
