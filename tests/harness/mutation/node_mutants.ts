/**
 * Mutants of bootstrap, persistence, applying, proposals, reads and snapshot installation.
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

/** Mutants of the node module and the wire codec. */
export const NODE_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("transport/processes.ts", [
    [
      "accepts a second process beside the original",
      "if (hasRival) return",
      "if (hasRival && nodeId < 0) return",
    ],
    [
      "accepts a rejected process while the original is down",
      "if (this.#rejected.has(key)) return done(false);",
      "if (this.#rejected.delete(key)) return done(false);",
    ],
  ]),
  ...mutantsOf("node/bootstrap/protocol.ts", [
    [
      "lets an initial member rejoin after losing its disk",
      "initialNodes.length === 0 || own === disk",
      "initialNodes.length === 0 || own !== undefined",
    ],
    [
      "participates before all others have recorded the bootstrap",
      "const isBootstrapped = behind.length === 0;",
      "const isBootstrapped = true;",
    ],
    [
      "never updates the disk IDs that it recorded first",
      "if (isBootstrapped || !isSame(this.#record?.disks, disks)) {",
      "if (isBootstrapped || this.#record === undefined) {",
    ],
    [
      "ignores members that have already bootstrapped",
      "if (report!.disks.length > 0) return this.#follow(other, report!.disks);",
      "",
    ],
  ]),
  ...mutantsOf("node/peer/append_queue.ts", [
    [
      "acknowledges before the write is durable",
      "appends.push(this.#start(write, responses));\n    return NO_RESPONSES;",
      "appends.push(this.#start(write, NO_RESPONSES));\n    return responses;",
    ],
    [
      "acknowledges a no-op append before in-flight writes are durable",
      "return this.#afterPending(responses);",
      "return responses;",
    ],
    ["loses the vote", "votedFor: message.vote,", "votedFor: 0,"],
    ["loses the term", "currentTerm: message.term,", "currentTerm: Math.min(message.term, 1),"],
    [
      "treats a new vote as already persisted",
      "hardState.currentTerm === this.#issued.currentTerm &&\n      hardState.votedFor === this.#issued.votedFor",
      "hardState.currentTerm === this.#issued.currentTerm",
    ],
  ]),
  ...mutantsOf("node/log_compaction/compactor.ts", [
    [
      "discards entries that the state machine has not made durable",
      "const index = Math.min(target, this.#state.durableIndex());",
      "const index = target;",
    ],
  ]),
  ...mutantsOf("node/peer/core_output.ts", [
    [
      "requests votes before its own is durable",
      "of waitForTerm(ready.messages)",
      "of ready.messages",
    ],
    [
      "reapplies entries covered by a snapshot",
      "applies.supersede(message.snapshot.metadata);",
      "",
    ],
  ]),
  ...mutantsOf("node/peer/peer.ts", [
    [
      "reports that a proposal in flight has no effect when it expires",
      "new TimedOutError(name, hasBegun, this.#problem)",
      "new TimedOutError(name, false, this.#problem)",
    ],
    [
      "reports that a proposal in flight has no effect when it stops",
      "new StoppedError(hasBegun, { cause })",
      "new StoppedError(false, { cause })",
    ],
    [
      "reports a definite outcome for proposals that a snapshot may include",
      "this.#proposals.disableRetries();",
      "",
    ],
  ]),
  ...mutantsOf("node/peer/apply_queue.ts", [
    [
      "applies the last entry of a batch twice",
      "this.#entries = this.#entries.slice(end);",
      "this.#entries = this.#entries.slice(end - 1);",
    ],
    [
      "applies past a configuration change that is not persisted",
      "this.#savingConfiguration = true;",
      "",
    ],
    [
      "applies configuration changes again after a restart",
      "this.#confStateIndex = applied.confStateIndex;",
      "this.#confStateIndex = Math.min(applied.confStateIndex, 1);",
    ],
    [
      "skips empty commands",
      "entry.context !== undefined || entry.command.length > 0",
      "entry.command.length > 20",
    ],
  ]),
  ...mutantsOf("node/peer/forwarded_proposals.ts", [
    [
      "appends a repeated proposal again",
      "this.#window(id)?.accept(id.sequence) === true;",
      "this.#window(id) !== undefined;",
    ],
    [
      "appends a proposal that was meant for another term",
      "id.term === this.#term && this",
      "this",
    ],
  ]),
  ...mutantsOf("node/peer/proposals.ts", [
    [
      "abandons a proposal too early",
      "if (proposal.term >= appliedTerm) continue;",
      "if (proposal.term > appliedTerm) continue;",
    ],
    [
      "answers proposals of an earlier incarnation",
      " && id.epoch === this.#deps.epoch",
      "",
    ],
  ]),
  ...mutantsOf("node/peer/reads.ts", [
    [
      "serves reads before the state machine has caught up",
      "if (index > lastApplied) continue;",
      "",
    ],
    [
      "takes any response for that of the latest read round",
      "const number = decodeReadRound(context, this.#deps.epoch);",
      "const number = this.#latest.number;",
    ],
    [
      "a read round also confirms the next round",
      "this.#unconfirmed[0].round <= number",
      "this.#unconfirmed[0].round <= number + 1",
    ],
    [
      "adds new reads to the round in flight",
      "else return undefined;",
      "else return void this.#unconfirmed.at(-1)?.reads.push(...this.#waiting.splice(0));",
    ],
    [
      "a pipelined read round reuses the previous number",
      "const number = this.#latest.number + 1;",
      "const number = this.#latest.number + (this.#roundsInFlight > 0 && !appearsLost(this.#latest, leader, term) ? 0 : 1);",
    ],
    [
      "a lost read round blocks all later rounds",
      "this.#unconfirmed[0].round <= number",
      "this.#unconfirmed[0].round === number",
    ],
    [
      "never retries a lost read round",
      "return round.leader !== leader || round.term !== term || round.ticks >= ROUND_TICKS;",
      "return false;",
    ],
  ]),
  ...mutantsOf("node/peer/peer.ts", [
    [
      "labels a snapshot with the wrong configuration",
      "index < this.#applies.confStateIndex",
      "false",
    ],
  ]),
  ...mutantsOf("node/peer/disk_watchdog.ts", [
    [
      "hands over to a follower whose disk is just as slow",
      "SPEEDUP_MIN * writeTicks <= appends.oldestTicks",
      "SPEEDUP_MIN * writeTicks >= 0",
    ],
  ]),
  ...mutantsOf("node/common/cluster_clock.ts", [
    [
      "records the leader's clock although the voters disagree",
      "agree(agreedMs, wallMs) ? wallMs : agreedMs",
      "Math.max(agreedMs, wallMs)",
    ],
    ["prefers the later of two clocks", "(samples.length - 1) >> 1", "samples.length >> 1"],
  ]),
  ...mutantsOf("node/common/member_list.ts", [
    [
      "reuses the ID of a removed member",
      '(type === "add-node" || type === "add-learner") && removed.includes(peerId)',
      "removed.includes(peerId) && type.length < 0",
    ],
  ]),
  ...mutantsOf("node/peer/peer.ts", [
    [
      "loses used member IDs on restart",
      "const members = storage.members();",
      "const members = { records: [], removed: [] };",
    ],
  ]),
  ...mutantsOf("node/peer/apply_queue.ts", [
    [
      "keeps its members when it installs a snapshot",
      "if (members !== undefined) this.#members = decodeMemberList(members);",
      "",
    ],
  ]),
  ...mutantsOf("node/peer/member_changes.ts", [
    [
      "reports success for an overwritten configuration change",
      "entry.index !== pending.index || entry.term !== pending.term",
      "false",
    ],
    [
      "promotes a learner while a voter is dead",
      "(isAutomatic ? size : majorityOf(size))",
      "majorityOf(size)",
    ],
    [
      "adds a second member with the same address",
      "isSameReplica(record, { name, address })",
      "record.name === name",
    ],
  ]),
  ...mutantsOf("node/join/admission.ts", [
    ["admits a removed name", "!leader.members.removedNames?.includes(join.name)", "true"],
    [
      "makes a wiped learner a voter",
      "const role = { becomesVoter, replaces, isSelfAdded };",
      "const role = { becomesVoter: true, replaces, isSelfAdded };",
    ],
  ]),
  ...mutantsOf("node/join/init.ts", [
    [
      "accepts init although another initial member knows the cluster",
      "if (informed !== undefined) return clusterExists(informed.name!);",
      "",
    ],
    [
      "accepts init while an initial member is silent",
      "if (failures.length > 0) {",
      "if (false) {",
    ],
  ]),
  ...mutantsOf("node/join/placement.ts", [
    [
      "bootstraps without init",
      "if (initial !== undefined && !options.isAutomatic) return initial;",
      "if (initial !== undefined) return initial;",
    ],
  ]),
  ...mutantsOf("node/lost_state/guard.ts", [
    [
      "lets a voter without its data participate",
      "if (storage.lastIndex() > 0) return undefined;",
      "if (storage.lastIndex() >= 0) return undefined;",
    ],
    [
      "votes after losing its data",
      'return lostVoterError(voter, "it received a vote request");',
      "return undefined;",
    ],
  ]),
  ...mutantsOf("transport/wire/message.ts", [
    [
      "truncates the commit index in messages",
      "commit: message.commit,\n    vote: 0,",
      "commit: message.commit & 15,\n    vote: 0,",
    ],
    [
      "treats a rejection as an acknowledgement",
      "(snapshot),\n    reject: message.reject,",
      "(snapshot),\n    reject: message.reject && message.index < 5,",
    ],
  ]),
  ...mutantsOf("transport/wire/entry.ts", [
    [
      "loses the contexts of entries",
      "context: context.length === 0 ? undefined : context,",
      "context: undefined,",
    ],
  ]),
  ...mutantsOf("node/region/region.ts", [
    [
      "overstates the index of a snapshot",
      "this.peer.snapshotMetadata(this.stateMachine.lastApplied())",
      "this.peer.snapshotMetadata(this.peer.commitIndex)",
    ],
    [
      "restores the state machine while it applies a batch",
      "    await this.#applying;\n",
      "",
    ],
    [
      "relies on writes that follow a snapshot before it is installed",
      "const before = this.#writeBarrier;",
      "const before = undefined as Promise<void> | undefined;",
    ],
  ]),
  ...mutantsOf("node/snapshots/retention.ts", [
    [
      "overstates the index of a stored snapshot",
      "const metadata = peer.snapshotMetadata(stateMachine.lastApplied());",
      "const metadata = peer.snapshotMetadata(stateMachine.lastApplied() + 1);",
    ],
    [
      "treats the state in memory as durable",
      "? 0 : this.#newest?.metadata.index ?? 0;",
      "? 0 : this.#deps.stateMachine.lastApplied();",
    ],
  ]),
  ...mutantsOf("node/peer/peer.ts", [
    [
      "stops a voter under replacement while its vote is needed",
      "return this.isRemoved(peerId) &&\n      !this.#core.status().confState.votersOutgoing.includes(peerId);",
      "return this.isRemoved(peerId);",
    ],
  ]),
  ...mutantsOf("node/region/recovery.ts", [
    [
      "does not finish the installation of a snapshot",
      "if (index === 0 || stateMachine.lastApplied() >= (isRestored ? index + 1 : index)) return true;",
      "if (index >= 0) return true;",
    ],
    [
      "applies the last entry again after a restart",
      "return lastApplied;",
      "return Math.max(lastApplied - 1, firstIndex - 1);",
    ],
    [
      "skips an entry after a restart",
      "return lastApplied;",
      "return Math.min(lastApplied + 1, lastIndex);",
    ],
  ]),
];
