// Generated from proto/ by `deno task generate`. Do not edit.
// deno-lint-ignore-file no-empty-interface

import { bundle, type Codec, type Method } from "../codec.ts";

const codec = /* @__PURE__ */ bundle(() => ({
  "eraftpb.EntryType": {"values":{"EntryNormal":0,"EntryConfChange":1,"EntryConfChangeV2":2}},
  "eraftpb.Entry": {"fields":{"type":{"id":1,"type":".eraftpb.EntryType","options":{"protoName":"entry_type"}},"term":{"id":2,"type":"uint64"},"index":{"id":3,"type":"uint64"},"data":{"id":4,"type":"bytes"},"syncLog":{"id":5,"type":"bool","options":{"protoName":"sync_log"}},"context":{"id":6,"type":"bytes"}}},
  "eraftpb.SnapshotMetadata": {"fields":{"confState":{"id":1,"type":".eraftpb.ConfState","options":{"protoName":"conf_state"}},"index":{"id":2,"type":"uint64"},"term":{"id":3,"type":"uint64"},"members":{"id":15,"type":".eraftpb.MemberList"}}},
  "eraftpb.MemberList": {"fields":{"records":{"id":1,"type":".eraftpb.Member","rule":"repeated"},"removed":{"id":2,"type":"uint64","rule":"repeated"}}},
  "eraftpb.Member": {"fields":{"id":{"id":1,"type":"uint64"},"nodeId":{"id":2,"type":"uint64","options":{"protoName":"node_id"}},"address":{"id":3,"type":"string"},"clientAddress":{"id":4,"type":"string","options":{"protoName":"client_address"}},"becomesVoter":{"id":5,"type":"bool","options":{"protoName":"becomes_voter"}},"replaces":{"id":6,"type":"uint64"}}},
  "eraftpb.Snapshot": {"fields":{"data":{"id":1,"type":"bytes"},"metadata":{"id":2,"type":".eraftpb.SnapshotMetadata"}}},
  "eraftpb.MessageType": {"values":{"MsgHup":0,"MsgBeat":1,"MsgPropose":2,"MsgAppend":3,"MsgAppendResponse":4,"MsgRequestVote":5,"MsgRequestVoteResponse":6,"MsgSnapshot":7,"MsgHeartbeat":8,"MsgHeartbeatResponse":9,"MsgUnreachable":10,"MsgSnapStatus":11,"MsgCheckQuorum":12,"MsgTransferLeader":13,"MsgTimeoutNow":14,"MsgReadIndex":15,"MsgReadIndexResp":16,"MsgRequestPreVote":17,"MsgRequestPreVoteResponse":18}},
  "eraftpb.Message": {"fields":{"type":{"id":1,"type":".eraftpb.MessageType","options":{"protoName":"msg_type"}},"to":{"id":2,"type":"uint64"},"from":{"id":3,"type":"uint64"},"term":{"id":4,"type":"uint64"},"logTerm":{"id":5,"type":"uint64","options":{"protoName":"log_term"}},"index":{"id":6,"type":"uint64"},"entries":{"id":7,"type":".eraftpb.Entry","rule":"repeated"},"commit":{"id":8,"type":"uint64"},"snapshot":{"id":9,"type":".eraftpb.Snapshot"},"reject":{"id":10,"type":"bool"},"rejectHint":{"id":11,"type":"uint64","options":{"protoName":"reject_hint"}},"context":{"id":12,"type":"bytes"},"requestSnapshot":{"id":13,"type":"uint64","options":{"protoName":"request_snapshot"}},"deprecatedPriority":{"id":14,"type":"uint64","options":{"protoName":"deprecated_priority"}},"commitTerm":{"id":15,"type":"uint64","options":{"protoName":"commit_term"}},"priority":{"id":16,"type":"int64","options":{"overflow":"reject"}}}},
  "eraftpb.HardState": {"fields":{"term":{"id":1,"type":"uint64"},"vote":{"id":2,"type":"uint64"},"commit":{"id":3,"type":"uint64"}}},
  "eraftpb.ConfChangeTransition": {"values":{"Auto":0,"Implicit":1,"Explicit":2}},
  "eraftpb.ConfState": {"fields":{"voters":{"id":1,"type":"uint64","rule":"repeated"},"learners":{"id":2,"type":"uint64","rule":"repeated"},"votersOutgoing":{"id":3,"type":"uint64","rule":"repeated","options":{"protoName":"voters_outgoing"}},"learnersNext":{"id":4,"type":"uint64","rule":"repeated","options":{"protoName":"learners_next"}},"autoLeave":{"id":5,"type":"bool","options":{"protoName":"auto_leave"}}}},
  "eraftpb.ConfChangeType": {"values":{"AddNode":0,"RemoveNode":1,"AddLearnerNode":2}},
  "eraftpb.ConfChange": {"fields":{"id":{"id":1,"type":"uint64"},"changeType":{"id":2,"type":".eraftpb.ConfChangeType","options":{"protoName":"change_type"}},"nodeId":{"id":3,"type":"uint64","options":{"protoName":"node_id"}},"context":{"id":4,"type":"bytes"}}},
  "eraftpb.ConfChangeSingle": {"fields":{"changeType":{"id":1,"type":".eraftpb.ConfChangeType","options":{"protoName":"change_type"}},"nodeId":{"id":2,"type":"uint64","options":{"protoName":"node_id"}}}},
  "eraftpb.ConfChangeV2": {"fields":{"transition":{"id":1,"type":".eraftpb.ConfChangeTransition"},"changes":{"id":2,"type":".eraftpb.ConfChangeSingle","rule":"repeated"},"context":{"id":3,"type":"bytes"}}},
  "flaredb.raft.v1.AskRequest": {"fields":{"hello":{"id":1,"type":".flaredb.raft.v1.Hello"},"body":{"id":2,"type":"bytes"}}},
  "flaredb.raft.v1.AskResponse": {"fields":{"body":{"id":1,"type":"bytes"}}},
  "flaredb.raft.v1.Frame": {"fields":{"hello":{"id":1,"type":".flaredb.raft.v1.Hello"},"messages":{"id":2,"type":".flaredb.raft.v1.RegionMessage","rule":"repeated"}}},
  "flaredb.raft.v1.Reply": {"fields":{"welcome":{"id":1,"type":".flaredb.raft.v1.Welcome"},"receivedBytes":{"id":2,"type":"uint64","options":{"protoName":"received_bytes"}}}},
  "flaredb.raft.v1.Hello": {"fields":{"protocolVersion":{"id":1,"type":"uint32","options":{"protoName":"protocol_version"}},"clusterId":{"id":2,"type":"string","options":{"protoName":"cluster_id"}},"fromNode":{"id":3,"type":"uint64","options":{"protoName":"from_node"}},"toNode":{"id":4,"type":"uint64","options":{"protoName":"to_node"}},"features":{"id":5,"type":"string","rule":"repeated"},"identity":{"id":6,"type":"string"}}},
  "flaredb.raft.v1.Welcome": {"fields":{"protocolVersion":{"id":1,"type":"uint32","options":{"protoName":"protocol_version"}},"node":{"id":2,"type":"uint64"},"features":{"id":3,"type":"string","rule":"repeated"},"messageBytesMax":{"id":4,"type":"uint64","options":{"protoName":"message_bytes_max"}},"windowBytes":{"id":5,"type":"uint64","options":{"protoName":"window_bytes"}}}},
  "flaredb.raft.v1.RegionMessage": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"message":{"id":2,"type":".eraftpb.Message"}}},
  "flaredb.raft.v1.SnapshotFrame": {"fields":{"hello":{"id":1,"type":".flaredb.raft.v1.Hello"},"begin":{"id":2,"type":".flaredb.raft.v1.SnapshotBegin"},"chunk":{"id":3,"type":".flaredb.raft.v1.SnapshotChunk"},"end":{"id":4,"type":".flaredb.raft.v1.SnapshotEnd"},"abort":{"id":5,"type":"string"}}},
  "flaredb.raft.v1.SnapshotBegin": {"fields":{"transferId":{"id":1,"type":"bytes","options":{"protoName":"transfer_id"}},"regionId":{"id":2,"type":"uint64","options":{"protoName":"region_id"}},"message":{"id":3,"type":".eraftpb.Message"}}},
  "flaredb.raft.v1.SnapshotChunk": {"fields":{"offset":{"id":1,"type":"uint64"},"data":{"id":2,"type":"bytes"},"crc32":{"id":3,"type":"uint32"}}},
  "flaredb.raft.v1.SnapshotEnd": {"fields":{"totalBytes":{"id":1,"type":"uint64","options":{"protoName":"total_bytes"}},"sha256":{"id":2,"type":"bytes"}}},
  "flaredb.raft.v1.SnapshotReply": {"fields":{"welcome":{"id":1,"type":".flaredb.raft.v1.Welcome"},"storedBytes":{"id":2,"type":"uint64","options":{"protoName":"stored_bytes"}},"done":{"id":3,"type":"bool"}}},
}));

