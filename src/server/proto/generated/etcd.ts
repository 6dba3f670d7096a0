/**
 * Generated from proto/ by `deno task generate`. Do not edit.
 *
 * @module
 */
// deno-lint-ignore-file

import { bundle, type Codec, type Method } from "../../../api/internal_client.ts";

const codec = /* @__PURE__ */ bundle(() => ({
  "flaredb.v1.SqlRequest": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"statements":{"id":2,"type":"string"},"position":{"id":3,"type":".flaredb.v1.SessionPosition","options":{"always":true}},"isLocal":{"id":4,"type":"bool","options":{"protoName":"is_local"}}}},
  "flaredb.v1.SqlResponse": {"fields":{"results":{"id":1,"type":"string"},"errorCode":{"id":2,"type":"string","options":{"protoName":"error_code"}},"errorMessage":{"id":3,"type":"string","options":{"protoName":"error_message"}}}},
  "flaredb.v1.SessionOpenRequest": {"fields":{"timeoutMs":{"id":1,"type":"uint64","options":{"protoName":"timeout_ms","overflow":"clamp"}}}},
  "flaredb.v1.SessionOpenResponse": {"fields":{"id":{"id":1,"type":"string","options":{"protoName":"session"}}}},
  "flaredb.v1.SessionCloseRequest": {"fields":{"id":{"id":1,"type":"string","options":{"protoName":"session"}}}},
  "flaredb.v1.SessionCloseResponse": {"fields":{}},
  "flaredb.v1.SessionPosition": {"fields":{"id":{"id":1,"type":"string","options":{"protoName":"session"}},"sequence":{"id":2,"type":"uint64","options":{"overflow":"clamp"}},"acknowledged":{"id":3,"type":"uint64","options":{"overflow":"clamp"}}}},
  "flaredb.v1.SessionPutRequest": {"fields":{"position":{"id":1,"type":".flaredb.v1.SessionPosition","options":{"always":true}},"request":{"id":2,"type":".etcdserverpb.PutRequest","options":{"always":true}}}},
  "flaredb.v1.SessionDeleteRangeRequest": {"fields":{"position":{"id":1,"type":".flaredb.v1.SessionPosition","options":{"always":true}},"request":{"id":2,"type":".etcdserverpb.DeleteRangeRequest","options":{"always":true}}}},
  "flaredb.v1.SessionTxnRequest": {"fields":{"position":{"id":1,"type":".flaredb.v1.SessionPosition","options":{"always":true}},"request":{"id":2,"type":".etcdserverpb.TxnRequest","options":{"always":true}}}},
  "flaredb.v1.CountersRequest": {"fields":{}},
  "flaredb.v1.Counter": {"fields":{"name":{"id":1,"type":"string"},"value":{"id":2,"type":"uint64"}}},
  "flaredb.v1.CountersResponse": {"fields":{"counters":{"id":1,"type":".flaredb.v1.Counter","rule":"repeated"}}},
  "flaredb.v1.CheckRequest": {"fields":{}},
  "flaredb.v1.CheckResponse": {"fields":{"index":{"id":1,"type":"uint64"},"divergences":{"id":2,"type":".flaredb.v1.DivergedMember","rule":"repeated"},"unchecked":{"id":3,"type":"uint64","rule":"repeated"}}},
  "flaredb.v1.DivergedMember": {"fields":{"peerId":{"id":1,"type":"uint64","options":{"protoName":"peer_id"}},"index":{"id":2,"type":"uint64"},"isStopped":{"id":3,"type":"bool","options":{"protoName":"is_stopped"}},"differsFrom":{"id":4,"type":"uint64","rule":"repeated","options":{"protoName":"differs_from"}},"cause":{"id":5,"type":"string"},"recordedAt":{"id":6,"type":"uint64","options":{"protoName":"recorded_at"}}}},
  "flaredb.v1.RebuildRequest": {"fields":{"nodeId":{"id":1,"type":"uint64","options":{"protoName":"node_id"}},"regionId":{"id":2,"type":"uint64","options":{"protoName":"region_id"}},"sourceNodeId":{"id":3,"type":"uint64","options":{"protoName":"source_node_id"}}}},
  "flaredb.v1.RebuildResponse": {"fields":{"replicas":{"id":1,"type":".flaredb.v1.RebuiltReplica","rule":"repeated"}}},
  "flaredb.v1.RebuiltReplica": {"fields":{"regionId":{"id":1,"type":"uint64","options":{"protoName":"region_id"}},"sourceNodeId":{"id":2,"type":"uint64","options":{"protoName":"source_node_id"}},"keptAt":{"id":3,"type":"string","options":{"protoName":"kept_at"}}}},
  "flaredb.v1.TraceContexts": {"fields":{"contexts":{"id":1,"type":".flaredb.v1.TraceContext","rule":"repeated"}}},
  "flaredb.v1.TraceContext": {"fields":{"entry":{"id":1,"type":"uint32"},"headers":{"id":2,"type":".flaredb.v1.TraceHeader","rule":"repeated"}}},
  "flaredb.v1.TraceHeader": {"fields":{"name":{"id":1,"type":"string"},"value":{"id":2,"type":"string"}}},
  "flaredb.kv.Command": {"fields":{"version":{"id":1,"type":"uint32"},"caller":{"id":2,"type":".flaredb.kv.Caller"},"ignoreValueLimit":{"id":3,"type":"uint64","options":{"protoName":"ignore_value_limit"}},"limit":{"id":11,"type":"uint64"},"put":{"id":4,"type":".etcdserverpb.PutRequest"},"deleteRange":{"id":5,"type":".etcdserverpb.DeleteRangeRequest","options":{"protoName":"delete_range"}},"txn":{"id":6,"type":".etcdserverpb.TxnRequest"},"compaction":{"id":7,"type":".etcdserverpb.CompactionRequest"},"leaseGrant":{"id":8,"type":".etcdserverpb.LeaseGrantRequest","options":{"protoName":"lease_grant"}},"leaseRevoke":{"id":9,"type":".etcdserverpb.LeaseRevokeRequest","options":{"protoName":"lease_revoke"}},"alarm":{"id":10,"type":".etcdserverpb.AlarmRequest"},"leaseExpiry":{"id":20,"type":".flaredb.kv.LeaseExpiry","options":{"protoName":"lease_expiry"}},"revisionBump":{"id":23,"type":".flaredb.kv.RevisionBump","options":{"protoName":"revision_bump"}},"authEnable":{"id":1000,"type":".etcdserverpb.AuthEnableRequest","options":{"protoName":"auth_enable"}},"authDisable":{"id":1011,"type":".etcdserverpb.AuthDisableRequest","options":{"protoName":"auth_disable"}},"login":{"id":1012,"type":".flaredb.kv.Login"},"authUserAdd":{"id":1100,"type":".etcdserverpb.AuthUserAddRequest","options":{"protoName":"auth_user_add"}},"authUserDelete":{"id":1101,"type":".etcdserverpb.AuthUserDeleteRequest","options":{"protoName":"auth_user_delete"}},"authUserChangePassword":{"id":1103,"type":".etcdserverpb.AuthUserChangePasswordRequest","options":{"protoName":"auth_user_change_password"}},"authUserGrantRole":{"id":1104,"type":".etcdserverpb.AuthUserGrantRoleRequest","options":{"protoName":"auth_user_grant_role"}},"authUserRevokeRole":{"id":1105,"type":".etcdserverpb.AuthUserRevokeRoleRequest","options":{"protoName":"auth_user_revoke_role"}},"authRoleAdd":{"id":1200,"type":".etcdserverpb.AuthRoleAddRequest","options":{"protoName":"auth_role_add"}},"authRoleDelete":{"id":1201,"type":".etcdserverpb.AuthRoleDeleteRequest","options":{"protoName":"auth_role_delete"}},"authRoleGrantPermission":{"id":1203,"type":".etcdserverpb.AuthRoleGrantPermissionRequest","options":{"protoName":"auth_role_grant_permission"}},"authRoleRevokePermission":{"id":1204,"type":".etcdserverpb.AuthRoleRevokePermissionRequest","options":{"protoName":"auth_role_revoke_permission"}}},"oneofs":{"_ignoreValueLimit":{"oneof":["ignoreValueLimit"]},"_limit":{"oneof":["limit"]},"request":{"oneof":["put","deleteRange","txn","compaction","leaseGrant","leaseRevoke","alarm","leaseExpiry","revisionBump","authEnable","authDisable","login","authUserAdd","authUserDelete","authUserChangePassword","authUserGrantRole","authUserRevokeRole","authRoleAdd","authRoleDelete","authRoleGrantPermission","authRoleRevokePermission"]}}},
  "flaredb.kv.CommandVersion": {"fields":{"version":{"id":1,"type":"uint32"}}},
  "flaredb.kv.LeaseCommand": {"fields":{"leaseGrant":{"id":8,"type":".etcdserverpb.LeaseGrantRequest","options":{"protoName":"lease_grant"}},"leaseRevoke":{"id":9,"type":".etcdserverpb.LeaseRevokeRequest","options":{"protoName":"lease_revoke"}},"leaseExpiry":{"id":20,"type":".flaredb.kv.LeaseExpiry","options":{"protoName":"lease_expiry"}}},"oneofs":{"request":{"oneof":["leaseGrant","leaseRevoke","leaseExpiry"]}}},
  "flaredb.kv.Caller": {"fields":{"user":{"id":1,"type":"string"},"revision":{"id":2,"type":"int64"},"isMember":{"id":3,"type":"bool","options":{"protoName":"is_member"}}}},
  "flaredb.kv.Login": {"fields":{"user":{"id":1,"type":"string"},"revision":{"id":2,"type":"int64"},"tokenHash":{"id":3,"type":"string","options":{"protoName":"token_hash"}}}},
  "flaredb.kv.LeaseExpiry": {"fields":{"id":{"id":1,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}},"term":{"id":2,"type":"uint64"},"index":{"id":3,"type":"uint64"}}},
  "flaredb.kv.RevisionBump": {"fields":{"amount":{"id":1,"type":"uint64"}}},
  "flaredb.kv.LeaseQueries": {"fields":{"queries":{"id":1,"type":".flaredb.kv.LeaseQuery","rule":"repeated"}}},
  "flaredb.kv.LeaseQuery": {"fields":{"id":{"id":1,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}},"renew":{"id":2,"type":"bool"}}},
  "flaredb.kv.LeaseReports": {"fields":{"reports":{"id":1,"type":".flaredb.kv.LeaseReport","rule":"repeated"}}},
  "flaredb.kv.LeaseReport": {"fields":{"ttl":{"id":1,"type":"int64"},"remaining":{"id":2,"type":"int64"},"pendingIndex":{"id":3,"type":"uint64","options":{"protoName":"pending_index"}},"isExpiring":{"id":4,"type":"bool","options":{"protoName":"is_expiring"}}}},
  "flaredb.kv.Outcome": {"fields":{"put":{"id":1,"type":".flaredb.kv.PutOutcome"},"deleteRange":{"id":2,"type":".flaredb.kv.DeleteRangeOutcome","options":{"protoName":"delete_range"}},"range":{"id":3,"type":".flaredb.kv.RangeOutcome"},"txn":{"id":4,"type":".flaredb.kv.TxnOutcome"},"none":{"id":5,"type":".flaredb.kv.NoOutcome"},"failure":{"id":6,"type":".flaredb.kv.FailureOutcome"},"done":{"id":7,"type":".flaredb.kv.DoneOutcome"}},"oneofs":{"kind":{"oneof":["put","deleteRange","range","txn","none","failure","done"]}}},
  "flaredb.kv.PutOutcome": {"fields":{"revision":{"id":1,"type":"int64"},"previous":{"id":2,"type":"int64"}}},
  "flaredb.kv.DeleteRangeOutcome": {"fields":{"revision":{"id":1,"type":"int64"},"previous":{"id":2,"type":".flaredb.kv.RangeOutcome"},"deleted":{"id":3,"type":"int64"}}},
  "flaredb.kv.RangeOutcome": {"fields":{"revision":{"id":1,"type":"int64"},"request":{"id":2,"type":".etcdserverpb.RangeRequest","options":{"always":true}},"sequence":{"id":3,"type":"int64"},"base":{"id":4,"type":"int64"}}},
  "flaredb.kv.TxnOutcome": {"fields":{"revision":{"id":1,"type":"int64"},"outcomes":{"id":2,"type":".flaredb.kv.Outcome","rule":"repeated"},"succeeded":{"id":3,"type":"bool"}}},
  "flaredb.kv.NoOutcome": {"fields":{}},
  "flaredb.kv.FailureOutcome": {"fields":{"revision":{"id":1,"type":"int64"},"reason":{"id":2,"type":"string"},"message":{"id":3,"type":"string"}}},
  "flaredb.kv.DoneOutcome": {"fields":{"revision":{"id":1,"type":"int64"}}},
  "flaredb.kv.ServerRequest": {"fields":{"leases":{"id":1,"type":".flaredb.kv.LeaseQueries"},"dashboard":{"id":2,"type":".flaredb.kv.DashboardRequest"}},"oneofs":{"request":{"oneof":["leases","dashboard"]}}},
  "flaredb.kv.DashboardRequest": {"fields":{}},
  "flaredb.kv.DashboardReport": {"fields":{"nodeId":{"id":1,"type":"uint64","options":{"protoName":"node_id"}},"role":{"id":2,"type":"string"},"term":{"id":3,"type":"uint64"},"leaderNodeId":{"id":4,"type":"uint64","options":{"protoName":"leader_node_id"}},"commitIndex":{"id":5,"type":"uint64","options":{"protoName":"commit_index"}},"lastApplied":{"id":6,"type":"uint64","options":{"protoName":"last_applied"}},"lastIndex":{"id":7,"type":"uint64","options":{"protoName":"last_index"}},"problem":{"id":8,"type":"string"},"followers":{"id":9,"type":".flaredb.kv.DashboardFollower","rule":"repeated"},"version":{"id":10,"type":"string"},"startedAt":{"id":11,"type":"double","options":{"protoName":"started_at"}},"cpuSeconds":{"id":12,"type":"double","options":{"protoName":"cpu_seconds"}},"memoryBytes":{"id":13,"type":"uint64","options":{"protoName":"memory_bytes"}},"revision":{"id":14,"type":"uint64"},"bytes":{"id":15,"type":"uint64"},"inUseBytes":{"id":16,"type":"uint64","options":{"protoName":"in_use_bytes"}},"elections":{"id":17,"type":".flaredb.kv.DashboardElection","rule":"repeated"},"reads":{"id":18,"type":".flaredb.kv.DashboardHistogram"},"writes":{"id":19,"type":".flaredb.kv.DashboardHistogram"},"syncs":{"id":20,"type":".flaredb.kv.DashboardHistogram"}}},
  "flaredb.kv.DashboardFollower": {"fields":{"nodeId":{"id":1,"type":"uint64","options":{"protoName":"node_id"}},"matchIndex":{"id":2,"type":"uint64","options":{"protoName":"match_index"}},"state":{"id":3,"type":"string"}}},
  "flaredb.kv.DashboardElection": {"fields":{"at":{"id":1,"type":"uint64"},"term":{"id":2,"type":"uint64"},"nodeId":{"id":3,"type":"uint64","options":{"protoName":"node_id"}},"role":{"id":4,"type":"string"}}},
  "flaredb.kv.DashboardHistogram": {"fields":{"bounds":{"id":1,"type":"double","rule":"repeated"},"counts":{"id":2,"type":"uint64","rule":"repeated"}}},
  "flaredb.kv.SnapshotRecord": {"fields":{"header":{"id":1,"type":".flaredb.kv.SnapshotHeader"},"nodeState":{"id":2,"type":".flaredb.kv.NodeState","options":{"protoName":"node_state"}},"versions":{"id":3,"type":".flaredb.kv.Versions"},"end":{"id":4,"type":".flaredb.kv.SnapshotEnd"},"lease":{"id":5,"type":".flaredb.kv.Lease"},"alarm":{"id":6,"type":".flaredb.kv.Alarm"},"auth":{"id":7,"type":".flaredb.kv.NodeState"}},"oneofs":{"record":{"oneof":["header","nodeState","versions","end","lease","alarm","auth"]}}},
  "flaredb.kv.SnapshotHeader": {"fields":{"version":{"id":1,"type":"uint32"},"lastApplied":{"id":2,"type":"uint64","options":{"protoName":"last_applied"}},"revision":{"id":3,"type":"int64"},"compactedRevision":{"id":4,"type":"int64","options":{"protoName":"compacted_revision"}},"sequence":{"id":5,"type":"uint64"}}},
  "flaredb.kv.Lease": {"fields":{"id":{"id":1,"type":"int64","options":{"jstype":"JS_STRING"}},"ttl":{"id":2,"type":"int64"},"grantedIndex":{"id":3,"type":"uint64","options":{"protoName":"granted_index"}},"owner":{"id":4,"type":"string"}}},
  "flaredb.kv.Alarm": {"fields":{"memberId":{"id":1,"type":"uint64","options":{"protoName":"member_id","jstype":"JS_STRING"}},"type":{"id":2,"type":"int64"}}},
  "flaredb.kv.AuthState": {"fields":{"isEnabled":{"id":1,"type":"bool","options":{"protoName":"is_enabled"}},"revision":{"id":2,"type":"int64"},"since":{"id":3,"type":"int64"}}},
  "flaredb.kv.User": {"fields":{"password":{"id":1,"type":"string"},"roles":{"id":2,"type":"string","rule":"repeated"},"since":{"id":3,"type":"int64"}}},
  "flaredb.kv.Role": {"fields":{"permissions":{"id":1,"type":".authpb.Permission","rule":"repeated"}}},
  "flaredb.kv.NodeState": {"fields":{"key":{"id":1,"type":"string"},"value":{"id":2,"type":"bytes"}}},
  "flaredb.kv.Versions": {"fields":{"sequences":{"id":1,"type":"uint64","rule":"repeated"},"pairs":{"id":2,"type":".mvccpb.KeyValue","rule":"repeated"}}},
  "flaredb.kv.SnapshotEnd": {"fields":{"records":{"id":1,"type":"uint64"},"crc32":{"id":2,"type":"uint32"}}},
  "etcdserverpb.ResponseHeader": {"fields":{"clusterId":{"id":1,"type":"uint64","options":{"protoName":"cluster_id","jstype":"JS_STRING"}},"memberId":{"id":2,"type":"uint64","options":{"protoName":"member_id","jstype":"JS_STRING"}},"revision":{"id":3,"type":"int64"},"raftTerm":{"id":4,"type":"uint64","options":{"protoName":"raft_term"}}}},
  "etcdserverpb.RangeRequest": {"fields":{"key":{"id":1,"type":"bytes"},"rangeEnd":{"id":2,"type":"bytes","options":{"protoName":"range_end"}},"limit":{"id":3,"type":"int64"},"revision":{"id":4,"type":"int64"},"sortOrder":{"id":5,"type":".etcdserverpb.RangeRequest.SortOrder","options":{"protoName":"sort_order"}},"sortTarget":{"id":6,"type":".etcdserverpb.RangeRequest.SortTarget","options":{"protoName":"sort_target"}},"serializable":{"id":7,"type":"bool"},"keysOnly":{"id":8,"type":"bool","options":{"protoName":"keys_only"}},"countOnly":{"id":9,"type":"bool","options":{"protoName":"count_only"}},"minModRevision":{"id":10,"type":"int64","options":{"protoName":"min_mod_revision"}},"maxModRevision":{"id":11,"type":"int64","options":{"protoName":"max_mod_revision"}},"minCreateRevision":{"id":12,"type":"int64","options":{"protoName":"min_create_revision"}},"maxCreateRevision":{"id":13,"type":"int64","options":{"protoName":"max_create_revision"}}},"nested":{"SortOrder":{"values":{"NONE":0,"ASCEND":1,"DESCEND":2}},"SortTarget":{"values":{"KEY":0,"VERSION":1,"CREATE":2,"MOD":3,"VALUE":4}}}},
  "etcdserverpb.RangeResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"kvs":{"id":2,"type":".mvccpb.KeyValue","rule":"repeated"},"more":{"id":3,"type":"bool"},"count":{"id":4,"type":"int64"}}},
  "etcdserverpb.RangeStreamResponse": {"fields":{"rangeResponse":{"id":1,"type":".etcdserverpb.RangeResponse","options":{"protoName":"range_response"}}}},
  "etcdserverpb.PutRequest": {"fields":{"key":{"id":1,"type":"bytes"},"value":{"id":2,"type":"bytes"},"lease":{"id":3,"type":"int64","options":{"jstype":"JS_STRING"}},"prevKv":{"id":4,"type":"bool","options":{"protoName":"prev_kv"}},"ignoreValue":{"id":5,"type":"bool","options":{"protoName":"ignore_value"}},"ignoreLease":{"id":6,"type":"bool","options":{"protoName":"ignore_lease"}}}},
  "etcdserverpb.PutResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"prevKv":{"id":2,"type":".mvccpb.KeyValue","options":{"protoName":"prev_kv"}}}},
  "etcdserverpb.DeleteRangeRequest": {"fields":{"key":{"id":1,"type":"bytes"},"rangeEnd":{"id":2,"type":"bytes","options":{"protoName":"range_end"}},"prevKv":{"id":3,"type":"bool","options":{"protoName":"prev_kv"}}}},
  "etcdserverpb.DeleteRangeResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"deleted":{"id":2,"type":"int64"},"prevKvs":{"id":3,"type":".mvccpb.KeyValue","rule":"repeated","options":{"protoName":"prev_kvs"}}}},
  "etcdserverpb.RequestOp": {"fields":{"requestRange":{"id":1,"type":".etcdserverpb.RangeRequest","options":{"protoName":"request_range"}},"requestPut":{"id":2,"type":".etcdserverpb.PutRequest","options":{"protoName":"request_put"}},"requestDeleteRange":{"id":3,"type":".etcdserverpb.DeleteRangeRequest","options":{"protoName":"request_delete_range"}},"requestTxn":{"id":4,"type":".etcdserverpb.TxnRequest","options":{"protoName":"request_txn"}}},"oneofs":{"request":{"oneof":["requestRange","requestPut","requestDeleteRange","requestTxn"]}}},
  "etcdserverpb.ResponseOp": {"fields":{"responseRange":{"id":1,"type":".etcdserverpb.RangeResponse","options":{"protoName":"response_range"}},"responsePut":{"id":2,"type":".etcdserverpb.PutResponse","options":{"protoName":"response_put"}},"responseDeleteRange":{"id":3,"type":".etcdserverpb.DeleteRangeResponse","options":{"protoName":"response_delete_range"}},"responseTxn":{"id":4,"type":".etcdserverpb.TxnResponse","options":{"protoName":"response_txn"}}},"oneofs":{"response":{"oneof":["responseRange","responsePut","responseDeleteRange","responseTxn"]}}},
  "etcdserverpb.Compare": {"fields":{"result":{"id":1,"type":".etcdserverpb.Compare.CompareResult"},"target":{"id":2,"type":".etcdserverpb.Compare.CompareTarget"},"key":{"id":3,"type":"bytes"},"version":{"id":4,"type":"int64"},"createRevision":{"id":5,"type":"int64","options":{"protoName":"create_revision"}},"modRevision":{"id":6,"type":"int64","options":{"protoName":"mod_revision"}},"value":{"id":7,"type":"bytes"},"lease":{"id":8,"type":"int64","options":{"jstype":"JS_STRING"}},"rangeEnd":{"id":64,"type":"bytes","options":{"protoName":"range_end"}}},"oneofs":{"targetUnion":{"oneof":["version","createRevision","modRevision","value","lease"]}},"nested":{"CompareResult":{"values":{"EQUAL":0,"GREATER":1,"LESS":2,"NOT_EQUAL":3}},"CompareTarget":{"values":{"VERSION":0,"CREATE":1,"MOD":2,"VALUE":3,"LEASE":4}}}},
  "etcdserverpb.TxnRequest": {"fields":{"compare":{"id":1,"type":".etcdserverpb.Compare","rule":"repeated"},"success":{"id":2,"type":".etcdserverpb.RequestOp","rule":"repeated"},"failure":{"id":3,"type":".etcdserverpb.RequestOp","rule":"repeated"}}},
  "etcdserverpb.TxnResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"succeeded":{"id":2,"type":"bool"},"responses":{"id":3,"type":".etcdserverpb.ResponseOp","rule":"repeated"}}},
  "etcdserverpb.CompactionRequest": {"fields":{"revision":{"id":1,"type":"int64"},"physical":{"id":2,"type":"bool"}}},
  "etcdserverpb.CompactionResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.WatchRequest": {"fields":{"createRequest":{"id":1,"type":".etcdserverpb.WatchCreateRequest","options":{"protoName":"create_request"}},"cancelRequest":{"id":2,"type":".etcdserverpb.WatchCancelRequest","options":{"protoName":"cancel_request"}},"progressRequest":{"id":3,"type":".etcdserverpb.WatchProgressRequest","options":{"protoName":"progress_request"}}},"oneofs":{"requestUnion":{"oneof":["createRequest","cancelRequest","progressRequest"]}}},
  "etcdserverpb.WatchCreateRequest": {"fields":{"key":{"id":1,"type":"bytes"},"rangeEnd":{"id":2,"type":"bytes","options":{"protoName":"range_end"}},"startRevision":{"id":3,"type":"int64","options":{"protoName":"start_revision"}},"progressNotify":{"id":4,"type":"bool","options":{"protoName":"progress_notify"}},"filters":{"id":5,"type":".etcdserverpb.WatchCreateRequest.FilterType","rule":"repeated"},"prevKv":{"id":6,"type":"bool","options":{"protoName":"prev_kv"}},"watchId":{"id":7,"type":"int64","options":{"protoName":"watch_id","jstype":"JS_STRING"}},"fragment":{"id":8,"type":"bool"}},"nested":{"FilterType":{"values":{"NOPUT":0,"NODELETE":1}}}},
  "etcdserverpb.WatchCancelRequest": {"fields":{"watchId":{"id":1,"type":"int64","options":{"protoName":"watch_id","jstype":"JS_STRING"}}}},
  "etcdserverpb.WatchProgressRequest": {"fields":{}},
  "etcdserverpb.WatchResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"watchId":{"id":2,"type":"int64","options":{"protoName":"watch_id","jstype":"JS_STRING"}},"created":{"id":3,"type":"bool"},"canceled":{"id":4,"type":"bool"},"compactRevision":{"id":5,"type":"int64","options":{"protoName":"compact_revision"}},"cancelReason":{"id":6,"type":"string","options":{"protoName":"cancel_reason"}},"fragment":{"id":7,"type":"bool"},"events":{"id":11,"type":".mvccpb.Event","rule":"repeated"}}},
  "etcdserverpb.LeaseGrantRequest": {"fields":{"ttl":{"id":1,"type":"int64","options":{"protoName":"TTL"}},"id":{"id":2,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}}}},
  "etcdserverpb.LeaseGrantResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"id":{"id":2,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}},"ttl":{"id":3,"type":"int64","options":{"protoName":"TTL"}},"error":{"id":4,"type":"string"}}},
  "etcdserverpb.LeaseRevokeRequest": {"fields":{"id":{"id":1,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}}}},
  "etcdserverpb.LeaseRevokeResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.LeaseKeepAliveRequest": {"fields":{"id":{"id":1,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}}}},
  "etcdserverpb.LeaseKeepAliveResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"id":{"id":2,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}},"ttl":{"id":3,"type":"int64","options":{"protoName":"TTL"}}}},
  "etcdserverpb.LeaseTimeToLiveRequest": {"fields":{"id":{"id":1,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}},"keys":{"id":2,"type":"bool"}}},
  "etcdserverpb.LeaseTimeToLiveResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"id":{"id":2,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}},"ttl":{"id":3,"type":"int64","options":{"protoName":"TTL"}},"grantedTtl":{"id":4,"type":"int64","options":{"protoName":"grantedTTL"}},"keys":{"id":5,"type":"bytes","rule":"repeated"}}},
  "etcdserverpb.LeaseLeasesRequest": {"fields":{}},
  "etcdserverpb.LeaseStatus": {"fields":{"id":{"id":1,"type":"int64","options":{"protoName":"ID","jstype":"JS_STRING"}}}},
  "etcdserverpb.LeaseLeasesResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"leases":{"id":2,"type":".etcdserverpb.LeaseStatus","rule":"repeated"}}},
  "etcdserverpb.Member": {"fields":{"id":{"id":1,"type":"uint64","options":{"protoName":"ID","jstype":"JS_STRING"}},"name":{"id":2,"type":"string"},"peerUrls":{"id":3,"type":"string","rule":"repeated","options":{"protoName":"peerURLs"}},"clientUrls":{"id":4,"type":"string","rule":"repeated","options":{"protoName":"clientURLs"}},"isLearner":{"id":5,"type":"bool"},"nodeId":{"id":1001,"type":"uint64","options":{"protoName":"nodeID"}},"votesOnlyAmong":{"id":1002,"type":"string"}}},
  "etcdserverpb.MemberAddRequest": {"fields":{"peerUrls":{"id":1,"type":"string","rule":"repeated","options":{"protoName":"peerURLs"}},"isLearner":{"id":2,"type":"bool"},"replaces":{"id":1001,"type":"uint64","options":{"jstype":"JS_STRING"}},"name":{"id":1002,"type":"string"}}},
  "etcdserverpb.MemberAddResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"member":{"id":2,"type":".etcdserverpb.Member","options":{"always":true}},"members":{"id":3,"type":".etcdserverpb.Member","rule":"repeated"}}},
  "etcdserverpb.MemberRemoveRequest": {"fields":{"id":{"id":1,"type":"uint64","options":{"protoName":"ID","jstype":"JS_STRING"}}}},
  "etcdserverpb.MemberRemoveResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"members":{"id":2,"type":".etcdserverpb.Member","rule":"repeated"}}},
  "etcdserverpb.MemberUpdateRequest": {"fields":{"id":{"id":1,"type":"uint64","options":{"protoName":"ID","jstype":"JS_STRING"}},"peerUrls":{"id":2,"type":"string","rule":"repeated","options":{"protoName":"peerURLs"}}}},
  "etcdserverpb.MemberUpdateResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"members":{"id":2,"type":".etcdserverpb.Member","rule":"repeated"}}},
  "etcdserverpb.MemberListRequest": {"fields":{"linearizable":{"id":1,"type":"bool"}}},
  "etcdserverpb.MemberListResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"members":{"id":2,"type":".etcdserverpb.Member","rule":"repeated"}}},
  "etcdserverpb.MemberPromoteRequest": {"fields":{"id":{"id":1,"type":"uint64","options":{"protoName":"ID","jstype":"JS_STRING"}}}},
  "etcdserverpb.MemberPromoteResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"members":{"id":2,"type":".etcdserverpb.Member","rule":"repeated"}}},
  "etcdserverpb.AlarmType": {"values":{"NONE":0,"NOSPACE":1,"CORRUPT":2}},
  "etcdserverpb.AlarmRequest": {"fields":{"action":{"id":1,"type":".etcdserverpb.AlarmRequest.AlarmAction"},"memberId":{"id":2,"type":"uint64","options":{"protoName":"memberID","jstype":"JS_STRING"}},"type":{"id":3,"type":".etcdserverpb.AlarmType","options":{"protoName":"alarm"}}},"nested":{"AlarmAction":{"values":{"GET":0,"ACTIVATE":1,"DEACTIVATE":2}}}},
  "etcdserverpb.AlarmMember": {"fields":{"memberId":{"id":1,"type":"uint64","options":{"protoName":"memberID","jstype":"JS_STRING"}},"type":{"id":2,"type":".etcdserverpb.AlarmType","options":{"protoName":"alarm"}}}},
  "etcdserverpb.AlarmResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"alarms":{"id":2,"type":".etcdserverpb.AlarmMember","rule":"repeated"}}},
  "etcdserverpb.StatusRequest": {"fields":{}},
  "etcdserverpb.StatusResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"version":{"id":2,"type":"string"},"dbSizeBytes":{"id":3,"type":"int64","options":{"protoName":"dbSize"}},"leader":{"id":4,"type":"uint64","options":{"jstype":"JS_STRING"}},"raftIndex":{"id":5,"type":"uint64"},"raftTerm":{"id":6,"type":"uint64"},"raftAppliedIndex":{"id":7,"type":"uint64"},"errors":{"id":8,"type":"string","rule":"repeated"},"dbSizeInUseBytes":{"id":9,"type":"int64","options":{"protoName":"dbSizeInUse"}},"isLearner":{"id":10,"type":"bool"},"storageVersion":{"id":11,"type":"string"},"dbSizeQuotaBytes":{"id":12,"type":"int64","options":{"protoName":"dbSizeQuota"}},"downgradeInfo":{"id":13,"type":".etcdserverpb.DowngradeInfo"},"nodeId":{"id":1001,"type":"uint64","options":{"protoName":"nodeID"}},"leaderNodeId":{"id":1002,"type":"uint64","options":{"protoName":"leaderNodeID"}},"name":{"id":1003,"type":"string"},"appVersion":{"id":1010,"type":"uint64"},"clusterAppVersion":{"id":1011,"type":"uint64"},"rollbackAppVersion":{"id":1012,"type":"uint64"},"upgradeBlockers":{"id":1014,"type":"string","rule":"repeated"},"rollbackLibraryVersion":{"id":1015,"type":"uint64"},"leaderPriority":{"id":1030,"type":"uint64"},"preferredLeader":{"id":1031,"type":"string"},"backupProblem":{"id":1032,"type":"string"},"regions":{"id":1020,"type":".etcdserverpb.RegionCounts"}}},
  "etcdserverpb.RegionCounts": {"fields":{"open":{"id":1,"type":"uint64"},"led":{"id":2,"type":"uint64"},"quiesced":{"id":3,"type":"uint64"},"leaderless":{"id":4,"type":"uint64"},"failed":{"id":5,"type":"uint64"}}},
  "etcdserverpb.DowngradeInfo": {"fields":{"enabled":{"id":1,"type":"bool"},"targetVersion":{"id":2,"type":"string"}}},
  "etcdserverpb.DefragmentRequest": {"fields":{}},
  "etcdserverpb.DefragmentResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":false}}}},
  "etcdserverpb.HashRequest": {"fields":{}},
  "etcdserverpb.HashResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"hash":{"id":2,"type":"uint32"}}},
  "etcdserverpb.HashKVRequest": {"fields":{"revision":{"id":1,"type":"int64"}}},
  "etcdserverpb.HashKVResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"hash":{"id":2,"type":"uint32"},"compactRevision":{"id":3,"type":"int64","options":{"protoName":"compact_revision"}},"hashRevision":{"id":4,"type":"int64","options":{"protoName":"hash_revision"}}}},
  "etcdserverpb.SnapshotRequest": {"fields":{"regionId":{"id":1001,"type":"uint64","options":{"protoName":"regionID"}}}},
  "etcdserverpb.SnapshotResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":false}},"remainingBytes":{"id":2,"type":"uint64","options":{"protoName":"remaining_bytes"}},"blob":{"id":3,"type":"bytes"},"version":{"id":4,"type":"string"}}},
  "etcdserverpb.MoveLeaderRequest": {"fields":{"id":{"id":1,"type":"uint64","options":{"protoName":"targetID","jstype":"JS_STRING"}}}},
  "etcdserverpb.MoveLeaderResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":false}}}},
  "etcdserverpb.DowngradeRequest": {"fields":{"action":{"id":1,"type":".etcdserverpb.DowngradeRequest.DowngradeAction"},"version":{"id":2,"type":"string"}},"nested":{"DowngradeAction":{"values":{"VALIDATE":0,"ENABLE":1,"CANCEL":2}}}},
  "etcdserverpb.DowngradeResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"version":{"id":2,"type":"string"}}},
  "etcdserverpb.AuthEnableRequest": {"fields":{}},
  "etcdserverpb.AuthEnableResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthDisableRequest": {"fields":{}},
  "etcdserverpb.AuthDisableResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthStatusRequest": {"fields":{}},
  "etcdserverpb.AuthStatusResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"enabled":{"id":2,"type":"bool"},"authRevision":{"id":3,"type":"uint64"}}},
  "etcdserverpb.AuthenticateRequest": {"fields":{"name":{"id":1,"type":"string"},"password":{"id":2,"type":"string"}}},
  "etcdserverpb.AuthenticateResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"token":{"id":2,"type":"string"}}},
  "etcdserverpb.AuthUserAddRequest": {"fields":{"name":{"id":1,"type":"string"},"password":{"id":2,"type":"string"},"options":{"id":3,"type":".authpb.UserAddOptions"},"hashedPassword":{"id":4,"type":"string"}}},
  "etcdserverpb.AuthUserAddResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthUserGetRequest": {"fields":{"name":{"id":1,"type":"string"}}},
  "etcdserverpb.AuthUserGetResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"roles":{"id":2,"type":"string","rule":"repeated"}}},
  "etcdserverpb.AuthUserListRequest": {"fields":{}},
  "etcdserverpb.AuthUserListResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"users":{"id":2,"type":"string","rule":"repeated"}}},
  "etcdserverpb.AuthUserDeleteRequest": {"fields":{"name":{"id":1,"type":"string"}}},
  "etcdserverpb.AuthUserDeleteResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthUserChangePasswordRequest": {"fields":{"name":{"id":1,"type":"string"},"password":{"id":2,"type":"string"},"hashedPassword":{"id":3,"type":"string"}}},
  "etcdserverpb.AuthUserChangePasswordResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthUserGrantRoleRequest": {"fields":{"user":{"id":1,"type":"string"},"role":{"id":2,"type":"string"}}},
  "etcdserverpb.AuthUserGrantRoleResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthUserRevokeRoleRequest": {"fields":{"name":{"id":1,"type":"string"},"role":{"id":2,"type":"string"}}},
  "etcdserverpb.AuthUserRevokeRoleResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthRoleAddRequest": {"fields":{"name":{"id":1,"type":"string"}}},
  "etcdserverpb.AuthRoleAddResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthRoleGetRequest": {"fields":{"role":{"id":1,"type":"string"}}},
  "etcdserverpb.AuthRoleGetResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"permissions":{"id":2,"type":".authpb.Permission","rule":"repeated","options":{"protoName":"perm"}}}},
  "etcdserverpb.AuthRoleListRequest": {"fields":{}},
  "etcdserverpb.AuthRoleListResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"roles":{"id":2,"type":"string","rule":"repeated"}}},
  "etcdserverpb.AuthRoleDeleteRequest": {"fields":{"role":{"id":1,"type":"string"}}},
  "etcdserverpb.AuthRoleDeleteResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthRoleGrantPermissionRequest": {"fields":{"name":{"id":1,"type":"string"},"permission":{"id":2,"type":".authpb.Permission","options":{"protoName":"perm"}}}},
  "etcdserverpb.AuthRoleGrantPermissionResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "etcdserverpb.AuthRoleRevokePermissionRequest": {"fields":{"role":{"id":1,"type":"string"},"key":{"id":2,"type":"bytes"},"rangeEnd":{"id":3,"type":"bytes","options":{"protoName":"range_end"}}}},
  "etcdserverpb.AuthRoleRevokePermissionResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "mvccpb.KeyValue": {"fields":{"key":{"id":1,"type":"bytes"},"createRevision":{"id":2,"type":"int64","options":{"protoName":"create_revision","overflow":"reject"}},"modRevision":{"id":3,"type":"int64","options":{"protoName":"mod_revision","overflow":"reject"}},"version":{"id":4,"type":"int64","options":{"overflow":"reject"}},"value":{"id":5,"type":"bytes"},"lease":{"id":6,"type":"int64","options":{"jstype":"JS_STRING"}}}},
  "mvccpb.Event": {"fields":{"type":{"id":1,"type":".mvccpb.Event.EventType"},"kv":{"id":2,"type":".mvccpb.KeyValue","options":{"always":true}},"prevKv":{"id":3,"type":".mvccpb.KeyValue","options":{"protoName":"prev_kv"}}},"nested":{"EventType":{"values":{"PUT":0,"DELETE":1}}}},
  "authpb.UserAddOptions": {"fields":{"noPassword":{"id":1,"type":"bool","options":{"protoName":"no_password"}}}},
  "authpb.User": {"fields":{"name":{"id":1,"type":"bytes"},"password":{"id":2,"type":"bytes"},"roles":{"id":3,"type":"string","rule":"repeated"},"options":{"id":4,"type":".authpb.UserAddOptions"}}},
  "authpb.Permission": {"fields":{"type":{"id":1,"type":".authpb.Permission.Type","options":{"protoName":"permType"}},"key":{"id":2,"type":"bytes"},"rangeEnd":{"id":3,"type":"bytes","options":{"protoName":"range_end"}}},"nested":{"Type":{"values":{"READ":0,"WRITE":1,"READWRITE":2}}}},
  "authpb.Role": {"fields":{"name":{"id":1,"type":"bytes"},"keyPermission":{"id":2,"type":".authpb.Permission","rule":"repeated"}}},
  "v3electionpb.CampaignRequest": {"fields":{"name":{"id":1,"type":"bytes"},"lease":{"id":2,"type":"int64","options":{"jstype":"JS_STRING"}},"value":{"id":3,"type":"bytes"}}},
  "v3electionpb.CampaignResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"leader":{"id":2,"type":".v3electionpb.LeaderKey"}}},
  "v3electionpb.LeaderKey": {"fields":{"name":{"id":1,"type":"bytes"},"key":{"id":2,"type":"bytes"},"revision":{"id":3,"type":"int64","options":{"protoName":"rev"}},"lease":{"id":4,"type":"int64","options":{"jstype":"JS_STRING"}}}},
  "v3electionpb.LeaderRequest": {"fields":{"name":{"id":1,"type":"bytes"}}},
  "v3electionpb.LeaderResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"kv":{"id":2,"type":".mvccpb.KeyValue"}}},
  "v3electionpb.ResignRequest": {"fields":{"leader":{"id":1,"type":".v3electionpb.LeaderKey"}}},
  "v3electionpb.ResignResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "v3electionpb.ProclaimRequest": {"fields":{"leader":{"id":1,"type":".v3electionpb.LeaderKey"},"value":{"id":2,"type":"bytes"}}},
  "v3electionpb.ProclaimResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "v3lockpb.LockRequest": {"fields":{"name":{"id":1,"type":"bytes"},"lease":{"id":2,"type":"int64","options":{"jstype":"JS_STRING"}}}},
  "v3lockpb.LockResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}},"key":{"id":2,"type":"bytes"}}},
  "v3lockpb.UnlockRequest": {"fields":{"key":{"id":1,"type":"bytes"}}},
  "v3lockpb.UnlockResponse": {"fields":{"header":{"id":1,"type":".etcdserverpb.ResponseHeader","options":{"always":true}}}},
  "leasepb.StoredLease": {"fields":{"id":{"id":1,"type":"int64","options":{"jstype":"JS_STRING"}},"ttl":{"id":2,"type":"int64"}}},
  "grpc.health.v1.HealthCheckRequest": {"fields":{"service":{"id":1,"type":"string"}}},
  "grpc.health.v1.HealthCheckResponse": {"fields":{"status":{"id":1,"type":".grpc.health.v1.HealthCheckResponse.ServingStatus"}},"nested":{"ServingStatus":{"values":{"UNKNOWN":0,"SERVING":1,"NOT_SERVING":2,"SERVICE_UNKNOWN":3}}}},
  "grpc.health.v1.HealthListRequest": {"fields":{}},
  "grpc.health.v1.HealthListResponse": {"fields":{"statuses":{"id":1,"type":".grpc.health.v1.HealthListEntry","rule":"repeated"}}},
  "grpc.health.v1.HealthListEntry": {"fields":{"key":{"id":1,"type":"string"},"value":{"id":2,"type":".grpc.health.v1.HealthCheckResponse"}}},
}));

