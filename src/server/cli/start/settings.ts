/**
 * The option table of `flaredb start`. It defines the flags, environment variables, configuration
 * file keys, help and `docs/server/configuration.md`. Names and defaults follow etcd 3.7.
 * A flag that sets an option of `startEtcd` takes its default from that option's table, and may
 * accept a narrower range.
 *
 * @module
 */

import {
  BOOLEAN,
  choice,
  DURATION,
  integer,
  list,
  optionalText,
  text,
  type ValueType,
} from "./value_types.ts";
import { COMPACTION_OPTIONS } from "../../../api/internal.ts";
import { ETCD_OPTIONS } from "../../assembly/options.ts";
import { TLS_OPTIONS } from "../../assembly/security.ts";
import { LIMIT_OPTIONS } from "../../etcd/api_options.ts";
import { DEFAULT_TOKEN } from "../../assembly/initial_cluster.ts";

/** A setting, whose key in the table is its flag name. */
export interface Setting {
  readonly type: ValueType<unknown>;
  readonly help: string;
  /** Default value in flag syntax. Computed defaults are described in `help`. */
  readonly default?: string;
  /** Key in the configuration file, if etcd nests it in a section: `section.key`. */
  readonly key?: string;
  /** Whether etcd lacks this setting. Its variable then starts with `FLAREDB_`. */
  readonly own?: boolean;
  /** Whether etcd 3.4 and 3.5 know this setting with the prefix `experimental-`. */
  readonly experimental?: boolean;
}

type Table = Readonly<Record<string, Setting>>;

const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

const FILE = optionalText("file");
const URLS = list("urls");
const TLS_VERSION = choice("version", "TLS1.2", "TLS1.3", "");
const [CLIENT, PEER] = ["client-transport-security", "peer-transport-security"];

const MEMBER = {
  "config-file": {
    type: FILE,
    help: "YAML configuration file; etcd's other flags and variables are then ignored",
  },
  name: {
    type: text("name"),
    help: 'member name (default: the stored name, or "default")',
  },
  "data-dir": {
    type: text("dir"),
    help: "data directory, created if missing (default: NAME.etcd)",
  },
  "listen-client-urls": {
    type: URLS,
    default: "127.0.0.1:2379",
    help: "client listeners: http, https, unix or unixs URLs, or HOST:PORT",
  },
  "listen-client-http-urls": {
    type: URLS,
    help: "listeners for the JSON gateway, health checks and metrics; --listen-client-urls then " +
      "serves only gRPC",
  },
  "advertise-client-urls": {
    type: URLS,
    help: "client URLs in the member list (default: those of the listeners)",
  },
  "listen-peer-urls": { type: URLS, default: "127.0.0.1:2380", help: "peer listeners" },
  "listen-metrics-urls": {
    type: URLS,
    help: "additional listeners that serve only metrics and health checks",
  },
} as const satisfies Table;

const CLUSTER = {
  "initial-cluster": {
    type: optionalText("list"),
    help: "members as NAME=PEER-URL,…; used on first start (default: this member alone)",
  },
  "initial-advertise-peer-urls": {
    type: URLS,
    help: "peer URLs of this member; used on first start (default: those in --initial-cluster, " +
      "or those of the listeners)",
  },
  "initial-cluster-state": {
    type: choice("state", "new", "existing"),
    default: `${ETCD_OPTIONS.initialClusterState.default}`,
    help: "bootstrap a new cluster, or join an existing one after `member add`",
  },
  "initial-cluster-token": {
    type: optionalText("token"),
    help: `distinguishes new clusters with the same peer URLs (default: ${DEFAULT_TOKEN})`,
  },
  "auto-join": {
    type: BOOLEAN,
    own: true,
    default: `${ETCD_OPTIONS.autoJoin.default}`,
    help: "without data, join the cluster or replace the member of this name; see flaredb init",
  },
  "insecure-auto-join": {
    type: BOOLEAN,
    own: true,
    default: `${ETCD_OPTIONS.insecureAutoJoin.default}`,
    help: "allow --auto-join without --tls-trust flaredb, so that any peer can become a member",
  },
  "strict-reconfig-check": {
    type: BOOLEAN,
    default: `${ETCD_OPTIONS.strictReconfigCheck.default}`,
    help: "reject a membership change unless the quorum after it has been connected for 5 seconds",
  },
  backup: {
    type: text("url"),
    own: true,
    help: "back up continuously to a directory that all members share, or to s3://bucket/prefix",
  },
  "backup-key-file": {
    type: text("file"),
    own: true,
    help: "encrypt the continuous backup with the first key in this file",
  },
  "backup-retention": {
    type: DURATION,
    own: true,
    help: "time for which each point of the continuous backup stays restorable (default: 168h)",
  },
  "backup-max-log-bytes": {
    type: integer("bytes", 1),
    own: true,
    help: "log to keep while the continuous backup is behind (default: 256 MiB)",
  },
  "hold-version": {
    type: BOOLEAN,
    own: true,
    help: "keep the cluster on its current formats, so that an upgrade can be rolled back",
  },
} as const satisfies Table;

