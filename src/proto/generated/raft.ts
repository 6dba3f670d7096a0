/**
 * Generated from proto/ by `deno task generate`. Do not edit.
 *
 * @module
 */
// deno-lint-ignore-file

import { bundle, type Codec, type Lazy } from "../codec.ts";

const codec = /* @__PURE__ */ bundle(() => ({
  "eraftpb.EntryType": {"values":{"EntryNormal":0,"EntryConfChange":1,"EntryConfChangeV2":2}},
  "eraftpb.Entry": {"fields":{"type":{"id":1,"type":".eraftpb.EntryType","options":{"protoName":"entry_type"}},"term":{"id":2,"type":"uint64"},"index":{"id":3,"type":"uint64"},"data":{"id":4,"type":"bytes"},"syncLog":{"id":5,"type":"bool","options":{"protoName":"sync_log"}},"context":{"id":6,"type":"bytes"}}},
  "eraftpb.SnapshotMetadata": {"fields":{"confState":{"id":1,"type":".eraftpb.ConfState","options":{"protoName":"conf_state","always":true}},"index":{"id":2,"type":"uint64"},"term":{"id":3,"type":"uint64"},"members":{"id":15,"type":"bytes"}},"oneofs":{"_members":{"oneof":["members"]}}},
  "eraftpb.Snapshot": {"fields":{"data":{"id":1,"type":"bytes"},"metadata":{"id":2,"type":".eraftpb.SnapshotMetadata","options":{"always":true}}}},
  "eraftpb.MessageType": {"values":{"MsgHup":0,"MsgBeat":1,"MsgPropose":2,"MsgAppend":3,"MsgAppendResponse":4,"MsgRequestVote":5,"MsgRequestVoteResponse":6,"MsgSnapshot":7,"MsgHeartbeat":8,"MsgHeartbeatResponse":9,"MsgUnreachable":10,"MsgSnapStatus":11,"MsgCheckQuorum":12,"MsgTransferLeader":13,"MsgTimeoutNow":14,"MsgReadIndex":15,"MsgReadIndexResp":16,"MsgRequestPreVote":17,"MsgRequestPreVoteResponse":18}},
  "eraftpb.Message": {"fields":{"type":{"id":1,"type":".eraftpb.MessageType","options":{"protoName":"msg_type"}},"to":{"id":2,"type":"uint64"},"from":{"id":3,"type":"uint64"},"term":{"id":4,"type":"uint64"},"logTerm":{"id":5,"type":"uint64","options":{"protoName":"log_term"}},"index":{"id":6,"type":"uint64"},"entries":{"id":7,"type":".eraftpb.Entry","rule":"repeated"},"commit":{"id":8,"type":"uint64"},"snapshot":{"id":9,"type":".eraftpb.Snapshot"},"reject":{"id":10,"type":"bool"},"rejectHint":{"id":11,"type":"uint64","options":{"protoName":"reject_hint"}},"context":{"id":12,"type":"bytes"},"requestSnapshot":{"id":13,"type":"uint64","options":{"protoName":"request_snapshot"}},"deprecatedPriority":{"id":14,"type":"uint64","options":{"protoName":"deprecated_priority"}},"commitTerm":{"id":15,"type":"uint64","options":{"protoName":"commit_term"}},"priority":{"id":16,"type":"int64","options":{"overflow":"reject"}}}},
  "eraftpb.ConfState": {"fields":{"voters":{"id":1,"type":"uint64","rule":"repeated"},"learners":{"id":2,"type":"uint64","rule":"repeated"},"votersOutgoing":{"id":3,"type":"uint64","rule":"repeated","options":{"protoName":"voters_outgoing"}},"learnersNext":{"id":4,"type":"uint64","rule":"repeated","options":{"protoName":"learners_next"}},"autoLeave":{"id":5,"type":"bool","options":{"protoName":"auto_leave"}}}},
  "flaredb.raft.v1.MemberList": {"fields":{"records":{"id":1,"type":".flaredb.raft.v1.Member","rule":"repeated"},"removed":{"id":2,"type":"uint64","rule":"repeated"},"upgrades":{"id":3,"type":".flaredb.raft.v1.Upgrade","rule":"repeated"},"removedNames":{"id":4,"type":"string","rule":"repeated","options":{"protoName":"removed_names"}},"announced":{"id":5,"type":".flaredb.raft.v1.Versions"},"repairs":{"id":6,"type":".flaredb.raft.v1.Repairs"}}},
  "flaredb.raft.v1.Repairs": {"fields":{"findings":{"id":1,"type":".flaredb.raft.v1.Finding","rule":"repeated"},"rebuilds":{"id":2,"type":".flaredb.raft.v1.Rebuild","rule":"repeated"}}},
  "flaredb.raft.v1.Finding": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}},"index":{"id":2,"type":"uint64"},"isStopped":{"id":3,"type":"bool","options":{"protoName":"is_stopped"}},"differsFrom":{"id":4,"type":"uint64","rule":"repeated","options":{"protoName":"differs_from"}},"cause":{"id":5,"type":"string"},"recordedAt":{"id":6,"type":"uint64","options":{"protoName":"recorded_at"}}}},
  "flaredb.raft.v1.Rebuild": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}},"source":{"id":2,"type":"uint64"},"index":{"id":3,"type":"uint64"},"isRunning":{"id":4,"type":"bool","options":{"protoName":"is_running"}},"failure":{"id":5,"type":"string"},"keptAt":{"id":6,"type":"string","options":{"protoName":"kept_at"}}}},
  "flaredb.raft.v1.Member": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"id"}},"nodeId":{"id":2,"type":"uint64","options":{"protoName":"node_id"}},"address":{"id":3,"type":"string"},"clientAddress":{"id":4,"type":"string","options":{"protoName":"client_address"}},"becomesVoter":{"id":5,"type":"bool","options":{"protoName":"becomes_voter"}},"replaces":{"id":6,"type":"uint64"},"name":{"id":7,"type":"string"},"joinToken":{"id":8,"type":"string","options":{"protoName":"join_token"}},"isSelfAdded":{"id":9,"type":"bool","options":{"protoName":"is_self_added"}},"versions":{"id":15,"type":".flaredb.raft.v1.Versions"}}},
  "flaredb.raft.v1.Versions": {"fields":{"version":{"id":1,"type":"uint64"},"build":{"id":2,"type":"string"},"isHeld":{"id":3,"type":"bool","options":{"protoName":"is_held"}},"libraryVersion":{"id":4,"type":"uint64","options":{"protoName":"library_version"}},"handlers":{"id":5,"type":".flaredb.raft.v1.Handlers"},"compatibleBuilds":{"id":6,"type":"string","rule":"repeated","options":{"protoName":"compatible_builds"}}}},
  "flaredb.raft.v1.Handlers": {"fields":{"types":{"id":1,"type":"string","rule":"repeated"}}},
  "flaredb.raft.v1.Upgrade": {"fields":{"index":{"id":1,"type":"uint64"},"versions":{"id":2,"type":".flaredb.raft.v1.Versions"}}},
  "flaredb.raft.v1.PeerRequest": {"fields":{"bootstrap":{"id":1,"type":".flaredb.raft.v1.BootstrapReport"},"memberStatus":{"id":2,"type":".flaredb.raft.v1.MemberStatusRequest","options":{"protoName":"member_status"}},"memberChange":{"id":3,"type":".flaredb.raft.v1.MemberChangeRequest","options":{"protoName":"member_change"}},"application":{"id":5,"type":"bytes"},"join":{"id":11,"type":".flaredb.raft.v1.JoinRequest"},"comparison":{"id":10,"type":".flaredb.raft.v1.ComparisonRequest"}},"oneofs":{"request":{"oneof":["bootstrap","memberStatus","memberChange","application","join","comparison"]}}},
  "flaredb.raft.v1.DiscoveryRequest": {"fields":{"cluster":{"id":1,"type":"string"},"join":{"id":2,"type":".flaredb.raft.v1.JoinRequest"},"init":{"id":3,"type":".flaredb.raft.v1.InitRequest"},"permit":{"id":4,"type":"string"}},"oneofs":{"request":{"oneof":["join","init","permit"]}}},
  "flaredb.raft.v1.JoinRequest": {"fields":{"name":{"id":1,"type":"string"},"address":{"id":2,"type":"string"},"token":{"id":3,"type":"string"},"version":{"id":4,"type":"uint64"},"disk":{"id":5,"type":"string"},"isAutomatic":{"id":6,"type":"bool","options":{"protoName":"is_automatic"}},"libraryVersion":{"id":7,"type":"uint64","options":{"protoName":"library_version"}}}},
  "flaredb.raft.v1.InitRequest": {"fields":{"isDryRun":{"id":1,"type":"bool","options":{"protoName":"is_dry_run"}}}},
  "flaredb.raft.v1.DiscoveryResponse": {"fields":{"exists":{"id":1,"type":"bool"},"name":{"id":2,"type":"string"},"token":{"id":3,"type":"string"},"refusal":{"id":4,"type":"string"},"refusalCode":{"id":5,"type":"string","options":{"protoName":"refusal_code"}},"version":{"id":6,"type":"uint64"},"libraryVersion":{"id":13,"type":"uint64","options":{"protoName":"library_version"}},"listsDisk":{"id":7,"type":"bool","options":{"protoName":"lists_disk"}},"assignedId":{"id":8,"type":"uint64","options":{"protoName":"assigned_id"}},"cluster":{"id":9,"type":"string"},"members":{"id":10,"type":".flaredb.raft.v1.Member","rule":"repeated"},"fingerprint":{"id":11,"type":"string"},"isInitial":{"id":12,"type":"bool","options":{"protoName":"is_initial"}}}},
  "flaredb.raft.v1.BootstrapReport": {"fields":{"diskId":{"id":1,"type":"string","options":{"protoName":"disk_id"}},"origin":{"id":2,"type":"string"},"initialNodes":{"id":3,"type":"uint64","rule":"repeated","options":{"protoName":"initial_nodes"}},"disks":{"id":4,"type":".flaredb.raft.v1.BootstrapDisk","rule":"repeated"},"complete":{"id":5,"type":"bool"},"states":{"id":6,"type":".flaredb.raft.v1.InitialState","rule":"repeated"},"isCallerRemoved":{"id":7,"type":"bool","options":{"protoName":"is_caller_removed"}}}},
  "flaredb.raft.v1.InitialState": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"digest":{"id":2,"type":"string"}}},
  "flaredb.raft.v1.BootstrapDisk": {"fields":{"nodeId":{"id":1,"type":"uint64","options":{"protoName":"node_id"}},"diskId":{"id":2,"type":"string","options":{"protoName":"disk_id"}}}},
  "flaredb.raft.v1.MemberStatusRequest": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"peerId":{"id":2,"type":"uint64","options":{"protoName":"peer_id"}},"address":{"id":3,"type":"string"},"claim":{"id":4,"type":".flaredb.raft.v1.Claim"}}},
  "flaredb.raft.v1.Claim": {"fields":{"cluster":{"id":1,"type":"string"},"fingerprint":{"id":2,"type":"string"},"nodeId":{"id":3,"type":"uint64","options":{"protoName":"node_id"}},"name":{"id":4,"type":"string"},"liveVoters":{"id":5,"type":"uint64","options":{"protoName":"live_voters"}}}},
  "flaredb.raft.v1.Witness": {"fields":{"disk":{"id":1,"type":"uint64"},"marks":{"id":2,"type":".flaredb.raft.v1.Mark","rule":"repeated"},"lastTerm":{"id":3,"type":"uint64","options":{"protoName":"last_term"}},"lastIndex":{"id":4,"type":"uint64","options":{"protoName":"last_index"}},"isBehind":{"id":5,"type":"bool","options":{"protoName":"is_behind"}},"soleVoterIndex":{"id":6,"type":"uint64","options":{"protoName":"sole_voter_index"}}}},
  "flaredb.raft.v1.Mark": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}},"disk":{"id":2,"type":"uint64"},"term":{"id":3,"type":"uint64"},"index":{"id":4,"type":"uint64"}}},
  "flaredb.raft.v1.MemberStatusResponse": {"fields":{"role":{"id":1,"type":".flaredb.raft.v1.MemberStatusResponse.Role"},"members":{"id":2,"type":".flaredb.raft.v1.Member","rule":"repeated"},"leaderPeerId":{"id":3,"type":"uint64","options":{"protoName":"leader_peer_id"}},"versions":{"id":4,"type":".flaredb.raft.v1.Versions"},"lost":{"id":5,"type":"bool"},"stranded":{"id":6,"type":"bool"},"configuredIndex":{"id":7,"type":"uint64","options":{"protoName":"configured_index"}},"isVersioned":{"id":8,"type":"bool","options":{"protoName":"is_versioned"}}},"nested":{"Role":{"values":{"NONE":0,"VOTER":1,"LEARNER":2,"REMOVED":3}}}},
  "flaredb.raft.v1.MemberChangeRequest": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"timeoutMs":{"id":2,"type":"uint64","options":{"protoName":"timeout_ms"}},"addLearner":{"id":3,"type":".flaredb.raft.v1.Member","options":{"protoName":"add_learner"}},"update":{"id":4,"type":".flaredb.raft.v1.Member"},"promote":{"id":5,"type":".flaredb.raft.v1.MemberPromotion"},"remove":{"id":6,"type":".flaredb.raft.v1.MemberRemoval"},"swap":{"id":7,"type":".flaredb.raft.v1.MemberSwap"},"transfer":{"id":8,"type":".flaredb.raft.v1.LeadershipTransfer"},"repair":{"id":9,"type":".flaredb.raft.v1.RepairRequest"}},"oneofs":{"change":{"oneof":["addLearner","update","promote","remove","swap","transfer","repair"]}}},
  "flaredb.raft.v1.RepairRequest": {"fields":{"report":{"id":1,"type":".flaredb.raft.v1.Finding"},"start":{"id":2,"type":".flaredb.raft.v1.Rebuild"},"end":{"id":3,"type":".flaredb.raft.v1.Rebuild"}},"oneofs":{"request":{"oneof":["report","start","end"]}}},
  "flaredb.raft.v1.LeadershipTransfer": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}}}},
  "flaredb.raft.v1.MemberPromotion": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}}}},
  "flaredb.raft.v1.MemberRemoval": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}},"force":{"id":2,"type":"bool"}}},
  "flaredb.raft.v1.MemberSwap": {"fields":{"removed":{"id":1,"type":"uint64"},"promoted":{"id":2,"type":"uint64"}}},
  "flaredb.raft.v1.MemberChangeResponse": {"fields":{"result":{"id":1,"type":".flaredb.raft.v1.MemberChangeResult"},"error":{"id":2,"type":".flaredb.raft.v1.MemberChangeError"}},"oneofs":{"outcome":{"oneof":["result","error"]}}},
  "flaredb.raft.v1.MemberChangeResult": {"fields":{"index":{"id":1,"type":"uint64"},"voters":{"id":2,"type":"uint64","rule":"repeated"},"learners":{"id":3,"type":"uint64","rule":"repeated"}}},
  "flaredb.raft.v1.MemberChangeError": {"fields":{"code":{"id":1,"type":"string"},"message":{"id":2,"type":"string"},"noEffect":{"id":3,"type":"bool","options":{"protoName":"no_effect"}},"leaderPeerId":{"id":4,"type":"uint64","options":{"protoName":"leader_peer_id"}},"leaderNodeId":{"id":5,"type":"uint64","options":{"protoName":"leader_node_id"}}}},
  "flaredb.raft.v1.EntryFields": {"fields":{"session":{"id":1,"type":"bytes"}},"oneofs":{"_session":{"oneof":["session"]}}},
  "flaredb.raft.v1.ConfChangeContext": {"fields":{"proposer":{"id":1,"type":"uint64"},"epoch":{"id":2,"type":"uint64"},"sequence":{"id":3,"type":"uint64"},"members":{"id":4,"type":".flaredb.raft.v1.Member","rule":"repeated"},"versions":{"id":5,"type":".flaredb.raft.v1.Versions"},"isFinal":{"id":6,"type":"bool","options":{"protoName":"is_final"}},"repairs":{"id":7,"type":".flaredb.raft.v1.Repairs"}}},
  "flaredb.raft.v1.SnapshotContext": {"fields":{"sources":{"id":1,"type":"uint64","rule":"repeated"},"isDisputed":{"id":2,"type":"bool","options":{"protoName":"is_disputed"}},"isNeeded":{"id":3,"type":"bool","options":{"protoName":"is_needed"}}}},
  "flaredb.raft.v1.ComparisonRequest": {"fields":{"queries":{"id":1,"type":".flaredb.raft.v1.ComparisonQuery","rule":"repeated"}}},
  "flaredb.raft.v1.ComparisonQuery": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"peerId":{"id":2,"type":"uint64","options":{"protoName":"peer_id"}},"firstIndex":{"id":3,"type":"uint64","options":{"protoName":"first_index"}},"lastIndex":{"id":4,"type":"uint64","options":{"protoName":"last_index"}},"digestIndex":{"id":5,"type":"uint64","options":{"protoName":"digest_index"}},"urgent":{"id":6,"type":"bool"},"detailIndex":{"id":7,"type":"uint64","options":{"protoName":"detail_index"}}}},
  "flaredb.raft.v1.ComparisonResponse": {"fields":{"reports":{"id":1,"type":".flaredb.raft.v1.ComparisonReport","rule":"repeated"}}},
  "flaredb.raft.v1.ComparisonReport": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"peerId":{"id":2,"type":"uint64","options":{"protoName":"peer_id"}},"confStateIndex":{"id":3,"type":"uint64","options":{"protoName":"conf_state_index"}},"lastApplied":{"id":4,"type":"uint64","options":{"protoName":"last_applied"}},"firstIndex":{"id":5,"type":"uint64","options":{"protoName":"first_index"}},"lastIndex":{"id":6,"type":"uint64","options":{"protoName":"last_index"}},"failures":{"id":7,"type":"uint64","rule":"repeated"},"digest":{"id":8,"type":"string"},"digestFormat":{"id":9,"type":"string","options":{"protoName":"digest_format"}},"hashing":{"id":10,"type":"bool"},"sources":{"id":11,"type":"uint64","rule":"repeated"},"comparedIndex":{"id":12,"type":"uint64","options":{"protoName":"compared_index"}},"verifiedIndex":{"id":13,"type":"uint64","options":{"protoName":"verified_index"}},"exception":{"id":14,"type":"string"},"tables":{"id":15,"type":".flaredb.raft.v1.TableDigest","rule":"repeated"},"isReplaced":{"id":16,"type":"bool","options":{"protoName":"is_replaced"}}}},
  "flaredb.raft.v1.TableDigest": {"fields":{"name":{"id":1,"type":"string"},"digest":{"id":2,"type":"string"}}},
  "flaredb.raft.v1.AskRequest": {"fields":{"hello":{"id":1,"type":".flaredb.raft.v1.Hello"},"body":{"id":2,"type":"bytes"},"probe":{"id":3,"type":"bool"}}},
  "flaredb.raft.v1.AskResponse": {"fields":{"body":{"id":1,"type":"bytes"},"process":{"id":2,"type":"string"}}},
  "flaredb.raft.v1.Frame": {"fields":{"hello":{"id":1,"type":".flaredb.raft.v1.Hello"},"messages":{"id":2,"type":".flaredb.raft.v1.RegionMessage","rule":"repeated","options":{"lazy":true}},"ping":{"id":3,"type":"bool"},"part":{"id":4,"type":".flaredb.raft.v1.FramePart"}},"oneofs":{"_ping":{"oneof":["ping"]}}},
  "flaredb.raft.v1.FramePart": {"fields":{"frameBytes":{"id":1,"type":"uint64","options":{"protoName":"frame_bytes"}},"data":{"id":2,"type":"bytes"}}},
  "flaredb.raft.v1.Reply": {"fields":{"welcome":{"id":1,"type":".flaredb.raft.v1.Welcome"},"receivedBytes":{"id":2,"type":"uint64","options":{"protoName":"received_bytes"}},"probe":{"id":3,"type":"bool"},"stopping":{"id":4,"type":"bool"},"pong":{"id":5,"type":"bool"},"partialBytes":{"id":6,"type":"uint64","options":{"protoName":"partial_bytes"}}},"oneofs":{"_pong":{"oneof":["pong"]},"_partialBytes":{"oneof":["partialBytes"]}}},
  "flaredb.raft.v1.Hello": {"fields":{"protocolVersion":{"id":1,"type":"uint32","options":{"protoName":"protocol_version"}},"clusterId":{"id":2,"type":"string","options":{"protoName":"cluster_id"}},"fromNode":{"id":3,"type":"uint64","options":{"protoName":"from_node"}},"toNode":{"id":4,"type":"uint64","options":{"protoName":"to_node"}},"features":{"id":5,"type":"string","rule":"repeated"},"identity":{"id":6,"type":"string"},"process":{"id":7,"type":"string"},"protocolVersionMax":{"id":8,"type":"uint32","options":{"protoName":"protocol_version_max"}},"bulk":{"id":9,"type":"bool"}},"oneofs":{"_protocolVersionMax":{"oneof":["protocolVersionMax"]},"_bulk":{"oneof":["bulk"]}}},
  "flaredb.raft.v1.Welcome": {"fields":{"protocolVersion":{"id":1,"type":"uint32","options":{"protoName":"protocol_version"}},"node":{"id":2,"type":"uint64"},"features":{"id":3,"type":"string","rule":"repeated"},"messageBytesMax":{"id":4,"type":"uint64","options":{"protoName":"message_bytes_max"}},"windowBytes":{"id":5,"type":"uint64","options":{"protoName":"window_bytes"}},"process":{"id":6,"type":"string"},"lanes":{"id":7,"type":"bool"}},"oneofs":{"_lanes":{"oneof":["lanes"]}}},
  "flaredb.raft.v1.RegionMessage": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"message":{"id":2,"type":".eraftpb.Message","options":{"lazy":true}},"noWaiters":{"id":3,"type":"bool","options":{"protoName":"no_waiters"}},"wallMs":{"id":7,"type":"double","options":{"protoName":"wall_ms"}},"writeTicks":{"id":8,"type":"uint64","options":{"protoName":"write_ticks"}},"witness":{"id":9,"type":"bytes"},"isRequested":{"id":12,"type":"bool","options":{"protoName":"is_requested"}},"leaderPriority":{"id":16,"type":"int64","options":{"protoName":"leader_priority"}},"healthyMs":{"id":13,"type":"uint64","options":{"protoName":"healthy_ms"}},"probeHop":{"id":14,"type":"uint64","options":{"protoName":"probe_hop"}},"probeMember":{"id":15,"type":"uint64","options":{"protoName":"probe_member"}},"wakeUp":{"id":4,"type":"bool","options":{"protoName":"wake_up"}},"quiesceIncarnation":{"id":5,"type":"uint64","options":{"protoName":"quiesce_incarnation"}},"nodeHeartbeat":{"id":6,"type":".flaredb.raft.v1.NodeHeartbeat","options":{"protoName":"node_heartbeat"}}}},
  "flaredb.raft.v1.NodeHeartbeat": {"fields":{"incarnation":{"id":1,"type":"uint64"},"outages":{"id":2,"type":"uint64"}}},
  "flaredb.raft.v1.SnapshotFrame": {"fields":{"hello":{"id":1,"type":".flaredb.raft.v1.Hello"},"begin":{"id":2,"type":".flaredb.raft.v1.SnapshotBegin"},"chunk":{"id":3,"type":".flaredb.raft.v1.SnapshotChunk"},"end":{"id":4,"type":".flaredb.raft.v1.SnapshotEnd"},"abort":{"id":5,"type":"string"}},"oneofs":{"_abort":{"oneof":["abort"]}}},
  "flaredb.raft.v1.SnapshotBegin": {"fields":{"transferId":{"id":1,"type":"bytes","options":{"protoName":"transfer_id"}},"regionId":{"id":2,"type":"uint64","options":{"protoName":"region_id"}},"message":{"id":3,"type":".eraftpb.Message"}}},
  "flaredb.raft.v1.SnapshotChunk": {"fields":{"offset":{"id":1,"type":"uint64"},"data":{"id":2,"type":"bytes"},"crc32":{"id":3,"type":"uint32"}}},
  "flaredb.raft.v1.SnapshotEnd": {"fields":{"totalBytes":{"id":1,"type":"uint64","options":{"protoName":"total_bytes"}},"sha256":{"id":2,"type":"bytes"}}},
  "flaredb.raft.v1.SnapshotReply": {"fields":{"welcome":{"id":1,"type":".flaredb.raft.v1.Welcome"},"storedBytes":{"id":2,"type":"uint64","options":{"protoName":"stored_bytes"}},"done":{"id":3,"type":"bool"}}},
  "flaredb.raft.v1.SessionEntry": {"fields":{"open":{"id":1,"type":".flaredb.raft.v1.SessionOpen"},"command":{"id":2,"type":".flaredb.raft.v1.SessionCommand"},"keepAlive":{"id":3,"type":".flaredb.raft.v1.SessionKey","options":{"protoName":"keep_alive"}},"close":{"id":4,"type":".flaredb.raft.v1.SessionKey"},"elapsedMs":{"id":5,"type":"uint64","options":{"protoName":"elapsed_ms"}}},"oneofs":{"operation":{"oneof":["open","command","keepAlive","close","elapsedMs"]}}},
  "flaredb.raft.v1.SessionKey": {"fields":{"index":{"id":1,"type":"uint64"},"nonce":{"id":2,"type":"uint64"},"owner":{"id":3,"type":"uint64"}}},
  "flaredb.raft.v1.SessionOpen": {"fields":{"nonce":{"id":1,"type":"uint64"},"timeoutMs":{"id":2,"type":"uint64","options":{"protoName":"timeout_ms"}},"owner":{"id":3,"type":"uint64"}}},
  "flaredb.raft.v1.SessionCommand": {"fields":{"session":{"id":1,"type":".flaredb.raft.v1.SessionKey","options":{"always":true}},"sequence":{"id":2,"type":"uint64"},"acknowledged":{"id":3,"type":"uint64"}}},
  "flaredb.raft.v1.SessionRecord": {"fields":{"version":{"id":1,"type":"uint32"},"nonce":{"id":2,"type":"uint64"},"timeoutMs":{"id":3,"type":"uint64","options":{"protoName":"timeout_ms"}},"owner":{"id":4,"type":"uint64"},"usedIndex":{"id":5,"type":"uint64","options":{"protoName":"used_index"}},"usedMs":{"id":6,"type":"uint64","options":{"protoName":"used_ms"}},"acknowledged":{"id":7,"type":"uint64"},"results":{"id":8,"type":".flaredb.raft.v1.SessionResult","rule":"repeated"}}},
  "flaredb.raft.v1.SessionResult": {"fields":{"sequence":{"id":1,"type":"uint64"},"index":{"id":2,"type":"uint64"},"term":{"id":3,"type":"uint64"},"isKept":{"id":4,"type":"bool","options":{"protoName":"is_kept"}},"bytes":{"id":5,"type":"bytes"}}},
  "flaredb.raft.v1.SessionRows": {"fields":{"rows":{"id":1,"type":".flaredb.raft.v1.SessionRow","rule":"repeated"},"timeMs":{"id":2,"type":"uint64","options":{"protoName":"time_ms"}}}},
  "flaredb.raft.v1.SessionRow": {"fields":{"key":{"id":1,"type":"string"},"value":{"id":2,"type":"bytes"}}},
  "flaredb.raft.v1.SqlGroup": {"fields":{"texts":{"id":1,"type":"string","rule":"repeated"},"entries":{"id":2,"type":".flaredb.raft.v1.SqlEntry","rule":"repeated"},"build":{"id":3,"type":"string"}}},
  "flaredb.raft.v1.SqlEntry": {"fields":{"id":{"id":1,"type":"string"},"kind":{"id":2,"type":"uint32"},"statements":{"id":3,"type":".flaredb.raft.v1.SqlEntryStatement","rule":"repeated"},"timeMs":{"id":4,"type":"uint64","options":{"protoName":"time_ms"}},"term":{"id":5,"type":"uint64"},"allowsRecursion":{"id":6,"type":"bool","options":{"protoName":"allows_recursion"}},"follows":{"id":7,"type":"string"},"turn":{"id":8,"type":".flaredb.raft.v1.SqlTurn"}},"oneofs":{"_follows":{"oneof":["follows"]}}},
  "flaredb.raft.v1.SqlEntryStatement": {"fields":{"text":{"id":1,"type":"uint32"},"args":{"id":2,"type":".flaredb.raft.v1.SqlEntryValue","rule":"repeated"},"digest":{"id":3,"type":"string"},"changes":{"id":4,"type":"uint64"},"rowid":{"id":5,"type":"int64","options":{"jstype":"JS_STRING"}},"name":{"id":6,"type":"string"}},"oneofs":{"_digest":{"oneof":["digest"]},"_changes":{"oneof":["changes"]},"_rowid":{"oneof":["rowid"]},"_name":{"oneof":["name"]}}},
  "flaredb.raft.v1.SqlEntryValue": {"fields":{"integer":{"id":1,"type":"int64","options":{"jstype":"JS_STRING"}},"real":{"id":2,"type":"double"},"text":{"id":3,"type":"string"},"blob":{"id":4,"type":"bytes"}},"oneofs":{"value":{"oneof":["integer","real","text","blob"]}}},
  "flaredb.raft.v1.SqlTurn": {"fields":{"member":{"id":1,"type":"uint64"},"ends":{"id":2,"type":"bool"},"requestMs":{"id":3,"type":"uint32","options":{"protoName":"request_ms"}},"isExclusive":{"id":4,"type":"bool","options":{"protoName":"is_exclusive"}}}},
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
  /** Ignored and never encoded, because every write is synced. */
  readonly syncLog: boolean;
  /** Opaque metadata that is replicated with the entry. */
  readonly context: Uint8Array;
}

