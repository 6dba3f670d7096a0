/**
 * Rules for a region's agreed version. See `docs/contributing/membership.md`.
 *
 * @module
 */

import type { MemberList, Versions } from "../../base/members.ts";
import { VersionError } from "../contract/errors.ts";

/** The versions of a member that sets none, and of a region that has agreed on none. */
export const NO_VERSIONS: Versions = Object.freeze({
  version: 0,
  libraryVersion: 0,
  build: "",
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
  return supports(a, b) && supports(b, a) && a.build === b.build && a.isHeld === b.isHeld;
}

/** Returns whether a member can apply the entries of a region at the `agreed` versions. */
export function supports(member: Versions, agreed: Versions): boolean {
  return member.version >= agreed.version &&
    member.libraryVersion >= agreed.libraryVersion;
}

/** Returns the versions that all of `members` support. */
export function commonVersions(members: readonly Versions[]): Versions {
  const [{ build }] = members;
  return {
    version: Math.min(...members.map(({ version }) => version)),
    libraryVersion: Math.min(...members.map(({ libraryVersion }) => libraryVersion)),
    build: members.every((member) => member.build === build) ? build : "",
    isHeld: false,
  };
}

/** Returns the versions that all members support, if they differ from `agreed` and none holds. */
export function nextVersions(agreed: Versions, members: readonly Versions[]): Versions | undefined {
  if (members.some(({ isHeld }) => isHeld)) return undefined;
  const common = commonVersions(members);
  return supports(common, agreed) && !isSame(common, agreed) ? common : undefined;
}

/** Returns whether a member has no state machine build, and all its versions are 0. */
export function isUnversioned(member: Versions): boolean {
  return isSame({ ...member, isHeld: false }, NO_VERSIONS);
}

/** Returns the error that stops a member that is too old for a member list's versions. */
export function tooOldError(own: Versions, list: MemberList | undefined): VersionError | undefined {
  const agreed = list === undefined ? NO_VERSIONS : agreedVersions(list);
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
