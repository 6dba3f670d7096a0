/**
 * Determines the cluster ID, node ID and members of a server. etcd's settings contain no IDs.
 *
 * - A used data directory is the only source of its IDs. As in etcd, the `initial…` settings may be
 *   stale or absent by then.
 * - A new cluster derives its IDs from the initial members (`initial_cluster.ts`).
 * - A joining member asks the cluster which learner has its peer URL. The cluster chose that ID at
 *   `member add`, and never reuses one.
 * - With `autoJoin`, a member without data asks the cluster for an ID (`node/join/placement.ts`).
 *
 * None of this admits a voter that lost its data. If it bootstraps again, the other members reject
 * its new disk ID. If it joins, the cluster lists its URL as a voter.
 *
 * @module
 */

import {
  type AutoJoin,
  type ClusterDescription,
  findPlacement,
  holdsMember,
  isStoredAs,
  type Placement,
  sightingIn,
  storedPlacement,
} from "../node/mod.ts";
import { requireRestored } from "../node/backup/data_directory.ts";
import { ConfigError } from "../raft/mod.ts";
import { discardUnusedStorage, readStoredNode, type StoredNode } from "../storage/sqlite/mod.ts";
import { endpointsOf, isWildcard, sharesEndpoint, urlsOf } from "../transport/address.ts";
import { discoverCluster, withTransport } from "./discovery.ts";
import { advertised } from "./advertised.ts";
import { SERVER_DEFAULTS } from "./defaults.ts";
import { ServerError } from "./errors.ts";
import {
  DEFAULT_NAME,
  type InitialCluster,
  listedCluster,
  memberRecords,
  resolveInitialCluster,
} from "./initial_cluster.ts";
import { lostDataError } from "./membership.ts";
import type { EtcdOptions, Identity, ServerMember } from "./options.ts";

/** Default listener: a free port on loopback. */
export const FREE_PORT = "127.0.0.1:0";

type IdentityOptions = EtcdOptions & { readonly data: string };

/**
 * Returns the IDs and members to start with.
 *
 * @throws ConfigError if the settings are needed and invalid.
 * @throws ServerError if this member cannot join its cluster.
 * @throws StorageError if the data directory is locked or corrupt.
 */
export async function resolveIdentity(options: IdentityOptions): Promise<Identity> {
  const { initialClusterState: state = "new" } = options;
  if (state !== "new" && state !== "existing") {
    throw new ConfigError(`initialClusterState must be "new" or "existing": got "${state}"`);
  }
  requireRestored(options.data);
  const stored = readStoredNode(options.data);
  if (options.autoJoin) return await resolveAutomatically(stored, options);
  if (stored?.isUsed) {
    return fromRecords(stored, options) ?? await withoutRecords(stored, options);
  }
  const initial = initialClusterOf(options);
  const identity = state === "existing" ? await asNewMember(initial, options) : identityOf(initial);
  if (stored !== undefined) discardUnusedStorage(options.data);
  return identity;
}

/**
 * Returns the configuration that all replicas share under automatic membership.
 *
 * @throws ConfigError if `initialCluster` is missing or malformed.
 */
export function autoJoinOf({ initialCluster, initialClusterToken }: EtcdOptions): AutoJoin {
  if (initialCluster === undefined) {
    throw new ConfigError("--auto-join needs --initial-cluster: list the same members everywhere");
  }
  const listed = listedCluster({ initialCluster, initialClusterToken });
  const members = memberRecords(listed);
  if (members.every(({ address }) => address !== undefined)) {
    return { cluster: listed.clusterId, members };
  }
  throw new ConfigError(
    `--auto-join needs reachable URLs in --initial-cluster: got ${initialCluster}`,
  );
}

async function resolveAutomatically(
  stored: StoredNode | undefined,
  options: IdentityOptions,
): Promise<Identity> {
  const shared = autoJoinOf(options);
  const resumed = holdsMember(stored) ? fromRecords(stored!, options) : undefined;
  if (resumed !== undefined) return resumed;
  const { name = DEFAULT_NAME, initialAdvertisePeerUrls: urls } = options;
  const listed = shared.members.find((member) => member.name === name);
  // This checks the advertised URLs against the list.
  if (listed !== undefined) resolveInitialCluster(options);
  const address = listed?.address ??
    advertised(
      (urls ?? urlsOf([options.peerListen ?? []].flat(), hasPeerTls(options))).join(",") ||
        undefined,
    );
  if (address === undefined) {
    throw new ConfigError(
      `--name "${name}" is not listed in --initial-cluster: set --initial-advertise-peer-urls to ` +
        "a URL that the other members can reach",
    );
  }
  const replica = { ...shared, name, address };
  if (holdsMember(stored)) return fromPlacement(storedPlacement(stored!, replica));
  const placeholder = {
    clusterId: shared.cluster,
    nodeId: 1,
    members: [{ nodeId: 1, name, peer: address }],
  };
  const {
    tickMs = SERVER_DEFAULTS.tickMs,
    electionTick = SERVER_DEFAULTS.electionTick,
    logger,
    signal,
  } = options;
  const placement = await withTransport(
    { ...options, ...placeholder },
    (transport) =>
      findPlacement({
        ...replica,
        isAutomatic: true,
        stored,
        sighting: sightingIn(options.data),
        transport,
        tickMs,
        electionTick,
        logger,
        signal,
      }),
  );
  if (!isStoredAs(stored, placement)) discardUnusedStorage(options.data, holdsMember);
  return fromPlacement(placement);
}

