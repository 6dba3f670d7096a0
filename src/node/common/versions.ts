/**
 * Rules for a region's agreed version. See `docs/contributing/membership.md`.
 *
 * @module
 */

import type { MemberList, Versions } from "../../base/members.ts";
import { majorityOf } from "../../raft/mod.ts";
import { VersionError } from "../contract/errors.ts";

/** The versions of a member that sets none, and of a region that has agreed on none. */
export const NO_VERSIONS: Versions = Object.freeze({
  version: 0,
  libraryVersion: 0,
  build: "",
  compatibleBuilds: [],
  isHeld: false,
});

/** The numbers that members agree on, with their names in error messages. */
const NAMES = {
  version: "version",
  libraryVersion: "library version",
} as const;
const NUMBERS = Object.keys(NAMES) as (keyof typeof NAMES)[];

/** Returns the versions in effect for the entry at `index`, by default the latest. */
export function agreedVersions({ upgrades }: MemberList, index = Infinity): Versions {
  return upgrades?.findLast((upgrade) => upgrade.index < index)?.versions ?? NO_VERSIONS;
}

/** Returns whether two values are equal in all fields. */
export function isSame(a: Versions, b: Versions): boolean {
  return supports(a, b) && supports(b, a) && a.build === b.build && a.isHeld === b.isHeld &&
    String(a.compatibleBuilds ?? []) === String(b.compatibleBuilds ?? []) &&
    hasSameHandlers(a, b);
}

function hasSameHandlers({ handlers: a }: Versions, { handlers: b }: Versions): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.types.length === b.types.length && a.types.every((type, at) => type === b.types[at]);
}

/** Returns false if a member or region declares its command types, and `type` is not among them. */
export function handles({ handlers }: Versions, type: unknown): boolean {
  return handlers === undefined || handlers.types.includes(type as string);
}

/** Removes the command types that fail a test. Returns `versions` itself if none does. */
export function filterHandlers(versions: Versions, keeps: (type: string) => boolean): Versions {
  const { handlers } = versions;
  if (handlers === undefined || handlers.types.every(keeps)) return versions;
  return { ...versions, handlers: { types: handlers.types.filter(keeps) } };
}

/** Returns the error for a command whose type the region has not agreed on. */
export function unhandledError(
  type: unknown,
  reason = "not every member has confirmed its handler",
): VersionError {
  return new VersionError(
    `the command type ${JSON.stringify(type)} is refused because ${reason}: retry once all ` +
      "members are upgraded and running, and none sets holdVersion",
  );
}

/** Returns whether a member can apply the entries of a region at the `agreed` versions. */
export function supports(member: Versions, agreed: Versions): boolean {
  return member.version >= agreed.version &&
    member.libraryVersion >= agreed.libraryVersion;
}

/** Returns whether a member can work in a region whose agreed build is `agreed`. */
function acceptsBuild({ build, compatibleBuilds = [] }: Versions, agreed: string): boolean {
  return agreed === "" || build === "" || build === agreed || compatibleBuilds.includes(agreed);
}

/**
 * Returns the build for a region that has none: of those that `members` run, the one that most of
 * them accept. Undefined unless those are a majority of `size`, because the others will stop.
 */
export function firstBuild(members: readonly Versions[], size: number): string | undefined {
  const votes = (build: string) => members.filter((it) => acceptsBuild(it, build)).length;
  const [best = ""] = members.map(({ build }) => build).filter((build) => build !== "")
    .sort().sort((a, b) => votes(b) - votes(a));
  return votes(best) >= majorityOf(size) ? best : undefined;
}

/** Returns the versions that all of `members` support. */
export function commonVersions(members: readonly Versions[]): Versions {
  const [{ build }] = members;
  const handlers = members.find((member) => member.handlers)?.handlers;
  const common = {
    version: Math.min(...members.map(({ version }) => version)),
    libraryVersion: Math.min(...members.map(({ libraryVersion }) => libraryVersion)),
    build: members.every((member) => member.build === build) ? build : "",
    compatibleBuilds: [],
    isHeld: false,
    ...(handlers && { handlers }),
  };
  return filterHandlers(common, (type) => members.every((member) => handles(member, type)));
}

/** Returns the versions that all members support, if they differ from `agreed` and none holds. */
export function nextVersions(agreed: Versions, members: readonly Versions[]): Versions | undefined {
  if (members.some(({ isHeld }) => isHeld)) return undefined;
  const common = commonVersions(members);
  // If mixed builds cleared the agreed one, a member with any third build would be accepted.
  const build = common.build || agreed.build || (firstBuild(members, members.length) ?? "");
  const next = { ...common, build };
  return supports(next, agreed) && !isSame(next, agreed) ? next : undefined;
}

/** Returns whether a member has no state machine build or handlers, and all its versions are 0. */
export function isUnversioned(member: Versions): boolean {
  return isSame({ ...member, isHeld: false }, NO_VERSIONS);
}

/** Returns the error that stops a member that lacks a member list's versions or build. */
export function tooOldError(own: Versions, list: MemberList | undefined): VersionError | undefined {
  const agreed = list === undefined ? NO_VERSIONS : agreedVersions(list);
  if (!acceptsBuild(own, agreed.build)) {
    return new VersionError(
      `the cluster uses build ${agreed.build}, but this member has ${own.build}: run the same ` +
        "runtime version on all members or, to upgrade, list both in compatibleBuilds on all members",
    );
  }
  const key = NUMBERS.find((key) => own[key] < agreed[key]);
  return key && new VersionError(
    `the cluster is at ${NAMES[key]} ${agreed[key]}, but this member supports only ${own[key]}: ` +
      "upgrade it",
  );
}

/** Throws `VersionError` if an application version is too old for a member list. */
export function checkApplicationVersion(version: number, list: MemberList): void {
  checkSupported({ ...agreedVersions(list), version }, list);
}

/** Throws the result of `tooOldError`, if any. */
export function checkSupported(own: Versions, list: MemberList | undefined): void {
  const error = tooOldError(own, list);
  if (error !== undefined) throw error;
}