/** One entry of the replicated log. */
export interface Entry {
  /** `eraftpb.Entry.entry_type`. */
  readonly type: number;
  /** `eraftpb.Entry.term`. */
  readonly term: number;
  /** `eraftpb.Entry.index`. */
  readonly index: number;
  /** `eraftpb.Entry.data`. */
  readonly data: Uint8Array;
  /** Once asked for a synced write. Every write is synced: ignored when read, never written. */
  readonly syncLog: boolean;
  /** Opaque bytes that travel beside the data. */
  readonly context: Uint8Array;
}
/** Codec of `eraftpb.Entry`. */
export const Entry: Codec<Entry> = /* @__PURE__ */ codec(".eraftpb.Entry");

/** What a snapshot stands for. */
export interface SnapshotMetadata {
  /** the configuration as of the entry */
  readonly confState?: ConfState;
  /** the last entry the snapshot includes */
  readonly index: number;
  /** the term of that entry */
  readonly term: number;
  /** Beyond tikv/raft-rs, which skips it. A receiver to whom it is absent keeps the list it has. */
  readonly members?: MemberList;
}
/** Codec of `eraftpb.SnapshotMetadata`. */
export const SnapshotMetadata: Codec<SnapshotMetadata> = /* @__PURE__ */ codec(".eraftpb.SnapshotMetadata");