const RAFT = {
  "heartbeat-interval": {
    type: integer("ms", 1, 60_000),
    default: `${ETCD_OPTIONS.tickMs.default}`,
    help: "heartbeat interval",
  },
  "election-timeout": {
    type: integer("ms", 5, 50_000),
    default: `${ETCD_OPTIONS.tickMs.default * ETCD_OPTIONS.electionTick.default}`,
    help: "election timeout, at least 5 heartbeat intervals; randomized up to twice this value",
  },
  "leader-priority": {
    type: integer("n", ETCD_OPTIONS.leaderPriority.min, ETCD_OPTIONS.leaderPriority.max),
    own: true,
    default: `${ETCD_OPTIONS.leaderPriority.default}`,
    help: "leadership moves to the healthy voter with the highest priority",
  },
  "snapshot-count": {
    type: integer("n", 0),
    help: "compact the log when it exceeds n applied entries " +
      `(default or 0: ${COMPACTION_OPTIONS.entriesMax.default})`,
  },
  "snapshot-catchup-entries": {
    type: integer("n", 0),
    experimental: true,
    help: "applied entries to retain, at most half of --snapshot-count " +
      `(default: ${COMPACTION_OPTIONS.keepEntries.default})`,
  },
  "compact-keep-lagging": {
    type: integer("n", 1),
    own: true,
    help: "applied entries that a leader retains for lagging followers before it sends a " +
      "snapshot instead " +
      `(default: ${COMPACTION_OPTIONS.laggingEntriesMax.default})`,
  },
} as const satisfies Table;

const STORE = {
  "max-request-bytes": {
    type: integer("n", 1024, ETCD_OPTIONS.requestBytesMax.max),
    default: `${ETCD_OPTIONS.requestBytesMax.default}`,
    help: "maximum write request size, up to 32 MiB, identical on all members; requests above " +
      "10 MiB can delay heartbeats",
  },
  "max-response-bytes": {
    type: integer("n", 1024, 2 ** 32 - 1),
    own: true,
    help: "maximum size of a sorted or filtered range, transaction or prev_kv response " +
      `(default: ${ETCD_OPTIONS.responseBytesMax.default / MIB} MiB, ` +
      "less with under 2 GiB of memory)",
  },
  "max-txn-ops": {
    type: integer("n", 1, 1_000_000),
    default: `${ETCD_OPTIONS.txnOperationsMax.default}`,
    help: "maximum number of operations per transaction",
  },
  "max-ignore-value-bytes": {
    type: integer("n", 1),
    own: true,
    help: "maximum size of the values that a transaction rewrites with ignore_value " +
      `(default: ${ETCD_OPTIONS.ignoreValueBytesMax.default / MIB} MiB)`,
  },
  "max-backup-wal-bytes": {
    type: integer("n", 1),
    own: true,
    help: "abort a backup when the store's write-ahead log exceeds this size " +
      `(default: ${ETCD_OPTIONS.backupWalBytesMax.default / MIB} MiB)`,
  },
  "max-connections": {
    type: integer("n", 1),
    own: true,
    help: "maximum number of client connections " +
      `(default: ${LIMIT_OPTIONS.connectionsMax.default})`,
  },
  "max-calls": {
    type: integer("n", 1),
    own: true,
    help: "maximum number of concurrent client calls and streams " +
      `(default: ${LIMIT_OPTIONS.streamsMax.default}, less with ` +
      "under 2 GiB of memory)",
  },
  "quota-backend-bytes": {
    type: integer("n", Number.MIN_SAFE_INTEGER),
    default: `${ETCD_OPTIONS.quotaBackendBytes.default}`,
    help: "reject writes above this store size; 0 for 2 GiB, -1 for no limit",
  },
  "auto-compaction-mode": {
    type: choice("mode", "periodic", "revision"),
    default: "periodic",
    help: "retain history by time (periodic) or by count (revision)",
  },
  "auto-compaction-retention": {
    type: optionalText("value"),
    default: "0",
    help: "history to retain: hours or a duration such as 30m (periodic), or a count " +
      "(revision); 0 disables auto-compaction",
  },
  "corrupt-check-time": {
    type: DURATION,
    default: `${ETCD_OPTIONS.corruptCheckMs.default / HOUR_MS}h`,
    experimental: true,
    help: "interval between corruption checks, which read all data; 0 disables them",
  },
  "watch-progress-notify-interval": {
    type: DURATION,
    default: `${ETCD_OPTIONS.watchProgressMs.default / MINUTE_MS}m`,
    experimental: true,
    help: "interval between progress notifications on idle watches",
  },
} as const satisfies Table;

