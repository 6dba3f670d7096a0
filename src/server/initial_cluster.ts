/**
 * Derives the cluster ID and the node IDs of a new cluster from etcd's `--initial-*` settings.
 *
 * The IDs are derived only to create a data directory. Later starts read them from that directory,
 * so a restore may choose another cluster ID, as long as all members choose the same.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { isIP } from "node:net";
import { ConfigError, type MemberRecord } from "../raft/mod.ts";
import { isAddress, isWildcardAddress } from "../transport/address.ts";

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

/** A member listed in `initialCluster`. */
export interface InitialMember {
  /** Position in the order of peer addresses, starting at 1. */
  readonly nodeId: number;
  /** Member name. */
  readonly name: string;
  /** Peer URLs, sorted. */
  readonly peerUrls: readonly string[];
  /** `host:port` of the first peer URL, which the other members connect to. */
  readonly peer: string;
}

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

/** Default peer URL, as in etcd. */
export const DEFAULT_PEER_URL = "http://localhost:2380";

const NAME_LENGTH_MAX = 253;

/**
 * Derives the IDs of a new cluster. As in etcd, they depend only on the peer URLs and the token.
 * Members whose lists differ get different cluster IDs and reject each other, so two members can
 * never disagree about a node ID.
 *
 * @throws ConfigError if the list is malformed, or does not match this member's name or URLs.
 */
export function resolveInitialCluster(options: InitialClusterOptions): InitialCluster {
  const { name = DEFAULT_NAME, initialAdvertisePeerUrls: advertised } = options;
  const list = options.initialCluster ??
    (advertised ?? [DEFAULT_PEER_URL]).map((url) => `${name}=${url}`).join(",");
  const members = parseInitialCluster(list);
  const self = members.find((member) => member.name === name);
  if (self === undefined) {
    throw new ConfigError(
      `--name "${name}" is not listed in --initial-cluster: use one of ` +
        members.map(({ name }) => name).join(", "),
    );
  }
  const unlisted = advertised?.find((url) => {
    const address = peerAddress("--initial-advertise-peer-urls", url);
    return !self.peerUrls.some((own) => mayBeEqual(address, peerAddress("--initial-cluster", own)));
  });
  if (unlisted !== undefined) {
    throw new ConfigError(
      `--initial-advertise-peer-urls has ${unlisted}, but --initial-cluster lists "${name}" at ` +
        `${self.peerUrls.join(", ")}: correct --name or the URLs`,
    );
  }
  const inputs = [options.initialClusterToken ?? "etcd-cluster", members.map(({ peer }) => peer)];
  const hash = createHash("sha256").update(JSON.stringify(inputs)).digest("hex");
  return { clusterId: `etcd-${hash.slice(0, 16)}`, nodeId: self.nodeId, members };
}

/**
 * Returns the members as records for `RestoreOptions.members`, so that a restored member starts
 * without `--initial-cluster`, as in etcd.
 */
export function memberRecords({ members }: InitialCluster): MemberRecord[] {
  return members.map(({ nodeId, name, peer }) => ({
    peerId: nodeId,
    nodeId,
    ...(!isWildcardAddress(peer) && { address: peer }),
    name,
  }));
}

/**
 * Parses `NAME=PEER-URL,…`. A member with several URLs repeats its name.
 *
 * @throws ConfigError if an entry is malformed or an address is repeated.
 */
export function parseInitialCluster(list: string): InitialMember[] {
  const urlsByName = new Map<string, string[]>();
  const addresses = new Set<string>();
  for (const entry of list.split(",").map((entry) => entry.trim()).filter(Boolean)) {
    const [, name, url] = /^([^=]*)=(.+)$/.exec(entry) ?? [];
    if (name === undefined || name.length > NAME_LENGTH_MAX) {
      throw new ConfigError(`--initial-cluster must be NAME=PEER-URL,…: got "${entry}"`);
    }
    const address = peerAddress("--initial-cluster", url);
    if (addresses.has(address)) {
      throw new ConfigError(`--initial-cluster contains duplicate address ${address}`);
    }
    addresses.add(address);
    urlsByName.set(name, [...urlsByName.get(name) ?? [], url].sort());
  }
  if (urlsByName.size === 0) throw new ConfigError("--initial-cluster must list a member");
  const wildcard = [...addresses].find(isWildcardAddress);
  if (wildcard !== undefined && urlsByName.size > 1) {
    throw new ConfigError(
      `--initial-cluster contains wildcard address ${wildcard}: specify a reachable host`,
    );
  }
  return [...urlsByName]
    .map(([name, peerUrls]) => ({
      name,
      peerUrls,
      peer: peerAddress("--initial-cluster", peerUrls[0]),
    }))
    .sort((a, b) => a.peer < b.peer ? -1 : 1)
    .map((member, position) => ({ nodeId: position + 1, ...member }));
}

/** Returns the lowercase `host:port` of a peer URL. */
function peerAddress(flag: string, url: string): string {
  const address = /^https?:\/\/(.+)$/.exec(url)?.[1];
  if (address !== undefined && isAddress(address)) return address.toLowerCase();
  throw new ConfigError(
    `a peer URL in ${flag} must be http://HOST:PORT or https://HOST:PORT: got "${url}"`,
  );
}

/** Whether two addresses are equal, or could be if a host name resolves to the other's IP address. */
function mayBeEqual(left: string, right: string): boolean {
  const [a, b] = [left, right].map((address) => {
    const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(address)!;
    return { host, port, isName: isIP(host) === 0 };
  });
  return a.port === b.port && (a.host === b.host || a.isName !== b.isName);
}
