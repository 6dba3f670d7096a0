/**
 * Mutants of quiescence and of the region lifecycle. Each wake rule has at least one.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants that need a simulation with two regions. */
export const REGION_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("node/peer/peer.ts", [
    ["quiescence: a proposal does not wake the replica", '>([\n  "proposals",', ">(["],
    [
      "quiescence: a read does not wake the replica",
      '  "reads",\n  "change-members",',
      '"change-members",',
    ],
  ]),
  ...mutantsOf("node/peer/quiescence.ts", [
    [
      "quiescence: a message does not wake the replica",
      "if (!isWakeUp || this.#isQuiesced) this.wake();",
      "",
    ],
    [
      "quiescence: a follower does not wake a silent leader",
      "if (isSilent) targets = [leader];",
      "",
    ],
    [
      "quiescence: a follower without a leader does not wake the members",
      "targets = [...voters, ...votersOutgoing];",
      "",
    ],
    ["quiescence: the leader ignores lagging followers", "!isCaughtUp || ", ""],
    [
      "quiescence: a dead follower keeps the leader awake",
      "peerId === id || this.isDown(peerId)",
      "peerId === id",
    ],
    [
      "quiescence: the leader does not confirm its leadership",
      "...confirming.filter(",
      "...[...progress!.keys()].filter(",
    ],
  ]),
  ...mutantsOf("node/scheduling/liveness.ts", [
    [
      "quiescence: the loss of a node wakes nothing",
      'if (state !== "up") listener.lost(nodeId);',
      "",
    ],
    [
      "quiescence: the restart of a node wakes no follower",
      "if (hasRestarted) this.#listener.lost(nodeId);",
      "",
    ],
    [
      "quiescence: the return of a node wakes no leader",
      "if (!isDown) listener.recovered(nodeId);",
      "",
    ],
    [
      "quiescence: a leader that was considered down does not wake",
      "if (isDown) node.outagesSeen++;",
      "",
    ],
  ]),
  ...mutantsOf("node/scheduling/scheduler.ts", [
    [
      "quiescence: a follower does not forget a lost leader",
      "this.#leaderLost(region, true);",
      "this.#enqueue(region);",
    ],
    [
      "quiescence: a leader without a quorum does not wake",
      "peer.isQuiesced && !peer.hasLiveQuorum",
      "false",
    ],
    [
      "quiescence: a region without a quorum keeps its election slot",
      "this.#ticks - since < SLOT_TIMEOUTS * electionTick",
      "true",
    ],
    [
      "quiescence: the session clock stops",
      "if (nextTickAt !== Infinity) this.#alarms.set(region, nextTickAt);",
      "",
    ],
  ]),
  ...mutantsOf("node/assembly.ts", [
    [
      "quiescence: a removed member is not woken",
      "scheduler.wakeRemote(regions.get(regionId)!, peerId, nodeId);",
      "{};",
    ],
  ]),
  ...mutantsOf("node/lifecycle/lifecycle.ts", [
    [
      "quiescence: destroying the leader wakes no follower",
      "mayHaveLed && !peer.isRemoved(peer.id)",
      "false",
    ],
    [
      "lifecycle: a destroyed replica is created again from the options",
      "return configured.filter((region) => !this.#isDestroyed(region));",
      "return [...configured];",
    ],
    [
      "lifecycle: created regions are not reopened",
      "const sources = [...configured, ...stored];",
      "const sources = configured;",
    ],
    [
      "lifecycle: a replica that fails to open loses its snapshots",
      "new Set(storage.regionIds().filter((id) => regions.get(id)?.peer.lacksState ?? true)),",
      "",
    ],
  ]),
];