/** `flaredb.v1.SqlRequest`. */
export interface SqlRequest {
  /** 0 on a node with a single region. */
  readonly regionId: number;
  /** JSON: an array of { sql, args, changes }. */
  readonly statements: string;
  /** For Write and CloseSession. */
  readonly position: SessionPosition;
  /** Whether Query skips the read barrier. */
  readonly isLocal: boolean;
}

/** `flaredb.v1.SqlResponse`. */
export interface SqlResponse {
  /** JSON: an array of { columns, values, changes, rowid }. Empty if a write's are unavailable. */
  readonly results: string;
  /** Set if a statement failed. None has had an effect then. */
  readonly errorCode: string;
  /** `flaredb.v1.SqlResponse.error_message`. */
  readonly errorMessage: string;
}

/** `flaredb.v1.SessionOpenRequest`. */
export interface SessionOpenRequest {
  /** Idle timeout; 0 for the server's default. */
  readonly timeoutMs: number;
}

/** `flaredb.v1.SessionOpenResponse`. */
export interface SessionOpenResponse {
  /** `flaredb.v1.SessionOpenResponse.session`. */
  readonly id: string;
}

/** `flaredb.v1.SessionCloseRequest`. */
export interface SessionCloseRequest {
  /** `flaredb.v1.SessionCloseRequest.session`. */
  readonly id: string;
}

