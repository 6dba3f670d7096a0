/**
 * Mutants of the log, replication and snapshots (Raft §5.3, §5.4.2, §7; thesis §10.2.1).
 *
 * @module
 */

import { type Mutant, mutantsOf } from "./mutant.ts";

export const REPLICATION_MUTANTS: readonly Mutant[] = [
  ...mutantsOf("raft/log/raft_log.ts", [
    [
      "appends after an entry that does not match",
      "if (!this.matchesTerm(previousIndex, previousTerm)) return undefined;",
      "if (previousIndex > this.lastIndex()) return undefined;",
    ],
    [
      "truncates entries that it has already",
      "while (i < entries.length && this.matchesTerm(entries[i].index, entries[i].term)) i++;",
      "",
    ],
    [
      "keeps entries that conflict with the leader's",
      "this.matchesTerm(entries[i].index, entries[i].term)",
      "this.term(entries[i].index) !== undefined",
    ],
    [
      "commits beyond the last new entry",
      "this.commitTo(Math.min(commit, lastNew));",
      "this.commitTo(Math.min(commit, this.lastIndex()));",
    ],
    [
      "replaces committed entries",
      "if (entries[0].index <= this.#committed) {",
      "if (entries[0].index < 0) {",
    ],
    [
      "commits entries of older terms by counting",
      "index <= this.#committed || !this.matchesTerm(index, term)",
      "index <= this.#committed || index > this.lastIndex()",
    ],
    ["lowers its commit index", "if (index <= this.#committed) return;", ""],
    [
      "prefers the longer log to the later term",
      "return lastTerm > ourTerm || (lastTerm === ourTerm && lastIndex >= this.lastIndex());",
      "return lastIndex > this.lastIndex() || (lastIndex === this.lastIndex() && lastTerm >= ourTerm);",
    ],
    [
      "treats any log of the same last term as up to date",
      "(lastTerm === ourTerm && lastIndex >= this.lastIndex())",
      "lastTerm === ourTerm",
    ],
    [
      "applies entries that are not stable although writes are asynchronous",
      "return Math.min(this.#committed, this.unstable.offset - 1);",
      "return this.#committed;",
    ],
    [
      "applies entries before a pending snapshot",
      "if (this.#applyingPaused || this.unstable.snapshot !== undefined) return false;",
      "if (this.#applyingPaused) return false;",
    ],
    [
      "hands out committed entries without a limit",
      "if (this.#applyingPaused || this",
      "if (this",
    ],
    [
      "reads unstable entries from storage",
      "const unstable = this.unstable.term(index);\n    if (unstable !== undefined) return unstable;",
      "",
    ],
    [
      "does not skip terms when searching for a log conflict",
      "if (ours <= term) return { index, term: ours };",
      "return { index, term: ours };",
    ],
    [
      "installs a snapshot without committing it",
      "this.#committed = snapshot.metadata.index;",
      "",
    ],
  ]),
  ...mutantsOf("raft/log/unstable.ts", [
    [
      "treats replaced entries as stable",
      "if (this.term(index) !== term) return;",
      "",
    ],
    [
      "marks unwritten entries as stable",
      "index < this.#offset || index >= this.#offsetInProgress",
      "index < this.#offset || index >= this.#offset + this.#entries.length",
    ],
    [
      "does not write what replaces entries in flight",
      "this.#offsetInProgress = Math.min(this.#offsetInProgress, from);",
      "",
    ],
    [
      "does not write what replaces all entries in flight",
      "this.#offset = from;\n      this.#offsetInProgress = from;",
      "this.#offset = from;",
    ],
    [
      "treats any snapshot's response as that of the newest",
      "if (this.#snapshot?.metadata.index !== index) return;",
      "",
    ],
    [
      "writes a snapshot again and again",
      "return this.#snapshotInProgress ? undefined : this.#snapshot;",
      "return this.#snapshot;",
    ],
  ]),
  ...mutantsOf("raft/storage_messages.ts", [
    [
      "mistakes an old write's response for the newest (ABA)",
      "from: APPEND_THREAD,\n    term: raft.term,",
      "from: APPEND_THREAD,\n    term: 0,",
    ],
    [
      "releases unstable entries only on the write that contains them",
      "const hasTail = raft.log.unstable.length > 0;",
      "const hasTail = write.entries.length > 0;",
    ],
    [
      "acknowledges stability before its own entries are counted",
      "[...responses, acknowledgement]",
      "[acknowledgement, ...responses]",
    ],
    [
      "lets a response overtake the writes before it",
      "write.snapshot !== undefined || raft.messagesAfterAppend.length > 0;",
      "write.snapshot !== undefined;",
    ],
    [
      "does not hand the vote to the append thread",
      "vote: write.hardState?.votedFor,",
      "",
    ],
  ]),
  ...mutantsOf("raft/step.ts", [
    [
      "forgets a snapshot whose response comes in a later term",
      "valid in any term.\n    noteSnapshotApplied(raft, message.snapshot);",
      "",
    ],
    [
      "never frees the quota of proposals",
      "raft.uncommittedSize = Math.max(0, raft.uncommittedSize - commandsSize(entries));",
      "",
    ],
  ]),
  ...mutantsOf("raft/raft.ts", [
    [
      "accepts proposals beyond the quota",
      "if (this.uncommittedSize > 0 && size > 0 && total > this.config.maxUncommittedSize) {",
      "if (this.term < 0) {",
    ],
    ["lets the quota block empty entries", "&& size > 0 && total", "&& total"],
    [
      "drops a large proposal although no entries are uncommitted",
      "if (this.uncommittedSize > 0 && size",
      "if (size",
    ],
    [
      "appends beyond the last index",
      "if (lastIndex + proposed.length > INDEX_MAX) return false;",
      "",
    ],
    [
      "keeps peer progress across terms",
      "peer.reset(lastIndex);",
      "",
    ],
    [
      "loses the commit index on restart",
      "this.log.commitTo(state.commitIndex);",
      "",
    ],
    [
      "starts with a log that lost committed entries",
      "if (state.commitIndex > this.log.lastIndex()) {",
      "if (state.commitIndex > this.log.lastIndex()) state = { ...state, commitIndex: 0 };\n    if (this.term < 0) {",
    ],
  ]),
  ...mutantsOf("raft/roles/follower.ts", [
    [
      "treats an append below the commit index as new",
      "if (index < log.committed) {",
      "if (raft.term < 0) {",
    ],
    [
      "does not reset the election timer on leader contact",
      "raft.electionElapsed = 0;\n      raft.leader = message.from;",
      "raft.leader = message.from;",
    ],
    [
      "does not record the leader",
      "raft.electionElapsed = 0;\n      raft.leader = message.from;",
      "raft.electionElapsed = 0;",
    ],
    [
      "does not learn the commit index from heartbeats",
      "raft.log.commitTo(message.commit);",
      "",
    ],
    [
      "does not echo the position of reads",
      'raft.send({ type: "heartbeat-response", to: message.from, context: message.context });',
      'raft.send({ type: "heartbeat-response", to: message.from });',
    ],
    [
      "forwards proposals when configured not to",
      "if (raft.config.disableProposalForwarding) {",
      "if (raft.term < 0) {",
    ],
    [
      "forgets a leader whose lease serves reads",
      'if (raft.config.readOnly === "lease-based") {',
      "if (raft.term < 0) {",
    ],
    [
      "asks with pre-vote when the leader transfers leadership",
      'startCampaign(raft, "transfer");',
      'startCampaign(raft, raft.config.preVote ? "pre-election" : "transfer");',
    ],
    [
      "appends although it requested a snapshot",
      "if (raft.pendingRequestSnapshot !== 0) {\n    sendSnapshotRequest(raft);\n    return;\n  }\n  if (index",
      "if (index",
    ],
    [
      "answers heartbeats although it requested a snapshot",
      'if (raft.pendingRequestSnapshot !== 0) {\n    sendSnapshotRequest(raft);\n    return;\n  }\n  raft.send({ type: "heartbeat',
      'raft.send({ type: "heartbeat',
    ],
    [
      "gives no hint where the logs may match",
      "rejectHint: hint.index,\n    logTerm: hint.term,",
      "rejectHint: index,",
    ],
  ]),
  ...mutantsOf("raft/roles/leader.ts", [
    [
      "continues sending to an unreachable peer",
      'peer?.state === "replicate") peer.becomeProbe();',
      "peer === undefined) return;",
    ],
    ["treats a failed snapshot as one that arrived", "if (!ok) peer.pendingSnapshot = 0;", ""],
    [
      "sends immediately after a snapshot's report",
      "peer.becomeProbe();\n  peer.appendPaused = true;",
      "peer.becomeProbe();",
    ],
    [
      "keeps a request for a snapshot after its report",
      "peer.appendPaused = true;\n  peer.pendingRequestSnapshot = 0;",
      "peer.appendPaused = true;",
    ],
    [
      "steps back one term's entry at a time",
      "const hint = message.logTerm > 0\n",
      "const hint = raft.term < 0\n",
    ],
    ["never frees the in-flight window", "peer.inflights.freeUpTo(index);", ""],
    [
      "leaves snapshot mode before log replication can resume",
      "} else if (peer.matchIndex + 1 >= raft.log.firstIndex()) {",
      "} else if (raft) {",
    ],
    [
      "ignores the response to a probe that brings nothing new",
      '(peer.state === "probe" || (peer',
      "((peer",
    ],
    [
      "waits forever after a redundant snapshot",
      'peer.state === "probe" || (peer.state === "snapshot" && index >= peer.pendingSnapshot)',
      'peer.state === "probe"',
    ],
    [
      "resends a requested snapshot indefinitely",
      "if (index >= peer.pendingRequestSnapshot) peer.pendingRequestSnapshot = 0;",
      "",
    ],
    [
      "never tries a paused peer again",
      "peer.appendPaused = false;\n  if (",
      "if (",
    ],
    [
      "sends one message although the in-flight window is not full",
      "while (sendAppend(raft, peer, false));",
      "",
    ],
    [
      "lets a peer wait for the commit index until the next heartbeat",
      "peer.canRaiseCommit(raft.log.committed)",
      "raft.term < 0",
    ],
    [
      "keeps probing a peer that rejected while replicating",
      'if (peer.state === "replicate") peer.becomeProbe();\n  sendAppend',
      "sendAppend",
    ],
    [
      "leaves a caught-up peer in probe mode",
      'peer.matchIndex < raft.log.lastIndex() || peer.state === "probe" ||',
      "peer.matchIndex < raft.log.lastIndex() ||",
    ],
  ]),
  ...mutantsOf("raft/roles/send.ts", [
    [
      "sends to a paused peer",
      "if (peer.isPaused()) return false;",
      'if (peer.state === "snapshot") return false;',
    ],
    [
      "sends a commit index above the peer's match index",
      "const commit = Math.min(peer.matchIndex, raft.log.committed);",
      "const commit = raft.log.committed;",
    ],
    ["sends snapshots to inactive peers", "if (!peer.recentActive) return false;", ""],
    [
      "sends a snapshot below the peer's match index",
      "Math.max(peer.pendingRequestSnapshot, peer.matchIndex)",
      "peer.pendingRequestSnapshot",
    ],
    [
      "sends a snapshot older than requested",
      "Math.max(peer.pendingRequestSnapshot, peer.matchIndex)",
      "peer.matchIndex",
    ],
    [
      "sends all entries in one message",
      "raft.log.entries(peer.nextIndex, maxSizePerMessage, countMax)",
      "raft.log.entries(peer.nextIndex, Infinity)",
    ],
    [
      "sends entries although the window is full",
      'if (peer.state === "replicate" && peer.inflights.isFull()) return NONE;',
      "",
    ],
  ]),
  ...mutantsOf("raft/roles/install_snapshot.ts", [
    [
      "installs a snapshot whose configuration excludes it",
      "if (!includes(confState, raft.id)) {",
      "if (raft.term < 0) {",
    ],
    [
      "installs a snapshot from before its commit index",
      "if (index < log.committed || (index === log.committed && !requested)) return false;",
      "",
    ],
    [
      "installs the snapshot it has committed already",
      "(index === log.committed && !requested)",
      "raft.term < 0",
    ],
    [
      "discards its log for a snapshot that the log already contains",
      "if (!requested && log.matchesTerm(index, term)) {",
      "if (raft.term < 0) {",
    ],
    [
      "discards acknowledged entries for an old snapshot",
      "raft.pendingRequestSnapshot !== 0 && index >= raft.pendingRequestSnapshot",
      "raft.pendingRequestSnapshot !== 0",
    ],
    ["ignores the configuration in a snapshot", "raft.tracker.use(restored, progress);", ""],
    ["requests a snapshot forever", "raft.pendingRequestSnapshot = 0;", ""],
  ]),
  ...mutantsOf("raft/replication/replication_state.ts", [
    [
      "accepts a stale rejection while replicating",
      "if (rejected <= this.matchIndex) return false;",
      "",
    ],
    [
      "accepts a stale rejection while probing",
      "if (this.nextIndex - 1 !== rejected) return false;",
      "",
    ],
    [
      "lets an old acknowledgement turn back progress",
      "if (index <= this.matchIndex) return false;",
      "if (index === this.matchIndex) return false;",
    ],
    [
      "probes entries already covered by the snapshot",
      "Math.max(this.matchIndex, snapshot) + 1",
      "this.matchIndex + 1",
    ],
    ["counts old acknowledgements in a new term", "    this.matchIndex = 0;\n", ""],
    ["sends multiple probes concurrently", "if (count > 0) this.appendPaused = true;", ""],
    ["lets the window overflow", "this.appendPaused = this.inflights.isFull();", ""],
    [
      "resends an unchanged commit index",
      "return commit > this.#sentCommit && this.#sentCommit < this.nextIndex - 1;",
      "return true;",
    ],
    ["does not record sent entries", "        this.nextIndex += count;\n", ""],
    [
      "accepts an old request for a snapshot",
      'if (this.state === "replicate" && rejected < this.matchIndex) return false;',
      "",
    ],
  ]),
  ...mutantsOf("raft/replication/inflights.ts", [
    ["ignores the in-flight byte limit", "|| this.#bytes >= this.bytesMax", ""],
    ["ignores the in-flight message limit", "this.count >= this.countMax ||", ""],
    [
      "frees all but the acknowledged message",
      "this.#indices[0] <= index",
      "this.#indices[0] < index",
    ],
  ]),
];
