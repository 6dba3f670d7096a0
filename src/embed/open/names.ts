/**
 * Resolves the member names in the options of `open` to node IDs.
 *
 * @module
 */

import {
  checkMemberAddresses,
  findPlacement,
  holdsMember,
  isName,
  isStoredAs,
  NAME_LENGTH_MAX,
  type NamedReplica,
  type Placement,
  type PlacementOptions,
  storedPlacement,
} from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { discardUnusedStorage, readStoredNode } from "../../storage/sqlite/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import { NO_ID } from "../../transport/processes.ts";

/** The options of `open` that name a node and the initial members. */
interface NameOptions {
  readonly cluster: string;
  readonly members: Readonly<Record<string, string>>;
  readonly address?: string | undefined;
}

/** The options that determine how a named node finds its IDs. */
interface PlaceOptions
  extends Omit<PlacementOptions, keyof NamedReplica | "isAutomatic" | "stored" | "transport"> {
  readonly data: string;
  readonly autoJoin?: boolean | undefined;
}

/**
 * Returns the configuration of a named node. The initial members get the IDs 1, 2, … in the order
 * of their names.
 *
 * @throws ConfigError if a name or an address is invalid.
 */
export function namedReplica(name: string, options: NameOptions, localOnly: boolean): NamedReplica {
  const names = Object.keys(options.members).sort();
  const invalid = [name, ...names].find((name): boolean => !isName(name));
  if (invalid !== undefined) {
    throw new ConfigError(`a name must have 1 to ${NAME_LENGTH_MAX} characters: got "${invalid}"`);
  }
  if (names.length === 0) throw new ConfigError("members must list at least one initial member");
  const members = names
    .map((name, at) => ({ peerId: at + 1, nodeId: at + 1, name, address: options.members[name] }));
  const { cluster, address = members.find((member) => member.name === name)?.address } = options;
  if (address === undefined) {
    throw new ConfigError(`address is required because "${name}" is not an initial member`);
  }
  for (const member of [...members, { address }]) checkMemberAddresses("", member, localOnly);
  return { cluster, name, address, members };
}

/**
 * Reads a named node's IDs from its data directory, or else obtains them from the cluster.
 *
 * @param createTransport Creates a transport with placeholder IDs.
 */
export async function placeByName(
  replica: NamedReplica,
  options: PlaceOptions,
  createTransport: (placeholder: Placement) => Transport | Promise<Transport>,
): Promise<Placement> {
  const { data, autoJoin = false } = options;
  const stored = readStoredNode(data);
  if (holdsMember(stored)) return storedPlacement(stored!, replica);
  const { cluster, name, address } = replica;
  const members = [{ peerId: NO_ID, nodeId: NO_ID, name, address }];
  const placement = await findPlacement({
    ...options,
    ...replica,
    stored,
    isAutomatic: autoJoin,
    transport: await createTransport({ cluster, nodeId: NO_ID, members, join: true }) as Required<
      Transport
    >,
  });
  if (!isStoredAs(stored, placement)) discardUnusedStorage(data, holdsMember);
  return placement;
}
