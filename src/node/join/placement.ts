/**
 * Determines the node ID of a named replica before its node opens: it resumes, bootstraps, joins or
 * waits. See `docs/internals/membership.md` for the safety argument.
 *
 * The IDs found here never admit a voter that lost its data. If it bootstraps again, the bootstrap
 * protocol rejects its new disk. If it joins, it does so as a learner with another ID.
 *
 * @module
 */

import { errorMessage } from "../../base/error_message.ts";
import { ConfigError, type ConfState, type MemberList, type MemberRecord } from "../../raft/mod.ts";
import { sharesEndpoint } from "../../transport/address.ts";
import type { Transport } from "../../transport/contract.ts";
import { decodeBootstrapRecord } from "../bootstrap/codec.ts";
import { unpredictableSeed } from "../common/random.ts";
import { NO_VERSIONS, tooOldError } from "../common/versions.ts";
import { type Clock, SYSTEM_CLOCK } from "../contract/clock.ts";
import { NodeRequestError, RecoveryError } from "../contract/errors.ts";
import type { AutoJoin, NodeOptions } from "../contract/options.ts";
import { ELECTION_TICK_DEFAULT } from "../peer/core.ts";
import { TICK_MS_DEFAULT } from "../resolved_options.ts";
import {
  areDistinct,
  type ClusterDescription,
  decodeDescription,
  decodeDiscoveryRequest,
  discover,
  type DiscoveryTransport,
  encodeDescription,
  NO_CLUSTER,
} from "./codec.ts";
import { HeadlessService, type Lookup } from "./headless_service.ts";
import { type Sighting, SIGHTING_FILE } from "./sighting.ts";

/** Election timeouts for which an empty initial member listens for announcements. */
const LISTEN_TIMEOUTS = 3;

/** Election timeouts after which polling slows down and the reason for waiting is logged. */
const PATIENCE_TIMEOUTS = 5;

/** Election timeouts between repeats of that warning. */
export const WARNING_TIMEOUTS = 60;

/** Time after which no cached DNS answer predates this replica. Kubernetes caches for 30 s. */
const DNS_CACHE_MS = 60_000;

/** Timeout of a discovery request. It covers the responder's own waits. */
const REQUEST_MS = 8_000;

/** Maximum number of addresses to poll. */
const CONTACTS_MAX = 64;

/** The IDs and members with which a node opens. */
export interface Placement {
  readonly cluster: string;
  readonly nodeId: number;
  /** The members, including this one. */
  readonly members: readonly MemberRecord[];
  /** Whether the node is a new member of a running cluster. */
  readonly join: boolean;
}

/** The contents of a replica's storage. */
export interface StoredMember {
  readonly identity: { readonly cluster: string; readonly id: number };
  readonly bootstrap: string | undefined;
  readonly regions: readonly {
    readonly state: { readonly confState: ConfState; readonly members: MemberList };
  }[];
}

/** The configuration of a named replica. */
export interface NamedReplica extends AutoJoin {
  readonly name: string;
  /** Advertised peer address. */
  readonly address: string;
}

/** Options for `findPlacement`. */
export interface PlacementOptions
  extends
    NamedReplica,
    Pick<NodeOptions, "tickMs" | "electionTick" | "version" | "logger" | "clock"> {
  /** Whether to ask the leader for an ID. Otherwise the replica waits until it is added. */
  readonly isAutomatic: boolean;
  readonly stored: StoredMember | undefined;
  readonly sighting: Sighting;
  /** A transport with a placeholder ID. It is started, and closed before the search ends. */
  readonly transport: DiscoveryTransport & Pick<Transport, "start" | "close">;
  readonly signal?: AbortSignal | undefined;
  /** Returns an unpredictable integer. */
  readonly entropy?: () => number;
  /** Defaults to the system's resolver. */
  readonly lookup?: Lookup;
}

/**
 * Returns whether a storage holds a member's state. If not, its replica has never voted or
 * acknowledged an entry, so the storage may be discarded.
 */
