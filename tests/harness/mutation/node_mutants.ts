/**
 * Rules of the node room, broken: how a peer writes, applies, proposes, reads and installs.
 *
 * @module
 */

import { type Rule, rulesOf } from "./rule.ts";

/** Files are from `src`. */
export const NODE_MUTANTS: readonly Rule[] = [
  ...rulesOf("node/bootstrap/protocol.ts", [
    [
      "lets a founder take part again whose disk was lost",
      "founders.length === 0 || own === disk",
      "founders.length === 0 || own !== undefined",
    ],
    [
      "takes part before all others have recorded the bootstrap",
      "const isBootstrapped = behind.length === 0;",
      "const isBootstrapped = true;",
    ],
    [
      "keeps to the disks that it has recorded first",
      "if (isBootstrapped || !isSame(this.#record?.disks, disks)) {",
      "if (isBootstrapped || this.#record === undefined) {",
    ],
    [
      "does not follow who takes part already",
      "if (report?.isBootstrapped === true) return this.#follow(other, report.disks);",
      "",
    ],
  ]),
  ...rulesOf("node/peer/append_queue.ts", [
    [
      "acknowledges before the write is durable",
      "appends.push(this.#start(write, responses));\n    return NO_RESPONSES;",
      "appends.push(this.#start(write, NO_RESPONSES));\n    return responses;",
    ],
    [
      "acknowledges what needs no write before the writes under way are durable",
      "return this.#afterPending(responses);",
      "return responses;",
    ],
    ["loses the vote", "votedFor: message.vote,", "votedFor: 0,"],
    ["loses the term", "currentTerm: message.term,", "currentTerm: Math.min(message.term, 1),"],
    [
      "takes a new vote for old news",
      "hardState.currentTerm === this.#handedOut.currentTerm &&\n      hardState.votedFor === this.#handedOut.votedFor",
      "hardState.currentTerm === this.#handedOut.currentTerm",
    ],
  ]),
  ...rulesOf("node/log_compaction/compactor.ts", [
    [
      "discards entries that the state machine has not made durable",
      "const index = Math.min(target, this.#state.durableIndex());",
      "const index = target;",
    ],
  ]),
  ...rulesOf("node/peer/core_output.ts", [
    [
      "asks for votes before its own is durable",
      "of waitForTerm(ready.messages)",
      "of ready.messages",
    ],
    [
      "applies to the state machine what a snapshot includes",
      "applies.supersede(message.snapshot.metadata);",
      "",
    ],
  ]),
  ...rulesOf("node/peer/peer.ts", [
    [
      "believes to know what became of proposals that a snapshot may include",
      "() => this.#proposals.forgetCertainty()",
      "() => {}",
    ],
  ]),
  ...rulesOf("node/peer/apply_queue.ts", [
    [
      "applies the last entry of a batch twice",
      "this.#entries = this.#entries.slice(end);",
      "this.#entries = this.#entries.slice(end - 1);",
    ],
    [
      "lets the state machine pass a configuration that is not saved",
      "this.#savingConfiguration = true;",
      "",
    ],
    [
      "applies configuration changes again after a restart",
      "this.#confStateIndex = applied.confStateIndex;",
      "this.#confStateIndex = Math.min(applied.confStateIndex, 1);",
    ],
    [
      "skips commands without bytes",
      "entry.context !== undefined || entry.command.length > 0",
      "entry.command.length > 20",
    ],
  ]),
  ...rulesOf("node/peer/forwarded_proposals.ts", [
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
  ...rulesOf("node/peer/proposals.ts", [
    [
      "gives up a proposal too early",
      "if (proposal.term >= appliedTerm) continue;",
      "if (proposal.term > appliedTerm) continue;",
    ],
    [
      "says that a proposal under way has no effect when it expires",
      'new TimedOutError("proposal", map === this.#handedOut)',
      'new TimedOutError("proposal", false)',
    ],
    [
      "says that a proposal under way has no effect when it stops",
      "new StoppedError(map === this.#handedOut, { cause })",
      "new StoppedError(false, { cause })",
    ],
    [
      "answers proposals of an earlier incarnation",
      "if (id.epoch !== this.#options.epoch) return undefined;",
      "",
    ],
  ]),
  ...rulesOf("node/peer/reads.ts", [
    [
      "serves reads before the state machine has caught up",
      "if (index > lastApplied) continue;",
      "",
    ],
    [
      "takes the answer to an abandoned round",
      "if (round === undefined || decodeReadRound(state.context, this.#epoch) !== round.number) return;",
      "if (round === undefined) return;",
    ],
    [
      "takes new reads into the round under way",
      "if (this.#round !== undefined || this.#waiting.length === 0) return;",
      "if (this.#round !== undefined) this.#round.reads.push(...this.#waiting.splice(0));\n    if (this.#round !== undefined || this.#waiting.length === 0) return;",
    ],
  ]),
  ...rulesOf("node/peer/reads.ts", [
    [
      "never begins a round again that seems lost",
      "if (round.leader === leader && round.term === term && round.ticks < ROUND_TICKS) return;",
      "if (round.ticks >= 0) return;",
    ],
  ]),
  ...rulesOf("node/peer/peer.ts", [
    [
      "describes a snapshot by a configuration that its state does not hold",
      "|| index < this.#applies.confStateIndex",
      "",
    ],
  ]),
  ...rulesOf("node/peer/core_output.ts", [
    [
      "loses the snapshots that it keeps back while the disk hangs",
      'for (const { to } of kept) core.reportSnapshot(to, "failure");',
      "",
    ],
  ]),
  ...rulesOf("node/common/member_list.ts", [
    [
      "lets the id of a member that was removed come back",
      '(type === "add-node" || type === "add-learner") && removed.includes(peerId)',
      "removed.includes(peerId) && type.length < 0",
    ],
  ]),
  ...rulesOf("node/peer/peer.ts", [
    [
      "forgets at a restart which ids are used",
      "members: options.storage.members(),",
      "members: { records: [], removed: [] },",
    ],
  ]),
  ...rulesOf("node/peer/apply_queue.ts", [
    [
      "keeps its members when it installs a snapshot",
      "this.#members = members ?? this.#members;",
      "",
    ],
  ]),
  ...rulesOf("node/peer/member_changes.ts", [
    [
      "says that a change was made where another entry is",
      "const entry = entries.find(({ index }) => index === pending.index);",
      "const entry = entries[0];",
    ],
  ]),
  ...rulesOf("node/peer/core_input.ts", [
    [
      "lets a voter without its data take part",
      "this.#hasLog = parts.storage.lastIndex() > 0;",
      "this.#hasLog = true;",
    ],
    [
      "gives its vote without its data",
      'return lostVoterError(id, "it is asked for its vote");',
      "return undefined;",
    ],
  ]),
  ...rulesOf("wire/message.ts", [
    [
      "loses the commit index on the way",
      "commit: message.commit,\n    vote: 0,",
      "commit: message.commit & 15,\n    vote: 0,",
    ],
    [
      "takes a refusal for an acknowledgement",
      "(snapshot),\n    reject: message.reject,",
      "(snapshot),\n    reject: message.reject && message.index < 5,",
    ],
  ]),
  ...rulesOf("wire/entry.ts", [
    [
      "loses the contexts of entries",
      "context: context.length === 0 ? undefined : context,",
      "context: undefined,",
    ],
  ]),
  ...rulesOf("node/region/region.ts", [
    [
      "says more of a snapshot than its state holds",
      "this.peer.snapshotMetadata(this.stateMachine.lastApplied())",
      "this.peer.snapshotMetadata(this.peer.commitIndex)",
    ],
    [
      "restores the state machine while it applies a batch",
      "    await this.#applying;\n    try {",
      "    try {",
    ],
    [
      "counts on what is written after a snapshot before that is installed",
      "const before = this.#held;",
      "const before = undefined as Promise<void> | undefined;",
    ],
  ]),
  ...rulesOf("node/snapshots/retention.ts", [
    [
      "says more of a snapshot that it keeps than its state holds",
      "const metadata = describe(machine.lastApplied());",
      "const metadata = describe(machine.lastApplied() + 1);",
    ],
    [
      "takes the state in memory for durable",
      "this.#newest?.metadata.index ?? 0 : 0",
      "this.#parts.machine.lastApplied() : 0",
    ],
  ]),
  ...rulesOf("node/peer/peer.ts", [
    [
      "ends a voter that is being replaced while its vote is needed",
      "return this.isRemoved(peerId) &&\n      !this.#core.status().confState.votersOutgoing.includes(peerId);",
      "return this.isRemoved(peerId);",
    ],
  ]),
  ...rulesOf("node/region/recovery.ts", [
    [
      "does not finish the installation of a snapshot",
      "if (index === 0 || stateMachine.lastApplied() >= index) return;",
      "if (index >= 0) return;",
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
