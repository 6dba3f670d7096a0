/**
 * Decides a region's next version from its members' responses. See `docs/contributing/membership.md`.
 *
 * @module
 */

import type { Versions } from "../../base/members.ts";
import { majorityOf, type PeerId } from "../../raft/mod.ts";
import {
  commonVersions,
  filterHandlers,
  firstBuild,
  handles,
  isSame,
  nextVersions,
  NO_VERSIONS,
  supports,
} from "../common/versions.ts";
import { NoResponseError } from "../../transport/contract.ts";
import type { UpgradeBlocker } from "../contract/status.ts";
import type { Peer } from "../peer/peer.ts";
import type { Region } from "../region/region.ts";
import type { NodeMembers } from "../context/node_members.ts";
import type { ReportedStatus } from "./request_codec.ts";

/** The state of a member that an upgrade depends on. */
type VersionReport = Pick<Peer, "versions" | "configuredIndex" | "isVersioned">;

/** The report of each member that was asked, or undefined if it did not respond. */
type Reports = ReadonlyMap<PeerId, VersionReport | undefined>;

/** An upgrade for the leader to propose, if there is one yet. */
type Step = { readonly versions: Versions; readonly isFinal: boolean } | undefined;

/** Returns the report in a response, if any. A member that implements no requests has no version. */
export async function reportOf(
  response: Promise<ReportedStatus>,
): Promise<VersionReport | undefined> {
  try {
    const { versions, configuredIndex, isVersioned } = await response;
    return versions && { versions, configuredIndex, isVersioned };
  } catch (error) {
    if (!(error instanceof NoResponseError && error.isUnimplemented)) return undefined;
    return { versions: NO_VERSIONS, configuredIndex: 0, isVersioned: false };
  }
}

/** Returns the first version of a new region: the lowest among a responding majority. */
export function firstUpgrade(
  peer: Peer,
  reports: Reports,
  regions: Iterable<Region>,
  warn: (text: string) => void,
): Step {
  const { voters, progress } = peer.status();
  const silent = [...reports.keys()].filter((id) => !reports.get(id));
  // Another node may create its replica a moment later. Deciding without it could start the region
  // at a lower version than all its members support.
  if (silent.some((id) => peer.isAlive(id) && progress?.get(id)?.matchIndex === 0)) {
    return undefined;
  }
  if (voters.filter((id) => reports.get(id)).length < majorityOf(voters.length)) return undefined;
  const all = [...reports.values()].flatMap((report) => report?.versions ?? []);
  const build = firstBuild(voters.flatMap((id) => reports.get(id)?.versions ?? []), voters.length);
  if (build === undefined) {
    warn(
      `no majority of the voters shares a build (found ${
        all.map((it) => it.build).join(", ")
      }), so ` +
        "writes wait: start all members on the same runtime version, or set compatibleBuilds",
    );
    return undefined;
  }
  const common = { ...commonVersions(all), build };
  // A silent member may be older, and a held one may be rolled back. A version above that of the
  // other regions could then lock it out of this one.
  if (silent.length === 0 && !all.some(({ isHeld }) => isHeld)) {
    return { versions: common, isFinal: true };
  }
  const inUse = { version: 0, libraryVersion: 0 };
  const refused = new Set<string>();
  for (const { peer: { agreedVersions, versions } } of regions) {
    for (const type of versions.handlers?.types ?? []) {
      if (!handles(agreedVersions, type)) refused.add(type);
    }
    inUse.version = Math.max(inUse.version, agreedVersions.version);
    inUse.libraryVersion = Math.max(inUse.libraryVersion, agreedVersions.libraryVersion);
  }
  const version = Math.min(common.version, inUse.version || Infinity);
  const libraryVersion = Math.min(common.libraryVersion, inUse.libraryVersion);
  const versions = filterHandlers(
    { ...common, version, libraryVersion },
    (type) => !refused.has(type),
  );
  return { versions, isFinal: true };
}

/** Returns the next step of an upgrade. It is final once all members have stored its announcement. */
export function laterUpgrade(peer: Peer, reports: Reports): Step {
  const all = [...reports.values()];
  if (!all.every((report) => report !== undefined)) return undefined;
  const versions = nextVersions(peer.agreedVersions, all.map((report) => report.versions));
  if (versions === undefined) return undefined;
  const { announced } = peer.members;
  if (announced === undefined || !isSame(announced, versions)) return { versions, isFinal: false };
  const isStored = all.every(({ configuredIndex }) => configuredIndex >= peer.confStateIndex);
  return isStored ? { versions, isFinal: true } : undefined;
}

/** Returns whether the members have published versions to agree on. */
export function mayUpgrade(peer: Peer): boolean {
  if (peer.recordOf(peer.id)?.versions === undefined) return false;
  const { voters, learners } = peer.status();
  const published = [...voters, ...learners].map((id) => peer.recordOf(id)?.versions);
  const members = published.map((versions) => versions ?? NO_VERSIONS);
  return nextVersions(peer.agreedVersions, members) !== undefined;
}

/** Returns the members that keep a region below versions that some member supports. */
export function upgradeBlockers(peer: Peer, members: NodeMembers): UpgradeBlocker[] {
  const list = members.list(peer);
  // A member that has published nothing yet still supports the agreed versions.
  const agreed = peer.agreedVersions;
  const all = list.map(({ peerId }) =>
    peerId === peer.id ? peer.versions : peer.recordOf(peerId)?.versions ?? agreed
  );
  const newer = all.filter((versions) => !supports(agreed, versions));
  if (newer.length === 0 || peer.awaitsVersion) return [];
  return list.flatMap(({ peerId, name }, at) => {
    const reason = peerId !== peer.id && !peer.isAlive(peerId)
      ? "unresponsive"
      : !newer.every((versions) => supports(all[at], versions))
      ? "too-old"
      : all[at].isHeld && "held";
    return reason ? { peerId, ...(name !== undefined && { name }), reason } as const : [];
  });
}

/** Returns why a region will not agree on a command type, or undefined if it may do so shortly. */
export function handlerBlocker(peer: Peer, type: unknown): string | undefined {
  for (const { peerId, versions: published = NO_VERSIONS } of peer.members.records) {
    const versions = peerId === peer.id ? peer.versions : published;
    if (!handles(versions, type)) return `${peer.describe("peer", peerId)} has no handler for it`;
    if (versions.isHeld) return `${peer.describe("peer", peerId)} sets holdVersion`;
  }
  return undefined;
}