/** Log position and membership of a snapshot. */
export interface SnapshotMetadata {
  /** Configuration at `index`. */
  readonly confState: ConfState;
  /** Index of the last included entry. */
  readonly index: number;
  /** Term of the last included entry. */
  readonly term: number;
  /** Extension that tikv/raft-rs ignores: the host's encoded member list (see members.proto). If absent, the receiver keeps its current list. */
  readonly members?: Uint8Array;
}

/** `eraftpb.Snapshot`. */
export interface Snapshot {
  /** `eraftpb.Snapshot.data`. */
  readonly data: Uint8Array;
  /** `eraftpb.Snapshot.metadata`. */
  readonly metadata: SnapshotMetadata;
}
/** @ignore */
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
  /** In an append, the index preceding `entries`. In a response, the accepted or rejected index. */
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
  /** Minimum index of the snapshot that a follower requests, or 0. */
  readonly requestSnapshot: number;
  /** Legacy unsigned priority. Also encoded if `priority` is positive; used if `priority` is absent. */
  readonly deprecatedPriority: number;
  /** The term of the entry at `commit`, or 0. */
  readonly commitTerm: number;
  /** `eraftpb.Message.priority`. */
  readonly priority: number;
}
/** @ignore */
export const Message: Codec<Message> = /* @__PURE__ */ codec(".eraftpb.Message");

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