/** What a node keeps beside the configuration. */
export interface MemberList {
  /** those that a change has recorded */
  readonly records: readonly Member[];
  /** ids of removed members, never to be used again */
  readonly removed: readonly number[];
}
/** Codec of `eraftpb.MemberList`. */
export const MemberList: Codec<MemberList> = /* @__PURE__ */ codec(".eraftpb.MemberList");

/** Where a member lives. */
export interface Member {
  /** `eraftpb.Member.id`. */
  readonly id: number;
  /** `eraftpb.Member.node_id`. */
  readonly nodeId: number;
  /** where its node listens for other nodes, host:port */
  readonly address: string;
  /** where it listens for clients */
  readonly clientAddress: string;
  /** whether the leader promotes this learner once it has caught up */
  readonly becomesVoter: boolean;
  /** the voter whose place it takes then, or 0 */
  readonly replaces: number;
}
/** Codec of `eraftpb.Member`. */
export const Member: Codec<Member> = /* @__PURE__ */ codec(".eraftpb.Member");

/** `eraftpb.Snapshot`. */
export interface Snapshot {
  /** `eraftpb.Snapshot.data`. */
  readonly data: Uint8Array;
  /** `eraftpb.Snapshot.metadata`. */
  readonly metadata?: SnapshotMetadata;
}
/** Codec of `eraftpb.Snapshot`. */
export const Snapshot: Codec<Snapshot> = /* @__PURE__ */ codec(".eraftpb.Snapshot");