export function holdsMember(stored: StoredMember | undefined): boolean {
  if (stored === undefined) return false;
  if (stored.regions.some(({ state }) => state.confState.voters.length > 0)) return true;
  if (stored.bootstrap === undefined) return false;
  const { isBootstrapped, disk, disks } = decodeBootstrapRecord(stored.bootstrap);
  return isBootstrapped && disks.some(([, listed]) => listed === disk);
}

/** Returns whether a storage has the IDs of a placement. If not, it must be discarded. */
export function isStoredAs(stored: StoredMember | undefined, placement: Placement): boolean {
  const { cluster, nodeId, join } = placement;
  return !join && stored?.identity.cluster === cluster && stored.identity.id === nodeId;
}

/**
 * Returns the placement of a storage for which `holdsMember` is true.
 *
 * @throws ConfigError if it belongs to a member with another name.
 */
export function storedPlacement(stored: StoredMember, replica: NamedReplica): Placement {
  const { identity: { cluster, id: nodeId }, regions: [region] } = stored;
  const { name, address, members: initial } = replica;
  const records = region?.state.members.records ?? [];
  const voters = region?.state.confState.voters;
  const owner = (records.length > 0 ? records : initial).find((member) => member.nodeId === nodeId);
  if (owner?.name !== undefined && owner.name !== name) {
    throw new ConfigError(
      `the data directory belongs to the member "${owner.name}", not to "${name}": ` +
        "keep the name, or use an empty directory",
    );
  }
  // The stored voters are the initial members of a restored cluster. Records follow bootstrap.
  const others = (records.length > 0 ? records : initial)
    .filter(({ peerId }) => peerId !== nodeId && (voters?.includes(peerId) ?? true))
    .map(({ peerId, nodeId, name, address }) => ({ peerId, nodeId, name, address }));
  const self = { peerId: nodeId, nodeId, name, address };
  return { cluster, nodeId, members: [self, ...others], join: false };
}

/** Returns whether a member is the one with this name or, if it has no name yet, this address. */
export function isSameReplica(
  member: Pick<MemberRecord, "name" | "address">,
  { name, address }: Pick<NamedReplica, "name" | "address">,
): boolean {
  return member.name === undefined ? sharesEndpoint(address, member.address) : member.name === name;
}

/**
 * Finds the placement of a replica whose storage holds no member. The caller discards that storage
 * if it has other IDs. Waits for as long as the replica can neither bootstrap nor join.
 *
 * @throws VersionError if `version` is below the cluster's.
 * @throws RecoveryError if the sighting is corrupt.
 * @throws The transport's error if it cannot listen, or the reason of `signal`.
 */
export async function findPlacement(options: PlacementOptions): Promise<Placement> {
  const { transport, signal, tickMs = TICK_MS_DEFAULT } = options;
  const clock: Clock = options.clock ?? SYSTEM_CLOCK;
  let stop = (): void => {};
  try {
    const initial = initialPlacement(options);
    if (initial !== undefined && !options.isAutomatic) return initial;
    return await new Promise<Placement>((resolve, reject) => {
      signal?.throwIfAborted();
      const search = new Search(options, resolve, reject);
      const abort = (): void => reject(signal!.reason);
      signal?.addEventListener("abort", abort);
      const stopTicks = clock.every(tickMs, () => search.tick());
      stop = () => {
        stopTicks();
        search.stop();
        signal?.removeEventListener("abort", abort);
      };
      const describe = async (request: Uint8Array) => await search.describe(request);
      transport.start({ receive() {}, unreachable() {}, describe })
        .then(() => search.start(), reject);
    });
  } finally {
    stop();
    await transport.close();
  }
}

function initialPlacement(
  { cluster, name, address, members }: NamedReplica,
): Placement | undefined {
  const own = members.find((member) => member.name === name);
  return own && {
    cluster,
    nodeId: own.nodeId,
    members: members.map((member) => member === own ? { ...own, address } : member),
    join: false,
  };
}

