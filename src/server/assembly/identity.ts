/**
 * Determines the cluster ID, node ID and members of a server. etcd's settings contain no IDs.
 *
 * This module translates them for the library's `StoredIdentity`, which `open` also uses.
 *
 * - A used data directory is the only source of its IDs. As in etcd, the `initial…` settings may be
 *   stale or absent by then, unless `autoJoin` is set.
 * - A new cluster derives its IDs from the initial members (`initial_cluster.ts`).
 * - Any other member asks the leader for its ID.
 *
 * @module
 */

import {
  endpointsOf,
  isWildcard,
  type NamedReplica,
  prepareDirectory,
  SILENT_LOGGER,
  StoredIdentity,
} from "../../api/internal.ts";
import { ConfigError } from "../../api/raft.ts";
import { GrpcTransport } from "../../api/transport_grpc.ts";
import { STORE_VERSION } from "../kv/mod.ts";
import { advertised } from "./advertised.ts";
import { type OpenCertificates, openCertificates } from "./certificates.ts";
import { ServerError } from "./errors.ts";
import {
  DEFAULT_NAME,
  type InitialCluster,
  listedCluster,
  memberRecords,
  resolveInitialCluster,
} from "./initial_cluster.ts";
import { type EtcdOptions, FREE_PORT, type Identity, resolveOptions } from "./options.ts";
import { hasTls } from "./security.ts";
import { urlsOf } from "../base/urls.ts";
import { JOIN_ADVICE, refuseEtcdDirectory } from "./advice.ts";

type IdentityOptions = EtcdOptions & { readonly data: string };

/**
 * Returns the IDs and members to start with.
 *
 * @throws ConfigError if the settings are needed and invalid, or the data is an application's.
 * @throws ServerError if this member cannot join its cluster.
 * @throws StorageError if the data directory is locked or corrupt.
 * @throws VersionError if this release is too old for the cluster.
 */
export async function resolveIdentity(options: IdentityOptions): Promise<Identity> {
  const { initialClusterState: state = "new" } = options;
  if (state !== "new" && state !== "existing") {
    throw new ConfigError(`initialClusterState must be "new" or "existing": got "${state}"`);
  }
  refuseEtcdDirectory(options.data);
  const found = await StoredIdentity.read({ data: options.data });
  requireKeyValueStore(options.data, found.machineFormat);
  // Opening the log and the store would checkpoint them.
  found.checkVersion(STORE_VERSION);
  if (options.autoJoin) return await place(found, automaticReplica(options), options);
  const { isMember, contents: stored } = found;
  const resumed = isMember ? fromRecords(found, options) : undefined;
  if (resumed !== undefined) return resumed;
  const initial = initialClusterOf(options);
  const { clusterId, nodeId, members } = initial;
  if (stored?.identity.cluster === clusterId && stored.identity.id === nodeId) {
    if (isMember || state === "new") return { clusterId, nodeId, members, join: false };
  }
  if (state === "existing") return await place(found, joiningReplica(initial), options);
  if (stored !== undefined && (stored.regions.length > 0 || stored.bootstrap !== undefined)) {
    throw new ServerError(
      "PEER_ADDRESS_UNKNOWN",
      `${options.data} belongs to node ${stored.identity.id} of the cluster ` +
        `"${stored.identity.cluster}" and has no member list yet, but the settings describe ` +
        "another member or cluster",
    );
  }
  await found.discard();
  return { clusterId, nodeId, members, join: false };
}

/** The server adopts a directory's IDs, so it would also take over the log of an embedded node. */
function requireKeyValueStore(data: string, format: string | undefined): void {
  if (format === undefined || format === "kv") return;
  throw new ConfigError(
    `${data} holds a state machine of format "${format}", not the key-value store: start the ` +
      "application that created it, or choose another data directory",
  );
}

/**
 * Returns the configuration that all replicas share under automatic membership.
 *
 * @throws ConfigError if `initialCluster` is missing or malformed.
 */
export function autoJoinOf(
  { initialCluster, initialClusterToken }: EtcdOptions,
): Pick<NamedReplica, "cluster" | "members"> {
  if (initialCluster === undefined) {
    throw new ConfigError("--auto-join needs --initial-cluster: list the same members everywhere");
  }
  const listed = listedCluster(initialCluster, initialClusterToken);
  const members = memberRecords(listed);
  if (members.every(({ address }) => address !== undefined)) {
    return { cluster: listed.clusterId, members };
  }
  throw new ConfigError(
    `--auto-join needs reachable URLs in --initial-cluster: got ${initialCluster}`,
  );
}

function automaticReplica(options: IdentityOptions): NamedReplica {
  const { name = DEFAULT_NAME, initialAdvertisePeerUrls: urls, tls = {} } = options;
  const bindsNames = tls.trust === "flaredb" && tls.peer !== undefined;
  if (!bindsNames && !options.insecureAutoJoin) {
    throw new ConfigError(
      "--auto-join would admit any caller of the peer port as a member: use peer TLS with " +
        "--tls-trust flaredb, which binds certificates to names, or set --insecure-auto-join",
    );
  }
  const shared = autoJoinOf(options);
  const listed = shared.members.find((member) => member.name === name);
  // This checks the advertised URLs against the list.
  if (listed !== undefined) resolveInitialCluster(options);
  const address = listed?.address ??
    advertised(
      (urls ?? urlsOf([options.peerListen ?? []].flat(), hasTls(options.tls, "peer"))).join(",") ||
        undefined,
    );
  if (address !== undefined) return { ...shared, name, address };
  throw new ConfigError(
    `--name "${name}" is not listed in --initial-cluster: set --initial-advertise-peer-urls to ` +
      "a URL that the other members can reach",
  );
}

