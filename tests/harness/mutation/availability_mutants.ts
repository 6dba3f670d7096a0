/**
 * Mutants that cost availability: stale member lists, snapshot faults and membership calls.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants that keep a live majority from making progress, or break a membership call. */
export const AVAILABILITY_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/membership/unknown_peers.ts", [
    ["an unknown candidate is never admitted", "directory.admit(regionId, peerId, nodeId);", ""],
  ]),
  ...mutantsOf("node/peer/peer.ts", [
    [
      "failover: a follower forgets its leader when another has",
      "if (!this.#leadership.admits(message, now)) continue;",
      'if (message.type === "pre-vote") this.#core.forgetLeader();',
    ],
    [
      "a replica displaces a member that responds",
      "?.silentTicks ?? 0) > ticks",
      "?.silentTicks ?? 0) >= 0",
    ],
  ]),
  ...mutantsOf("node/peer/leadership/failover.ts", [
    [
      "failover: only the first voter campaigns",
      "earlier.length * report.turnMs",
      "earlier.length * 1e6",
    ],
    [
      "failover: a voter yields to a shorter log",
      "lead > 0 || (lead === 0 && isFirst)",
      "lead > 0 || isFirst",
    ],
  ]),
  ...mutantsOf("node/snapshots/sender.ts", [
    ["a stored snapshot is never sent", "isUsable ? stored.index : current.index", "current.index"],
    [
      "all snapshot receivers share one limit",
      "({ nodeId }) => nodeId",
      "() => 0",
    ],
  ]),
  ...mutantsOf("node/snapshots/failures.ts", [
    ["a failed snapshot is retried at once", "this.#last.at + this.#backoffMs", "this.#last.at"],
  ]),
  ...mutantsOf("node/snapshots/retention.ts", [
    ["a corrupt snapshot is never replaced", "this.#isCorrupt = true;", "return;"],
  ]),
  ...mutantsOf("node/assembly.ts", [
    [
      "the status hides a failed snapshot",
      "region.snapshotProblem ??",
      "",
    ],
  ]),
  ...mutantsOf("node/region/recovery.ts", [
    [
      "a corrupt received snapshot stops the node",
      "if (failure === undefined) throw restorationError(stored, cause);",
      "throw restorationError(stored, cause);",
    ],
  ]),
  ...mutantsOf("node/peer/leadership/policy.ts", [
    [
      "keeps leading with a hung disk",
      "this.#isHandingOver = successor !== NO_PEER;",
      "this.#isHandingOver = successor < NO_PEER;",
    ],
    ["failover: a follower keeps a leader that is gone", "this.#deps.core.forgetLeader();", ""],
    [
      "failover: no voter campaigns",
      "takeTurn(now, effects)) core.campaign();",
      "takeTurn(now, effects));",
    ],
    [
      "a transfer to a dead voter begins",
      'if (hasResponded && state === "replicate" && matchIndex >= index) {',
      "if (true) {",
    ],
    [
      "a replica without state never campaigns",
      "if (leaderlessTicks > delayTicks) core.tick();",
      "",
    ],
  ]),
  ...mutantsOf("node/requests/calls.ts", [
    [
      "a membership change ignores its signal",
      "change(call, change)",
      "change({ ...call, signal: undefined }, change)",
    ],
    [
      "a leadership transfer ignores its signal",
      "transfer(call, to)",
      "transfer({ ...call, signal: undefined }, to)",
    ],
  ]),
  ...mutantsOf("node/node.ts", [
    [
      "a replacement ignores its signal",
      "replace(call, member)",
      "replace({ ...call, signal: undefined }, member)",
    ],
  ]),
  ...mutantsOf("node/peer/member_changes.ts", [
    [
      "a repeated replacement does not resume",
      "if (record?.nodeId !== nodeId) return false;",
      "return false;",
    ],
    [
      "uncommitted entries keep a learner from being promoted",
      "lag <= PROMOTION_LAG_MAX || matchIndex >= index",
      "status.lastIndex - matchIndex <= PROMOTION_LAG_MAX",
    ],
    [
      "a transfer to a member that cannot lead waits for its deadline",
      "return confState.voters.includes(peerId) ? undefined : unknownPeer(describe, peerId);",
      'return confState.voters.includes(peerId) ? undefined : "wait" as never;',
    ],
    [
      "a leader removes itself without handing over",
      "removed === id ? peer.successor : NO_PEER",
      "NO_PEER",
    ],
  ]),
  ...mutantsOf("node/peer/core_input.ts", [
    [
      "a failed transfer loses forwarded writes",
      "if (isTransferring && this.#forwarded.hold(fresh)) return;",
      "",
    ],
  ]),
];