function fromPlacement({ cluster: clusterId, nodeId, members, join }: Placement): Identity {
  const list = members.map(({ nodeId, name, address }) => ({ nodeId, name, peer: address }));
  return { clusterId, nodeId, members: list, join };
}

function hasPeerTls({ tls = {} }: IdentityOptions): boolean {
  return tls.peer !== undefined || tls.peerAuto === true;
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
  return [...new Set(urlsOf(reachable, hasPeerTls(options)))];
}

/** Returns this member's URLs in `initialCluster`, unless that is absent or no longer valid. */
function listedUrls(options: IdentityOptions): readonly string[] | undefined {
  if (options.initialCluster === undefined) return undefined;
  try {
    const { members, nodeId } = resolveInitialCluster(options);
    return members[nodeId - 1].peerUrls;
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}

function identityOf({ clusterId, nodeId, members }: InitialCluster): Identity {
  return { clusterId, nodeId, members, join: false };
}

/** Uses the stored member list, which is complete once it includes this member. */
function fromRecords(
  { identity, regions }: StoredNode,
  options: IdentityOptions,
): Identity & Pick<EtcdOptions, "peerListen"> | undefined {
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
  const self = { nodeId: identity.id, name: own?.name ?? DEFAULT_NAME, peer };
  const others = records.filter((record) => record !== own && voters.includes(record.peerId))
    .map(({ nodeId, name, address }) => ({ nodeId, name, peer: address }));
  const peerListen = options.peerListen ?? peer ?? own?.address;
  // Only a restored member needs the stored voters: they are its initial members for bootstrap.
  const { cluster: clusterId, id: nodeId } = identity;
  return { clusterId, nodeId, members: [self, ...others], join: false, peerListen };
}

/** Completes a first start that was interrupted before the member list was stored. */
async function withoutRecords(
  { identity }: StoredNode,
  options: IdentityOptions,
): Promise<Identity> {
  const { cluster: clusterId, id: nodeId } = identity;
  const initial = initialClusterOf(options);
  if (initial.clusterId === clusterId && initial.nodeId === nodeId) return identityOf(initial);
  if (options.initialClusterState !== "existing") {
    throw new ServerError(
      "PEER_ADDRESS_UNKNOWN",
      `${options.data} belongs to node ${nodeId} of the cluster "${clusterId}" and has no member ` +
        "list yet, but the settings describe another member or cluster",
    );
  }
  // The quorum may depend on this member, so accept a stale member list.
  const cluster = await discover(initial, options, (found) => found.clusterId === clusterId);
  return asMember(nodeId, cluster, initial);
}

/** Finds the learner that was added with this member's peer URL. */
async function asNewMember(initial: InitialCluster, options: IdentityOptions): Promise<Identity> {
  const { peer } = initial.members[initial.nodeId - 1];
  // A stale member list could include a removed member at the same URL.
  const cluster = await discover(initial, options, ({ current }) => current);
  const { clusterId, members, voters } = cluster;
  const matches = members.filter(({ address }) => sharesEndpoint(peer, address));
  // A replacement may have the URL of the voter that it replaces.
  const learner = matches.find(({ nodeId }) => !voters.includes(nodeId));
  if (learner !== undefined) return asMember(learner.nodeId, cluster, initial);
  if (matches.length > 0) throw lostDataError({ ...options, clusterId, nodeId: matches[0].nodeId });
  throw new ServerError(
    "MEMBER_NOT_ADDED",
    `no member of the cluster "${clusterId}" has the peer URL ${peer}`,
  );
}

function discover(
  initial: InitialCluster,
  options: IdentityOptions,
  accepts: (cluster: ClusterDescription) => boolean,
): Promise<ClusterDescription> {
  if (initial.members.length === 1) {
    throw new ServerError("MEMBERS_REQUIRED", "cannot join a cluster: no other member is listed");
  }
  return discoverCluster({ ...options, ...identityOf(initial) }, accepts, options.signal);
}

function asMember(nodeId: number, cluster: ClusterDescription, initial: InitialCluster): Identity {
  const { name, peer } = initial.members[initial.nodeId - 1];
  const others = cluster.members
    .filter((member) => member.nodeId !== nodeId && cluster.voters.includes(member.nodeId))
    .map(({ nodeId, name, address }): ServerMember => ({ nodeId, name, peer: address }));
  const members = [{ nodeId, name, peer }, ...others];
  return { clusterId: cluster.clusterId, nodeId, members, join: true };
}