/** Describes a member that was added. Its list gives only contacts, and not the cluster's ID. */
function joiningReplica(initial: InitialCluster): NamedReplica {
  const { name, address } = initial.members[initial.nodeId - 1];
  const members = memberRecords(initial).filter((member) => member.name !== name);
  if (members.length > 0) return { cluster: "", name, address, members };
  throw new ServerError("MEMBERS_REQUIRED", "cannot join a cluster: no other member is listed");
}

/** Runs the library's placement on the server's peer listeners. As in etcd, a refusal is fatal. */
async function place(
  found: StoredIdentity,
  replica: NamedReplica,
  options: IdentityOptions,
): Promise<Identity> {
  const onRefusal = ({ refusalCode, refusal }: { refusalCode: string; refusal: string }): void => {
    if (options.autoJoin) return;
    throw new ServerError(
      refusalCode === "DATA_LOST" ? "MEMBER_DATA_LOST" : "MEMBER_NOT_ADDED",
      refusal,
    );
  };
  let certificates: OpenCertificates | undefined;
  const placement = await found.place(
    replica,
    { ...options, version: STORE_VERSION, onRefusal, hasTls: hasTls(options.tls, "peer") },
    async ({ cluster, nodeId: id }) => {
      const members = [{ nodeId: id, name: replica.name, address: replica.address }];
      const placeholder = { clusterId: cluster || "unknown", nodeId: id, members };
      const resolved = resolveOptions({ ...options, ...placeholder, logger: SILENT_LOGGER });
      prepareDirectory(options.data);
      const { peerTls: tls } = certificates = await openCertificates(resolved, () => members);
      const { clusterId, peerListen: listen } = resolved;
      return new GrpcTransport({
        cluster: clusterId,
        id,
        listen,
        tls,
        insecure: tls === undefined,
        joinAdvice: JOIN_ADVICE,
      });
    },
  ).finally(() => certificates?.close());
  const { cluster: clusterId, nodeId, join } = placement;
  const members = placement.members
    .map(({ nodeId, name, address }) => ({ nodeId, name, address }));
  return { clusterId, nodeId, members, join };
}

function initialClusterOf(options: IdentityOptions): InitialCluster {
  const { initialCluster, initialAdvertisePeerUrls } = options;
  return resolveInitialCluster(
    (initialCluster ?? initialAdvertisePeerUrls) === undefined
      ? { ...options, initialAdvertisePeerUrls: listenerUrls(options) }
      : options,
  );
}

/** Returns the URLs of the peer listeners. As in etcd, a wildcard is advertised as `localhost`. */
function listenerUrls(options: IdentityOptions): string[] {
  const { peerListen = FREE_PORT } = options;
  const reachable = endpointsOf(peerListen, "peerListen").map(({ text, host }) =>
    isWildcard(host) ? text.replace(/[^/]+(?=:\d+$)/, "localhost") : text
  );
  return [...new Set(urlsOf(reachable, hasTls(options.tls, "peer")))];
}

/** Returns this member's URLs in `initialCluster`, unless that is absent or no longer valid. */
function listedUrls(options: IdentityOptions): readonly string[] | undefined {
  if (options.initialCluster === undefined) return undefined;
  try {
    const { members, nodeId } = resolveInitialCluster(options);
    return members[nodeId - 1].address.split(",");
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}

/** Uses the stored member list, which is complete once it includes this member. */
function fromRecords(
  { contents }: StoredIdentity,
  options: IdentityOptions,
): Identity & Pick<EtcdOptions, "peerListen"> | undefined {
  const { identity, regions } = contents!;
  if (regions.length === 0) return undefined;
  const { members: { records }, confState: { voters } } = regions[0].state;
  const own = records.find(({ nodeId }) => nodeId === identity.id);
  if (own === undefined && `${voters}` !== `${identity.id}`) return undefined;
  const { name = own?.name, tls } = options;
  if (tls?.trust === "flaredb" && tls.peer && own?.name !== undefined && name !== own.name) {
    throw new ConfigError(
      `cannot rename the member "${own.name}" to "${name}", as its peers require the certificate ` +
        "for its name: keep the name, or replace the member",
    );
  }
  // Announcing the stored address would undo a `member update` made while this member was down.
  // It is replaced only if there is none, or if it has a port that is chosen at each start.
  const urls = options.initialAdvertisePeerUrls ?? listedUrls(options) ?? listenerUrls(options);
  const isRenewed = own?.address === undefined || endpointsOf(urls).some(({ port }) => port === 0);
  const peer = isRenewed && voters.length === 1 ? urls.join(",") : undefined;
  const self = { nodeId: identity.id, name: own?.name ?? DEFAULT_NAME, address: peer };
  const others = records.filter((record) => record !== own && voters.includes(record.peerId))
    .map(({ nodeId, name, address }) => ({ nodeId, name, address }));
  const peerListen = options.peerListen ?? peer ?? own?.address;
  // Only a restored member needs the stored voters: they are its initial members for bootstrap.
  const { cluster: clusterId, id: nodeId } = identity;
  return { clusterId, nodeId, members: [self, ...others], join: false, peerListen };
}