/** `flaredb.v1.SessionCloseResponse`. */
export interface SessionCloseResponse {
}

/** Identifies a write within a session. */
export interface SessionPosition {
  /** `flaredb.v1.SessionPosition.session`. */
  readonly id: string;
  /** Starts at 1 and must exceed `acknowledged`. */
  readonly sequence: number;
  /** Responses up to this sequence number may be discarded. */
  readonly acknowledged: number;
}

/** `flaredb.v1.SessionPutRequest`. */
export interface SessionPutRequest {
  /** `flaredb.v1.SessionPutRequest.position`. */
  readonly position: SessionPosition;
  /** `flaredb.v1.SessionPutRequest.request`. */
  readonly request: PutRequest;
}

/** `flaredb.v1.SessionDeleteRangeRequest`. */
export interface SessionDeleteRangeRequest {
  /** `flaredb.v1.SessionDeleteRangeRequest.position`. */
  readonly position: SessionPosition;
  /** `flaredb.v1.SessionDeleteRangeRequest.request`. */
  readonly request: DeleteRangeRequest;
}

/** `flaredb.v1.SessionTxnRequest`. */
export interface SessionTxnRequest {
  /** `flaredb.v1.SessionTxnRequest.position`. */
  readonly position: SessionPosition;
  /** `flaredb.v1.SessionTxnRequest.request`. */
  readonly request: TxnRequest;
}

/** `flaredb.v1.CountersRequest`. */
export interface CountersRequest {
}

/** `flaredb.v1.Counter`. */
export interface Counter {
  /** `<component>.<counter>`, such as `peer.proposalEntries`. */
  readonly name: string;
  /** `flaredb.v1.Counter.value`. */
  readonly value: number;
}

/** `flaredb.v1.CountersResponse`. */
export interface CountersResponse {
  /** `flaredb.v1.CountersResponse.counters`. */
  readonly counters: readonly Counter[];
}

/** `flaredb.v1.CheckRequest`. */
export interface CheckRequest {
}

/** `flaredb.v1.CheckResponse`. */
export interface CheckResponse {
  /** The log index at which the members were compared. */
  readonly index: number;
  /** `flaredb.v1.CheckResponse.divergences`. */
  readonly divergences: readonly DivergedMember[];
  /** Node IDs of the members that could not be compared. */
  readonly unchecked: readonly number[];
}

/** `flaredb.v1.DivergedMember`. */
export interface DivergedMember {
  /** Equal to the node ID. */
  readonly peerId: number;
  /** The log index at which it differed. */
  readonly index: number;
  /** False if no majority agrees. */
  readonly isStopped: boolean;
  /** The members that it differs from. */
  readonly differsFrom: readonly number[];
  /** The command's exception, or the tables whose rows differ. */
  readonly cause: string;
  /** The log index of the finding. */
  readonly recordedAt: number;
}

/** `flaredb.v1.RebuildRequest`. */
export interface RebuildRequest {
  /** `flaredb.v1.RebuildRequest.node_id`. */
  readonly nodeId: number;
  /** On a multi-region node, 0 selects all replicas that have stopped. */
  readonly regionId: number;
  /** 0 selects a member of the majority that stopped the target. */
  readonly sourceNodeId: number;
}