/** `eraftpb.Message`. */
export interface Message {
  /** `eraftpb.Message.msg_type`. */
  readonly type: number;
  /** `eraftpb.Message.to`. */
  readonly to: number;
  /** `eraftpb.Message.from`. */
  readonly from: number;
  /** `eraftpb.Message.term`. */
  readonly term: number;
  /** The term of the entry at `index`. */
  readonly logTerm: number;
  /** Of an append: the entry before the first of `entries`. Of a response: the index it is about. */
  readonly index: number;
  /** `eraftpb.Message.entries`. */
  readonly entries: readonly Entry[];
  /** `eraftpb.Message.commit`. */
  readonly commit: number;
  /** `eraftpb.Message.snapshot`. */
  readonly snapshot?: Snapshot;
  /** `eraftpb.Message.reject`. */
  readonly reject: boolean;
  /** `eraftpb.Message.reject_hint`. */
  readonly rejectHint: number;
  /** `eraftpb.Message.context`. */
  readonly context: Uint8Array;
  /** The index from which a follower asks for a snapshot, or 0. */
  readonly requestSnapshot: number;
  /** The priority before it could be negative. Written beside `priority` when that is positive; read when `priority` is absent. */
  readonly deprecatedPriority: number;
  /** The term of the entry at `commit`, or 0. */
  readonly commitTerm: number;
  /** `eraftpb.Message.priority`. */
  readonly priority: number;
}
/** Codec of `eraftpb.Message`. */
export const Message: Codec<Message> = /* @__PURE__ */ codec(".eraftpb.Message");

/** `eraftpb.HardState`. */
export interface HardState {
  /** `eraftpb.HardState.term`. */
  readonly term: number;
  /** `eraftpb.HardState.vote`. */
  readonly vote: number;
  /** `eraftpb.HardState.commit`. */
  readonly commit: number;
}
/** Codec of `eraftpb.HardState`. */
export const HardState: Codec<HardState> = /* @__PURE__ */ codec(".eraftpb.HardState");

/** `eraftpb.ConfState`. */
export interface ConfState {
  /** `eraftpb.ConfState.voters`. */
  readonly voters: readonly number[];
  /** `eraftpb.ConfState.learners`. */
  readonly learners: readonly number[];
  /** `eraftpb.ConfState.voters_outgoing`. */
  readonly votersOutgoing: readonly number[];
  /** `eraftpb.ConfState.learners_next`. */
  readonly learnersNext: readonly number[];
  /** `eraftpb.ConfState.auto_leave`. */
  readonly autoLeave: boolean;
}
/** Codec of `eraftpb.ConfState`. */
export const ConfState: Codec<ConfState> = /* @__PURE__ */ codec(".eraftpb.ConfState");

/** A change of one peer; the data of an EntryConfChange. */
export interface ConfChange {
  /** `eraftpb.ConfChange.id`. */
  readonly id: number;
  /** `eraftpb.ConfChange.change_type`. */
  readonly changeType: number;
  /** `eraftpb.ConfChange.node_id`. */
  readonly nodeId: number;
  /** `eraftpb.ConfChange.context`. */
  readonly context: Uint8Array;
}
/** Codec of `eraftpb.ConfChange`. */
export const ConfChange: Codec<ConfChange> = /* @__PURE__ */ codec(".eraftpb.ConfChange");

/** `eraftpb.ConfChangeSingle`. */
export interface ConfChangeSingle {
  /** `eraftpb.ConfChangeSingle.change_type`. */
  readonly changeType: number;
  /** `eraftpb.ConfChangeSingle.node_id`. */
  readonly nodeId: number;
}
/** Codec of `eraftpb.ConfChangeSingle`. */
export const ConfChangeSingle: Codec<ConfChangeSingle> = /* @__PURE__ */ codec(".eraftpb.ConfChangeSingle");

/** A change of any number of peers; the data of an EntryConfChangeV2. */
export interface ConfChangeV2 {
  /** `eraftpb.ConfChangeV2.transition`. */
  readonly transition: number;
  /** `eraftpb.ConfChangeV2.changes`. */
  readonly changes: readonly ConfChangeSingle[];
  /** `eraftpb.ConfChangeV2.context`. */
  readonly context: Uint8Array;
}
/** Codec of `eraftpb.ConfChangeV2`. */
export const ConfChangeV2: Codec<ConfChangeV2> = /* @__PURE__ */ codec(".eraftpb.ConfChangeV2");