function readSighting(sighting: Sighting): ClusterDescription | undefined {
  const bytes = sighting.get();
  try {
    return bytes && decodeDescription(bytes);
  } catch {
    throw new RecoveryError(
      `the file ${SIGHTING_FILE} in the data directory is corrupt: delete it once a member with ` +
        "data is running",
    );
  }
}

/** The state of one polled address. */
interface Contact {
  isBusy: boolean;
  /** Whether it has yet to be polled. */
  isNew: boolean;
  /** The latest response, unless a later request failed. */
  response?: ClusterDescription | undefined;
  failure?: string;
}

/** Polls the known addresses until the replica has a placement. */
class Search {
  readonly #options: PlacementOptions;
  readonly #resolve: (placement: Placement) => void;
  readonly #reject: (error: unknown) => void;
  readonly #contacts = new Map<string, Contact>();
  readonly #electionTick: number;
  /** Identifies this process to the leader, which calls back at the advertised address. */
  readonly #token: string;
  /** The disk ID of an interrupted bootstrap. */
  readonly #disk: string | undefined;
  readonly #service: HeadlessService;
  /** The latest description of a bootstrapped cluster. */
  #cluster: ClusterDescription | undefined;
  #isRunning = false;
  #isStopped = false;
  #ticks = 0;

  constructor(
    options: PlacementOptions,
    resolve: (placement: Placement) => void,
    reject: (error: unknown) => void,
  ) {
    const { entropy = unpredictableSeed, stored, members } = this.#options = options;
    this.#resolve = resolve;
    this.#reject = reject;
    this.#electionTick = options.electionTick ?? ELECTION_TICK_DEFAULT;
    this.#token = `${entropy()}-${entropy()}`;
    this.#disk = stored?.bootstrap && decodeBootstrapRecord(stored.bootstrap).disk;
    this.#service = new HeadlessService(members, options.lookup);
    this.#addContacts(members.filter(({ name }) => name !== options.name));
    this.#cluster = options.isAutomatic ? readSighting(options.sighting) : undefined;
    this.#addContacts(this.#cluster?.members ?? []);
  }

  start(): void {
    this.#isRunning = !this.#isStopped;
    this.#pollAll(() => true);
  }

  stop(): void {
    this.#isRunning = false;
    this.#isStopped = true;
  }

