/**
 * Decides whether an offered snapshot may replace a replica's state, and first saves a state that
 * could be the last correct one. See `docs/contributing/divergence.md`.
 *
 * @module
 */

import { SnapshotStoreError } from "../../storage/snapshot_store.ts";
import { Buffer } from "node:buffer";
import { SnapshotContext } from "../../proto/generated/raft.ts";
import type { Message, PeerId } from "../../raft/mod.ts";
import { NO_MEMBERS, snapshotMembers } from "../../base/members.ts";
import { backupChunks, type BackupDescription } from "../../storage/backup_format.ts";
import { decodePayload } from "../common/payloads.ts";
import { findingOf, runningRebuild } from "../common/repairs.ts";
import { agreedVersions } from "../common/versions.ts";
import type { Peer } from "../peer/peer.ts";
import { orderOf } from "../peer/replica_state.ts";
import type { SnapshotFailures } from "../snapshots/failures.ts";
import type { SnapshotRetention, SnapshotRetentionDeps } from "../snapshots/retention.ts";
import type { Provenance } from "./provenance.ts";
import { isMajority } from "../common/quorum.ts";
import { INITIAL_INDEX } from "../common/initial_position.ts";
import type { RepairRequest } from "../contract/events.ts";

const DISPUTED = "the leader's state is disputed: this replica keeps its own until the members " +
  "that differ are rebuilt, or the quorum needs it";

/** Hexadecimal digits of a backup's checksum in its file name. */
const NAME_CHECKSUM_LENGTH = 16;

/** Dependencies of a `Replacement`. */
export interface ReplacementDeps extends SnapshotRetentionDeps {
  readonly provenance: Provenance;
  readonly stored: SnapshotRetention;
  readonly receiveFailures: SnapshotFailures;
  /** Tells the monitor that a rebuild has begun. */
  readonly changed: () => void;
  /** Returns the fields of a backup's header that do not depend on its index. */
  readonly describeBackup: () => Omit<BackupDescription, "index" | "regionId">;
}

/** A snapshot that was accepted during the replica's rebuild. */
interface Attempt {
  /** Index at which the rebuild began. */
  readonly index: number;
  readonly isFromSource: boolean;
  keptAt: string;
  isRestored: boolean;
}

/** Returns the context of a snapshot that a leader offers. */
export function snapshotContext(leader: Peer, provenance: Provenance, to: PeerId): Uint8Array {
  const { members } = leader;
  const status = leader.status();
  const isDisputed = members.repairs?.findings.some(({ isStopped }) => !isStopped) ||
    runningRebuild(members)?.source === to;
  const able = [...status.progress ?? []]
    .filter(([id, { state }]) => id !== to && state !== "snapshot" && leader.isAlive(id))
    .map(([id]) => id);
  const isNeeded = !status.learners.includes(to) && !isMajority(status, [leader.id, ...able]);
  return SnapshotContext.encode({ sources: provenance.sources, isDisputed, isNeeded });
}

/** The receiving side of the snapshots of one replica. */
export class Replacement {
  readonly #deps: ReplacementDeps;
  /** The file in which this process has saved the current state at `index`. */
  #kept: { readonly index: number; readonly path: string } | undefined;
  /** The rebuild whose snapshot was accepted last, until the log has its outcome. */
  #rebuild: Attempt | undefined;

  constructor(deps: ReplacementDeps) {
    this.#deps = deps;
  }