/** `flaredb.v1.RebuildResponse`. */
export interface RebuildResponse {
  /** `flaredb.v1.RebuildResponse.replicas`. */
  readonly replicas: readonly RebuiltReplica[];
}

/** A replica whose state was replaced. */
export interface RebuiltReplica {
  /** 0 on a node with a single region. */
  readonly regionId: number;
  /** The member whose state it received. */
  readonly sourceNodeId: number;
  /** Path, on its host, of the backup of its former state. Empty if it had none. */
  readonly keptAt: string;
}

/** Distributed tracing data, carried in `Message.context` of a MsgPropose and in `Entry.context` of a MsgReadIndex. */
export interface TraceContexts {
  /** `flaredb.v1.TraceContexts.contexts`. */
  readonly contexts: readonly TraceContext[];
}
/** @ignore */
export const TraceContexts: Codec<TraceContexts> = /* @__PURE__ */ codec(".flaredb.v1.TraceContexts");

/** `flaredb.v1.TraceContext`. */
export interface TraceContext {
  /** Position of the traced entry in `Message.entries`. */
  readonly entry: number;
  /** Propagation headers, such as `traceparent` of W3C Trace Context. */
  readonly headers: readonly TraceHeader[];
}

/** `flaredb.v1.TraceHeader`. */
export interface TraceHeader {
  /** `flaredb.v1.TraceHeader.name`. */
  readonly name: string;
  /** `flaredb.v1.TraceHeader.value`. */
  readonly value: string;
}

/** `flaredb.kv.Command`. */
export interface Command {
  /** The store version that the command needs. Rejected if above the agreed one. */
  readonly version: number;
  /** Absent for an unauthenticated request. */
  readonly caller?: Caller;
  /** Limit on the values that `txn` rewrites with ignore_value, in bytes. Absent for the default. */
  readonly ignoreValueLimit?: number;
  /** Limit on what the request uses: bytes compared by `txn`, the number of leases or alarms, or the size of all users and roles in bytes. Absent for no limit. */
  readonly limit?: number;
  /** `flaredb.kv.Command.put`. */
  readonly put?: PutRequest;
  /** `flaredb.kv.Command.delete_range`. */
  readonly deleteRange?: DeleteRangeRequest;
  /** `flaredb.kv.Command.txn`. */
  readonly txn?: TxnRequest;
  /** `flaredb.kv.Command.compaction`. */
  readonly compaction?: CompactionRequest;
  /** `flaredb.kv.Command.lease_grant`. */
  readonly leaseGrant?: LeaseGrantRequest;
  /** `flaredb.kv.Command.lease_revoke`. */
  readonly leaseRevoke?: LeaseRevokeRequest;
  /** `flaredb.kv.Command.alarm`. */
  readonly alarm?: AlarmRequest;
  /** `flaredb.kv.Command.lease_expiry`. */
  readonly leaseExpiry?: LeaseExpiry;
  /** `flaredb.kv.Command.revision_bump`. */
  readonly revisionBump?: RevisionBump;
  /** `flaredb.kv.Command.auth_enable`. */
  readonly authEnable?: AuthEnableRequest;
  /** `flaredb.kv.Command.auth_disable`. */
  readonly authDisable?: AuthDisableRequest;
  /** `flaredb.kv.Command.login`. */
  readonly login?: Login;
  /** `flaredb.kv.Command.auth_user_add`. */
  readonly authUserAdd?: AuthUserAddRequest;
  /** `flaredb.kv.Command.auth_user_delete`. */
  readonly authUserDelete?: AuthUserDeleteRequest;
  /** `flaredb.kv.Command.auth_user_change_password`. */
  readonly authUserChangePassword?: AuthUserChangePasswordRequest;
  /** `flaredb.kv.Command.auth_user_grant_role`. */
  readonly authUserGrantRole?: AuthUserGrantRoleRequest;
  /** `flaredb.kv.Command.auth_user_revoke_role`. */
  readonly authUserRevokeRole?: AuthUserRevokeRoleRequest;
  /** `flaredb.kv.Command.auth_role_add`. */
  readonly authRoleAdd?: AuthRoleAddRequest;
  /** `flaredb.kv.Command.auth_role_delete`. */
  readonly authRoleDelete?: AuthRoleDeleteRequest;
  /** `flaredb.kv.Command.auth_role_grant_permission`. */
  readonly authRoleGrantPermission?: AuthRoleGrantPermissionRequest;
  /** `flaredb.kv.Command.auth_role_revoke_permission`. */
  readonly authRoleRevokePermission?: AuthRoleRevokePermissionRequest;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "put" | "deleteRange" | "txn" | "compaction" | "leaseGrant" | "leaseRevoke" | "alarm" | "leaseExpiry" | "revisionBump" | "authEnable" | "authDisable" | "login" | "authUserAdd" | "authUserDelete" | "authUserChangePassword" | "authUserGrantRole" | "authUserRevokeRole" | "authRoleAdd" | "authRoleDelete" | "authRoleGrantPermission" | "authRoleRevokePermission";
}
/** @ignore */
export const Command: Codec<Command> = /* @__PURE__ */ codec(".flaredb.kv.Command");

/** The part of a Command that every version can decode. */
export interface CommandVersion {
  /** `flaredb.kv.CommandVersion.version`. */
  readonly version: number;
}
/** @ignore */
export const CommandVersion: Codec<CommandVersion> = /* @__PURE__ */ codec(".flaredb.kv.CommandVersion");

/** The part of a Command that grants or ends a lease. */
export interface LeaseCommand {
  /** `flaredb.kv.LeaseCommand.lease_grant`. */
  readonly leaseGrant?: LeaseGrantRequest;
  /** `flaredb.kv.LeaseCommand.lease_revoke`. */
  readonly leaseRevoke?: LeaseRevokeRequest;
  /** `flaredb.kv.LeaseCommand.lease_expiry`. */
  readonly leaseExpiry?: LeaseExpiry;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "leaseGrant" | "leaseRevoke" | "leaseExpiry";
}
/** @ignore */
export const LeaseCommand: Codec<LeaseCommand> = /* @__PURE__ */ codec(".flaredb.kv.LeaseCommand");

/** Identity of a command's caller, as authenticated by the member that received the request. */
export interface Caller {
  /** `flaredb.kv.Caller.user`. */
  readonly user: string;
  /** Auth revision at which the user logged in. */
  readonly revision: number;
  /** True for a member's internal commands, which skip permission checks. */
  readonly isMember: boolean;
}

/** Replicates a new auth token to all members. */
export interface Login {
  /** `flaredb.kv.Login.user`. */
  readonly user: string;
  /** Auth revision at which the password was verified. */
  readonly revision: number;
  /** SHA-256 of the token, in base64. */
  readonly tokenHash: string;
}

/** Expires a lease. `term` and `index` are the leader's term and applied index when it detected the expiry. Ignored if the entry has another term, because a new leader resets all TTLs, or if the lease was granted again after `index`. */
export interface LeaseExpiry {
  /** `flaredb.kv.LeaseExpiry.ID`. */
  readonly id: bigint;
  /** `flaredb.kv.LeaseExpiry.term`. */
  readonly term: number;
  /** `flaredb.kv.LeaseExpiry.index`. */
  readonly index: number;
}

/** Raises the store revision and compacts all earlier ones. Written only by a restore or recovery. */
export interface RevisionBump {
  /** `flaredb.kv.RevisionBump.amount`. */
  readonly amount: number;
}

/** `flaredb.kv.LeaseQueries`. */
export interface LeaseQueries {
  /** At most 2,000. */
  readonly queries: readonly LeaseQuery[];
}

/** `flaredb.kv.LeaseQuery`. */
export interface LeaseQuery {
  /** `flaredb.kv.LeaseQuery.ID`. */
  readonly id: bigint;
  /** Whether to restart the TTL before reporting it. */
  readonly renew: boolean;
}

/** `flaredb.kv.LeaseReports`. */
export interface LeaseReports {
  /** One per query, in order. Empty if the receiver could not confirm that it is the leader. */
  readonly reports: readonly LeaseReport[];
}
/** @ignore */
export const LeaseReports: Codec<LeaseReports> = /* @__PURE__ */ codec(".flaredb.kv.LeaseReports");

/** `flaredb.kv.LeaseReport`. */
export interface LeaseReport {
  /** Granted TTL in seconds, or 0 if the lease does not exist. */
  readonly ttl: number;
  /** Remaining TTL in seconds. */
  readonly remaining: number;
  /** Index of the last log entry that grants or revokes the lease, if not yet applied on the leader. Both TTLs are then invalid, and a renewal applies to the lease that exists after that entry. */
  readonly pendingIndex: number;
  /** Set if the leader skipped the renewal because the expiry is pending. The sender retries. */
  readonly isExpiring: boolean;
}

/** Outcome of a command, or of one operation of a transaction. Unknown kinds are rejected. */
export interface Outcome {
  /** `flaredb.kv.Outcome.put`. */
  readonly put?: PutOutcome;
  /** `flaredb.kv.Outcome.delete_range`. */
  readonly deleteRange?: DeleteRangeOutcome;
  /** `flaredb.kv.Outcome.range`. */
  readonly range?: RangeOutcome;
  /** `flaredb.kv.Outcome.txn`. */
  readonly txn?: TxnOutcome;
  /** `flaredb.kv.Outcome.none`. */
  readonly none?: NoOutcome;
  /** Top-level outcome only, never in a transaction. */
  readonly failure?: FailureOutcome;
  /** Top-level outcome only, never in a transaction. */
  readonly done?: DoneOutcome;
  /** Name of the field that is set. Ignored when encoding. */
  readonly kind?: "put" | "deleteRange" | "range" | "txn" | "none" | "failure" | "done";
}
/** @ignore */
export const Outcome: Codec<Outcome> = /* @__PURE__ */ codec(".flaredb.kv.Outcome");

/** Outcome of a put. */
export interface PutOutcome {
  /** Store revision after the put. */
  readonly revision: number;
  /** Row of `history` with the previous pair; 0 if absent or not requested. */
  readonly previous: number;
}

/** Outcome of a deletion. */
export interface DeleteRangeOutcome {
  /** Store revision after the deletion; unchanged if nothing was deleted. */
  readonly revision: number;
  /** Read that yields the deleted pairs, if any and if requested. */
  readonly previous?: RangeOutcome;
  /** Number of deleted keys. */
  readonly deleted: number;
}

/** A deferred read. */
export interface RangeOutcome {
  /** Store revision at the time of the read. */
  readonly revision: number;
  /** The range to read. */
  readonly request: RangeRequest;
  /** Last row of `history` written before the read. */
  readonly sequence: number;
  /** Revision before the command. Compacting a later one invalidates the read. */
  readonly base: number;
}

/** Outcome of a transaction. */
export interface TxnOutcome {
  /** `flaredb.kv.TxnOutcome.revision`. */
  readonly revision: number;
  /** `flaredb.kv.TxnOutcome.outcomes`. */
  readonly outcomes: readonly Outcome[];
  /** `flaredb.kv.TxnOutcome.succeeded`. */
  readonly succeeded: boolean;
}

/** Outcome of an unknown operation, which has no effect. */
export interface NoOutcome {
}

/** A rejected command. */
export interface FailureOutcome {
  /** `flaredb.kv.FailureOutcome.revision`. */
  readonly revision: number;
  /** Such as "lease-not-found". */
  readonly reason: string;
  /** `flaredb.kv.FailureOutcome.message`. */
  readonly message: string;
}

/** A successful command without a result. */
export interface DoneOutcome {
  /** `flaredb.kv.DoneOutcome.revision`. */
  readonly revision: number;
}

/** `flaredb.kv.ServerRequest`. */
export interface ServerRequest {
  /** Response: LeaseReports. */
  readonly leases?: LeaseQueries;
  /** Response: DashboardReport. */
  readonly dashboard?: DashboardRequest;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "leases" | "dashboard";
}
/** @ignore */
export const ServerRequest: Codec<ServerRequest> = /* @__PURE__ */ codec(".flaredb.kv.ServerRequest");

/** `flaredb.kv.DashboardRequest`. */
export interface DashboardRequest {
}

/** A member's status, for display only. */
export interface DashboardReport {
  /** `flaredb.kv.DashboardReport.node_id`. */
  readonly nodeId: number;
  /** "follower", "pre-candidate", "candidate" or "leader". */
  readonly role: string;
  /** `flaredb.kv.DashboardReport.term`. */
  readonly term: number;
  /** `flaredb.kv.DashboardReport.leader_node_id`. */
  readonly leaderNodeId: number;
  /** `flaredb.kv.DashboardReport.commit_index`. */
  readonly commitIndex: number;
  /** `flaredb.kv.DashboardReport.last_applied`. */
  readonly lastApplied: number;
  /** `flaredb.kv.DashboardReport.last_index`. */
  readonly lastIndex: number;
  /** Empty on a healthy member. */
  readonly problem: string;
  /** Only on the leader. */
  readonly followers: readonly DashboardFollower[];
  /** `flaredb.kv.DashboardReport.version`. */
  readonly version: string;
  /** Process start, in Unix milliseconds. */
  readonly startedAt: number;
  /** `flaredb.kv.DashboardReport.cpu_seconds`. */
  readonly cpuSeconds: number;
  /** `flaredb.kv.DashboardReport.memory_bytes`. */
  readonly memoryBytes: number;
  /** Revision, file size and used size of the key-value store. */
  readonly revision: number;
  /** `flaredb.kv.DashboardReport.bytes`. */
  readonly bytes: number;
  /** `flaredb.kv.DashboardReport.in_use_bytes`. */
  readonly inUseBytes: number;
  /** `flaredb.kv.DashboardReport.elections`. */
  readonly elections: readonly DashboardElection[];
  /** `flaredb.kv.DashboardReport.reads`. */
  readonly reads?: DashboardHistogram;
  /** `flaredb.kv.DashboardReport.writes`. */
  readonly writes?: DashboardHistogram;
  /** `flaredb.kv.DashboardReport.syncs`. */
  readonly syncs?: DashboardHistogram;
}
/** @ignore */
export const DashboardReport: Codec<DashboardReport> = /* @__PURE__ */ codec(".flaredb.kv.DashboardReport");

/** `flaredb.kv.DashboardFollower`. */
export interface DashboardFollower {
  /** `flaredb.kv.DashboardFollower.node_id`. */
  readonly nodeId: number;
  /** `flaredb.kv.DashboardFollower.match_index`. */
  readonly matchIndex: number;
  /** "probe", "replicate" or "snapshot". */
  readonly state: string;
}

/** A node's transition to "candidate" or "leader". */
export interface DashboardElection {
  /** Unix milliseconds. */
  readonly at: number;
  /** `flaredb.kv.DashboardElection.term`. */
  readonly term: number;
  /** `flaredb.kv.DashboardElection.node_id`. */
  readonly nodeId: number;
  /** `flaredb.kv.DashboardElection.role`. */
  readonly role: string;
}

/** Latencies since the process started. */
export interface DashboardHistogram {
  /** Upper bounds of the buckets, in seconds. */
  readonly bounds: readonly number[];
  /** One count per bucket, then the count above the last bound. */
  readonly counts: readonly number[];
}

/** `flaredb.kv.SnapshotRecord`. */
export interface SnapshotRecord {
  /** `flaredb.kv.SnapshotRecord.header`. */
  readonly header?: SnapshotHeader;
  /** `flaredb.kv.SnapshotRecord.node_state`. */
  readonly nodeState?: NodeState;
  /** `flaredb.kv.SnapshotRecord.versions`. */
  readonly versions?: Versions;
  /** `flaredb.kv.SnapshotRecord.end`. */
  readonly end?: SnapshotEnd;
  /** `flaredb.kv.SnapshotRecord.lease`. */
  readonly lease?: Lease;
  /** `flaredb.kv.SnapshotRecord.alarm`. */
  readonly alarm?: Alarm;
  /** Maps "state" to AuthState, "user/NAME" to User, "role/NAME" to Role. */
  readonly auth?: NodeState;
  /** Name of the field that is set. Ignored when encoding. */
  readonly record?: "header" | "nodeState" | "versions" | "end" | "lease" | "alarm" | "auth";
}
/** @ignore */
export const SnapshotRecord: Codec<SnapshotRecord> = /* @__PURE__ */ codec(".flaredb.kv.SnapshotRecord");