  tick(): void {
    if (!this.#isRunning) return;
    const overdue = ++this.#ticks - PATIENCE_TIMEOUTS * this.#electionTick;
    if (overdue >= 0 && overdue % (WARNING_TIMEOUTS * this.#electionTick) === 0) this.#warn();
    // Only a member that may become the leader is worth polling at every tick.
    const isRound = this.#ticks % (this.#electionTick >> 1 || 1) === 0;
    this.#pollAll(({ response, isNew }) =>
      isRound || isNew || (overdue < 0 && Boolean(response?.disks.length))
    );
    const initial = initialPlacement(this.#options);
    if (initial === undefined || this.#hasEvidence()) return;
    if (isRound) this.#service.refresh([this.#options.address, ...this.#contacts.keys()]);
    const hasListened = this.#ticks >= LISTEN_TIMEOUTS * this.#electionTick;
    if (hasListened && this.#blockers().length === 0 && this.#silentPods()?.length === 0) {
      this.#resolve(initial);
    }
  }

  /** Responds to another replica's discovery request. */
  describe(bytes: Uint8Array): Uint8Array {
    const { cluster, announcement, join } = decodeDiscoveryRequest(bytes);
    const { name, cluster: clusterId } = this.#options;
    if (cluster !== clusterId) throw new NodeRequestError(otherClusterText(clusterId));
    if (announcement !== undefined && !this.#isStopped) this.#learn(announcement);
    // Another empty replica may know of a cluster, and accounts for one of the service's pods.
    if (join !== undefined) this.#addContacts([join]);
    return encodeDescription({
      ...NO_CLUSTER,
      clusterId,
      members: this.#cluster?.members ?? [],
      exists: this.#knowsCluster(),
      name,
      token: this.#token,
      unusedDisk: this.#disk ?? "",
    });
  }

  #responses(): ClusterDescription[] {
    return [...this.#contacts.values()].flatMap(({ response }) => response ?? []);
  }

  /**
   * Returns whether this replica has seen a cluster that may have committed entries. It cannot have
   * if so many of its initial disks are still unused that the rest are no majority.
   */
  #knowsCluster(): boolean {
    if (this.#cluster === undefined) return false;
    const { disks } = this.#cluster;
    const unused = [this.#disk, ...this.#responses().map(({ unusedDisk }) => unusedDisk)];
    return 2 * disks.filter((disk) => !unused.includes(disk)).length > disks.length;
  }

  /** Returns whether this replica or another knows of a cluster, which rules out bootstrap. */
  #hasEvidence(): boolean {
    return this.#knowsCluster() || this.#responses().some(({ exists }) => exists);
  }

  /** Returns the service's pods that do not respond, and so may hold data. */
  #silentPods(): string[] | undefined {
    const responding = [...this.#contacts].filter(([, { response }]) => response !== undefined);
    const { address, tickMs = TICK_MS_DEFAULT } = this.#options;
    const addresses = [address, ...responding.map(([at]) => at)];
    // Outside Kubernetes, the parent domain of `db-0.prod` may be an unrelated host.
    if (this.#ticks * tickMs >= DNS_CACHE_MS && this.#service.excludes(addresses)) return [];
    return this.#service.podsExcept(addresses);
  }

  /** Returns two clusters that both respond. Choosing between them is up to the operator. */
  #rivals(): [ClusterDescription, ClusterDescription] | undefined {
    const [first, ...others] = this.#responses().filter(({ disks }) => disks.length > 0);
    const second = others.find((other) => areDistinct(first, other));
    return second && [first, second];
  }

  /** Returns the other initial members that are not known to be empty. */
  #blockers(): MemberRecord[] {
    return this.#options.members.filter(({ name, address }) => {
      const response = this.#contacts.get(address!)?.response;
      return name !== this.#options.name && (response?.name !== name || response?.exists !== false);
    });
  }

  #addContacts(members: readonly Pick<MemberRecord, "address">[]): void {
    for (const { address } of members) {
      if (address === undefined || address === this.#options.address) continue;
      if (this.#contacts.has(address) || this.#contacts.size >= CONTACTS_MAX) continue;
      this.#contacts.set(address, { isBusy: false, isNew: true });
    }
  }

  #pollAll(isDue: (contact: Contact) => boolean): void {
    for (const [address, contact] of this.#contacts) {
      if (!this.#isRunning || contact.isBusy || !isDue(contact)) continue;
      this.#poll(address, contact).catch(this.#reject);
    }
  }

  async #poll(to: string, contact: Contact): Promise<void> {
    const { transport, cluster, name, address, version = 0, isAutomatic } = this.#options;
    const join = { name, address, version, token: this.#token, disk: this.#disk ?? "" };
    contact.isBusy = true;
    contact.isNew = false;
    try {
      contact.response = await discover(
        transport,
        to,
        isAutomatic ? { cluster, ...!this.#rivals() && { join } } : {},
        REQUEST_MS,
      );
    } catch (error) {
      contact.response = undefined;
      contact.failure = errorMessage(error).replace(/^Request to node 0 failed: /, "");
    }
    contact.isBusy = false;
    if (contact.response === undefined || !this.#isRunning) return;
    if (isAutomatic || contact.response.clusterId === cluster) {
      return this.#receive(contact.response);
    }
    contact.response = undefined;
    contact.failure = "it belongs to another cluster";
  }

  #receive(response: ClusterDescription): void {
    const { name, address, version = 0, isAutomatic, logger } = this.#options;
    const { clusterId: cluster, members, voters, current } = response;
    const upgrades = [{ index: 0, versions: { ...NO_VERSIONS, version: response.version } }];
    const tooOld = tooOldError({ ...NO_VERSIONS, version }, { records: [], removed: [], upgrades });
    if (tooOld !== undefined) throw tooOld;
    this.#learn(response);
    // A stale member list could include a removed member of the same name.
    const added = isAutomatic || !current
      ? undefined
      : members.find((member) =>
        !voters.includes(member.nodeId) && isSameReplica(member, this.#options)
      );
    const nodeId = added?.nodeId ?? response.assignedId;
    if (nodeId === 0 || this.#rivals()) return;
    const others = members.filter((member) => !isSameReplica(member, this.#options))
      .map(({ peerId, nodeId, name, address }) => ({ peerId, nodeId, name, address }));
    this.stop();
    logger?.info(`member "${name}" joins the cluster as node ${nodeId}`);
    const self = { peerId: nodeId, nodeId, name, address };
    this.#resolve({ cluster, nodeId, members: [self, ...others], join: true });
  }

  #learn(description: ClusterDescription): void {
    this.#addContacts(description.members);
    if (description.disks.length === 0) return;
    const { isAutomatic, sighting } = this.#options;
    // Two clusters that both respond would otherwise cause a write for each response.
    const isNews = this.#cluster === undefined ||
      (areDistinct(this.#cluster, description) && !this.#rivals());
    this.#cluster = description;
    if (isAutomatic && isNews) sighting.set(encodeDescription(description));
    const initial = initialPlacement(this.#options);
    // The others completed bootstrap with this disk, and their quorum may depend on it.
    if (initial && description.disks.includes(this.#disk!)) this.#resolve(initial);
  }

  #warn(): void {
    const { logger, name } = this.#options;
    logger?.warn(`member "${name}" has no data and is waiting: ${this.#reason()}`);
  }

  #reason(): string {
    const rivals = this.#rivals();
    if (rivals !== undefined) return twoClustersText(...rivals);
    const contacts = [...this.#contacts];
    const failures = contacts.filter(([, { response }]) => response === undefined)
      .map(([address, { failure = "no response" }]) => `; ${address}: ${failure}`).join("");
    const refusal = contacts.find(([, { response }]) => response?.refusal)?.[1].response?.refusal;
    if (refusal !== undefined) return refusal;
    if (contacts.some(([, { response }]) => response?.current)) {
      return "the cluster lists no learner with its name or address: add it, or enable autoJoin";
    }
    if (this.#hasEvidence()) {
      return "the cluster exists, but no leader is reachable. If a majority of its voters lost " +
        "their data, stop a surviving member and run `flaredb recover` on it. If all did, " +
        `stop all replicas, and restore a backup or delete their data directories${failures}`;
    }
    const names = this.#blockers().map(({ name }) => name).join(", ");
    if (names !== "") {
      return "no cluster was found, and bootstrap needs all initial members " +
        `(missing: ${names})${failures}`;
    }
    return `the service ${this.#service.host} has pods that do not respond and may hold data ` +
      `(${this.#silentPods()?.join(", ") ?? "the DNS lookup is pending"}). Start them or, if a ` +
      `majority of the voters lost their data, run \`flaredb recover\` on one of them${failures}`;
  }
}

/** Describes two separately bootstrapped clusters with one configuration, and the fix. */
export function twoClustersText(...clusters: [ClusterDescription, ClusterDescription]): string {
  const [first, second] = clusters.map(({ name, members }) =>
    `"${name}" is in one with the members ${members.map((it) => it.name ?? it.nodeId).join(", ")}`
  );
  return `two clusters share this configuration: ${first}, and ${second}. They never merge, so ` +
    "clients see different data. Stop the members of the one to discard, and move their data " +
    "directories away. If the other has no quorum, run `flaredb recover` on one of its members";
}

/** Describes the rejection of a discovery request from another cluster. */
export function otherClusterText(cluster: string): string {
  return `this replica is configured for the cluster "${cluster}": ` +
    "use the same initial members and cluster name on all replicas";
}