/** Membership metadata stored alongside the Raft configuration. */
export interface MemberList {
  /** Members recorded by configuration changes. */
  readonly records: readonly Member[];
  /** IDs of removed members, which are never reused. */
  readonly removed: readonly number[];
  /** Changes of the agreed versions, ascending by index. */
  readonly upgrades: readonly Upgrade[];
  /** Names of removed members, until they are added again. */
  readonly removedNames: readonly string[];
  /** Set if the last configuration change announced an upgrade. */
  readonly announced?: Versions;
  /** Absent if there is no finding and no rebuild. */
  readonly repairs?: Repairs;
}
/** @ignore */
export const MemberList: Codec<MemberList> = /* @__PURE__ */ codec(".flaredb.raft.v1.MemberList");

/** The members whose state differs, and their rebuilds, each ascending by peer ID. */
export interface Repairs {
  /** `flaredb.raft.v1.Repairs.findings`. */
  readonly findings: readonly Finding[];
  /** The latest of each member. At most one is running. */
  readonly rebuilds: readonly Rebuild[];
}

/** `flaredb.raft.v1.Finding`. */
export interface Finding {
  /** `flaredb.raft.v1.Finding.peer_id`. */
  readonly peerId: number;
  /** The command whose outcome differed, or the check entry. */
  readonly index: number;
  /** Whether a majority outvoted the member. */
  readonly isStopped: boolean;
  /** That majority, or else all voters that differ from it. */
  readonly differsFrom: readonly number[];
  /** `flaredb.raft.v1.Finding.cause`. */
  readonly cause: string;
  /** A stopped member applies no entry from this index on. */
  readonly recordedAt: number;
}