/** What one node asks another, and who asks whom. */
export interface AskRequest {
  /** `flaredb.raft.v1.AskRequest.hello`. */
  readonly hello?: Hello;
  /** What is asked: at most 64 KiB. */
  readonly body: Uint8Array;
}
/** Codec of `flaredb.raft.v1.AskRequest`. */
export const AskRequest: Codec<AskRequest> = /* @__PURE__ */ codec(".flaredb.raft.v1.AskRequest");

/** `flaredb.raft.v1.AskResponse`. */
export interface AskResponse {
  /** At most 64 KiB. */
  readonly body: Uint8Array;
}
/** Codec of `flaredb.raft.v1.AskResponse`. */
export const AskResponse: Codec<AskResponse> = /* @__PURE__ */ codec(".flaredb.raft.v1.AskResponse");

/** What a dialer sends: a hello or a batch. */
export interface Frame {
  /** `flaredb.raft.v1.Frame.hello`. */
  readonly hello?: Hello;
  /** In the order in which they were sent. At most 65,536. */
  readonly messages: readonly RegionMessage[];
}
/** Codec of `flaredb.raft.v1.Frame`. */
export const Frame: Codec<Frame> = /* @__PURE__ */ codec(".flaredb.raft.v1.Frame");

/** What a listener sends. */
export interface Reply {
  /** `flaredb.raft.v1.Reply.welcome`. */
  readonly welcome?: Welcome;
  /** Bytes of all frames after the hello that the listener is done with. Said at the latest when a quarter of the window more has come. */
  readonly receivedBytes: number;
}
/** Codec of `flaredb.raft.v1.Reply`. */
export const Reply: Codec<Reply> = /* @__PURE__ */ codec(".flaredb.raft.v1.Reply");

/** Who calls, and whom it means to reach. */
export interface Hello {
  /** 1. Any other is refused. */
  readonly protocolVersion: number;
  /** The same on all nodes of a cluster: at most 128 bytes of UTF-8. */
  readonly clusterId: string;
  /** `flaredb.raft.v1.Hello.from_node`. */
  readonly fromNode: number;
  /** `flaredb.raft.v1.Hello.to_node`. */
  readonly toNode: number;
  /** What the dialer understands beyond this version; names the listener does not know are ignored. At most 64, each at most 128 bytes. `client-sessions`: it can apply entries of client sessions, whose context has version 128. None is opened while a connected node of the region does not name this. */
  readonly features: readonly string[];
  /** Names the cluster as it was founded: 32 hexadecimal digits. Two clusters of one name differ in it. Empty on a node that takes no part yet: it may only ask. */
  readonly identity: string;
}
/** Codec of `flaredb.raft.v1.Hello`. */
export const Hello: Codec<Hello> = /* @__PURE__ */ codec(".flaredb.raft.v1.Hello");

/** The listener accepts the stream. */
export interface Welcome {
  /** `flaredb.raft.v1.Welcome.protocol_version`. */
  readonly protocolVersion: number;
  /** `flaredb.raft.v1.Welcome.node`. */
  readonly node: number;
  /** What the listener understands beyond this version. */
  readonly features: readonly string[];
  /** The largest message the listener takes, in bytes as an eraftpb.Message; 0 when it does not say. */
  readonly messageBytesMax: number;
  /** The dialer sends no further frame while this many bytes or more are under way, that is, beyond the last `received_bytes`; 0: it need not wait. */
  readonly windowBytes: number;
}
/** Codec of `flaredb.raft.v1.Welcome`. */
export const Welcome: Codec<Welcome> = /* @__PURE__ */ codec(".flaredb.raft.v1.Welcome");