const SECURITY = {
  "tls-trust": {
    type: choice("model", "flaredb", "etcd"),
    own: true,
    default: `${TLS_OPTIONS.trust.default}`,
    help: "verify certificates as etcd does (etcd), or require those that `flaredb cert` issues " +
      "for each member's --name and for clients (flaredb)",
  },
  "cert-file": {
    type: FILE,
    key: `${CLIENT}.cert-file`,
    help: "TLS certificate for the client port; reloaded on change",
  },
  "key-file": { type: FILE, key: `${CLIENT}.key-file`, help: "private key for --cert-file" },
  "trusted-ca-file": {
    type: FILE,
    key: `${CLIENT}.trusted-ca-file`,
    help: "CA for verifying client certificates",
  },
  "client-cert-auth": {
    type: BOOLEAN,
    key: `${CLIENT}.client-cert-auth`,
    help: "require client certificates signed by --trusted-ca-file",
  },
  "client-cert-allowed-hostname": {
    type: list("list"),
    key: `${CLIENT}.allowed-hostname`,
    help: "names to accept in client certificates",
  },
  "client-cert-allowed-cn": {
    type: list("list"),
    key: `${CLIENT}.allowed-cn`,
    own: true,
    help: "common names to accept in client certificates; etcd has this only in its file",
  },
  "client-crl-file": { type: FILE, help: "revocation list for client certificates" },
  "auto-tls": {
    type: BOOLEAN,
    key: `${CLIENT}.auto-tls`,
    help: "serve clients with a self-signed certificate",
  },
  "peer-cert-file": {
    type: FILE,
    key: `${PEER}.cert-file`,
    help: "peer TLS certificate; reloaded on change",
  },
  "peer-key-file": {
    type: FILE,
    key: `${PEER}.key-file`,
    help: "private key for --peer-cert-file",
  },
  "peer-trusted-ca-file": {
    type: FILE,
    key: `${PEER}.trusted-ca-file`,
    help: "CA for verifying peer certificates",
  },
  "peer-client-cert-auth": {
    type: BOOLEAN,
    key: `${PEER}.client-cert-auth`,
    help: "require peer certificates, which --peer-trusted-ca-file also does",
  },
  "peer-client-cert-file": {
    type: FILE,
    key: `${PEER}.client-cert-file`,
    help: "certificate for connecting to peers (default: --peer-cert-file)",
  },
  "peer-client-key-file": {
    type: FILE,
    key: `${PEER}.client-key-file`,
    help: "private key for --peer-client-cert-file",
  },
  "peer-cert-allowed-cn": {
    type: list("list"),
    key: `${PEER}.allowed-cn`,
    help: "common names to accept in peer certificates",
  },
  "peer-cert-allowed-hostname": {
    type: list("list"),
    key: `${PEER}.allowed-hostname`,
    help: "host names to accept in peer certificates",
  },
  "peer-skip-client-san-verification": {
    type: BOOLEAN,
    key: `${PEER}.skip-client-san-verification`,
    experimental: true,
    help: "do not match a connecting peer's source address against its certificate",
  },
  "peer-crl-file": { type: FILE, help: "revocation list for peer certificates" },
  "peer-auto-tls": {
    type: BOOLEAN,
    key: `${PEER}.auto-tls`,
    help: "encrypt peer traffic with a self-signed certificate, without authentication",
  },
  "self-signed-cert-validity": {
    type: integer("years", TLS_OPTIONS.autoValidityYears.min, TLS_OPTIONS.autoValidityYears.max),
    default: `${TLS_OPTIONS.autoValidityYears.default}`,
    help: "validity of self-signed certificates",
  },
  "tls-min-version": { type: TLS_VERSION, help: "TLS1.2 or TLS1.3 (default: TLS1.2)" },
  "tls-max-version": { type: TLS_VERSION, help: "TLS1.2 or TLS1.3 (default: TLS1.3)" },
  "cipher-suites": { type: list("list"), help: "TLS 1.2 cipher suites to allow, by IANA name" },
  "host-whitelist": {
    type: list("list"),
    help: "Host headers to accept in plaintext HTTP requests besides IP addresses, localhost, " +
      "--name and advertised hosts (DNS rebinding protection); * accepts all",
  },
  "auth-token": {
    type: text("type"),
    default: `${ETCD_OPTIONS.authToken.default}`,
    help: "simple, or jwt with comma-separated settings such as " +
      "sign-method=ES256,priv-key=FILE,pub-key=FILE,ttl=5m; all members need the same keys",
  },
  "auth-token-ttl": {
    type: integer("seconds", 0, 1_000_000_000),
    default: `${ETCD_OPTIONS.authTokenTtlMs.default / 1000}`,
    help: "idle timeout of simple tokens; 0 selects the default",
  },
} as const satisfies Table;