/** `flaredb.raft.v1.Rebuild`. */
export interface Rebuild {
  /** `flaredb.raft.v1.Rebuild.peer_id`. */
  readonly peerId: number;
  /** The member whose snapshot replaces the state. */
  readonly source: number;
  /** The entry that began the rebuild. The snapshot must include it. */
  readonly index: number;
  /** `flaredb.raft.v1.Rebuild.is_running`. */
  readonly isRunning: boolean;
  /** Empty unless it has failed. */
  readonly failure: string;
  /** Path of the backup of the replaced state. */
  readonly keptAt: string;
}

/** A member's IDs, addresses and pending promotion. */
export interface Member {
  /** `flaredb.raft.v1.Member.id`. */
  readonly peerId: number;
  /** `flaredb.raft.v1.Member.node_id`. */
  readonly nodeId: number;
  /** Peer address, as host:port. */
  readonly address: string;
  /** Address for client traffic. */
  readonly clientAddress: string;
  /** Whether the leader promotes this learner once it has caught up. */
  readonly becomesVoter: boolean;
  /** ID of the voter that this learner replaces on promotion, or 0. */
  readonly replaces: number;
  /** Name for member lists; at most 253 characters. */
  readonly name: string;
  /** JoinRequest.token of the process that was given this learner's ID. */
  readonly joinToken: string;
  /** Whether this learner joined without the operator. */
  readonly isSelfAdded: boolean;
  /** The versions that the member has published. Absent means all 0. */
  readonly versions?: Versions;
}

/** The versions that a member supports, or that a region has agreed on. */
export interface Versions {
  /** Application version. */
  readonly version: number;
  /** The state machine's build. See docs/contributing/sql.md. */
  readonly build: string;
  /** Whether the member holds back changes of the agreed versions. */
  readonly isHeld: boolean;
  /** Version of the library's formats. See docs/reference/formats.md. */
  readonly libraryVersion: number;
  /** Absent if the state machine does not declare its command types. */
  readonly handlers?: Handlers;
  /** Other agreed builds that the member can work with. */
  readonly compatibleBuilds: readonly string[];
}
/** @ignore */
export const Versions: Codec<Versions> = /* @__PURE__ */ codec(".flaredb.raft.v1.Versions");

/** The command types that a member, or every member, has a handler for. */
export interface Handlers {
  /** Sorted. */
  readonly types: readonly string[];
}

/** Versions that apply to the entries after `index`. */
export interface Upgrade {
  /** `flaredb.raft.v1.Upgrade.index`. */
  readonly index: number;
  /** `flaredb.raft.v1.Upgrade.versions`. */
  readonly versions?: Versions;
}

/** `AskRequest.body`. The kind of request determines the type of `AskResponse.body`. */
export interface PeerRequest {
  /** Response: the receiver's BootstrapReport. */
  readonly bootstrap?: BootstrapReport;
  /** Response: MemberStatusResponse. */
  readonly memberStatus?: MemberStatusRequest;
  /** Response: MemberChangeResponse. */
  readonly memberChange?: MemberChangeRequest;
  /** Defined by the application, as is the response. The etcd server uses etcd/server.proto. */
  readonly application?: Uint8Array;
  /** Forwarded to the leader. Response: DiscoveryResponse. */
  readonly join?: JoinRequest;
  /** Response: ComparisonResponse. A peer that does not support it is left out of comparisons. */
  readonly comparison?: ComparisonRequest;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "bootstrap" | "memberStatus" | "memberChange" | "application" | "join" | "comparison";
}
/** @ignore */
export const PeerRequest: Codec<PeerRequest> = /* @__PURE__ */ codec(".flaredb.raft.v1.PeerRequest");