/** `flaredb.kv.SnapshotHeader`. */
export interface SnapshotHeader {
  /** Snapshot format version. Always 1. */
  readonly version: number;
  /** `flaredb.kv.SnapshotHeader.last_applied`. */
  readonly lastApplied: number;
  /** `flaredb.kv.SnapshotHeader.revision`. */
  readonly revision: number;
  /** `flaredb.kv.SnapshotHeader.compacted_revision`. */
  readonly compactedRevision: number;
  /** Sequence number of the most recently written key version. */
  readonly sequence: number;
}

/** `flaredb.kv.Lease`. */
export interface Lease {
  /** `flaredb.kv.Lease.id`. */
  readonly id: bigint;
  /** Granted TTL in seconds. */
  readonly ttl: number;
  /** Index of the log entry that granted the lease. */
  readonly grantedIndex: number;
  /** User whose share the lease counts against. Empty if it was granted with full access. */
  readonly owner: string;
}

/** `flaredb.kv.Alarm`. */
export interface Alarm {
  /** `flaredb.kv.Alarm.member_id`. */
  readonly memberId: bigint;
  /** `flaredb.kv.Alarm.type`. */
  readonly type: number;
}

/** `flaredb.kv.AuthState`. */
export interface AuthState {
  /** `flaredb.kv.AuthState.is_enabled`. */
  readonly isEnabled: boolean;
  /** Auth revision, incremented by every change to users or roles. */
  readonly revision: number;
  /** Auth revision at which auth was last disabled. Older tokens are invalid. */
  readonly since: number;
}
/** @ignore */
export const AuthState: Codec<AuthState> = /* @__PURE__ */ codec(".flaredb.kv.AuthState");

/** `flaredb.kv.User`. */
export interface User {
  /** Password hash; empty if the user has no password. */
  readonly password: string;
  /** `flaredb.kv.User.roles`. */
  readonly roles: readonly string[];
  /** Auth revision of the last password change. Older tokens are invalid. */
  readonly since: number;
}
/** @ignore */
export const User: Codec<User> = /* @__PURE__ */ codec(".flaredb.kv.User");

/** `flaredb.kv.Role`. */
export interface Role {
  /** `flaredb.kv.Role.permissions`. */
  readonly permissions: readonly Permission[];
}
/** @ignore */
export const Role: Codec<Role> = /* @__PURE__ */ codec(".flaredb.kv.Role");

/** `flaredb.kv.NodeState`. */
export interface NodeState {
  /** `flaredb.kv.NodeState.key`. */
  readonly key: string;
  /** `flaredb.kv.NodeState.value`. */
  readonly value: Uint8Array;
}

/** Key versions in write order. A pair with version 0 is a tombstone. */
export interface Versions {
  /** Sequence number of each pair. Ascending, possibly with gaps. */
  readonly sequences: readonly number[];
  /** Must have the field number of RangeResponse.kvs. */
  readonly pairs: readonly KeyValue[];
}
/** @ignore */
export const Versions: Codec<Versions> = /* @__PURE__ */ codec(".flaredb.kv.Versions");

/** `flaredb.kv.SnapshotEnd`. */
export interface SnapshotEnd {
  /** Number of preceding records. */
  readonly records: number;
  /** CRC-32 of all bytes before this record's length prefix. */
  readonly crc32: number;
}

/** Identity and state of the responding member. */
export interface ResponseHeader {
  /** Unsigned 64-bit cluster ID. */
  readonly clusterId: bigint;
  /** Unsigned 64-bit member ID. */
  readonly memberId: bigint;
  /** Store revision. */
  readonly revision: number;
  /** The member's Raft term. */
  readonly raftTerm: number;
}

/** A read of one key or a range of keys. */
export interface RangeRequest {
  /** The key, or the first key of the range. Not empty. */
  readonly key: Uint8Array;
  /** Exclusive end. Empty: `key` only. One zero byte: all keys from `key`. */
  readonly rangeEnd: Uint8Array;
  /** Maximum number of pairs; 0 for no limit. */
  readonly limit: number;
  /** Revision to read at; 0 for the latest. */
  readonly revision: number;
  /** A `SortOrder` value. */
  readonly sortOrder: number;
  /** A `SortTarget` value. Ties are in ascending key order. */
  readonly sortTarget: number;
  /** Reads the member's local state, which may be stale. */
  readonly serializable: boolean;
  /** Omits the values. */
  readonly keysOnly: boolean;
  /** Returns the count without pairs. */
  readonly countOnly: boolean;
  /** Omits pairs modified before this revision; 0 for no filter. */
  readonly minModRevision: number;
  /** Omits pairs modified after this revision; 0 for no filter. */
  readonly maxModRevision: number;
  /** Omits pairs created before this revision; 0 for no filter. */
  readonly minCreateRevision: number;
  /** Omits pairs created after this revision; 0 for no filter. */
  readonly maxCreateRevision: number;
}
/** @ignore */
export const RangeRequest: Codec<RangeRequest> = /* @__PURE__ */ codec(".etcdserverpb.RangeRequest");

/** Result of a read. */
export interface RangeResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** Matching pairs, by default in ascending key order. */
  readonly kvs: readonly KeyValue[];
  /** Whether the limit omitted pairs. */
  readonly more: boolean;
  /** Number of keys in the range, regardless of the limit. */
  readonly count: number;
}
/** @ignore */
export const RangeResponse: Codec<RangeResponse> = /* @__PURE__ */ codec(".etcdserverpb.RangeResponse");

/** `etcdserverpb.RangeStreamResponse`. */
export interface RangeStreamResponse {
  /** `etcdserverpb.RangeStreamResponse.range_response`. */
  readonly rangeResponse?: RangeResponse;
}
/** @ignore */
export const RangeStreamResponse: Codec<RangeStreamResponse> = /* @__PURE__ */ codec(".etcdserverpb.RangeStreamResponse");

/** A write of one key. */
export interface PutRequest {
  /** Not empty. */
  readonly key: Uint8Array;
  /** May be empty. */
  readonly value: Uint8Array;
  /** ID of the lease to attach; 0 for none. */
  readonly lease: bigint;
  /** Returns the previous pair. */
  readonly prevKv: boolean;
  /** Keeps the current value. The key must exist. */
  readonly ignoreValue: boolean;
  /** Keeps the current lease. The key must exist. */
  readonly ignoreLease: boolean;
}
/** @ignore */
export const PutRequest: Codec<PutRequest> = /* @__PURE__ */ codec(".etcdserverpb.PutRequest");

/** Result of a put. */
export interface PutResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** The previous pair, if it was requested and existed. */
  readonly prevKv?: KeyValue;
}
/** @ignore */
export const PutResponse: Codec<PutResponse> = /* @__PURE__ */ codec(".etcdserverpb.PutResponse");

/** A deletion of one key or a range of keys. */
export interface DeleteRangeRequest {
  /** The key, or the first key of the range. Not empty. */
  readonly key: Uint8Array;
  /** Exclusive end. Empty: `key` only. One zero byte: all keys from `key`. */
  readonly rangeEnd: Uint8Array;
  /** Returns the deleted pairs. */
  readonly prevKv: boolean;
}
/** @ignore */
export const DeleteRangeRequest: Codec<DeleteRangeRequest> = /* @__PURE__ */ codec(".etcdserverpb.DeleteRangeRequest");

/** Result of a deletion. */
export interface DeleteRangeResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** Number of deleted keys. */
  readonly deleted: number;
  /** The deleted pairs, if requested. */
  readonly prevKvs: readonly KeyValue[];
}
/** @ignore */
export const DeleteRangeResponse: Codec<DeleteRangeResponse> = /* @__PURE__ */ codec(".etcdserverpb.DeleteRangeResponse");

/** `etcdserverpb.RequestOp`. */
export interface RequestOp {
  /** `etcdserverpb.RequestOp.request_range`. */
  readonly requestRange?: RangeRequest;
  /** `etcdserverpb.RequestOp.request_put`. */
  readonly requestPut?: PutRequest;
  /** `etcdserverpb.RequestOp.request_delete_range`. */
  readonly requestDeleteRange?: DeleteRangeRequest;
  /** `etcdserverpb.RequestOp.request_txn`. */
  readonly requestTxn?: TxnRequest;
  /** Name of the field that is set. Ignored when encoding. */
  readonly request?: "requestRange" | "requestPut" | "requestDeleteRange" | "requestTxn";
}

/** `etcdserverpb.ResponseOp`. */
export interface ResponseOp {
  /** `etcdserverpb.ResponseOp.response_range`. */
  readonly responseRange?: RangeResponse;
  /** `etcdserverpb.ResponseOp.response_put`. */
  readonly responsePut?: PutResponse;
  /** `etcdserverpb.ResponseOp.response_delete_range`. */
  readonly responseDeleteRange?: DeleteRangeResponse;
  /** `etcdserverpb.ResponseOp.response_txn`. */
  readonly responseTxn?: TxnResponse;
  /** Name of the field that is set. Ignored when encoding. */
  readonly response?: "responseRange" | "responsePut" | "responseDeleteRange" | "responseTxn";
}
/** @ignore */
export const ResponseOp: Codec<ResponseOp> = /* @__PURE__ */ codec(".etcdserverpb.ResponseOp");

/** `etcdserverpb.Compare`. */
export interface Compare {
  /** `etcdserverpb.Compare.result`. */
  readonly result: number;
  /** `etcdserverpb.Compare.target`. */
  readonly target: number;
  /** `etcdserverpb.Compare.key`. */
  readonly key: Uint8Array;
  /** `etcdserverpb.Compare.version`. */
  readonly version?: number;
  /** `etcdserverpb.Compare.create_revision`. */
  readonly createRevision?: number;
  /** `etcdserverpb.Compare.mod_revision`. */
  readonly modRevision?: number;
  /** `etcdserverpb.Compare.value`. */
  readonly value?: Uint8Array;
  /** `etcdserverpb.Compare.lease`. */
  readonly lease?: bigint;
  /** `etcdserverpb.Compare.range_end`. */
  readonly rangeEnd: Uint8Array;
  /** Name of the field that is set. Ignored when encoding. */
  readonly targetUnion?: "version" | "createRevision" | "modRevision" | "value" | "lease";
}

/** `etcdserverpb.TxnRequest`. */
export interface TxnRequest {
  /** `etcdserverpb.TxnRequest.compare`. */
  readonly compare: readonly Compare[];
  /** `etcdserverpb.TxnRequest.success`. */
  readonly success: readonly RequestOp[];
  /** `etcdserverpb.TxnRequest.failure`. */
  readonly failure: readonly RequestOp[];
}

/** `etcdserverpb.TxnResponse`. */
export interface TxnResponse {
  /** `etcdserverpb.TxnResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.TxnResponse.succeeded`. */
  readonly succeeded: boolean;
  /** `etcdserverpb.TxnResponse.responses`. */
  readonly responses: readonly ResponseOp[];
}
/** @ignore */
export const TxnResponse: Codec<TxnResponse> = /* @__PURE__ */ codec(".etcdserverpb.TxnResponse");

/** `etcdserverpb.CompactionRequest`. */
export interface CompactionRequest {
  /** `etcdserverpb.CompactionRequest.revision`. */
  readonly revision: number;
  /** `etcdserverpb.CompactionRequest.physical`. */
  readonly physical: boolean;
}

/** `etcdserverpb.CompactionResponse`. */
export interface CompactionResponse {
  /** `etcdserverpb.CompactionResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.WatchRequest`. */
export interface WatchRequest {
  /** `etcdserverpb.WatchRequest.create_request`. */
  readonly createRequest?: WatchCreateRequest;
  /** `etcdserverpb.WatchRequest.cancel_request`. */
  readonly cancelRequest?: WatchCancelRequest;
  /** `etcdserverpb.WatchRequest.progress_request`. */
  readonly progressRequest?: WatchProgressRequest;
  /** Name of the field that is set. Ignored when encoding. */
  readonly requestUnion?: "createRequest" | "cancelRequest" | "progressRequest";
}
/** @ignore */
export const WatchRequest: Codec<WatchRequest> = /* @__PURE__ */ codec(".etcdserverpb.WatchRequest");

/** `etcdserverpb.WatchCreateRequest`. */
export interface WatchCreateRequest {
  /** `etcdserverpb.WatchCreateRequest.key`. */
  readonly key: Uint8Array;
  /** `etcdserverpb.WatchCreateRequest.range_end`. */
  readonly rangeEnd: Uint8Array;
  /** `etcdserverpb.WatchCreateRequest.start_revision`. */
  readonly startRevision: number;
  /** `etcdserverpb.WatchCreateRequest.progress_notify`. */
  readonly progressNotify: boolean;
  /** `etcdserverpb.WatchCreateRequest.filters`. */
  readonly filters: readonly number[];
  /** `etcdserverpb.WatchCreateRequest.prev_kv`. */
  readonly prevKv: boolean;
  /** `etcdserverpb.WatchCreateRequest.watch_id`. */
  readonly watchId: bigint;
  /** `etcdserverpb.WatchCreateRequest.fragment`. */
  readonly fragment: boolean;
}

/** `etcdserverpb.WatchCancelRequest`. */
export interface WatchCancelRequest {
  /** `etcdserverpb.WatchCancelRequest.watch_id`. */
  readonly watchId: bigint;
}

/** `etcdserverpb.WatchProgressRequest`. */
export interface WatchProgressRequest {
}

/** `etcdserverpb.WatchResponse`. */
export interface WatchResponse {
  /** `etcdserverpb.WatchResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.WatchResponse.watch_id`. */
  readonly watchId: bigint;
  /** `etcdserverpb.WatchResponse.created`. */
  readonly created: boolean;
  /** `etcdserverpb.WatchResponse.canceled`. */
  readonly canceled: boolean;
  /** `etcdserverpb.WatchResponse.compact_revision`. */
  readonly compactRevision: number;
  /** `etcdserverpb.WatchResponse.cancel_reason`. */
  readonly cancelReason: string;
  /** `etcdserverpb.WatchResponse.fragment`. */
  readonly fragment: boolean;
  /** `etcdserverpb.WatchResponse.events`. */
  readonly events: readonly Event[];
}
/** @ignore */
export const WatchResponse: Codec<WatchResponse> = /* @__PURE__ */ codec(".etcdserverpb.WatchResponse");

/** `etcdserverpb.LeaseGrantRequest`. */
export interface LeaseGrantRequest {
  /** Requested TTL in seconds. */
  readonly ttl: number;
  /** If 0, the server chooses the lease ID. */
  readonly id: bigint;
}

/** A granted lease. */
export interface LeaseGrantResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** Signed 64-bit lease ID. */
  readonly id: bigint;
  /** Granted TTL in seconds, at least the server's minimum. */
  readonly ttl: number;
  /** Unused; always empty. */
  readonly error: string;
}

/** `etcdserverpb.LeaseRevokeRequest`. */
export interface LeaseRevokeRequest {
  /** `etcdserverpb.LeaseRevokeRequest.ID`. */
  readonly id: bigint;
}

/** `etcdserverpb.LeaseRevokeResponse`. */
export interface LeaseRevokeResponse {
  /** `etcdserverpb.LeaseRevokeResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.LeaseKeepAliveRequest`. */
export interface LeaseKeepAliveRequest {
  /** `etcdserverpb.LeaseKeepAliveRequest.ID`. */
  readonly id: bigint;
}

/** `etcdserverpb.LeaseKeepAliveResponse`. */
export interface LeaseKeepAliveResponse {
  /** `etcdserverpb.LeaseKeepAliveResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.LeaseKeepAliveResponse.ID`. */
  readonly id: bigint;
  /** `etcdserverpb.LeaseKeepAliveResponse.TTL`. */
  readonly ttl: number;
}

/** `etcdserverpb.LeaseTimeToLiveRequest`. */
export interface LeaseTimeToLiveRequest {
  /** `etcdserverpb.LeaseTimeToLiveRequest.ID`. */
  readonly id: bigint;
  /** `etcdserverpb.LeaseTimeToLiveRequest.keys`. */
  readonly keys: boolean;
}

/** State of a lease. */
export interface LeaseTimeToLiveResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** The requested lease ID. */
  readonly id: bigint;
  /** Remaining whole seconds; -1 if expired or revoked. */
  readonly ttl: number;
  /** Granted TTL in seconds; 0 if expired or revoked. */
  readonly grantedTtl: number;
  /** Attached keys in ascending order, if requested. */
  readonly keys: readonly Uint8Array[];
}

