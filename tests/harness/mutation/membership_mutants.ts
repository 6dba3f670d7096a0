/**
 * Mutants of quorums, configuration changes, reads and validation (Raft §6, §8; thesis §4, §6.4).
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

export const MEMBERSHIP_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("raft/quorum/majority.ts", [
    [
      "treats half of the voters as a majority",
      "return (voterCount >> 1) + 1;",
      "return (voterCount + 1) >> 1;",
    ],
    [
      "commits entries stored by only one commit group",
      "return Math.min(voter.index, quorumIndex);",
      "return quorumIndex;",
    ],
    [
      "does not wait for voters without a group",
      "ungrouped ? voters[voters.length - 1].index : quorumIndex",
      "quorumIndex",
    ],
    [
      "treats missing votes as rejections",
      'return granted + missing >= this.size ? "pending" : "lost";',
      'return missing > this.size ? "pending" : "lost";',
    ],
  ]),
  ...mutantsOf("raft/quorum/joint.ts", [
    [
      "commits without the outgoing majority",
      "return Math.min(incoming, this.outgoing.committedIndex(acked));",
      "return incoming;",
    ],
    [
      "commits by groups without the outgoing majority",
      "return Math.min(incoming, outgoing);",
      "return incoming;",
    ],
    [
      "elects without the outgoing majority",
      'return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";',
      "return incoming;",
    ],
  ]),
  ...mutantsOf("raft/replication/tracker.ts", [
    [
      "counts learners in the quorum",
      "new MajorityQuorum(confState.voters)",
      "new MajorityQuorum([...confState.voters, ...confState.learners])",
    ],
    ["lets a voter change its response", "if (!this.#votes.has(id)) this", "this"],
    ["ignores commit groups", "return this.groupCommit\n", "return this.#peers.length < 0\n"],
  ]),
  ...mutantsOf("raft/membership/changer.ts", [
    [
      "changes two voters without a joint configuration",
      "symmetricDifference(from.confState.voters, draft.incoming) > 1",
      "symmetricDifference(from.confState.voters, draft.incoming) > 2",
    ],
    [
      "removes the last voter",
      'if (this.incoming.size === 0) throw new ConfChangeError("removed all voters");',
      "",
    ],
    [
      "enters a joint configuration from a joint one",
      'if (draft.isJoint()) throw new ConfChangeError("config is already joint");',
      "",
    ],
    [
      "makes simple changes in a joint configuration",
      "if (draft.isJoint()) {\n    throw new ConfChangeError(\"can't apply simple",
      "if (draft.incoming.size < 0) {\n    throw new ConfChangeError(\"can't apply simple",
    ],
    [
      "demotes a voter before the joint configuration is left",
      "if (this.outgoing.has(id)) {\n      this.learnersNext.add(id);",
      "if (this.outgoing.size < 0) {\n      this.learnersNext.add(id);",
    ],
    [
      "forgets an outgoing voter immediately",
      "if (!this.outgoing.has(id)) this.progress.delete(id);",
      "this.progress.delete(id);",
    ],
    [
      "keeps tracking peers outside the joint configuration",
      "if (!draft.incoming.has(id) && !draft.learners.has(id)) draft.progress.delete(id);",
      "",
    ],
    [
      "mutates its input",
      "this.progress.set(id, state.copy());",
      "this.progress.set(id, state);",
    ],
    [
      "lets a new voter depose the leader",
      "state.recentActive = true;\n    this.progress.set(id, state);",
      "this.progress.set(id, state);",
    ],
    ["treats a voided step as a peer", "if (peerId === 0) continue;", ""],
    [
      "makes every joint configuration wait for the application",
      'transition !== "joint-explicit", changes',
      "false, changes",
    ],
    [
      "uses joint consensus for a single step",
      'if (transition === "auto" && changes.length === 1) return applySimple(from, changes, peers);',
      "",
    ],
  ]),
  ...mutantsOf("raft/membership/restore.ts", [
    [
      "restores a learner that votes",
      'if (learners.some(isVoter)) throw invalid("a learner is also a voter");',
      "",
    ],
    [
      "restores a joint configuration without incoming voters",
      'if (voters.length === 0) throw invalid("a joint configuration needs incoming voters");',
      "",
    ],
    [
      "loses outgoing voters on restart",
      "for (const id of confState.votersOutgoing) add(id, false);",
      "",
    ],
  ]),
  ...mutantsOf("raft/membership/codec.ts", [
    [
      "confuses removing and adding a learner",
      '["add-node", "remove-node", "add-learner"]',
      '["add-node", "add-learner", "remove-node"]',
    ],
    [
      "accepts numbers above 2^53-1",
      'if (!Number.isSafeInteger(tag)) throw malformed("tag beyond 2^53-1");',
      "",
    ],
    [
      "reads past the end of a field",
      'if (offset + length > bytes.length) throw malformed("truncated field");',
      "",
    ],
  ]),
  ...mutantsOf("raft/roles/propose.ts", [
    [
      "accepts a second change before the first is applied",
      "if (pendingConfIndex > applied) {",
      "if (applied < 0) {",
    ],
    ["does not note a change as pending", "raft.pendingConfIndex = pendingConfIndex;", ""],
    [
      "accepts proposals while leadership is being transferred",
      'if (raft.leadTransferee !== 0) return new ProposalDroppedError("leadership is being transferred");',
      "",
    ],
    [
      "accepts proposals after its removal",
      "if (raft.self() === undefined) {",
      "if (false) {",
    ],
    ["appends invalid configuration changes", "return dryRun(raft, change);", "return undefined;"],
    [
      "appends undecodable configuration changes",
      "if (change instanceof ConfChangeError) return change;",
      "if (change instanceof ConfChangeError) continue;",
    ],
    [
      "drops a rejected change along with its log slot",
      "entries = entries.with(i, createEntry({}));",
      "entries = entries.filter((_, at) => at !== i);",
    ],
    [
      "leaves a configuration that is not joint",
      'if (!raft.tracker.isJoint() && leaves) return "not in a joint configuration";\n',
      "",
    ],
  ]),
  ...mutantsOf("raft/roles/commit.ts", [
    [
      "leaves a joint configuration before it is applied",
      "if (raft.log.applied < raft.pendingConfIndex) return;",
      "",
    ],
    [
      "never auto-leaves a joint configuration",
      'if (raft.role !== "leader" || !raft.tracker.confState.autoLeave) return;',
      "if (raft.term >= 0) return;",
    ],
    [
      "auto-leaves an explicit joint configuration",
      "!raft.tracker.confState.autoLeave) return;",
      "!raft.tracker.isJoint()) return;",
    ],
    [
      "leaves a joint configuration while leadership is being transferred",
      "if (raft.self() === undefined || raft.leadTransferee !== NO_PEER) return;",
      "if (raft.self() === undefined) return;",
    ],
    [
      "does not broadcast the commit index",
      "broadcastAppend(raft);\n  return true;",
      "return true;",
    ],
    ["never releases postponed reads", "releasePostponedReads(raft);", ""],
    ["treats an unapplied snapshot as applied", "raft.log.unstable.stableSnapshotTo(index);", ""],
  ]),
  ...mutantsOf("raft/roles/conf_change.ts", [
    [
      "does not advance the commit index when the quorum shrinks",
      "if (!advanceCommit(raft)) {",
      "if (raft) {",
    ],
    ["does not probe new peers", "if (peer.id !== raft.id) sendAppend(raft, peer, false);", ""],
    [
      "keeps leading after its removal when configured to step down",
      "if (raft.config.stepDownOnRemoval) becomeFollower(raft, raft.term, NO_PEER);",
      "",
    ],
    [
      "steps down at its removal when not configured to",
      "if (raft.config.stepDownOnRemoval) becomeFollower",
      "becomeFollower",
    ],
    ["transfers leadership to a removed peer", "    raft.leadTransferee = NO_PEER;\n", ""],
    [
      "aborts a transfer at any change",
      "if (raft.leadTransferee !== NO_PEER && !raft.tracker.voters.has(raft.leadTransferee)) {",
      "if (raft.leadTransferee !== NO_PEER) {",
    ],
  ]),
  ...mutantsOf("raft/roles/read_index.ts", [
    [
      "serves reads before its term's first commit",
      "if (raft.hasCommittedInTerm()) confirmRead(raft, message);",
      "if (raft) confirmRead(raft, message);",
    ],
    [
      "serves reads without a quorum",
      "isConfirmedByRequest(raft, request)) {",
      "request) {",
    ],
    [
      "treats any read request as a heartbeat response",
      "peer === from && context !== undefined",
      "peer === from",
    ],
    [
      "waits for a quorum although it has a lease",
      'raft.config.readOnly === "lease-based" || ',
      "",
    ],
    [
      "serves a follower's read itself",
      "request.from === NO_PEER || request.from === raft.id",
      "request.from >= 0",
    ],
  ]),
  ...mutantsOf("raft/read_only.ts", [
    [
      "trusts positions that it never issued",
      "if (position === undefined || position > this.#issued) return;",
      "if (position === undefined) return;",
    ],
    [
      "lets a stale heartbeat response override a newer one",
      "if (position > (this.#acked.get(from) ?? 0)) this",
      "this",
    ],
    ["does not count itself for reads", "this.#acked.set(self, this.#issued);", ""],
    [
      "confirms all pending reads on any heartbeat response",
      "this.#unconfirmed.splice(0, confirmed - this.#confirmed)",
      "this.#unconfirmed.splice(0)",
    ],
  ]),
  ...mutantsOf("raft/raft.ts", [
    [
      "serves reads of an earlier term",
      "this.uncommittedSize = 0;\n    this.readOnly = new ReadOnly();",
      "this.uncommittedSize = 0;",
    ],
  ]),
  ...mutantsOf("raft/message_check.ts", [
    [
      "accepts a response from its own ID",
      "if (message.reject && message.from === raft.id) return FROM_SELF;",
      "",
    ],
    [
      "accepts an acknowledgement of what it does not have",
      "if (!message.reject && message.index > lastIndex) {",
      "if (lastIndex < 0) {",
    ],
    [
      "accepts a log with a gap",
      "if (entry.index !== index + 1 + i) {",
      "if (entry.index < 0) {",
    ],
    [
      "accepts a log whose terms fall",
      "entry.term < previousTerm || entry.term > term",
      "entry.term > term",
    ],
    [
      "accepts a heartbeat commit index beyond its log",
      "if (term < raft.term || commit <= lastIndex) return undefined;",
      "if (lastIndex >= 0) return undefined;",
    ],
    [
      "accepts a message without a term",
      'return message.term === 0 ? "the term is missing" : undefined;',
      "return undefined;",
    ],
    [
      "does not check an acknowledgement without a term",
      "message.term === raft.term || message.term === 0",
      "message.term === raft.term",
    ],
    [
      "accepts a term after which no election is possible",
      "(message.term > TERM_MAX",
      "(message.term < 0",
    ],
    [
      "accepts an unsolicited storage response",
      "if (problem !== undefined || last.index <= raft.log.applying) return problem;",
      "if (problem !== undefined || last.index <= raft.log.committed) return problem;",
    ],
    [
      "accepts an invalid number",
      "return Number.isSafeInteger(value) && value >= 0\n",
      "return value >= 0\n",
    ],
  ]),
  ...mutantsOf("raft/raw_node.ts", [
    ["accepts local messages from peers", "if (LOCAL_TYPES.has(type) || STORAGE", "if (STORAGE"],
    [
      "accepts responses from unknown peers",
      "if (RESPONSE_TYPES.has(type) && !this.#mayRespond(type, from)) {",
      "if (this.#raft.term < 0) {",
    ],
    [
      "does not require a sync for a vote",
      "raft.vote !== this.#hardState.votedFor,\n    };",
      "raft.vote < 0,\n    };",
    ],
    [
      "does not require a sync for entries",
      "mustSync: write.entries.length > 0 || raft.term",
      "mustSync: raft.term",
    ],
    [
      "sends messages deferred for durability twice",
      "raft.messagesAfterAppend = [];\n    raft.log",
      "raft.log",
    ],
    [
      "hands out committed entries again",
      "raft.log.acceptApplying(last.index, entriesSize(committedEntries), !this.#async);",
      "",
    ],
    [
      "does not persist a changed commit index",
      "raft.log.committed === saved.commitIndex",
      "saved.commitIndex >= 0",
    ],
    [
      "requests a snapshot of a term whose entries it lacks",
      ": raft.log.lastTerm() !== raft.term\n",
      ": raft.term < 0\n",
    ],
  ]),
  ...mutantsOf("raft/config.ts", [
    [
      "serves reads by a lease without check-quorum",
      'if (checked.readOnly === "lease-based" && !checked.checkQuorum) {',
      "if (checked.electionTick < 0) {",
    ],
  ]),
];