/** The body of an Ask whose Hello has no cluster ID and no node IDs, because one side may have no ID yet. Response: DiscoveryResponse. */
export interface DiscoveryRequest {
  /** The sender's configured cluster ID, or empty for any. */
  readonly cluster: string;
  /** `flaredb.raft.v1.DiscoveryRequest.join`. */
  readonly join?: JoinRequest;
  /** `flaredb.raft.v1.DiscoveryRequest.init`. */
  readonly init?: InitRequest;
  /** Permits the waiting replica with this token to bootstrap. Sent during an InitRequest. */
  readonly permit?: string;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "join" | "init" | "permit";
}
/** @ignore */
export const DiscoveryRequest: Codec<DiscoveryRequest> = /* @__PURE__ */ codec(".flaredb.raft.v1.DiscoveryRequest");

/** Asks the leader for the node ID of an empty replica. */
export interface JoinRequest {
  /** `flaredb.raft.v1.JoinRequest.name`. */
  readonly name: string;
  /** `flaredb.raft.v1.JoinRequest.address`. */
  readonly address: string;
  /** A random value per process, which the sender also returns to discovery requests at `address`. */
  readonly token: string;
  /** Application version. */
  readonly version: number;
  /** The sender's disk ID, if its bootstrap was interrupted. */
  readonly disk: string;
  /** Whether the sender asks to be admitted even if the operator has added no learner for it. */
  readonly isAutomatic: boolean;
  /** The highest library version that the sender supports. See docs/reference/formats.md. */
  readonly libraryVersion: number;
}

/** Asks an initial member to bootstrap a cluster with automatic membership. Idempotent. */
export interface InitRequest {
  /** Only checks that all initial members respond and know no cluster. */
  readonly isDryRun: boolean;
}

/** `flaredb.raft.v1.DiscoveryResponse`. */
export interface DiscoveryResponse {
  /** Whether the responder knows that the cluster was bootstrapped or restored. */
  readonly exists: boolean;
  /** The responder's name, unless it is a member of a cluster. */
  readonly name: string;
  /** The responder's JoinRequest.token, until it has an ID. */
  readonly token: string;
  /** Why the request was not granted. A JoinRequest is also not granted while there is no leader. */
  readonly refusal: string;
  /** Set if the refusal lasts until the operator acts: NOT_ADDED or DATA_LOST for a JoinRequest, CLUSTER_EXISTS or INIT_REFUSED for an InitRequest. */
  readonly refusalCode: string;
  /** The agreed application and library versions, if either is above that of the JoinRequest. */
  readonly version: number;
  /** `flaredb.raft.v1.DiscoveryResponse.library_version`. */
  readonly libraryVersion: number;
  /** Whether JoinRequest.disk is that of an initial member, which must resume its bootstrap. */
  readonly listsDisk: boolean;
  /** Set only for an admitted replica: its node ID, the cluster ID and the members. */
  readonly assignedId: number;
  /** `flaredb.raft.v1.DiscoveryResponse.cluster`. */
  readonly cluster: string;
  /** `flaredb.raft.v1.DiscoveryResponse.members`. */
  readonly members: readonly Member[];
  /** A hash of the responder's cluster identity, if it has one. Differs after a restore or recovery. */
  readonly fingerprint: string;
  /** Whether the responder took part in bootstrapping a new cluster, as opposed to joining one. */
  readonly isInitial: boolean;
}
/** @ignore */
export const DiscoveryResponse: Codec<DiscoveryResponse> = /* @__PURE__ */ codec(".flaredb.raft.v1.DiscoveryResponse");

/** A node's bootstrap state. */
export interface BootstrapReport {
  /** Random ID of the node's data directory: 32 lowercase hexadecimal digits. */
  readonly diskId: string;
  /** Identifies the backup that the node was restored from; empty for a new cluster. */
  readonly origin: string;
  /** IDs of the initial nodes, ascending, including the sender. Empty on a joining node. */
  readonly initialNodes: readonly number[];
  /** The durably recorded disks of the initial nodes, ascending by node ID; empty until recorded. */
  readonly disks: readonly BootstrapDisk[];
  /** Whether bootstrap is durably complete. `disks` never changes afterwards. */
  readonly complete: boolean;
  /** Hashes of the initial state of the sender's regions. Regions that both nodes list must match. */
  readonly states: readonly InitialState[];
  /** Whether the caller was removed. After bootstrap, a caller that is not a member gets only this field and `complete`, because the disk IDs give the cluster identity. */
  readonly isCallerRemoved: boolean;
}
/** @ignore */
export const BootstrapReport: Codec<BootstrapReport> = /* @__PURE__ */ codec(".flaredb.raft.v1.BootstrapReport");

/** `flaredb.raft.v1.InitialState`. */
export interface InitialState {
  /** `flaredb.raft.v1.InitialState.region_id`. */
  readonly regionId: number;
  /** An opaque hash of the state machine's content. */
  readonly digest: string;
}

/** `flaredb.raft.v1.BootstrapDisk`. */
export interface BootstrapDisk {
  /** `flaredb.raft.v1.BootstrapDisk.node_id`. */
  readonly nodeId: number;
  /** `flaredb.raft.v1.BootstrapDisk.disk_id`. */
  readonly diskId: string;
}

/** Asks what a node knows, from its applied state. An empty request serves as a ping. */
export interface MemberStatusRequest {
  /** 0 asks only for `lost` and `stranded`. Fails if the receiver does not host the region. */
  readonly regionId: number;
  /** The peer whose role is requested. Only a member may name a peer of another node. */
  readonly peerId: number;
  /** The sender's current host:port. Optional. With a region, the new address of `peer_id`, if that is the sender's peer. Without one, it lets a stranded receiver respond to an unknown sender. */
  readonly address: string;
  /** Sent to a silent member by a leader, or by a replica without one. */
  readonly claim?: Claim;
}

/** Says that the sender's cluster lists the receiver. It matters only to a receiver that rejects the request's Hello. See docs/contributing/lost-state.md. */
export interface Claim {
  /** `flaredb.raft.v1.Claim.cluster`. */
  readonly cluster: string;
  /** See DiscoveryResponse.fingerprint. */
  readonly fingerprint: string;
  /** The listed member. The name may be empty. */
  readonly nodeId: number;
  /** `flaredb.raft.v1.Claim.name`. */
  readonly name: string;
  /** 0 unless the sender leads a live quorum. */
  readonly liveVoters: number;
}

/** `RegionMessage.witness`: what the sender knows about the replicas' disks and logs. See docs/contributing/lost-state.md. */
export interface Witness {
  /** 1 plus the low 48 bits of the sender's disk ID. */
  readonly disk: number;
  /** At most 256. Not set in responses to a leader. */
  readonly marks: readonly Mark[];
  /** The sender's last log entry. Set only in elections. */
  readonly lastTerm: number;
  /** `flaredb.raft.v1.Witness.last_index`. */
  readonly lastIndex: number;
  /** Whether the sender has lost acknowledged entries. */
  readonly isBehind: boolean;
  /** Set by a leader that is its region's only voter: the log index of that configuration. */
  readonly soleVoterIndex: number;
}
/** @ignore */
export const Witness: Codec<Witness> = /* @__PURE__ */ codec(".flaredb.raft.v1.Witness");

/** A committed entry that a replica has durably stored. */
export interface Mark {
  /** `flaredb.raft.v1.Mark.peer_id`. */
  readonly peerId: number;
  /** See Witness.disk. */
  readonly disk: number;
  /** `flaredb.raft.v1.Mark.term`. */
  readonly term: number;
  /** `flaredb.raft.v1.Mark.index`. */
  readonly index: number;
}

/** `flaredb.raft.v1.MemberStatusResponse`. */
export interface MemberStatusResponse {
  /** `flaredb.raft.v1.MemberStatusResponse.role`. */
  readonly role: number;
  /** IDs, addresses and names. Fields 2 to 4, 7 and 8 are set only for a member of the region. */
  readonly members: readonly Member[];
  /** The leader, if the responder is it or heard from it within an election timeout. Otherwise 0. */
  readonly leaderPeerId: number;
  /** The versions that the responder supports. */
  readonly versions?: Versions;
  /** A recovery of regions declared the caller's node lost, which then shuts down. Nothing else is set. */
  readonly lost: boolean;
  /** Without a region: a replica of the responder has long lacked a leader that it knows, or is a sole voter that does not know the caller. */
  readonly stranded: boolean;
  /** The index up to which the responder has applied configuration changes and made them durable. */
  readonly configuredIndex: number;
  /** Whether the responder's region has a version, or waits for its first one. */
  readonly isVersioned: boolean;
}
/** @ignore */
export const MemberStatusResponse: Codec<MemberStatusResponse> = /* @__PURE__ */ codec(".flaredb.raft.v1.MemberStatusResponse");

