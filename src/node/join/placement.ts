/**
 * Determines the node ID of a named replica before its node opens: it resumes, bootstraps, joins or
 * waits. See `docs/contributing/membership.md` for the safety argument.
 *
 * The IDs found here never admit a voter that lost its data. If it bootstraps again, the bootstrap
 * protocol rejects its new disk. If it joins, it does so as a learner with another ID.
 *
 * @module
 */

import { abortable } from "../../base/abortable.ts";
import { LIBRARY_VERSION } from "../../base/library_version.ts";
import { ConfigError, type ConfState } from "../../raft/mod.ts";
import { type MemberList, type MemberRecord, NO_MEMBERS } from "../../base/members.ts";
import type { Transport } from "../../transport/contract.ts";
import { decodeBootstrapRecord } from "../bootstrap/codec.ts";
import { unpredictableSeed } from "../common/random.ts";
import { checkSupported, NO_VERSIONS } from "../common/versions.ts";
import { SYSTEM_CLOCK } from "../contract/clock.ts";
import { type AutoJoin, NODE_OPTIONS, type NodeOptions } from "../contract/options.ts";
import { callerAddress } from "../membership/request_codec.ts";
import {
  decodeDiscoveryRequest,
  discover,
  type DiscoveryResponse,
  type DiscoveryTransport,
  encodeDiscoveryResponse,
  failureOf,
  REQUEST_MS,
  STEP_MS,
} from "./codec.ts";
import { mayInit, respondToInit } from "./init.ts";

/** Election timeouts after which polling slows down. */
const PATIENCE_TIMEOUTS = 5;

/** Election timeouts between two checks of the reason for waiting, which is logged if it is new. */
const REASON_TIMEOUTS = 3;

/** Election timeouts between repeats of an unchanged reason. */
const WARNING_TIMEOUTS = 60;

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
    readonly state: {
      readonly confState: ConfState;
      readonly members: MemberList;
      readonly facts?: { readonly isSuperseded: boolean };
    };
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
  /** Whether membership is automatic. Otherwise the replica waits until it is added. */
  readonly isAutomatic: boolean;
  readonly stored: StoredMember | undefined;
  /** Whether `flaredb init` needs a certificate, for the command that the replica prints. */
  readonly hasTls?: boolean;
  /** Called for each refusal with a code. If it throws, the search fails instead of waiting. */
  readonly onRefusal?: (response: DiscoveryResponse) => void;
  /** A transport with a placeholder ID. It is started, and closed before the search ends. */
  readonly transport: DiscoveryTransport & Pick<Transport, "start" | "close">;
  readonly signal?: AbortSignal | undefined;
  /** Returns an unpredictable integer. */
  readonly entropy?: () => number;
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

/** Returns whether a storage holds a member that has recorded that it must never run again. */
export function holdsSuperseded(stored: StoredMember | undefined): boolean {
  if (stored?.bootstrap === undefined) return false;
  return decodeBootstrapRecord(stored.bootstrap).isClaimed === true ||
    stored.regions.some(({ state }) => state.facts?.isSuperseded);
}

/** Returns whether a storage has the IDs of a placement. If not, it must be discarded. */
export function isStoredAs(stored: StoredMember | undefined, placement: Placement): boolean {
  const { cluster, nodeId, join } = placement;
  return !join && stored?.identity.cluster === cluster && stored.identity.id === nodeId;
}

/**
 * Returns the placement of a storage for which `holdsMember` is true. Configured addresses override
 * the stored ones.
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
  // Member records are written only after bootstrap. A replica that restarts before then would know
  // no other member, so fall back to the initial ones.
  const known = records.length > 0
    ? records
    : initial.filter(({ peerId }) => voters?.includes(peerId) ?? true);
  const others = known.filter(({ peerId }) => peerId !== nodeId).map((member) => {
    const { peerId, nodeId, name } = member;
    const { address } = initial.find((listed) => listed.name === name) ?? member;
    return { peerId, nodeId, name, address };
  });
  const self = { peerId: nodeId, nodeId, name, address };
  return { cluster, nodeId, members: [self, ...others], join: false };
}

/**
 * Finds the placement of a replica whose storage holds no member, or a superseded one, which can
 * only join. The caller clears that storage if it has other IDs. Waits for as long as the replica
 * can neither bootstrap nor join.
 *
 * @throws VersionError if `version` or the library version is below the cluster's.
 * @throws The transport's error if it cannot listen, or the reason of `signal`.
 */