/** `etcdserverpb.LeaseLeasesRequest`. */
export interface LeaseLeasesRequest {
}

/** `etcdserverpb.LeaseStatus`. */
export interface LeaseStatus {
  /** `etcdserverpb.LeaseStatus.ID`. */
  readonly id: bigint;
}

/** `etcdserverpb.LeaseLeasesResponse`. */
export interface LeaseLeasesResponse {
  /** `etcdserverpb.LeaseLeasesResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.LeaseLeasesResponse.leases`. */
  readonly leases: readonly LeaseStatus[];
}
/** @ignore */
export const LeaseLeasesResponse: Codec<LeaseLeasesResponse> = /* @__PURE__ */ codec(".etcdserverpb.LeaseLeasesResponse");

/** A cluster member. */
export interface Member {
  /** Unsigned 64-bit member ID. */
  readonly id: bigint;
  /** Empty until the member has started. */
  readonly name: string;
  /** URLs for peer traffic. */
  readonly peerUrls: readonly string[];
  /** URLs for client traffic. */
  readonly clientUrls: readonly string[];
  /** Whether the member is a non-voting learner. */
  readonly isLearner: boolean;
  /** FlareDB extension: node ID used in options and logs; 0 from etcd. */
  readonly nodeId: number;
  /** FlareDB extension: "old" or "new" if it votes in one half of a joint configuration, else empty. */
  readonly votesOnlyAmong: string;
}

/** `etcdserverpb.MemberAddRequest`. */
export interface MemberAddRequest {
  /** `etcdserverpb.MemberAddRequest.peerURLs`. */
  readonly peerUrls: readonly string[];
  /** `etcdserverpb.MemberAddRequest.isLearner`. */
  readonly isLearner: boolean;
  /** FlareDB extension: ID of the member to replace once the new member has caught up, or 0. */
  readonly replaces: bigint;
  /** FlareDB extension: the only name under which the new member may join, or empty for any name. */
  readonly name: string;
}

/** Result of adding a member. */
export interface MemberAddResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** The new member with its assigned ID. */
  readonly member: Member;
  /** All members, by ascending node ID. */
  readonly members: readonly Member[];
}

/** `etcdserverpb.MemberRemoveRequest`. */
export interface MemberRemoveRequest {
  /** `etcdserverpb.MemberRemoveRequest.ID`. */
  readonly id: bigint;
}

/** `etcdserverpb.MemberRemoveResponse`. */
export interface MemberRemoveResponse {
  /** `etcdserverpb.MemberRemoveResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.MemberRemoveResponse.members`. */
  readonly members: readonly Member[];
}

/** `etcdserverpb.MemberUpdateRequest`. */
export interface MemberUpdateRequest {
  /** `etcdserverpb.MemberUpdateRequest.ID`. */
  readonly id: bigint;
  /** `etcdserverpb.MemberUpdateRequest.peerURLs`. */
  readonly peerUrls: readonly string[];
}

/** `etcdserverpb.MemberUpdateResponse`. */
export interface MemberUpdateResponse {
  /** `etcdserverpb.MemberUpdateResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.MemberUpdateResponse.members`. */
  readonly members: readonly Member[];
}

/** `etcdserverpb.MemberListRequest`. */
export interface MemberListRequest {
  /** `etcdserverpb.MemberListRequest.linearizable`. */
  readonly linearizable: boolean;
}

/** Cluster membership. */
export interface MemberListResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** All members, by ascending node ID. */
  readonly members: readonly Member[];
}

/** `etcdserverpb.MemberPromoteRequest`. */
export interface MemberPromoteRequest {
  /** `etcdserverpb.MemberPromoteRequest.ID`. */
  readonly id: bigint;
}

/** `etcdserverpb.MemberPromoteResponse`. */
export interface MemberPromoteResponse {
  /** `etcdserverpb.MemberPromoteResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.MemberPromoteResponse.members`. */
  readonly members: readonly Member[];
}

/** `etcdserverpb.AlarmRequest`. */
export interface AlarmRequest {
  /** `etcdserverpb.AlarmRequest.action`. */
  readonly action: number;
  /** `etcdserverpb.AlarmRequest.memberID`. */
  readonly memberId: bigint;
  /** `etcdserverpb.AlarmRequest.alarm`. */
  readonly type: number;
}

/** An active alarm. */
export interface AlarmMember {
  /** ID of the affected member. */
  readonly memberId: bigint;
  /** An `AlarmType` value other than none. */
  readonly type: number;
}
/** @ignore */
export const AlarmMember: Codec<AlarmMember> = /* @__PURE__ */ codec(".etcdserverpb.AlarmMember");

/** Result of listing, raising or clearing alarms. */
export interface AlarmResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** The alarms listed, raised or cleared. */
  readonly alarms: readonly AlarmMember[];
}

/** `etcdserverpb.StatusRequest`. */
export interface StatusRequest {
}

/** Status of one member. */
export interface StatusResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** API and server version. */
  readonly version: string;
  /** Size of the store on disk, in bytes. */
  readonly dbSizeBytes: number;
  /** Member ID of the leader; 0 if unknown. */
  readonly leader: bigint;
  /** Commit index. */
  readonly raftIndex: number;
  /** Current term. */
  readonly raftTerm: number;
  /** Last index applied to the store. */
  readonly raftAppliedIndex: number;
  /** Human-readable problems and alarms. */
  readonly errors: readonly string[];
  /** Bytes of the store that are in use. */
  readonly dbSizeInUseBytes: number;
  /** Whether the member is a non-voting learner. */
  readonly isLearner: boolean;
  /** Equivalent etcd storage version. */
  readonly storageVersion: string;
  /** Storage quota in bytes; 0 for none. */
  readonly dbSizeQuotaBytes: number;
  /** State of a cluster downgrade. */
  readonly downgradeInfo?: DowngradeInfo;
  /** FlareDB extension: node ID used in options and logs; 0 from etcd. */
  readonly nodeId: number;
  /** FlareDB extension: node ID of the leader; 0 if unknown. */
  readonly leaderNodeId: number;
  /** FlareDB extension: name of the member, if it has one. */
  readonly name: string;
  /** FlareDB extension: application version that the member supports. */
  readonly appVersion: number;
  /** FlareDB extension: agreed application version. */
  readonly clusterAppVersion: number;
  /** FlareDB extension: lowest application version to roll back to. */
  readonly rollbackAppVersion: number;
  /** FlareDB extension: members that hold back an upgrade, and why. */
  readonly upgradeBlockers: readonly string[];
  /** FlareDB extension: lowest library version to roll back to. */
  readonly rollbackLibraryVersion: number;
  /** FlareDB extension: this member's leader priority. */
  readonly leaderPriority: number;
  /** FlareDB extension: on the leader, a voter with a higher priority, and why it does not lead. */
  readonly preferredLeader: string;
  /** FlareDB extension: why the continuous backup is failing. Not in errors, which health checks read. */
  readonly backupProblem: string;
  /** FlareDB extension: set only by a multi-region node. */
  readonly regions?: RegionCounts;
}

/** The replicas of a multi-region node, by state. */
export interface RegionCounts {
  /** Replicas that are open. */
  readonly open: number;
  /** Replicas that lead their region. */
  readonly led: number;
  /** Replicas that have quiesced. */
  readonly quiesced: number;
  /** Replicas that know no leader. */
  readonly leaderless: number;
  /** Replicas that failed to open. */
  readonly failed: number;
}

/** `etcdserverpb.DowngradeInfo`. */
export interface DowngradeInfo {
  /** `etcdserverpb.DowngradeInfo.enabled`. */
  readonly enabled: boolean;
  /** `etcdserverpb.DowngradeInfo.targetVersion`. */
  readonly targetVersion: string;
}

/** `etcdserverpb.DefragmentRequest`. */
export interface DefragmentRequest {
}

/** `etcdserverpb.DefragmentResponse`. */
export interface DefragmentResponse {
  /** `etcdserverpb.DefragmentResponse.header`. */
  readonly header?: ResponseHeader;
}

/** `etcdserverpb.HashRequest`. */
export interface HashRequest {
}

/** `etcdserverpb.HashResponse`. */
export interface HashResponse {
  /** `etcdserverpb.HashResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.HashResponse.hash`. */
  readonly hash: number;
}

/** `etcdserverpb.HashKVRequest`. */
export interface HashKVRequest {
  /** `etcdserverpb.HashKVRequest.revision`. */
  readonly revision: number;
}

/** Hash of the key history. */
export interface HashKVResponse {
  /** Responding member and store revision. */
  readonly header: ResponseHeader;
  /** Unsigned 32-bit hash of all versions up to the hash revision. */
  readonly hash: number;
  /** -1 for none. Hashes are comparable only if this is equal. */
  readonly compactRevision: number;
  /** The requested revision, or the latest. */
  readonly hashRevision: number;
}

/** `etcdserverpb.SnapshotRequest`. */
export interface SnapshotRequest {
  /** FlareDB extension: the region to back up on a multi-region node. */
  readonly regionId: number;
}

/** `etcdserverpb.SnapshotResponse`. */
export interface SnapshotResponse {
  /** `etcdserverpb.SnapshotResponse.header`. */
  readonly header?: ResponseHeader;
  /** `etcdserverpb.SnapshotResponse.remaining_bytes`. */
  readonly remainingBytes: number;
  /** `etcdserverpb.SnapshotResponse.blob`. */
  readonly blob: Uint8Array;
  /** `etcdserverpb.SnapshotResponse.version`. */
  readonly version: string;
}

/** `etcdserverpb.MoveLeaderRequest`. */
export interface MoveLeaderRequest {
  /** `etcdserverpb.MoveLeaderRequest.targetID`. */
  readonly id: bigint;
}

/** `etcdserverpb.MoveLeaderResponse`. */
export interface MoveLeaderResponse {
  /** `etcdserverpb.MoveLeaderResponse.header`. */
  readonly header?: ResponseHeader;
}

/** `etcdserverpb.DowngradeRequest`. */
export interface DowngradeRequest {
  /** `etcdserverpb.DowngradeRequest.action`. */
  readonly action: number;
  /** `etcdserverpb.DowngradeRequest.version`. */
  readonly version: string;
}

/** `etcdserverpb.DowngradeResponse`. */
export interface DowngradeResponse {
  /** `etcdserverpb.DowngradeResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.DowngradeResponse.version`. */
  readonly version: string;
}

/** `etcdserverpb.AuthEnableRequest`. */
export interface AuthEnableRequest {
}