/** A membership change forwarded to the leader, which responds after applying it. */
export interface MemberChangeRequest {
  /** `flaredb.raft.v1.MemberChangeRequest.region_id`. */
  readonly regionId: number;
  /** Timeout in milliseconds; at least 1. */
  readonly timeoutMs: number;
  /** `flaredb.raft.v1.MemberChangeRequest.add_learner`. */
  readonly addLearner?: Member;
  /** Changes the addresses, the name and the versions, where set. */
  readonly update?: Member;
  /** `flaredb.raft.v1.MemberChangeRequest.promote`. */
  readonly promote?: MemberPromotion;
  /** `flaredb.raft.v1.MemberChangeRequest.remove`. */
  readonly remove?: MemberRemoval;
  /** `flaredb.raft.v1.MemberChangeRequest.swap`. */
  readonly swap?: MemberSwap;
  /** `flaredb.raft.v1.MemberChangeRequest.transfer`. */
  readonly transfer?: LeadershipTransfer;
  /** `flaredb.raft.v1.MemberChangeRequest.repair`. */
  readonly repair?: RepairRequest;
  /** Name of the field that is set. Ignored when encoding. */
  readonly change?: "addLearner" | "update" | "promote" | "remove" | "swap" | "transfer" | "repair";
}

/** Changes the findings or rebuilds in the member list. */
export interface RepairRequest {
  /** The sender's finding about itself. Without `differs_from`, it withdraws its dispute. */
  readonly report?: Finding;
  /** Begins the rebuild of `peer_id`. A `source` of 0 selects one from the finding's majority. */
  readonly start?: Rebuild;
  /** Ends the rebuild that began at `index`, with `failure` and `kept_at`. */
  readonly end?: Rebuild;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "report" | "start" | "end";
}

/** Makes a voter the leader, once it has responded and caught up. */
export interface LeadershipTransfer {
  /** `flaredb.raft.v1.LeadershipTransfer.peer_id`. */
  readonly peerId: number;
}

/** `flaredb.raft.v1.MemberPromotion`. */
export interface MemberPromotion {
  /** `flaredb.raft.v1.MemberPromotion.peer_id`. */
  readonly peerId: number;
}

/** `flaredb.raft.v1.MemberRemoval`. */
export interface MemberRemoval {
  /** `flaredb.raft.v1.MemberRemoval.peer_id`. */
  readonly peerId: number;
  /** Skips the check that a quorum of the remaining voters is active. */
  readonly force: boolean;
}

/** Replaces a voter with a learner through joint consensus. */
export interface MemberSwap {
  /** `flaredb.raft.v1.MemberSwap.removed`. */
  readonly removed: number;
  /** `flaredb.raft.v1.MemberSwap.promoted`. */
  readonly promoted: number;
}

/** `flaredb.raft.v1.MemberChangeResponse`. */
export interface MemberChangeResponse {
  /** `flaredb.raft.v1.MemberChangeResponse.result`. */
  readonly result?: MemberChangeResult;
  /** `flaredb.raft.v1.MemberChangeResponse.error`. */
  readonly error?: MemberChangeError;
  /** Name of the field that is set. Ignored when encoding. */
  readonly outcome?: "result" | "error";
}
/** @ignore */
export const MemberChangeResponse: Codec<MemberChangeResponse> = /* @__PURE__ */ codec(".flaredb.raft.v1.MemberChangeResponse");

/** The configuration after the change, and the log index at which it took effect. */
export interface MemberChangeResult {
  /** `flaredb.raft.v1.MemberChangeResult.index`. */
  readonly index: number;
  /** `flaredb.raft.v1.MemberChangeResult.voters`. */
  readonly voters: readonly number[];
  /** `flaredb.raft.v1.MemberChangeResult.learners`. */
  readonly learners: readonly number[];
}

/** `flaredb.raft.v1.MemberChangeError`. */
export interface MemberChangeError {
  /** An error code from docs/reference/error-codes.md, such as NOT_LEADER or QUORUM_AT_RISK. */
  readonly code: string;
  /** `flaredb.raft.v1.MemberChangeError.message`. */
  readonly message: string;
  /** Set only if the change has not taken effect and never will. */
  readonly noEffect: boolean;
  /** With NOT_LEADER: the leader, or 0 if unknown. */
  readonly leaderPeerId: number;
  /** `flaredb.raft.v1.MemberChangeError.leader_node_id`. */
  readonly leaderNodeId: number;
}

/** Follows the proposal ID in `Entry.context`. A replica stops at an unknown field. */
export interface EntryFields {
  /** An encoded SessionEntry (session_state.proto). */
  readonly session?: Uint8Array;
}
/** @ignore */
export const EntryFields: Codec<EntryFields> = /* @__PURE__ */ codec(".flaredb.raft.v1.EntryFields");

/** Request ID and member addresses, carried in `ConfChange.context` and `ConfChangeV2.context`. */
export interface ConfChangeContext {
  /** The request ID: the proposing peer, a random number chosen at its startup, and a counter. All may be 0. */
  readonly proposer: number;
  /** `flaredb.raft.v1.ConfChangeContext.epoch`. */
  readonly epoch: number;
  /** `flaredb.raft.v1.ConfChangeContext.sequence`. */
  readonly sequence: number;
  /** Each replaces the record with the same ID in the member list. */
  readonly members: readonly Member[];
  /** If set, an upgrade to these versions. The change only announces it, unless it is final. */
  readonly versions?: Versions;
  /** Whether `versions` are the agreed versions for all later entries. */
  readonly isFinal: boolean;
  /** If set, replaces the findings and rebuilds in the member list. */
  readonly repairs?: Repairs;
}
/** @ignore */
export const ConfChangeContext: Codec<ConfChangeContext> = /* @__PURE__ */ codec(".flaredb.raft.v1.ConfChangeContext");

/** Carried in `Message.context` of a MsgSnapshot. See docs/contributing/divergence.md. */
export interface SnapshotContext {
  /** The sender's ComparisonReport.sources. */
  readonly sources: readonly number[];
  /** Whether the receiver's state may be more correct than the sender's. */
  readonly isDisputed: boolean;
  /** Whether the sender has no quorum without the receiver. */
  readonly isNeeded: boolean;
}
/** @ignore */
export const SnapshotContext: Codec<SnapshotContext> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotContext");

/** Asks for the outcomes and digests of replicas. See docs/contributing/divergence.md. */
export interface ComparisonRequest {
  /** At most 256, each for another region. */
  readonly queries: readonly ComparisonQuery[];
}

/** `flaredb.raft.v1.ComparisonQuery`. */
export interface ComparisonQuery {
  /** `flaredb.raft.v1.ComparisonQuery.region_id`. */
  readonly regionId: number;
  /** The sender's replica. */
  readonly peerId: number;
  /** The log entries whose outcomes are requested. */
  readonly firstIndex: number;
  /** `flaredb.raft.v1.ComparisonQuery.last_index`. */
  readonly lastIndex: number;
  /** The check entry whose digest is requested, or 0. */
  readonly digestIndex: number;
  /** Asks the receiver to run its own comparison now. */
  readonly urgent: boolean;
  /** The entry for which `exception` or `tables` are requested, or 0. */
  readonly detailIndex: number;
}

/** `flaredb.raft.v1.ComparisonResponse`. */
export interface ComparisonResponse {
  /** Omits the regions in which the sender is not a known member. */
  readonly reports: readonly ComparisonReport[];
}
/** @ignore */
export const ComparisonResponse: Codec<ComparisonResponse> = /* @__PURE__ */ codec(".flaredb.raft.v1.ComparisonResponse");

/** A replica that is out of service sets only the first three fields. */
export interface ComparisonReport {
  /** `flaredb.raft.v1.ComparisonReport.region_id`. */
  readonly regionId: number;
  /** `flaredb.raft.v1.ComparisonReport.peer_id`. */
  readonly peerId: number;
  /** Index of the last configuration change that it has applied. */
  readonly confStateIndex: number;
  /** `flaredb.raft.v1.ComparisonReport.last_applied`. */
  readonly lastApplied: number;
  /** The part of the requested entries whose outcomes follow. May be empty. */
  readonly firstIndex: number;
  /** `flaredb.raft.v1.ComparisonReport.last_index`. */
  readonly lastIndex: number;
  /** Indexes of the commands that threw, ascending. */
  readonly failures: readonly number[];
  /** Empty if the replica has no digest at the requested index. */
  readonly digest: string;
  /** `flaredb.raft.v1.ComparisonReport.digest_format`. */
  readonly digestFormat: string;
  /** Whether that digest is still being computed. */
  readonly hashing: boolean;
  /** The replicas from whose unconfirmed snapshots its state derives. 0 stands for commands that it applied with a release above the cluster's version. */
  readonly sources: readonly number[];
  /** The index up to which it has finished comparing. */
  readonly comparedIndex: number;
  /** The last index at which a majority had its digest. Without a digest, `compared_index`. */
  readonly verifiedIndex: number;
  /** The exception of the command at `detail_index`, or the parts of the digest at that index. */
  readonly exception: string;
  /** `flaredb.raft.v1.ComparisonReport.tables`. */
  readonly tables: readonly TableDigest[];
  /** Whether the state that a finding is about has been replaced, because the quorum needed it. */
  readonly isReplaced: boolean;
}

/** `flaredb.raft.v1.TableDigest`. */
export interface TableDigest {
  /** `flaredb.raft.v1.TableDigest.name`. */
  readonly name: string;
  /** `flaredb.raft.v1.TableDigest.digest`. */
  readonly digest: string;
}