export async function findPlacement(options: PlacementOptions): Promise<Placement> {
  const { transport, signal, clock = SYSTEM_CLOCK, tickMs = NODE_OPTIONS.tickMs.default } = options;
  try {
    const initial = initialPlacement(options);
    if (initial !== undefined && !options.isAutomatic) return initial;
    signal?.throwIfAborted();
    const search = new Search(options);
    const reason = () => signal!.reason;
    const started = transport.start({
      receive() {},
      unreachable() {},
      describe: (request, mayClaim) => search.describe(request, mayClaim),
      misdirected: (request) => search.addContact(callerAddress(request), false),
    });
    await abortable(started, signal, reason);
    search.pollAll(() => true);
    const stopTicks = clock.every(tickMs, () => search.tick());
    return await abortable(search.result.promise, signal, reason).finally(() => {
      stopTicks();
      search.stop();
    });
  } finally {
    await transport.close();
  }
}

/** Returns the placement of a replica in a new cluster, if it is an initial member. */
export function initialPlacement(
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

/** The state of one polled address. */
interface Contact {
  /** Whether the address is configured. Otherwise a caller has claimed it. */
  readonly isConfigured: boolean;
  isBusy: boolean;
  /** Number of requests sent. */
  polls: number;
  /** The latest response, unless a later request failed. */
  response?: DiscoveryResponse | undefined;
  failure?: string | undefined;
  /** The cluster of the member at this address, or "". */
  fingerprint?: string;
}

/** Polls the known addresses until the replica is admitted or permitted to bootstrap. */
class Search {
  readonly result = Promise.withResolvers<Placement>();
  readonly #options: PlacementOptions;
  readonly #contacts = new Map<string, Contact>();
  readonly #electionTick: number;
  /** Identifies this process to the leader and to `init`. */
  readonly #token: string;
  /** The disk ID of an interrupted bootstrap. */
  readonly #disk: string | undefined;
  /** Whether a member of the cluster has responded to this process, or superseded its data. */
  #knowsCluster = false;
  #isStopped = false;
  #ticks = 0;
  #loggedReason = "";

  constructor(options: PlacementOptions) {
    const { entropy = unpredictableSeed, stored, members } = this.#options = options;
    this.#electionTick = options.electionTick ?? NODE_OPTIONS.electionTick.default;
    this.#token = `${entropy()}-${entropy()}`;
    // Neither `init` nor a member that lists its disk may make a superseded replica bootstrap.
    if (holdsSuperseded(stored)) this.#knowsCluster = true;
    else this.#disk = stored?.bootstrap && decodeBootstrapRecord(stored.bootstrap).disk;
    for (const { name, address } of members) {
      if (name !== options.name) this.addContact(address, true);
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  tick(): void {
    const timeouts = ++this.#ticks / this.#electionTick;
    if (timeouts % WARNING_TIMEOUTS === 0) this.#loggedReason = "";
    if (timeouts % REASON_TIMEOUTS === 0) this.#warn();
    // Waiting for the next round would delay the join. Every member forwards to the leader, so
    // polling more than one at every tick would only repeat the request.
    const isRound = this.#ticks % (this.#electionTick >> 1 || 1) === 0;
    const member = [...this.#contacts.values()].find(({ response }) => isFromMember(response));
    this.pollAll((contact) =>
      isRound || isNew(contact) || (timeouts < PATIENCE_TIMEOUTS && contact === member)
    );
  }

  /** Adds an address to poll. A leader calls its silent members, so a wiped one learns its address. */
  addContact(address: string | undefined, isConfigured: boolean): void {
    if (address === undefined || address === this.#options.address) return;
    if (this.#contacts.has(address) || this.#contacts.size >= CONTACTS_MAX) return;
    this.#contacts.set(address, { isConfigured, isBusy: false, polls: 0 });
  }

  /** Responds to a discovery request. */
  async describe(bytes: Uint8Array, mayClaim: (name: string) => boolean): Promise<Uint8Array> {
    const { name, cluster, transport, isAutomatic } = this.#options;
    const request = decodeDiscoveryRequest(bytes, [cluster]);
    const autoJoin = isAutomatic ? this.#options : undefined;
    const permit = (): void => {
      // A caller that has not been asked yet may be a member of an existing cluster, beside which
      // this replica would bootstrap a second one. `init` repeats the permit.
      const isAsking = [...this.#contacts.values()].some((it) => !it.isConfigured && isNew(it));
      if (!this.#knowsCluster && !isAsking) this.#bootstrap();
    };
    if (request.permit === this.#token && autoJoin && mayInit(autoJoin, mayClaim)) permit();
    const receiver = { autoJoin, transport, name, knowsCluster: this.#knowsCluster, permit };
    const outcome = request.init && await respondToInit(request.init, mayClaim, receiver);
    const exists = this.#knowsCluster;
    return encodeDiscoveryResponse({ ...outcome, exists, name, token: this.#token });
  }

  #bootstrap(): void {
    const initial = initialPlacement(this.#options);
    if (initial !== undefined) this.result.resolve(initial);
  }

  pollAll(isDue: (contact: Contact) => boolean): void {
    // Any holder of a node certificate can claim an address, and could draw this replica into
    // another cluster. Poll such addresses only if no configured one answers as a member.
    const needsOthers = [...this.#contacts.values()].every((contact) =>
      !contact.isConfigured || !(isNew(contact) || isFromMember(contact.response))
    );
    for (const [address, contact] of this.#contacts) {
      if (this.#isStopped || contact.isBusy || !isDue(contact)) continue;
      if (contact.isConfigured || needsOthers) {
        this.#poll(address, contact).catch(this.result.reject);
      }
    }
  }

  async #poll(to: string, contact: Contact): Promise<void> {
    const { transport, cluster, name, address, version, isAutomatic } = this.#options;
    const versions = { version, libraryVersion: LIBRARY_VERSION };
    const join = { ...versions, name, address, isAutomatic, token: this.#token, disk: this.#disk };
    // An old cluster may run beside a restored one. Ask every address before joining, or this
    // replica would join whichever responds first.
    const mayJoin = contact.response !== undefined && this.#conflict() === undefined &&
      this.#hasAskedAll();
    const request = mayJoin ? { cluster, join } : { cluster };
    contact.isBusy = true;
    const isFirst = contact.polls++ === 0;
    // The join request follows the first, and a new connection would cost it two round trips. Later
    // polls dial again, because the address may have moved to another host.
    const reuse = contact.polls <= 2;
    try {
      contact.response = await discover(
        transport,
        to,
        request,
        mayJoin ? REQUEST_MS : STEP_MS,
        reuse,
      );
      contact.fingerprint = contact.response.fingerprint;
      contact.failure = undefined;
    } catch (error) {
      contact.response = undefined;
      contact.failure = failureOf(error);
      // Keep a silent address's fingerprint during a conflict. Otherwise a restart of the right
      // cluster would end the conflict, and this replica would join the wrong one.
      if (this.#conflict() === undefined) contact.fingerprint = "";
    }
    contact.isBusy = false;
    if (contact.response !== undefined && !this.#isStopped) this.#receive(contact.response);
    // Ask all members at once: the leader is probably among them, and needs no forwarding.
    if (isFirst && this.#hasAskedAll()) this.pollAll(({ response }) => isFromMember(response));
  }

  /** Returns whether every configured address has responded or failed. */
  #hasAskedAll(): boolean {
    return ![...this.#contacts.values()].some((contact) => contact.isConfigured && isNew(contact));
  }

  /** Describes the clusters at the configured addresses, if there is more than one. */
  #conflict(): string | undefined {
    const members = [...this.#contacts].filter(([, it]) => it.isConfigured && it.fingerprint);
    if (new Set(members.map(([, { fingerprint }]) => fingerprint)).size < 2) return undefined;
    const list = members.map(([address, { fingerprint }]) => `${fingerprint} at ${address}`);
    return `different clusters of this name have responded (${list.join(", ")}), as after a ` +
      "restore or recovery. Restart the obsolete members with empty data directories, or stop " +
      "them and restart this one";
  }

  #receive(response: DiscoveryResponse): void {
    const { name, address, logger, onRefusal } = this.#options;
    const { cluster, assignedId: nodeId, members, version, libraryVersion } = response;
    const upgrades = [{ index: 0, versions: { ...NO_VERSIONS, version, libraryVersion } }];
    const own = { version: this.#options.version ?? 0, libraryVersion: LIBRARY_VERSION };
    checkSupported({ ...NO_VERSIONS, ...own }, { ...NO_MEMBERS, upgrades });
    // The others recorded this disk as an initial member's after `init`. Joining under a new ID
    // needs their quorum, which may depend on this very member, so it could wait forever.
    if (response.listsDisk) return this.#bootstrap();
    this.#knowsCluster ||= isFromMember(response);
    if (response.refusalCode !== "") onRefusal?.(response);
    if (nodeId === 0) return;
    const others = members.filter((member) => member.name !== name && member.nodeId !== nodeId)
      .map(({ peerId, nodeId, name, address }) => ({ peerId, nodeId, name, address }));
    this.stop();
    logger?.info(`joins the cluster with ID ${nodeId}`);
    const self = { peerId: nodeId, nodeId, name, address };
    this.result.resolve({ cluster, nodeId, members: [self, ...others], join: true });
  }

  #warn(): void {
    const { logger } = this.#options;
    const reason = this.#conflict() ?? this.#reason();
    if (reason === this.#loggedReason) return;
    this.#loggedReason = reason;
    logger?.warn(`has no data and is waiting: ${reason}`);
  }

  #reason(): string {
    const { isAutomatic, members, hasTls } = this.#options;
    const responses = [...this.#contacts.values()].flatMap(({ response }) => response ?? []);
    const refused = responses.find(({ refusal }) => refusal !== "");
    if (refused !== undefined) return refused.refusal + (ADVICE[refused.refusalCode] ?? "");
    const failures = [...this.#contacts].filter(([, { response }]) => response === undefined)
      .map(([address, { failure = "no response" }]) => `. ${address}: ${failure}`).join("");
    if (this.#knowsCluster || responses.some(({ exists }) => exists)) {
      return "the cluster exists, but no leader is reachable. If a majority of its voters lost " +
        "their data, stop a surviving member and run `flaredb recover` on it. If all did, " +
        `stop all replicas, and restore a backup or delete their data directories${failures}`;
    }
    if (!isAutomatic) return `no member of the cluster responds${failures}`;
    const own = members.find(({ name }) => name === this.#options.name) ?? members[0];
    const [address] = own.address!.split(",");
    const flags = hasTls ? " --cacert CA --cert CERT --key KEY" : "";
    return "no cluster was found. If this is a new cluster, create it once with " +
      `\`flaredb init ${address}${flags}\` or initCluster. Otherwise, start its members${failures}`;
  }
}

/** The fix for a refusal, by its code. */
const ADVICE: Partial<Record<DiscoveryResponse["refusalCode"], string>> = {
  NOT_ADDED: ": add it, or enable autoJoin on all members",
  DATA_LOST: ": replace the member, or enable autoJoin on all members",
};

/** Returns whether a contact has neither responded nor failed yet. */
function isNew({ response, failure }: Contact): boolean {
  return response === undefined && failure === undefined;
}

/** Returns whether a response is from a member of a cluster. Only a waiting replica has a token. */
function isFromMember(response: DiscoveryResponse | undefined): boolean {
  return response?.exists === true && response.token === "";
}