  /** The outcome of this replica's rebuild, if the log has yet to record it. */
  get outcome(): RepairRequest["end"] {
    if (this.#rebuild === undefined) return undefined;
    const { index, isFromSource, keptAt, isRestored } = this.#rebuild;
    const done = isFromSource
      ? ""
      : "the quorum needed it, so another member has replaced its state";
    const failure = isRestored ? done : this.#deps.receiveFailures.problem;
    return failure === undefined ? undefined : { index, keptAt, failure };
  }

  /** Whether a rebuild has begun whose outcome the log lacks. */
  get isRebuilding(): boolean {
    return this.#rebuild !== undefined;
  }

  /** Whether the quorum has needed this replica to give up the state that its dispute is about. */
  get isDisplaced(): boolean {
    const { peer } = this.#deps;
    const { id, members } = peer;
    const dispute = findingOf(members, id);
    if (dispute === undefined || dispute.isStopped) return false;
    // A rebuild also saves a backup, which would be mistaken for a displacement. Ignore the backups
    // from before the latest rebuild.
    const rebuild = members.repairs!.rebuilds.find(({ peerId }) => peerId === id);
    const indexMin = Math.max(dispute.index, rebuild?.index ?? 0);
    // The backup is saved before the transfer, which may fail, so it alone proves no replacement.
    // An installed snapshot also moves the start of the log past the backup.
    const base = peer.status().firstIndex - 1;
    return this.#backups().some(({ index }) => index >= indexMin && index < base);
  }

  /** Records that the log has the outcome of the rebuild that began at `index`. */
  reported(index: number): void {
    if (this.#rebuild?.index === index) this.#rebuild = undefined;
  }

  /** Records that the snapshot at `index` has replaced the state, or else has destroyed it. */
  replaced(index: number, isRestored: boolean): void {
    this.#kept = undefined;
    if (this.#rebuild && index >= this.#rebuild.index) this.#rebuild.isRestored = isRestored;
  }

  /** Returns the reason to reject a snapshot, or else a function to call before its data is stored. */
  admit(message: Message): string | (() => Promise<void>) {
    const { provenance, receiveFailures, changed } = this.#deps;
    const decision = this.#decide(message);
    // A replica that lags has not applied the entry that records the dispute. Without this, its
    // status would not say why it refuses snapshots and stays behind.
    if (decision === DISPUTED) receiveFailures.failed(decision);
    if (typeof decision === "string") return decision;
    const { rebuild, keepsState, sources } = decision;
    return async () => {
      const isFromSource = rebuild?.source === message.from;
      const attempt = rebuild &&
        { index: rebuild.index, isFromSource, keptAt: "", isRestored: false };
      if (attempt) {
        this.#rebuild = attempt;
        receiveFailures.succeeded();
        changed();
      }
      const keptAt = keepsState ? await this.#keep(message, rebuild?.index) : "";
      if (attempt) attempt.keptAt = keptAt;
      await provenance.add([message.from, ...sources], message.snapshot!.metadata.index);
    };
  }

  /** Returns whether a snapshot that `admit` accepted may still replace the state. */
  isPrepared(message: Message): boolean {
    const decision = this.#decide(message);
    if (typeof decision === "string") return false;
    return !decision.keepsState || this.#kept?.index === this.#deps.stateMachine.lastApplied();
  }

  #decide({ from, snapshot, context = new Uint8Array() }: Message) {
    const { peer, stateMachine } = this.#deps;
    const { index } = snapshot!.metadata;
    const members = snapshotMembers(snapshot!.metadata) ?? NO_MEMBERS;
    const { sources, isDisputed, isNeeded } = decodePayload(SnapshotContext, context);
    // A replica that lags has not applied the entry that stops or rebuilds it. By its own member
    // list, it could overwrite a state that it must keep, so use the newer list.
    const list = index >= peer.confStateIndex ? members : peer.members;
    // The list shows a rebuild as running until its end is committed. An offer that is repeated
    // meanwhile would otherwise restart a rebuild that is complete.
    const order = orderOf(list, peer.id, this.#rebuild?.isRestored ? this.#rebuild.index : 0);
    const running = order?.source ? runningRebuild(list) : undefined;
    const rebuild = running && index >= running.index ? running : undefined;
    const hasState = peer.phase !== "lost" && stateMachine.lastApplied() > INITIAL_INDEX;
    if (peer.isReplaying) return "the replica is applying the entries before its stop";
    if (!isNeeded && rebuild?.source !== from) {
      if (running || (order && hasState)) {
        return "the replica keeps its data until the source of a rebuild replaces it";
      }
      if (isDisputed && hasState) return DISPUTED;
    }
    const keepsState = hasState && (order !== undefined || isDisputed || peer.lacksState);
    return { rebuild, keepsState, sources };
  }

  /** Saves the state as a backup, unless the one from an earlier offer exists. Returns its path. */
  #keep(message: Message, rebuildIndex = Infinity): Promise<string> {
    const { stateMachine, stored } = this.#deps;
    return stored.exclusively(async () => {
      const index = stateMachine.lastApplied();
      const known = this.#kept?.index === index ? this.#kept.path : undefined;
      // A replica applies no entry during its rebuild, so a later state was installed before a
      // crash. Saving that one would report the source's state as the kept one.
      const earlier = this.#backups().findLast((it) => index >= rebuildIndex || it.path === known);
      const path = earlier?.path ?? await this.#write(message);
      this.#kept = { index, path };
      return path;
    });
  }

  /** Returns this replica's kept states, oldest first. */
  #backups(): { path: string; index: number }[] {
    return (this.#deps.snapshots.kept?.() ?? []).filter((path) => path.includes(this.#prefix))
      .map((path) => ({ path, index: parseInt(path.split(this.#prefix).at(-1)!) }));
  }

  get #prefix(): string {
    return `region-${this.#deps.peer.regionId}-peer-${this.#deps.peer.id}-index-`;
  }

  async #write({ snapshot }: Message): Promise<string> {
    const { peer: { regionId, members }, stateMachine, snapshots, logger } = this.#deps;
    const writer = await snapshots.create(regionId, snapshot!.metadata);
    try {
      // Without `kept`, a replica whose state was displaced could pass as the source of a rebuild.
      if (writer.keep === undefined || snapshots.kept === undefined) {
        throw new SnapshotStoreError(
          "cannot keep the replaced state, because the snapshot store does not implement `keep` " +
            "and `kept`: remove the member and add it again",
        );
      }
      const index = stateMachine.lastApplied();
      const versions = members.upgrades && agreedVersions(members, index + 1);
      const description = {
        ...this.#deps.describeBackup(),
        index,
        regionId,
        versions,
      };
      let checksum = "";
      for await (const { bytes, isEnd } of backupChunks(description, stateMachine.snapshot())) {
        if (isEnd) checksum = Buffer.from(bytes).toString("hex");
        await writer.write(bytes);
      }
      // After a restart, a replay can produce another state at the same index. Without the checksum
      // in the name, it would be taken for the one that is already kept, and be lost.
      const name = `${this.#prefix}${index}-${checksum.slice(0, NAME_CHECKSUM_LENGTH)}`;
      const same = this.#backups().find(({ path }) => path.includes(name));
      if (same !== undefined) await writer.discard();
      const path = same?.path ?? await writer.keep(name);
      logger.warn(`the state that a snapshot will replace is kept in ${path}`);
      return path;
    } catch (error) {
      await writer.discard();
      throw error;
    }
  }
}