/** A peer request with its handshake. */
export interface AskRequest {
  /** Identifies the sender and the intended receiver. */
  readonly hello?: Hello;
  /** An encoded PeerRequest (peer.proto). At most 64 KiB. */
  readonly body: Uint8Array;
  /** Asks only for the listener's `process`. The body is ignored, and the response has none. */
  readonly probe: boolean;
}
/** @ignore */
export const AskRequest: Codec<AskRequest> = /* @__PURE__ */ codec(".flaredb.raft.v1.AskRequest");

/** The response to a peer request. */
export interface AskResponse {
  /** The encoded response that PeerRequest specifies. At most 64 KiB. */
  readonly body: Uint8Array;
  /** The listener's process ID. See Hello. */
  readonly process: string;
}
/** @ignore */
export const AskResponse: Codec<AskResponse> = /* @__PURE__ */ codec(".flaredb.raft.v1.AskResponse");

/** A message from the dialer: the handshake, a batch of Raft messages, a ping or a part. */
export interface Frame {
  /** `flaredb.raft.v1.Frame.hello`. */
  readonly hello?: Hello;
  /** Raft messages in send order. At most 65,536. */
  readonly messages: readonly Lazy<RegionMessage>[];
  /** Requests a Reply with `pong` at once. Needs `Welcome.lanes`. Not counted in `received_bytes`. */
  readonly ping?: boolean;
  /** Needs `Welcome.lanes`. Only its `data` is counted in `received_bytes`. */
  readonly part?: FramePart;
}
/** @ignore */
export const Frame: Codec<Frame> = /* @__PURE__ */ codec(".flaredb.raft.v1.Frame");

/** The next bytes of an encoded Frame of messages, which is processed once it is complete. */
export interface FramePart {
  /** Size of the whole Frame. */
  readonly frameBytes: number;
  /** `flaredb.raft.v1.FramePart.data`. */
  readonly data: Uint8Array;
}

/** A message from the listener: the handshake response or an acknowledgement. */
export interface Reply {
  /** Handshake response. Only set in the first reply. */
  readonly welcome?: Welcome;
  /** Total bytes of the frames processed since the handshake. Sent at least once per quarter window. */
  readonly receivedBytes: number;
  /** Asks the dialer to show that it is running, by sending one empty Frame. Sent only to a dialer with a process ID. */
  readonly probe: boolean;
  /** The listener is shutting down, so the dialer need not report an outage. Affects only logging. */
  readonly stopping: boolean;
  /** Responds to `Frame.ping`. */
  readonly pong?: boolean;
  /** Bytes that have arrived of an incomplete Frame. On a bulk stream, the listener replies within about 25 ms of any arrival, so that the dialer can tell slow progress from none. */
  readonly partialBytes?: number;
}
/** @ignore */
export const Reply: Codec<Reply> = /* @__PURE__ */ codec(".flaredb.raft.v1.Reply");

/** Handshake request that identifies the sender and the intended receiver. */
export interface Hello {
  /** The lowest version that the dialer supports. The body of an Ask must be valid in this version. */
  readonly protocolVersion: number;
  /** Cluster name, equal on all nodes. At most 128 bytes of UTF-8. */
  readonly clusterId: string;
  /** The dialer's node ID. */
  readonly fromNode: number;
  /** Node ID of the intended receiver. */
  readonly toNode: number;
  /** Optional features that the dialer supports: at most 64 names of at most 128 bytes each. Unknown names are ignored. `quiescence`: the node sends node heartbeats, and lets idle regions stop theirs. `leader-probe`: the node relays probes (`RegionMessage.probe_hop`). */
  readonly features: readonly string[];
  /** Cluster identity assigned at bootstrap: 32 hexadecimal digits. Distinguishes clusters with the same name. Empty until the node has bootstrapped or joined; such a node may only call Ask. */
  readonly identity: string;
  /** Process ID: random, new at each start, and at most 128 bytes. A node accepts one process per node ID, and rejects another while that one responds to a probe. Empty while `identity` is, or if the node does not respond to probes; such a process is not checked. */
  readonly process: string;
  /** The highest version that the dialer supports. Defaults to `protocol_version`. */
  readonly protocolVersionMax?: number;
  /** Whether this is the stream for entries. Needs `Welcome.lanes` on the first stream. */
  readonly bulk?: boolean;
}

/** Handshake response that accepts the stream. */
export interface Welcome {
  /** The version of this stream: the highest that both sides support. */
  readonly protocolVersion: number;
  /** The listener's node ID. */
  readonly node: number;
  /** Optional features that the listener supports. */
  readonly features: readonly string[];
  /** Maximum encoded size of an eraftpb.Message that the listener accepts; 0 if unspecified. */
  readonly messageBytesMax: number;
  /** Flow-control window: the dialer pauses while at least this many bytes are unacknowledged. 0 disables flow control. */
  readonly windowBytes: number;
  /** The listener's process ID. See Hello. */
  readonly process: string;
  /** Whether the listener supports `Hello.bulk`, `Frame.ping` and `Frame.part`. */
  readonly lanes?: boolean;
}

/** A message between two peers (`message.from`, `message.to`) of a region, or a node heartbeat. */
export interface RegionMessage {
  /** ID of the Raft group, from 1 to 2^53-2. */
  readonly regionId: number;
  /** `flaredb.raft.v1.RegionMessage.message`. */
  readonly message?: Lazy<Message>;
  /** With a MsgAppendResponse: no caller on the sender waits for a commit, so the leader may send the commit index with its next append or heartbeat. */
  readonly noWaiters: boolean;
  /** The sender's wall clock in Unix milliseconds, or 0. Leaders compare it with their own. */
  readonly wallMs: number;
  /** With a MsgHeartbeatResponse: the duration in ticks of the sender's slowest recent log write. A leader with a stalled disk hands over only to followers that are faster. */
  readonly writeTicks: number;
  /** An encoded Witness (peer.proto). Optional. */
  readonly witness: Uint8Array;
  /** With a MsgTimeoutNow: an operator has chosen the receiver, which suspends leader priorities. */
  readonly isRequested: boolean;
  /** With a MsgHeartbeatResponse: the sender's leader priority and, unless that is 0, the milliseconds for which it has been fit to lead. */
  readonly leaderPriority: number;
  /** `flaredb.raft.v1.RegionMessage.healthy_ms`. */
  readonly healthyMs: number;
  /** With a MsgHeartbeatResponse, which must not reach the Raft core: a probe of the link between a preferred voter and the peer `probe_member`. Hops 1 to 4 go from the leader to that voter, to the member, and back the same way. Sent only to a node with the feature `leader-probe`. */
  readonly probeHop: number;
  /** `flaredb.raft.v1.RegionMessage.probe_member`. */
  readonly probeMember: number;
  /** With a MsgHeartbeatResponse: wakes a quiesced replica. The message must not reach the Raft core. */
  readonly wakeUp: boolean;
  /** With a MsgHeartbeat: the leader stops its heartbeats while its node has this incarnation. */
  readonly quiesceIncarnation: number;
  /** Set instead of all other fields except `wall_ms`. */
  readonly nodeHeartbeat?: NodeHeartbeat;
}
/** @ignore */
export const RegionMessage: Codec<RegionMessage> = /* @__PURE__ */ codec(".flaredb.raft.v1.RegionMessage");

/** Shows that a node is alive, in place of the heartbeats of its quiesced regions. */
export interface NodeHeartbeat {
  /** At least 1, and different on each start of the sender. */
  readonly incarnation: number;
  /** Number of times that the sender has considered the receiver down. */
  readonly outages: number;
}

/** A message from the snapshot sender. Exactly one field is set. */
export interface SnapshotFrame {
  /** `flaredb.raft.v1.SnapshotFrame.hello`. */
  readonly hello?: Hello;
  /** `flaredb.raft.v1.SnapshotFrame.begin`. */
  readonly begin?: SnapshotBegin;
  /** `flaredb.raft.v1.SnapshotFrame.chunk`. */
  readonly chunk?: SnapshotChunk;
  /** `flaredb.raft.v1.SnapshotFrame.end`. */
  readonly end?: SnapshotEnd;
  /** Aborts the transfer with this reason. At most 512 bytes. */
  readonly abort?: string;
}
/** @ignore */
export const SnapshotFrame: Codec<SnapshotFrame> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotFrame");

/** Starts or resumes a snapshot transfer. */
export interface SnapshotBegin {
  /** 16 random bytes that identify the transfer across reconnections. */
  readonly transferId: Uint8Array;
  /** ID of the Raft group. At least 1. */
  readonly regionId: number;
  /** The MsgSnapshot, without data. The receiver processes it after all chunks have arrived. */
  readonly message?: Message;
}

/** A chunk of snapshot data. */
export interface SnapshotChunk {
  /** Byte offset within the snapshot. */
  readonly offset: number;
  /** `flaredb.raft.v1.SnapshotChunk.data`. */
  readonly data: Uint8Array;
  /** CRC-32 (ISO-HDLC) of `data`. */
  readonly crc32: number;
}

/** Marks the end of the snapshot data. */
export interface SnapshotEnd {
  /** Total snapshot size in bytes. */
  readonly totalBytes: number;
  /** SHA-256 of all snapshot data. */
  readonly sha256: Uint8Array;
}