/** A message between two peers (`message.from`, `message.to`) of a region. */
export interface RegionMessage {
  /** From 1. */
  readonly regionId: number;
  /** `flaredb.raft.v1.RegionMessage.message`. */
  readonly message?: Message;
}
/** Codec of `flaredb.raft.v1.RegionMessage`. */
export const RegionMessage: Codec<RegionMessage> = /* @__PURE__ */ codec(".flaredb.raft.v1.RegionMessage");

/** What the sender of a snapshot sends: exactly one of these. */
export interface SnapshotFrame {
  /** `flaredb.raft.v1.SnapshotFrame.hello`. */
  readonly hello?: Hello;
  /** `flaredb.raft.v1.SnapshotFrame.begin`. */
  readonly begin?: SnapshotBegin;
  /** `flaredb.raft.v1.SnapshotFrame.chunk`. */
  readonly chunk?: SnapshotChunk;
  /** `flaredb.raft.v1.SnapshotFrame.end`. */
  readonly end?: SnapshotEnd;
  /** The sender gives the transfer up: why, in at most 512 bytes. */
  readonly abort: string;
}
/** Codec of `flaredb.raft.v1.SnapshotFrame`. */
export const SnapshotFrame: Codec<SnapshotFrame> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotFrame");

/** Which snapshot it is. */
export interface SnapshotBegin {
  /** Names the transfer over all its connections: 16 random bytes. */
  readonly transferId: Uint8Array;
  /** From 1. */
  readonly regionId: number;
  /** Of type MsgSnapshot, without data: what the receiver handles once the state has arrived. */
  readonly message?: Message;
}
/** Codec of `flaredb.raft.v1.SnapshotBegin`. */
export const SnapshotBegin: Codec<SnapshotBegin> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotBegin");

/** A piece of the state. */
export interface SnapshotChunk {
  /** `flaredb.raft.v1.SnapshotChunk.offset`. */
  readonly offset: number;
  /** `flaredb.raft.v1.SnapshotChunk.data`. */
  readonly data: Uint8Array;
  /** CRC-32 (ISO-HDLC) of `data`. */
  readonly crc32: number;
}
/** Codec of `flaredb.raft.v1.SnapshotChunk`. */
export const SnapshotChunk: Codec<SnapshotChunk> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotChunk");

/** Nothing follows. */
export interface SnapshotEnd {
  /** `flaredb.raft.v1.SnapshotEnd.total_bytes`. */
  readonly totalBytes: number;
  /** Of all data. */
  readonly sha256: Uint8Array;
}
/** Codec of `flaredb.raft.v1.SnapshotEnd`. */
export const SnapshotEnd: Codec<SnapshotEnd> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotEnd");

/** What the receiver of a snapshot sends. */
export interface SnapshotReply {
  /** `flaredb.raft.v1.SnapshotReply.welcome`. */
  readonly welcome?: Welcome;
  /** From the beginning. */
  readonly storedBytes: number;
  /** All of it arrived, is sound, and was handed on. */
  readonly done: boolean;
}
/** Codec of `flaredb.raft.v1.SnapshotReply`. */
export const SnapshotReply: Codec<SnapshotReply> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotReply");

/** Methods of `flaredb.raft.v1.RaftService`. */
export const RaftService: {
  readonly Deliver: Method<Frame, Reply>;
  readonly SendSnapshot: Method<SnapshotFrame, SnapshotReply>;
  readonly Ask: Method<AskRequest, AskResponse>;
} = {
  Deliver: { path: "/flaredb.raft.v1.RaftService/Deliver", request: Frame, response: Reply, requestStream: true, responseStream: true },
  SendSnapshot: { path: "/flaredb.raft.v1.RaftService/SendSnapshot", request: SnapshotFrame, response: SnapshotReply, requestStream: true, responseStream: true },
  Ask: { path: "/flaredb.raft.v1.RaftService/Ask", request: AskRequest, response: AskResponse, requestStream: false, responseStream: false },
};

/** Method tables by full service name. */
export const SERVICES: Readonly<Record<string, Readonly<Record<string, Method<object, object>>>>> = {
  "flaredb.raft.v1.RaftService": RaftService,
};
