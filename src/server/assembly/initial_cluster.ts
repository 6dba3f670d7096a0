/**
 * Derives the cluster ID and the node IDs of a new cluster from etcd's `--initial-*` settings.
 *
 * The IDs are derived only to create a data directory. Later starts read them from that directory,
 * so a restore may keep the backup's cluster ID.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { isIP } from "node:net";
import { ConfigError } from "../../api/raft.ts";
import {
  type Endpoint,
  endpointsOf,
  isWildcard,
  parseEndpoint,
  socketOf,
} from "../../api/internal.ts";
import { advertised } from "./advertised.ts";
import type { MemberRecord } from "../../api/storage.ts";

/** etcd's settings that describe a new cluster. */
export interface InitialClusterOptions {
  /**
   * Name of this member.
   *
   * @default {"default"}
   */
  readonly name?: string;
  /**
   * Initial members as `NAME=PEER-URL,…`, in any order.
   *
   * @default this member alone, at `initialAdvertisePeerUrls`
   */
  readonly initialCluster?: string;
  /**
   * Distinguishes clusters that have the same peer URLs.
   *
   * @default {"etcd-cluster"}
   */
  readonly initialClusterToken?: string;
  /**
   * Peer URLs of this member.
   *
   * @default those in `initialCluster`, or `http://localhost:2380`
   */
  readonly initialAdvertisePeerUrls?: readonly string[];
}

/**
 * A member listed in `initialCluster`. Its IDs are its position in the order of peer addresses,
 * starting at 1, and its address has its sorted peer URLs.
 */
export type InitialMember = Required<Pick<MemberRecord, "peerId" | "nodeId" | "name" | "address">>;

/** IDs and members of a new cluster. */
export interface InitialCluster {
  /** `etcd-` and 16 hexadecimal digits. */
  readonly clusterId: string;
  /** Node ID of this member. */
  readonly nodeId: number;
  /** All members by ascending node ID. */
  readonly members: readonly InitialMember[];
}

/** Default member name, as in etcd. */
export const DEFAULT_NAME = "default";

/** Cluster token if none is given, as in etcd. */
export const DEFAULT_TOKEN = "etcd-cluster";

/** Maximum number of members in `initialCluster`. */
export const MEMBERS_MAX = 31;

/** Default peer URL, as in etcd. */
const DEFAULT_PEER_URL = "http://localhost:2380";

/**
 * Derives the IDs of a new cluster. As in etcd, they depend only on the peer URLs and the token.
 * Members whose lists differ get different cluster IDs and reject each other, so two members can
 * never disagree about a node ID.
 *
 * @throws ConfigError if the list is malformed, or does not match this member's name or URLs.
 */
export function resolveInitialCluster(options: InitialClusterOptions): InitialCluster {
  const { name = DEFAULT_NAME, initialAdvertisePeerUrls: ownUrls } = options;
  const list = options.initialCluster ??
    (ownUrls ?? [DEFAULT_PEER_URL]).map((url) => `${name}=${url}`).join(",");
  const { clusterId, members } = listedCluster(list, options.initialClusterToken);
  const self = members.find((member) => member.name === name);
  if (self === undefined) {
    throw new ConfigError(
      `--name "${name}" is not listed in --initial-cluster: use one of ` +
        members.map(({ name }) => name).join(", "),
    );
  }
  const unlisted = ownUrls?.find((url) => {
    const endpoint = parseUrl("--initial-advertise-peer-urls", url);
    return !endpointsOf(self.address).some((listed) => mayBeEqual(endpoint, listed));
  });
  if (unlisted !== undefined) {
    throw new ConfigError(
      `--initial-advertise-peer-urls has ${unlisted}, but --initial-cluster lists "${name}" at ` +
        `${self.address}: correct --name or the URLs`,
    );
  }
  return { clusterId, nodeId: self.nodeId, members };
}

/**
 * Derives the IDs of the members in `initialCluster`, which need not include this one.
 *
 * @throws ConfigError if the list is malformed.
 */
export function listedCluster(
  list: string,
  token: string = DEFAULT_TOKEN,
): Omit<InitialCluster, "nodeId"> {
  const members = parseInitialCluster(list);
  const sockets = members.map(({ address }) => endpointsOf(address).map(socketOf));
  const hash = createHash("sha256").update(JSON.stringify([token, sockets])).digest("hex");
  return { clusterId: `etcd-${hash.slice(0, 16)}`, members };
}

/**
 * Returns the members as records for `RestoreOptions.members`, so that a restored member starts
 * without `--initial-cluster`, as in etcd.
 */
export function memberRecords({ members }: Pick<InitialCluster, "members">): MemberRecord[] {
  return members.map((member) => ({ ...member, address: advertised(member.address) }));
}

/**
 * Parses `NAME=PEER-URL,…`. A member with several URLs repeats its name.
 *
 * @throws ConfigError if an entry is malformed or an address is repeated.
 */
function parseInitialCluster(list: string): InitialMember[] {
  const entries = list.split(",").map((entry) => entry.trim()).filter(Boolean).map((entry) => {
    const [, name, url] = /^([^=]*)=(.+)$/.exec(entry) ?? [];
    if (name === undefined) {
      throw new ConfigError(`--initial-cluster must be NAME=PEER-URL,…: got "${entry}"`);
    }
    const endpoint = parseUrl("--initial-cluster", url);
    return { name, endpoint, socket: socketOf(endpoint) };
  }).sort((a, b) => a.socket < b.socket ? -1 : 1);
  if (entries.length === 0) throw new ConfigError("--initial-cluster must list a member");
  const names = [...new Set(entries.map(({ name }) => name))];
  if (names.length > MEMBERS_MAX) {
    throw new ConfigError(
      `--initial-cluster must list at most ${MEMBERS_MAX} members: got ${names.length}`,
    );
  }
  for (const [at, { socket, endpoint: { host, port } }] of entries.entries()) {
    if (socket === entries[at - 1]?.socket) {
      throw new ConfigError(`--initial-cluster contains duplicate address ${socket}`);
    }
    if (names.length > 1 && (isWildcard(host) || port === 0)) {
      throw new ConfigError(
        `--initial-cluster contains ${socket}, which others cannot connect to: specify a ` +
          "reachable host and port",
      );
    }
  }
  return names.map((name, position) => {
    const urls = entries.flatMap((entry) => entry.name === name ? entry.endpoint.text : []);
    return { peerId: position + 1, nodeId: position + 1, name, address: urls.join(",") };
  });
}

function parseUrl(flag: string, url: string): Endpoint {
  const endpoint = parseEndpoint(url);
  if (endpoint?.isSecure !== undefined) return endpoint;
  throw new ConfigError(
    `a peer URL in ${flag} must be http://HOST:PORT, https://HOST:PORT or a unix or unixs URL: ` +
      `got "${url}"`,
  );
}

/** Whether two endpoints are equal, or could be if a host name resolves to the other's IP address. */
function mayBeEqual(a: Endpoint, b: Endpoint): boolean {
  return socketOf(a) === socketOf(b) ||
    a.port !== undefined && a.port === b.port && (isIP(a.host) === 0) !== (isIP(b.host) === 0);
}
