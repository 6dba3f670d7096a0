/**
 * Mutants of elections, terms and roles (Raft §5.1, §5.2, §5.4.1; thesis §3.10, §6, §9.6).
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

export const ELECTION_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("raft/roles/election.ts", [
    [
      "votes for every candidate in a term",
      "const canVote = raft.vote === message.from ||",
      "const canVote = message.term === raft.term ||",
    ],
    [
      "votes although the term has a leader",
      "(raft.vote === NO_PEER && raft.leader === NO_PEER)",
      "(raft.vote === NO_PEER)",
    ],
    [
      "votes for a candidate with a shorter log",
      "raft.log.isUpToDate(message.logTerm, message.index) &&",
      "",
    ],
    ["does not remember its vote", "raft.vote = message.from;", ""],
    ["counts a pre-vote as its vote", "if (!preVote) {", "if (raft) {"],
    [
      "grants a pre-vote for a term in which it has voted for another",
      "(preVote && message.term > raft.term)",
      "preVote",
    ],
    [
      "grants a pre-vote with its own term instead of the request's",
      "raft.send({ type, to: message.from, term: message.term });",
      "raft.send({ type, to: message.from, term: raft.term });",
    ],
    [
      "does not restart its timeout when it votes",
      "raft.electionElapsed = 0;\n      raft.vote",
      "raft.vote",
    ],
    [
      "campaigns with committed configuration changes to apply",
      "} else if (raft.log.hasConfChangeAfter(raft.log.applied)) {",
      "} else if (raft.term < 0) {",
    ],
    [
      "campaigns beyond the last term",
      "raft.term >= TERM_MAX || raft.log.lastIndex() >= INDEX_MAX",
      "raft.log.lastIndex() >= INDEX_MAX",
    ],
    [
      "campaigns at the maximum log index",
      "raft.term >= TERM_MAX || raft.log.lastIndex() >= INDEX_MAX",
      "raft.term >= TERM_MAX",
    ],
    [
      "ignores the leader's lease",
      "return raft.config.checkQuorum && raft.leader !== NO_PEER &&",
      "return raft.term < 0 &&",
    ],
    [
      "keeps the lease for its own randomized timeout",
      "raft.electionElapsed < raft.config.electionTick;",
      "raft.electionElapsed < raft.randomizedElectionTimeout;",
    ],
    ["keeps a lease without check-quorum", "return raft.config.checkQuorum &&", "return"],
    [
      "enters a new term for a pre-vote",
      'if (reason === "pre-election") becomePreCandidate(raft);\n  else becomeCandidate(raft);',
      "becomeCandidate(raft);",
    ],
    [
      "claims every campaign to be a transfer",
      'reason === "transfer" ? TRANSFER_CONTEXT : undefined',
      "TRANSFER_CONTEXT",
    ],
    [
      "requests votes only from incoming voters",
      "raft.tracker.voters.ids()",
      "raft.tracker.voters.incoming.ids",
    ],
    [
      "continues a lost campaign",
      '} else if (result === "lost") {',
      "} else if (raft.term < 0) {",
    ],
    [
      "votes for a lower priority",
      "return raft.priority <= message.priority ||",
      "return true ||",
    ],
    [
      "rejects a longer log of a lower priority",
      "raft.priority <= message.priority || message.index !== raft.log.lastIndex()",
      "raft.priority <= message.priority",
    ],
    [
      "trusts commit indices in votes when not configured to",
      "if (!raft.config.commitByVote || message.commitTerm === 0 ||",
      "if (message.commitTerm === 0 ||",
    ],
    [
      "sends commit indices in votes when not configured to",
      "raft.config.commitByVote ? raft.log.term(commit) : undefined",
      "raft.log.term(commit)",
    ],
    [
      "continues a campaign whose quorum may have changed",
      'if (raft.role !== "follower" && raft.log.hasConfChangeAfter(before)) {',
      "if (raft.term < 0) {",
    ],
  ]),
  ...mutantsOf("raft/roles/candidate.ts", [
    [
      "counts a stale pre-vote as a vote",
      'if (raft.role === "precandidate") handleVoteResponse',
      "handleVoteResponse",
    ],
    [
      "does not yield to a leader of its term",
      "becomeFollower(raft, message.term, message.from);",
      "",
    ],
    [
      "accepts proposals without a leader",
      'return new ProposalDroppedError("no leader is known");',
      "return undefined;",
    ],
  ]),
  ...mutantsOf("raft/roles/transitions.ts", [
    ["does not vote for itself as a candidate", "raft.vote = raft.id;", ""],
    [
      "appends no empty entry on becoming leader",
      "if (!raft.appendEntries([createEntry({})])) {",
      "if (raft.term < 0) {",
    ],
    [
      "accepts a configuration change before the log it inherited is applied",
      "raft.pendingConfIndex = raft.log.lastIndex();",
      "",
    ],
    [
      "keeps its leader as a pre-candidate",
      "raft.leader = NO_PEER;\n  raft.config.logger.info(`became pre-candidate",
      "raft.config.logger.info(`became pre-candidate",
    ],
    [
      "requests a snapshot as a candidate",
      "raft.vote = raft.id;\n  raft.pendingRequestSnapshot = 0;",
      "raft.vote = raft.id;",
    ],
  ]),
  ...mutantsOf("raft/step.ts", [
    [
      "does not step down for a later term",
      "becomeFollower(raft, term, fromLeader ? from : NO_PEER);",
      "",
    ],
    ["treats any sender with a later term as leader", "fromLeader ? from : NO_PEER", "from"],
    [
      "enters the term of a pre-vote",
      'if (type === "pre-vote" || (type',
      "if ((type",
    ],
    [
      "enters the term of a granted pre-vote",
      'if (type === "pre-vote" || (type === "pre-vote-response" && !message.reject)) return true;',
      'if (type === "pre-vote") return true;',
    ],
    [
      "handles messages of earlier terms",
      "handleLowerTerm(raft, message);\n    return undefined;",
      "handleLowerTerm(raft, message);",
    ],
    [
      "does not notify a stale leader of the new term",
      "if ((checkQuorum || preVote) &&",
      "if (raft.term < 0 &&",
    ],
    [
      "does not respond to a stale candidate",
      "rejectPreVote(raft, message);",
      "",
    ],
    [
      "lets the lease stop a transfer",
      "!isTransferVote(message) && isInLease(raft)",
      "isInLease(raft)",
    ],
  ]),
  ...mutantsOf("raft/tick.ts", [
    [
      "campaigns after the shortest timeout",
      "raft.electionElapsed >= raft.randomizedElectionTimeout",
      "raft.electionElapsed >= raft.config.electionTick",
    ],
    ["never checks its quorum", "if (raft.config.checkQuorum) checkQuorum(raft);", ""],
    ["never abandons a transfer", "endTransfer(raft);", ""],
    [
      "sends heartbeats at every tick",
      "raft.heartbeatElapsed >= raft.config.heartbeatTick",
      "raft.heartbeatElapsed >= 1",
    ],
  ]),
  ...mutantsOf("raft/raft.ts", [
    [
      "lets a learner campaign",
      "self !== undefined && !self.isLearner &&",
      "self !== undefined &&",
    ],
    [
      "campaigns with a snapshot to apply",
      "&& this.log.unstable.snapshot === undefined;",
      ";",
    ],
    [
      "forgets its vote within a term",
      "if (this.term !== term) {\n      this.term = term;",
      "{\n      this.term = term;",
    ],
    ["keeps its vote across terms", "      this.vote = NO_PEER;\n", ""],
    [
      "does not randomize the election timeout per term",
      "this.drawElectionTimeout();\n    this.leadTransferee",
      "this.leadTransferee",
    ],
    [
      "transfers leadership that it has lost",
      "this.leadTransferee = NO_PEER;\n    this.tracker.resetVotes();",
      "this.tracker.resetVotes();",
    ],
    [
      "counts votes of an earlier campaign",
      "this.tracker.resetVotes();\n    const lastIndex",
      "const lastIndex",
    ],
    [
      "sends a vote before it is durable",
      'return type === "append-response" || type === "vote-response" ||',
      'return type === "append-response" || (type === "vote-response" && message.to === this.id) ||',
    ],
    [
      "acknowledges an append before it is durable",
      'return type === "append-response" ||',
      'return (type === "append-response" && message.to === this.id) ||',
    ],
    [
      "requests votes before its own is durable",
      ' || (type === "vote" && !this.config.asyncStorageWrites)',
      "",
    ],
    [
      "loses its vote on restart",
      "this.vote = state.votedFor;",
      "",
    ],
  ]),
  ...mutantsOf("raft/roles/leader.ts", [
    [
      "keeps leading without a quorum",
      "if (!raft.tracker.isQuorumActive()) {",
      "if (raft.term < 0) {",
    ],
    [
      "counts stale peer activity forever",
      "if (peer.id !== raft.id) peer.recentActive = false;",
      "",
    ],
    [
      "transfers leadership to a peer that is not caught up",
      "if (target.matchIndex === raft.log.lastIndex()) {",
      "if (raft) {",
    ],
    [
      "sends timeout-now at the transferee's first response",
      "peer.id === raft.leadTransferee && peer.matchIndex === raft.log.lastIndex()",
      "peer.id === raft.leadTransferee",
    ],
    ["transfers leadership to a learner", "if (target.isLearner || target", "if (target"],
    [
      "resets the transfer timeout on a duplicate request",
      "target.isLearner || target.id === raft.leadTransferee",
      "target.isLearner",
    ],
    [
      "does not reset the timer when a transfer starts",
      "raft.electionElapsed = 0;",
      "",
    ],
    [
      "does not abort a pending transfer on a transfer to itself",
      "if (target.id === raft.id) return endTransfer(raft);",
      "if (target.id === raft.id) return;",
    ],
    [
      "stays in a joint configuration after a failed transfer",
      "  leaveJointAutomatically(raft);",
      "",
    ],
  ]),
];