/** A message from the snapshot receiver. */
export interface SnapshotReply {
  /** `flaredb.raft.v1.SnapshotReply.welcome`. */
  readonly welcome?: Welcome;
  /** Total bytes stored since the start of the transfer. */
  readonly storedBytes: number;
  /** True once the snapshot has been received, verified and delivered. */
  readonly done: boolean;
}
/** @ignore */
export const SnapshotReply: Codec<SnapshotReply> = /* @__PURE__ */ codec(".flaredb.raft.v1.SnapshotReply");

/** A session operation. Carried in `EntryFields.session` (peer.proto). A replica stops at an unknown field instead of skipping it, because its state could diverge. */
export interface SessionEntry {
  /** Opens a session. Its result is the SessionKey. */
  readonly open?: SessionOpen;
  /** Applies the entry's command at most once per sequence number. */
  readonly command?: SessionCommand;
  /** Keeps an unused session alive. */
  readonly keepAlive?: SessionKey;
  /** Closes a session. Does nothing if the session does not exist. */
  readonly close?: SessionKey;
  /** Advances the session clock. Proposed by the leader only. */
  readonly elapsedMs?: number;
  /** Name of the field that is set. Ignored when encoding. */
  readonly operation?: "open" | "command" | "keepAlive" | "close" | "elapsedMs";
}
/** @ignore */
export const SessionEntry: Codec<SessionEntry> = /* @__PURE__ */ codec(".flaredb.raft.v1.SessionEntry");

/** `flaredb.raft.v1.SessionKey`. */
export interface SessionKey {
  /** Log index of the entry that opened the session. */
  readonly index: number;
  /** Random, up to 2^48-1. Distinguishes sessions opened at the same index in a cluster and in another restored from its backup. */
  readonly nonce: number;
  /** If nonzero, the session is found only if this owner opened it. */
  readonly owner: number;
}

/** `flaredb.raft.v1.SessionOpen`. */
export interface SessionOpen {
  /** `flaredb.raft.v1.SessionOpen.nonce`. */
  readonly nonce: number;
  /** Idle timeout on the replicated session clock. */
  readonly timeoutMs: number;
  /** Client identity. When the session table is full, the owner with the most sessions has one evicted. */
  readonly owner: number;
}

/** `flaredb.raft.v1.SessionCommand`. */
export interface SessionCommand {
  /** `flaredb.raft.v1.SessionCommand.session`. */
  readonly session: SessionKey;
  /** `flaredb.raft.v1.SessionCommand.sequence`. */
  readonly sequence: number;
  /** Results up to this sequence number may be discarded. */
  readonly acknowledged: number;
}

/** A session, stored in the state machine under the key `session/<index>`. */
export interface SessionRecord {
  /** Format version; always 1. */
  readonly version: number;
  /** `flaredb.raft.v1.SessionRecord.nonce`. */
  readonly nonce: number;
  /** `flaredb.raft.v1.SessionRecord.timeout_ms`. */
  readonly timeoutMs: number;
  /** `flaredb.raft.v1.SessionRecord.owner`. */
  readonly owner: number;
  /** Log index of the last use. */
  readonly usedIndex: number;
  /** Session clock at the last use. */
  readonly usedMs: number;
  /** `flaredb.raft.v1.SessionRecord.acknowledged`. */
  readonly acknowledged: number;
  /** Unacknowledged results, ordered by sequence number. */
  readonly results: readonly SessionResult[];
}
/** @ignore */
export const SessionRecord: Codec<SessionRecord> = /* @__PURE__ */ codec(".flaredb.raft.v1.SessionRecord");

/** `flaredb.raft.v1.SessionResult`. */
export interface SessionResult {
  /** `flaredb.raft.v1.SessionResult.sequence`. */
  readonly sequence: number;
  /** `flaredb.raft.v1.SessionResult.index`. */
  readonly index: number;
  /** `flaredb.raft.v1.SessionResult.term`. */
  readonly term: number;
  /** False if the result was too large to store. */
  readonly isKept: boolean;
  /** `flaredb.raft.v1.SessionResult.bytes`. */
  readonly bytes: Uint8Array;
}

/** Session state at the start of a snapshot of an in-memory state machine. */
export interface SessionRows {
  /** `flaredb.raft.v1.SessionRows.rows`. */
  readonly rows: readonly SessionRow[];
  /** Timestamp of the last applied command, in Unix milliseconds. */
  readonly timeMs: number;
}
/** @ignore */
export const SessionRows: Codec<SessionRows> = /* @__PURE__ */ codec(".flaredb.raft.v1.SessionRows");

/** `flaredb.raft.v1.SessionRow`. */
export interface SessionRow {
  /** `flaredb.raft.v1.SessionRow.key`. */
  readonly key: string;
  /** `flaredb.raft.v1.SessionRow.value`. */
  readonly value: Uint8Array;
}

/** The entries that one member proposed at the same time. Each commits or fails by itself. In the log, one byte of flags precedes this message. A replica stops at an unknown flag or field, because its state could diverge. */
export interface SqlGroup {
  /** The distinct SQL texts of the statements. */
  readonly texts: readonly string[];
  /** `flaredb.raft.v1.SqlGroup.entries`. */
  readonly entries: readonly SqlEntry[];
  /** The proposer's SQLite build. */
  readonly build: string;
}
/** @ignore */
export const SqlGroup: Codec<SqlGroup> = /* @__PURE__ */ codec(".flaredb.raft.v1.SqlGroup");

/** Statements that take effect together or not at all. */
export interface SqlEntry {
  /** Random. Identifies the entry to its caller, and seeds random() and randomblob(). */
  readonly id: string;
  /** 0 for a batch, 1 for a transaction, 2 for migrations. */
  readonly kind: number;
  /** `flaredb.raft.v1.SqlEntry.statements`. */
  readonly statements: readonly SqlEntryStatement[];
  /** The time that a transaction saw, in Unix milliseconds. If 0, the leader's time applies. */
  readonly timeMs: number;
  /** If nonzero, the entry takes effect only if it was appended in this term. */
  readonly term: number;
  /** `flaredb.raft.v1.SqlEntry.allows_recursion`. */
  readonly allowsRecursion: boolean;
  /** If set, the transaction commits if this is the ID of the last write, and results are not compared. Used while members have different SQLite builds. */
  readonly follows?: string;
  /** `flaredb.raft.v1.SqlEntry.turn`. */
  readonly turn?: SqlTurn;
}

/** `flaredb.raft.v1.SqlEntryStatement`. */
export interface SqlEntryStatement {
  /** Position in SqlGroup.texts. */
  readonly text: number;
  /** `flaredb.raft.v1.SqlEntryStatement.args`. */
  readonly args: readonly SqlEntryValue[];
  /** The results that the statement must have. Each is compared only if it is set. */
  readonly digest?: string;
  /** `flaredb.raft.v1.SqlEntryStatement.changes`. */
  readonly changes?: number;
  /** `flaredb.raft.v1.SqlEntryStatement.rowid`. */
  readonly rowid?: bigint;
  /** The name of a migration, whose text is a script. */
  readonly name?: string;
}

/** NULL if no field is set. */
export interface SqlEntryValue {
  /** `flaredb.raft.v1.SqlEntryValue.integer`. */
  readonly integer?: bigint;
  /** `flaredb.raft.v1.SqlEntryValue.real`. */
  readonly real?: number;
  /** `flaredb.raft.v1.SqlEntryValue.text`. */
  readonly text?: string;
  /** `flaredb.raft.v1.SqlEntryValue.blob`. */
  readonly blob?: Uint8Array;
  /** Name of the field that is set. Ignored when encoding. */
  readonly value?: "integer" | "real" | "text" | "blob";
}

/** Schedules the attempts of conflicting transactions. Never affects the outcome of an entry. */
export interface SqlTurn {
  /** Node ID of the caller. */
  readonly member: number;
  /** Whether the entry ends the caller's turn. */
  readonly ends: boolean;
  /** If nonzero, requests a turn of at most this duration. */
  readonly requestMs: number;
  /** Whether statements and batches should also wait during the requested turn. */
  readonly isExclusive: boolean;
}

/** Methods of `flaredb.raft.v1.RaftService`. */
export const RaftService = {
  Deliver: { path: "/flaredb.raft.v1.RaftService/Deliver", request: /* @__PURE__ */ codec<Frame>(".flaredb.raft.v1.Frame"), response: /* @__PURE__ */ codec<Reply>(".flaredb.raft.v1.Reply"), requestStream: true, responseStream: true },
  SendSnapshot: { path: "/flaredb.raft.v1.RaftService/SendSnapshot", request: /* @__PURE__ */ codec<SnapshotFrame>(".flaredb.raft.v1.SnapshotFrame"), response: /* @__PURE__ */ codec<SnapshotReply>(".flaredb.raft.v1.SnapshotReply"), requestStream: true, responseStream: true },
  Ask: { path: "/flaredb.raft.v1.RaftService/Ask", request: /* @__PURE__ */ codec<AskRequest>(".flaredb.raft.v1.AskRequest"), response: /* @__PURE__ */ codec<AskResponse>(".flaredb.raft.v1.AskResponse"), requestStream: false, responseStream: false },
};
