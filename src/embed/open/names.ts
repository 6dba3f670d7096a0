/**
 * Resolves the member names in the options of `open` to node IDs.
 *
 * @module
 */

import {
  checkMemberAddresses,
  isName,
  NAME_LENGTH_MAX,
  type NamedReplica,
} from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";

/** The options of `open` that name a node and the initial members. */
interface NameOptions {
  readonly cluster: string;
  readonly members: Readonly<Record<string, string>>;
  readonly address?: string | undefined;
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
