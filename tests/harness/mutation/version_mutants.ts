/**
 * Mutants of the agreement on an application version.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants of rolling upgrades. */
export const VERSION_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/peer/apply_queue.ts", [
    [
      "replays old entries at the newest version",
      "agreedVersions(this.#members, index)",
      "agreedVersions(this.#members)",
    ],
    ["applies entries of a version that it lacks", "checkSupported(this.#versions, members);", ""],
  ]),
  ...mutantsOf("node/membership/monitor.ts", [
    [
      "raises the version on published records alone",
      "if (member.peerId === peerId) return peer.versions;",
      "if (member.peerId > 0) return peer.recordOf(member.peerId)?.versions ?? NO_VERSIONS;",
    ],
  ]),
];