/** `etcdserverpb.AuthEnableResponse`. */
export interface AuthEnableResponse {
  /** `etcdserverpb.AuthEnableResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthDisableRequest`. */
export interface AuthDisableRequest {
}

/** `etcdserverpb.AuthDisableResponse`. */
export interface AuthDisableResponse {
  /** `etcdserverpb.AuthDisableResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthStatusRequest`. */
export interface AuthStatusRequest {
}

/** `etcdserverpb.AuthStatusResponse`. */
export interface AuthStatusResponse {
  /** `etcdserverpb.AuthStatusResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.AuthStatusResponse.enabled`. */
  readonly enabled: boolean;
  /** `etcdserverpb.AuthStatusResponse.authRevision`. */
  readonly authRevision: number;
}

/** `etcdserverpb.AuthenticateRequest`. */
export interface AuthenticateRequest {
  /** `etcdserverpb.AuthenticateRequest.name`. */
  readonly name: string;
  /** `etcdserverpb.AuthenticateRequest.password`. */
  readonly password: string;
}

/** `etcdserverpb.AuthenticateResponse`. */
export interface AuthenticateResponse {
  /** `etcdserverpb.AuthenticateResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.AuthenticateResponse.token`. */
  readonly token: string;
}

/** `etcdserverpb.AuthUserAddRequest`. */
export interface AuthUserAddRequest {
  /** `etcdserverpb.AuthUserAddRequest.name`. */
  readonly name: string;
  /** `etcdserverpb.AuthUserAddRequest.password`. */
  readonly password: string;
  /** `etcdserverpb.AuthUserAddRequest.options`. */
  readonly options?: UserAddOptions;
  /** `etcdserverpb.AuthUserAddRequest.hashedPassword`. */
  readonly hashedPassword: string;
}

/** `etcdserverpb.AuthUserAddResponse`. */
export interface AuthUserAddResponse {
  /** `etcdserverpb.AuthUserAddResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthUserGetRequest`. */
export interface AuthUserGetRequest {
  /** `etcdserverpb.AuthUserGetRequest.name`. */
  readonly name: string;
}

/** `etcdserverpb.AuthUserGetResponse`. */
export interface AuthUserGetResponse {
  /** `etcdserverpb.AuthUserGetResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.AuthUserGetResponse.roles`. */
  readonly roles: readonly string[];
}

/** `etcdserverpb.AuthUserListRequest`. */
export interface AuthUserListRequest {
}

/** `etcdserverpb.AuthUserListResponse`. */
export interface AuthUserListResponse {
  /** `etcdserverpb.AuthUserListResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.AuthUserListResponse.users`. */
  readonly users: readonly string[];
}

/** `etcdserverpb.AuthUserDeleteRequest`. */
export interface AuthUserDeleteRequest {
  /** `etcdserverpb.AuthUserDeleteRequest.name`. */
  readonly name: string;
}

/** `etcdserverpb.AuthUserDeleteResponse`. */
export interface AuthUserDeleteResponse {
  /** `etcdserverpb.AuthUserDeleteResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthUserChangePasswordRequest`. */
export interface AuthUserChangePasswordRequest {
  /** `etcdserverpb.AuthUserChangePasswordRequest.name`. */
  readonly name: string;
  /** `etcdserverpb.AuthUserChangePasswordRequest.password`. */
  readonly password: string;
  /** `etcdserverpb.AuthUserChangePasswordRequest.hashedPassword`. */
  readonly hashedPassword: string;
}

/** `etcdserverpb.AuthUserChangePasswordResponse`. */
export interface AuthUserChangePasswordResponse {
  /** `etcdserverpb.AuthUserChangePasswordResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthUserGrantRoleRequest`. */
export interface AuthUserGrantRoleRequest {
  /** `etcdserverpb.AuthUserGrantRoleRequest.user`. */
  readonly user: string;
  /** `etcdserverpb.AuthUserGrantRoleRequest.role`. */
  readonly role: string;
}

/** `etcdserverpb.AuthUserGrantRoleResponse`. */
export interface AuthUserGrantRoleResponse {
  /** `etcdserverpb.AuthUserGrantRoleResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthUserRevokeRoleRequest`. */
export interface AuthUserRevokeRoleRequest {
  /** `etcdserverpb.AuthUserRevokeRoleRequest.name`. */
  readonly name: string;
  /** `etcdserverpb.AuthUserRevokeRoleRequest.role`. */
  readonly role: string;
}

/** `etcdserverpb.AuthUserRevokeRoleResponse`. */
export interface AuthUserRevokeRoleResponse {
  /** `etcdserverpb.AuthUserRevokeRoleResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthRoleAddRequest`. */
export interface AuthRoleAddRequest {
  /** `etcdserverpb.AuthRoleAddRequest.name`. */
  readonly name: string;
}

/** `etcdserverpb.AuthRoleAddResponse`. */
export interface AuthRoleAddResponse {
  /** `etcdserverpb.AuthRoleAddResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthRoleGetRequest`. */
export interface AuthRoleGetRequest {
  /** `etcdserverpb.AuthRoleGetRequest.role`. */
  readonly role: string;
}

/** `etcdserverpb.AuthRoleGetResponse`. */
export interface AuthRoleGetResponse {
  /** `etcdserverpb.AuthRoleGetResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.AuthRoleGetResponse.perm`. */
  readonly permissions: readonly Permission[];
}

/** `etcdserverpb.AuthRoleListRequest`. */
export interface AuthRoleListRequest {
}

/** `etcdserverpb.AuthRoleListResponse`. */
export interface AuthRoleListResponse {
  /** `etcdserverpb.AuthRoleListResponse.header`. */
  readonly header: ResponseHeader;
  /** `etcdserverpb.AuthRoleListResponse.roles`. */
  readonly roles: readonly string[];
}

/** `etcdserverpb.AuthRoleDeleteRequest`. */
export interface AuthRoleDeleteRequest {
  /** `etcdserverpb.AuthRoleDeleteRequest.role`. */
  readonly role: string;
}

/** `etcdserverpb.AuthRoleDeleteResponse`. */
export interface AuthRoleDeleteResponse {
  /** `etcdserverpb.AuthRoleDeleteResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthRoleGrantPermissionRequest`. */
export interface AuthRoleGrantPermissionRequest {
  /** `etcdserverpb.AuthRoleGrantPermissionRequest.name`. */
  readonly name: string;
  /** `etcdserverpb.AuthRoleGrantPermissionRequest.perm`. */
  readonly permission?: Permission;
}

/** `etcdserverpb.AuthRoleGrantPermissionResponse`. */
export interface AuthRoleGrantPermissionResponse {
  /** `etcdserverpb.AuthRoleGrantPermissionResponse.header`. */
  readonly header: ResponseHeader;
}

/** `etcdserverpb.AuthRoleRevokePermissionRequest`. */
export interface AuthRoleRevokePermissionRequest {
  /** `etcdserverpb.AuthRoleRevokePermissionRequest.role`. */
  readonly role: string;
  /** `etcdserverpb.AuthRoleRevokePermissionRequest.key`. */
  readonly key: Uint8Array;
  /** `etcdserverpb.AuthRoleRevokePermissionRequest.range_end`. */
  readonly rangeEnd: Uint8Array;
}

/** `etcdserverpb.AuthRoleRevokePermissionResponse`. */
export interface AuthRoleRevokePermissionResponse {
  /** `etcdserverpb.AuthRoleRevokePermissionResponse.header`. */
  readonly header: ResponseHeader;
}

/** One version of a key. */
export interface KeyValue {
  /** Key name; never empty. */
  readonly key: Uint8Array;
  /** Revision at which the key was last created. */
  readonly createRevision: number;
  /** Revision that wrote this version. */
  readonly modRevision: number;
  /** 1 at creation, incremented by each put. */
  readonly version: number;
  /** Value; empty if only keys were requested. */
  readonly value: Uint8Array;
  /** ID of the attached lease; 0 for none. */
  readonly lease: bigint;
}
/** @ignore */
export const KeyValue: Codec<KeyValue> = /* @__PURE__ */ codec(".mvccpb.KeyValue");

/** A put or deletion delivered to watchers. */
export interface Event {
  /** `mvccpb.Event.type`. */
  readonly type: number;
  /** `mvccpb.Event.kv`. */
  readonly kv: KeyValue;
  /** `mvccpb.Event.prev_kv`. */
  readonly prevKv?: KeyValue;
}
/** @ignore */
export const Event: Codec<Event> = /* @__PURE__ */ codec(".mvccpb.Event");

/** `authpb.UserAddOptions`. */
export interface UserAddOptions {
  /** `authpb.UserAddOptions.no_password`. */
  readonly noPassword: boolean;
}

/** `authpb.User`. */
export interface AuthpbUser {
  /** `authpb.User.name`. */
  readonly name: Uint8Array;
  /** `authpb.User.password`. */
  readonly password: Uint8Array;
  /** `authpb.User.roles`. */
  readonly roles: readonly string[];
  /** `authpb.User.options`. */
  readonly options?: UserAddOptions;
}
/** @ignore */
export const AuthpbUser: Codec<AuthpbUser> = /* @__PURE__ */ codec(".authpb.User");

/** Access to a key or a range of keys. */
export interface Permission {
  /** 0: read, 1: write, 2: both. */
  readonly type: number;
  /** The key, or the first key of the range. Not empty. */
  readonly key: Uint8Array;
  /** Exclusive end. Empty: `key` only. One zero byte: all keys from `key`. */
  readonly rangeEnd: Uint8Array;
}

/** `authpb.Role`. */
export interface AuthpbRole {
  /** `authpb.Role.name`. */
  readonly name: Uint8Array;
  /** `authpb.Role.keyPermission`. */
  readonly keyPermission: readonly Permission[];
}
/** @ignore */
export const AuthpbRole: Codec<AuthpbRole> = /* @__PURE__ */ codec(".authpb.Role");

/** `v3electionpb.CampaignRequest`. */
export interface CampaignRequest {
  /** `v3electionpb.CampaignRequest.name`. */
  readonly name: Uint8Array;
  /** If 0, the server grants a 60-second lease. */
  readonly lease: bigint;
  /** `v3electionpb.CampaignRequest.value`. */
  readonly value: Uint8Array;
}

/** `v3electionpb.CampaignResponse`. */
export interface CampaignResponse {
  /** `v3electionpb.CampaignResponse.header`. */
  readonly header: ResponseHeader;
  /** `v3electionpb.CampaignResponse.leader`. */
  readonly leader?: LeaderKey;
}

/** Proof of election leadership, valid while the key exists. */
export interface LeaderKey {
  /** `v3electionpb.LeaderKey.name`. */
  readonly name: Uint8Array;
  /** `v3electionpb.LeaderKey.key`. */
  readonly key: Uint8Array;
  /** Create revision of the key. */
  readonly revision: number;
  /** `v3electionpb.LeaderKey.lease`. */
  readonly lease: bigint;
}

/** `v3electionpb.LeaderRequest`. */
export interface LeaderRequest {
  /** `v3electionpb.LeaderRequest.name`. */
  readonly name: Uint8Array;
}

/** `v3electionpb.LeaderResponse`. */
export interface LeaderResponse {
  /** `v3electionpb.LeaderResponse.header`. */
  readonly header: ResponseHeader;
  /** The leader's key and proclaimed value. */
  readonly kv?: KeyValue;
}

/** `v3electionpb.ResignRequest`. */
export interface ResignRequest {
  /** `v3electionpb.ResignRequest.leader`. */
  readonly leader?: LeaderKey;
}

/** `v3electionpb.ResignResponse`. */
export interface ResignResponse {
  /** `v3electionpb.ResignResponse.header`. */
  readonly header: ResponseHeader;
}

/** `v3electionpb.ProclaimRequest`. */
export interface ProclaimRequest {
  /** `v3electionpb.ProclaimRequest.leader`. */
  readonly leader?: LeaderKey;
  /** `v3electionpb.ProclaimRequest.value`. */
  readonly value: Uint8Array;
}

/** `v3electionpb.ProclaimResponse`. */
export interface ProclaimResponse {
  /** `v3electionpb.ProclaimResponse.header`. */
  readonly header: ResponseHeader;
}

/** `v3lockpb.LockRequest`. */
export interface LockRequest {
  /** `v3lockpb.LockRequest.name`. */
  readonly name: Uint8Array;
  /** If 0, the server grants a 60-second lease. */
  readonly lease: bigint;
}

/** `v3lockpb.LockResponse`. */
export interface LockResponse {
  /** `v3lockpb.LockResponse.header`. */
  readonly header: ResponseHeader;
  /** Ownership key, which exists while the lock is held. */
  readonly key: Uint8Array;
}

/** `v3lockpb.UnlockRequest`. */
export interface UnlockRequest {
  /** `v3lockpb.UnlockRequest.key`. */
  readonly key: Uint8Array;
}

/** `v3lockpb.UnlockResponse`. */
export interface UnlockResponse {
  /** `v3lockpb.UnlockResponse.header`. */
  readonly header: ResponseHeader;
}

/** `leasepb.StoredLease`. */
export interface StoredLease {
  /** `leasepb.StoredLease.id`. */
  readonly id: bigint;
  /** Granted TTL in seconds. */
  readonly ttl: number;
}
/** @ignore */
export const StoredLease: Codec<StoredLease> = /* @__PURE__ */ codec(".leasepb.StoredLease");

/** `grpc.health.v1.HealthCheckRequest`. */
export interface HealthCheckRequest {
  /** Service name; empty for the whole server. */
  readonly service: string;
}
/** @ignore */
export const HealthCheckRequest: Codec<HealthCheckRequest> = /* @__PURE__ */ codec(".grpc.health.v1.HealthCheckRequest");

/** `grpc.health.v1.HealthCheckResponse`. */
export interface HealthCheckResponse {
  /** `grpc.health.v1.HealthCheckResponse.status`. */
  readonly status: number;
}
/** @ignore */
export const HealthCheckResponse: Codec<HealthCheckResponse> = /* @__PURE__ */ codec(".grpc.health.v1.HealthCheckResponse");

/** `grpc.health.v1.HealthListRequest`. */
export interface HealthListRequest {
}
/** @ignore */
export const HealthListRequest: Codec<HealthListRequest> = /* @__PURE__ */ codec(".grpc.health.v1.HealthListRequest");

/** `grpc.health.v1.HealthListResponse`. */
export interface HealthListResponse {
  /** Wire-compatible with the standard's map. */
  readonly statuses: readonly HealthListEntry[];
}
/** @ignore */
export const HealthListResponse: Codec<HealthListResponse> = /* @__PURE__ */ codec(".grpc.health.v1.HealthListResponse");

/** `grpc.health.v1.HealthListEntry`. */
export interface HealthListEntry {
  /** `grpc.health.v1.HealthListEntry.key`. */
  readonly key: string;
  /** `grpc.health.v1.HealthListEntry.value`. */
  readonly value?: HealthCheckResponse;
}

/** Methods of `flaredb.v1.Sql`. */
export const SqlService = {
  Query: { path: "/flaredb.v1.Sql/Query", request: /* @__PURE__ */ codec<SqlRequest>(".flaredb.v1.SqlRequest"), response: /* @__PURE__ */ codec<SqlResponse>(".flaredb.v1.SqlResponse"), requestStream: false, responseStream: false },
  Write: { path: "/flaredb.v1.Sql/Write", request: /* @__PURE__ */ codec<SqlRequest>(".flaredb.v1.SqlRequest"), response: /* @__PURE__ */ codec<SqlResponse>(".flaredb.v1.SqlResponse"), requestStream: false, responseStream: false },
  OpenSession: { path: "/flaredb.v1.Sql/OpenSession", request: /* @__PURE__ */ codec<SqlRequest>(".flaredb.v1.SqlRequest"), response: /* @__PURE__ */ codec<SessionOpenResponse>(".flaredb.v1.SessionOpenResponse"), requestStream: false, responseStream: false },
  CloseSession: { path: "/flaredb.v1.Sql/CloseSession", request: /* @__PURE__ */ codec<SqlRequest>(".flaredb.v1.SqlRequest"), response: /* @__PURE__ */ codec<SessionCloseResponse>(".flaredb.v1.SessionCloseResponse"), requestStream: false, responseStream: false },
};

/** Methods of `flaredb.v1.Sessions`. */
export const SessionsService = {
  Open: { path: "/flaredb.v1.Sessions/Open", request: /* @__PURE__ */ codec<SessionOpenRequest>(".flaredb.v1.SessionOpenRequest"), response: /* @__PURE__ */ codec<SessionOpenResponse>(".flaredb.v1.SessionOpenResponse"), requestStream: false, responseStream: false },
  Close: { path: "/flaredb.v1.Sessions/Close", request: /* @__PURE__ */ codec<SessionCloseRequest>(".flaredb.v1.SessionCloseRequest"), response: /* @__PURE__ */ codec<SessionCloseResponse>(".flaredb.v1.SessionCloseResponse"), requestStream: false, responseStream: false },
  Put: { path: "/flaredb.v1.Sessions/Put", request: /* @__PURE__ */ codec<SessionPutRequest>(".flaredb.v1.SessionPutRequest"), response: /* @__PURE__ */ codec<PutResponse>(".etcdserverpb.PutResponse"), requestStream: false, responseStream: false },
  DeleteRange: { path: "/flaredb.v1.Sessions/DeleteRange", request: /* @__PURE__ */ codec<SessionDeleteRangeRequest>(".flaredb.v1.SessionDeleteRangeRequest"), response: /* @__PURE__ */ codec<DeleteRangeResponse>(".etcdserverpb.DeleteRangeResponse"), requestStream: false, responseStream: false },
  Txn: { path: "/flaredb.v1.Sessions/Txn", request: /* @__PURE__ */ codec<SessionTxnRequest>(".flaredb.v1.SessionTxnRequest"), response: /* @__PURE__ */ codec<TxnResponse>(".etcdserverpb.TxnResponse"), requestStream: false, responseStream: false },
};

/** Methods of `flaredb.v1.Diagnostics`. */
export const DiagnosticsService = {
  Counters: { path: "/flaredb.v1.Diagnostics/Counters", request: /* @__PURE__ */ codec<CountersRequest>(".flaredb.v1.CountersRequest"), response: /* @__PURE__ */ codec<CountersResponse>(".flaredb.v1.CountersResponse"), requestStream: false, responseStream: false },
  Check: { path: "/flaredb.v1.Diagnostics/Check", request: /* @__PURE__ */ codec<CheckRequest>(".flaredb.v1.CheckRequest"), response: /* @__PURE__ */ codec<CheckResponse>(".flaredb.v1.CheckResponse"), requestStream: false, responseStream: false },
  Rebuild: { path: "/flaredb.v1.Diagnostics/Rebuild", request: /* @__PURE__ */ codec<RebuildRequest>(".flaredb.v1.RebuildRequest"), response: /* @__PURE__ */ codec<RebuildResponse>(".flaredb.v1.RebuildResponse"), requestStream: false, responseStream: false },
};

/** Methods of `etcdserverpb.KV`. */
export const KVService = {
  Range: { path: "/etcdserverpb.KV/Range", request: /* @__PURE__ */ codec<RangeRequest>(".etcdserverpb.RangeRequest"), response: /* @__PURE__ */ codec<RangeResponse>(".etcdserverpb.RangeResponse"), requestStream: false, responseStream: false },
  RangeStream: { path: "/etcdserverpb.KV/RangeStream", request: /* @__PURE__ */ codec<RangeRequest>(".etcdserverpb.RangeRequest"), response: /* @__PURE__ */ codec<RangeStreamResponse>(".etcdserverpb.RangeStreamResponse"), requestStream: false, responseStream: true },
  Put: { path: "/etcdserverpb.KV/Put", request: /* @__PURE__ */ codec<PutRequest>(".etcdserverpb.PutRequest"), response: /* @__PURE__ */ codec<PutResponse>(".etcdserverpb.PutResponse"), requestStream: false, responseStream: false },
  DeleteRange: { path: "/etcdserverpb.KV/DeleteRange", request: /* @__PURE__ */ codec<DeleteRangeRequest>(".etcdserverpb.DeleteRangeRequest"), response: /* @__PURE__ */ codec<DeleteRangeResponse>(".etcdserverpb.DeleteRangeResponse"), requestStream: false, responseStream: false },
  Txn: { path: "/etcdserverpb.KV/Txn", request: /* @__PURE__ */ codec<TxnRequest>(".etcdserverpb.TxnRequest"), response: /* @__PURE__ */ codec<TxnResponse>(".etcdserverpb.TxnResponse"), requestStream: false, responseStream: false },
  Compact: { path: "/etcdserverpb.KV/Compact", request: /* @__PURE__ */ codec<CompactionRequest>(".etcdserverpb.CompactionRequest"), response: /* @__PURE__ */ codec<CompactionResponse>(".etcdserverpb.CompactionResponse"), requestStream: false, responseStream: false },
};

/** Methods of `etcdserverpb.Watch`. */
export const WatchService = {
  Watch: { path: "/etcdserverpb.Watch/Watch", request: /* @__PURE__ */ codec<WatchRequest>(".etcdserverpb.WatchRequest"), response: /* @__PURE__ */ codec<WatchResponse>(".etcdserverpb.WatchResponse"), requestStream: true, responseStream: true },
};

/** Methods of `etcdserverpb.Lease`. */
export const LeaseService = {
  LeaseGrant: { path: "/etcdserverpb.Lease/LeaseGrant", request: /* @__PURE__ */ codec<LeaseGrantRequest>(".etcdserverpb.LeaseGrantRequest"), response: /* @__PURE__ */ codec<LeaseGrantResponse>(".etcdserverpb.LeaseGrantResponse"), requestStream: false, responseStream: false },
  LeaseRevoke: { path: "/etcdserverpb.Lease/LeaseRevoke", request: /* @__PURE__ */ codec<LeaseRevokeRequest>(".etcdserverpb.LeaseRevokeRequest"), response: /* @__PURE__ */ codec<LeaseRevokeResponse>(".etcdserverpb.LeaseRevokeResponse"), requestStream: false, responseStream: false },
  LeaseKeepAlive: { path: "/etcdserverpb.Lease/LeaseKeepAlive", request: /* @__PURE__ */ codec<LeaseKeepAliveRequest>(".etcdserverpb.LeaseKeepAliveRequest"), response: /* @__PURE__ */ codec<LeaseKeepAliveResponse>(".etcdserverpb.LeaseKeepAliveResponse"), requestStream: true, responseStream: true },
  LeaseTimeToLive: { path: "/etcdserverpb.Lease/LeaseTimeToLive", request: /* @__PURE__ */ codec<LeaseTimeToLiveRequest>(".etcdserverpb.LeaseTimeToLiveRequest"), response: /* @__PURE__ */ codec<LeaseTimeToLiveResponse>(".etcdserverpb.LeaseTimeToLiveResponse"), requestStream: false, responseStream: false },
  LeaseLeases: { path: "/etcdserverpb.Lease/LeaseLeases", request: /* @__PURE__ */ codec<LeaseLeasesRequest>(".etcdserverpb.LeaseLeasesRequest"), response: /* @__PURE__ */ codec<LeaseLeasesResponse>(".etcdserverpb.LeaseLeasesResponse"), requestStream: false, responseStream: false },
};

/** Methods of `etcdserverpb.Cluster`. */
export const ClusterService = {
  MemberAdd: { path: "/etcdserverpb.Cluster/MemberAdd", request: /* @__PURE__ */ codec<MemberAddRequest>(".etcdserverpb.MemberAddRequest"), response: /* @__PURE__ */ codec<MemberAddResponse>(".etcdserverpb.MemberAddResponse"), requestStream: false, responseStream: false },
  MemberRemove: { path: "/etcdserverpb.Cluster/MemberRemove", request: /* @__PURE__ */ codec<MemberRemoveRequest>(".etcdserverpb.MemberRemoveRequest"), response: /* @__PURE__ */ codec<MemberRemoveResponse>(".etcdserverpb.MemberRemoveResponse"), requestStream: false, responseStream: false },
  MemberUpdate: { path: "/etcdserverpb.Cluster/MemberUpdate", request: /* @__PURE__ */ codec<MemberUpdateRequest>(".etcdserverpb.MemberUpdateRequest"), response: /* @__PURE__ */ codec<MemberUpdateResponse>(".etcdserverpb.MemberUpdateResponse"), requestStream: false, responseStream: false },
  MemberList: { path: "/etcdserverpb.Cluster/MemberList", request: /* @__PURE__ */ codec<MemberListRequest>(".etcdserverpb.MemberListRequest"), response: /* @__PURE__ */ codec<MemberListResponse>(".etcdserverpb.MemberListResponse"), requestStream: false, responseStream: false },
  MemberPromote: { path: "/etcdserverpb.Cluster/MemberPromote", request: /* @__PURE__ */ codec<MemberPromoteRequest>(".etcdserverpb.MemberPromoteRequest"), response: /* @__PURE__ */ codec<MemberPromoteResponse>(".etcdserverpb.MemberPromoteResponse"), requestStream: false, responseStream: false },
};

/** Methods of `etcdserverpb.Maintenance`. */
export const MaintenanceService = {
  Alarm: { path: "/etcdserverpb.Maintenance/Alarm", request: /* @__PURE__ */ codec<AlarmRequest>(".etcdserverpb.AlarmRequest"), response: /* @__PURE__ */ codec<AlarmResponse>(".etcdserverpb.AlarmResponse"), requestStream: false, responseStream: false },
  Status: { path: "/etcdserverpb.Maintenance/Status", request: /* @__PURE__ */ codec<StatusRequest>(".etcdserverpb.StatusRequest"), response: /* @__PURE__ */ codec<StatusResponse>(".etcdserverpb.StatusResponse"), requestStream: false, responseStream: false },
  Defragment: { path: "/etcdserverpb.Maintenance/Defragment", request: /* @__PURE__ */ codec<DefragmentRequest>(".etcdserverpb.DefragmentRequest"), response: /* @__PURE__ */ codec<DefragmentResponse>(".etcdserverpb.DefragmentResponse"), requestStream: false, responseStream: false },
  Hash: { path: "/etcdserverpb.Maintenance/Hash", request: /* @__PURE__ */ codec<HashRequest>(".etcdserverpb.HashRequest"), response: /* @__PURE__ */ codec<HashResponse>(".etcdserverpb.HashResponse"), requestStream: false, responseStream: false },
  HashKV: { path: "/etcdserverpb.Maintenance/HashKV", request: /* @__PURE__ */ codec<HashKVRequest>(".etcdserverpb.HashKVRequest"), response: /* @__PURE__ */ codec<HashKVResponse>(".etcdserverpb.HashKVResponse"), requestStream: false, responseStream: false },
  Snapshot: { path: "/etcdserverpb.Maintenance/Snapshot", request: /* @__PURE__ */ codec<SnapshotRequest>(".etcdserverpb.SnapshotRequest"), response: /* @__PURE__ */ codec<SnapshotResponse>(".etcdserverpb.SnapshotResponse"), requestStream: false, responseStream: true },
  MoveLeader: { path: "/etcdserverpb.Maintenance/MoveLeader", request: /* @__PURE__ */ codec<MoveLeaderRequest>(".etcdserverpb.MoveLeaderRequest"), response: /* @__PURE__ */ codec<MoveLeaderResponse>(".etcdserverpb.MoveLeaderResponse"), requestStream: false, responseStream: false },
  Downgrade: { path: "/etcdserverpb.Maintenance/Downgrade", request: /* @__PURE__ */ codec<DowngradeRequest>(".etcdserverpb.DowngradeRequest"), response: /* @__PURE__ */ codec<DowngradeResponse>(".etcdserverpb.DowngradeResponse"), requestStream: false, responseStream: false },
};

/** Methods of `etcdserverpb.Auth`. */
export const AuthService = {
  AuthEnable: { path: "/etcdserverpb.Auth/AuthEnable", request: /* @__PURE__ */ codec<AuthEnableRequest>(".etcdserverpb.AuthEnableRequest"), response: /* @__PURE__ */ codec<AuthEnableResponse>(".etcdserverpb.AuthEnableResponse"), requestStream: false, responseStream: false },
  AuthDisable: { path: "/etcdserverpb.Auth/AuthDisable", request: /* @__PURE__ */ codec<AuthDisableRequest>(".etcdserverpb.AuthDisableRequest"), response: /* @__PURE__ */ codec<AuthDisableResponse>(".etcdserverpb.AuthDisableResponse"), requestStream: false, responseStream: false },
  AuthStatus: { path: "/etcdserverpb.Auth/AuthStatus", request: /* @__PURE__ */ codec<AuthStatusRequest>(".etcdserverpb.AuthStatusRequest"), response: /* @__PURE__ */ codec<AuthStatusResponse>(".etcdserverpb.AuthStatusResponse"), requestStream: false, responseStream: false },
  Authenticate: { path: "/etcdserverpb.Auth/Authenticate", request: /* @__PURE__ */ codec<AuthenticateRequest>(".etcdserverpb.AuthenticateRequest"), response: /* @__PURE__ */ codec<AuthenticateResponse>(".etcdserverpb.AuthenticateResponse"), requestStream: false, responseStream: false },
  UserAdd: { path: "/etcdserverpb.Auth/UserAdd", request: /* @__PURE__ */ codec<AuthUserAddRequest>(".etcdserverpb.AuthUserAddRequest"), response: /* @__PURE__ */ codec<AuthUserAddResponse>(".etcdserverpb.AuthUserAddResponse"), requestStream: false, responseStream: false },
  UserGet: { path: "/etcdserverpb.Auth/UserGet", request: /* @__PURE__ */ codec<AuthUserGetRequest>(".etcdserverpb.AuthUserGetRequest"), response: /* @__PURE__ */ codec<AuthUserGetResponse>(".etcdserverpb.AuthUserGetResponse"), requestStream: false, responseStream: false },
  UserList: { path: "/etcdserverpb.Auth/UserList", request: /* @__PURE__ */ codec<AuthUserListRequest>(".etcdserverpb.AuthUserListRequest"), response: /* @__PURE__ */ codec<AuthUserListResponse>(".etcdserverpb.AuthUserListResponse"), requestStream: false, responseStream: false },
  UserDelete: { path: "/etcdserverpb.Auth/UserDelete", request: /* @__PURE__ */ codec<AuthUserDeleteRequest>(".etcdserverpb.AuthUserDeleteRequest"), response: /* @__PURE__ */ codec<AuthUserDeleteResponse>(".etcdserverpb.AuthUserDeleteResponse"), requestStream: false, responseStream: false },
  UserChangePassword: { path: "/etcdserverpb.Auth/UserChangePassword", request: /* @__PURE__ */ codec<AuthUserChangePasswordRequest>(".etcdserverpb.AuthUserChangePasswordRequest"), response: /* @__PURE__ */ codec<AuthUserChangePasswordResponse>(".etcdserverpb.AuthUserChangePasswordResponse"), requestStream: false, responseStream: false },
  UserGrantRole: { path: "/etcdserverpb.Auth/UserGrantRole", request: /* @__PURE__ */ codec<AuthUserGrantRoleRequest>(".etcdserverpb.AuthUserGrantRoleRequest"), response: /* @__PURE__ */ codec<AuthUserGrantRoleResponse>(".etcdserverpb.AuthUserGrantRoleResponse"), requestStream: false, responseStream: false },
  UserRevokeRole: { path: "/etcdserverpb.Auth/UserRevokeRole", request: /* @__PURE__ */ codec<AuthUserRevokeRoleRequest>(".etcdserverpb.AuthUserRevokeRoleRequest"), response: /* @__PURE__ */ codec<AuthUserRevokeRoleResponse>(".etcdserverpb.AuthUserRevokeRoleResponse"), requestStream: false, responseStream: false },
  RoleAdd: { path: "/etcdserverpb.Auth/RoleAdd", request: /* @__PURE__ */ codec<AuthRoleAddRequest>(".etcdserverpb.AuthRoleAddRequest"), response: /* @__PURE__ */ codec<AuthRoleAddResponse>(".etcdserverpb.AuthRoleAddResponse"), requestStream: false, responseStream: false },
  RoleGet: { path: "/etcdserverpb.Auth/RoleGet", request: /* @__PURE__ */ codec<AuthRoleGetRequest>(".etcdserverpb.AuthRoleGetRequest"), response: /* @__PURE__ */ codec<AuthRoleGetResponse>(".etcdserverpb.AuthRoleGetResponse"), requestStream: false, responseStream: false },
  RoleList: { path: "/etcdserverpb.Auth/RoleList", request: /* @__PURE__ */ codec<AuthRoleListRequest>(".etcdserverpb.AuthRoleListRequest"), response: /* @__PURE__ */ codec<AuthRoleListResponse>(".etcdserverpb.AuthRoleListResponse"), requestStream: false, responseStream: false },
  RoleDelete: { path: "/etcdserverpb.Auth/RoleDelete", request: /* @__PURE__ */ codec<AuthRoleDeleteRequest>(".etcdserverpb.AuthRoleDeleteRequest"), response: /* @__PURE__ */ codec<AuthRoleDeleteResponse>(".etcdserverpb.AuthRoleDeleteResponse"), requestStream: false, responseStream: false },
  RoleGrantPermission: { path: "/etcdserverpb.Auth/RoleGrantPermission", request: /* @__PURE__ */ codec<AuthRoleGrantPermissionRequest>(".etcdserverpb.AuthRoleGrantPermissionRequest"), response: /* @__PURE__ */ codec<AuthRoleGrantPermissionResponse>(".etcdserverpb.AuthRoleGrantPermissionResponse"), requestStream: false, responseStream: false },
  RoleRevokePermission: { path: "/etcdserverpb.Auth/RoleRevokePermission", request: /* @__PURE__ */ codec<AuthRoleRevokePermissionRequest>(".etcdserverpb.AuthRoleRevokePermissionRequest"), response: /* @__PURE__ */ codec<AuthRoleRevokePermissionResponse>(".etcdserverpb.AuthRoleRevokePermissionResponse"), requestStream: false, responseStream: false },
};

/** Methods of `v3electionpb.Election`. */
export const ElectionService = {
  Campaign: { path: "/v3electionpb.Election/Campaign", request: /* @__PURE__ */ codec<CampaignRequest>(".v3electionpb.CampaignRequest"), response: /* @__PURE__ */ codec<CampaignResponse>(".v3electionpb.CampaignResponse"), requestStream: false, responseStream: false },
  Proclaim: { path: "/v3electionpb.Election/Proclaim", request: /* @__PURE__ */ codec<ProclaimRequest>(".v3electionpb.ProclaimRequest"), response: /* @__PURE__ */ codec<ProclaimResponse>(".v3electionpb.ProclaimResponse"), requestStream: false, responseStream: false },
  Leader: { path: "/v3electionpb.Election/Leader", request: /* @__PURE__ */ codec<LeaderRequest>(".v3electionpb.LeaderRequest"), response: /* @__PURE__ */ codec<LeaderResponse>(".v3electionpb.LeaderResponse"), requestStream: false, responseStream: false },
  Observe: { path: "/v3electionpb.Election/Observe", request: /* @__PURE__ */ codec<LeaderRequest>(".v3electionpb.LeaderRequest"), response: /* @__PURE__ */ codec<LeaderResponse>(".v3electionpb.LeaderResponse"), requestStream: false, responseStream: true },
  Resign: { path: "/v3electionpb.Election/Resign", request: /* @__PURE__ */ codec<ResignRequest>(".v3electionpb.ResignRequest"), response: /* @__PURE__ */ codec<ResignResponse>(".v3electionpb.ResignResponse"), requestStream: false, responseStream: false },
};

/** Methods of `v3lockpb.Lock`. */
export const LockService = {
  Lock: { path: "/v3lockpb.Lock/Lock", request: /* @__PURE__ */ codec<LockRequest>(".v3lockpb.LockRequest"), response: /* @__PURE__ */ codec<LockResponse>(".v3lockpb.LockResponse"), requestStream: false, responseStream: false },
  Unlock: { path: "/v3lockpb.Lock/Unlock", request: /* @__PURE__ */ codec<UnlockRequest>(".v3lockpb.UnlockRequest"), response: /* @__PURE__ */ codec<UnlockResponse>(".v3lockpb.UnlockResponse"), requestStream: false, responseStream: false },
};

/** Methods of `grpc.health.v1.Health`. */
export const HealthService = {
  Check: { path: "/grpc.health.v1.Health/Check", request: /* @__PURE__ */ codec<HealthCheckRequest>(".grpc.health.v1.HealthCheckRequest"), response: /* @__PURE__ */ codec<HealthCheckResponse>(".grpc.health.v1.HealthCheckResponse"), requestStream: false, responseStream: false },
  List: { path: "/grpc.health.v1.Health/List", request: /* @__PURE__ */ codec<HealthListRequest>(".grpc.health.v1.HealthListRequest"), response: /* @__PURE__ */ codec<HealthListResponse>(".grpc.health.v1.HealthListResponse"), requestStream: false, responseStream: false },
  Watch: { path: "/grpc.health.v1.Health/Watch", request: /* @__PURE__ */ codec<HealthCheckRequest>(".grpc.health.v1.HealthCheckRequest"), response: /* @__PURE__ */ codec<HealthCheckResponse>(".grpc.health.v1.HealthCheckResponse"), requestStream: false, responseStream: true },
};

/** Method tables by full service name. */
export const SERVICES: Readonly<Record<string, Readonly<Record<string, Method<object, object>>>>> = {
  "flaredb.v1.Sql": SqlService,
  "flaredb.v1.Sessions": SessionsService,
  "flaredb.v1.Diagnostics": DiagnosticsService,
  "etcdserverpb.KV": KVService,
  "etcdserverpb.Watch": WatchService,
  "etcdserverpb.Lease": LeaseService,
  "etcdserverpb.Cluster": ClusterService,
  "etcdserverpb.Maintenance": MaintenanceService,
  "etcdserverpb.Auth": AuthService,
  "v3electionpb.Election": ElectionService,
  "v3lockpb.Lock": LockService,
  "grpc.health.v1.Health": HealthService,
};