const PROCESS = {
  ui: { type: BOOLEAN, own: true, help: "serve the dashboard at / on the client port" },
  "log-level": {
    type: choice("level", "debug", "info", "warn", "error", "panic", "fatal"),
    default: "info",
    help: "debug, info, warn or error; panic and fatal mean error",
  },
  "log-format": {
    type: choice("format", "text", "json", "console"),
    default: "text",
    help: "text or json; console means text",
  },
  "log-outputs": {
    type: list("list"),
    default: "stderr",
    help: "log destinations: stderr, stdout or files; default and systemd/journal mean stderr",
  },
  "stop-with-stdin": {
    type: BOOLEAN,
    own: true,
    help: "shut down when stdin closes, such as when the parent exits",
  },
} as const satisfies Table;

/** The settings by help section. */
export const SECTIONS: Readonly<Record<string, Table>> = {
  Member: MEMBER,
  Cluster: CLUSTER,
  Raft: RAFT,
  "Key-value store": STORE,
  Security: SECURITY,
  Process: PROCESS,
};

/** All supported settings. */
export const SETTINGS = { ...MEMBER, ...CLUSTER, ...RAFT, ...STORE, ...SECURITY, ...PROCESS };

/** Parsed settings by flag name. Those without a value or a default are undefined. */
export type Settings = {
  readonly [Name in keyof typeof SETTINGS]:
    | ReturnType<(typeof SETTINGS)[Name]["type"]["parse"]>
    | ((typeof SETTINGS)[Name] extends { default: string } ? never : undefined);
};

/** A group of etcd flags that are unsupported for the same reason. */
export interface Unsupported {
  /** Flag names. `NAME=VALUE` gives a value that changes nothing and is accepted silently. */
  readonly flags: readonly string[];
  readonly reason: string;
  /** Whether the flags affect security or durability, which makes them an error. */
  readonly isError?: boolean;
}

