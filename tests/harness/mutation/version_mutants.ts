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
    [
      "applies entries of a version that it lacks",
      "checkSupported(this.#start.versions, members);",
      "",
    ],
  ]),
  ...mutantsOf("node/membership/monitor.ts", [
    [
      "raises the version on published records alone",
      "reportOf(ask(members.nodeOf(peer, id), { region }))",
      "({ versions: peer.recordOf(id)?.versions ?? peer.versions, " +
      "configuredIndex: Infinity, isVersioned: false })",
    ],
  ]),
  ...mutantsOf("node/peer/peer.ts", [
    [
      "allows a rollback after an announcement",
      "this.members.announced ?? this.agreedVersions",
      "this.agreedVersions",
    ],
    [
      "proposes before a new region has a version",
      "this.lastApplied > 0 && !this.awaitsVersion",
      "this.lastApplied > 0",
    ],
  ]),
];