/** Flags of etcd 3.4 to 3.7 that are not supported. Each may have the prefix `experimental-`. */
export const UNSUPPORTED: readonly Unsupported[] = [
  {
    flags: ["wal-dir"],
    reason: "the log is kept in the data directory, so put --data-dir on the durable disk",
    isError: true,
  },
  { flags: ["unsafe-no-fsync=false"], reason: "the log is always synced", isError: true },
  { flags: ["force-new-cluster=false"], reason: "use `flaredb recover`", isError: true },
  {
    flags: ["discovery", "discovery-srv", "discovery-endpoints", "discovery-token"],
    reason: "list the members in --initial-cluster",
    isError: true,
  },
  {
    flags: ["enable-grpc-gateway=true"],
    reason:
      "the JSON gateway is always served; --listen-client-http-urls can confine it to loopback",
    isError: true,
  },
  {
    flags: ["enable-v2=false", "enable-v2v3", "proxy=off"],
    reason: "only the v3 API is served",
    isError: true,
  },
  { flags: ["bcrypt-cost=10"], reason: "passwords are hashed with cost 10", isError: true },
  {
    flags: [
      "backend-batch-interval",
      "backend-batch-limit",
      "backend-bbolt-freelist-type",
      "bootstrap-defrag-threshold-megabytes",
      "compaction-batch-limit",
      "compaction-sleep-interval",
      "max-snapshots",
      "max-wals",
      "memory-mlock=false",
      "stop-grpc-service-on-defrag=false",
      "txn-mode-write-with-shared-buffer=true",
    ],
    reason: "it tunes etcd's storage engine",
  },
  {
    flags: [
      "grpc-keepalive-interval",
      "grpc-keepalive-min-time",
      "grpc-keepalive-timeout",
      "max-concurrent-streams",
      "raft-read-timeout",
      "raft-write-timeout",
      "socket-reuse-address=false",
      "socket-reuse-port=false",
    ],
    reason: "connection limits and timeouts are built in",
  },
  {
    flags: ["pre-vote=true", "initial-election-tick-advance=true"],
    reason: "elections always use pre-vote and the election timeout",
  },
  { flags: ["max-learners"], reason: "the number of learners is not limited" },
  {
    flags: [
      "initial-corrupt-check=false",
      "compact-hash-check-enabled=false",
      "compact-hash-check-time",
    ],
    reason: "stored rows have checksums, and --corrupt-check-time compares the members",
  },
  {
    flags: [
      "feature-gates",
      "enable-lease-checkpoint=false",
      "enable-lease-checkpoint-persist=false",
    ],
    reason: "there are no feature gates",
  },
  { flags: ["cors"], reason: "cross-origin requests are always rejected" },
  {
    flags: ["client-cert-file", "client-key-file"],
    reason: "the JSON gateway needs no client certificate",
  },
  {
    flags: [
      "enable-distributed-tracing=false",
      "distributed-tracing-address",
      "distributed-tracing-instance-id",
      "distributed-tracing-sampling-rate",
      "distributed-tracing-service-name",
    ],
    reason: "tracing is configured through the OpenTelemetry SDK",
  },
  {
    flags: [
      "debug=false",
      "enable-log-rotation=false",
      "enable-pprof=false",
      "log-package-levels",
      "log-rotation-config-json",
      "logger=zap",
      "metrics=basic",
      "warning-apply-duration",
      "warning-unary-request-duration",
    ],
    reason: "it configures etcd's logging and profiling",
  },
  {
    flags: [
      "discovery-cacert",
      "discovery-cert",
      "discovery-dial-timeout",
      "discovery-fallback",
      "discovery-insecure-skip-tls-verify=false",
      "discovery-insecure-transport=true",
      "discovery-keepalive-time",
      "discovery-keepalive-timeout",
      "discovery-key",
      "discovery-password",
      "discovery-proxy",
      "discovery-request-timeout",
      "discovery-srv-name",
      "discovery-user",
      "downgrade-check-time",
      "v2-deprecation",
    ],
    reason: "discovery, downgrades and the v2 store do not exist here",
  },
];
