/**
 * Binds peer certificates to member names, for clusters that assign node IDs themselves.
 *
 * @module
 */

import {
  certificateDnsNames,
  certificateNames,
  nodeCertificateName,
  parseNodeName,
} from "./node_name.ts";

/** A member, as far as its certificate is concerned. */
export interface NamedMember {
  /** The member's node ID. */
  readonly nodeId: number;
  /** The member's name. Undefined between its addition and its first start. */
  readonly name?: string;
  /** Node ID of the member that it replaces, whose name it may take over. */
  readonly replaces?: number;
}

/**
 * Decides which certificate may act as a node ID. A certificate for the member `NAME` carries
 * `node-NAME.CLUSTER.flaredb`.
 *
 * - A member with a name needs the certificate for that name.
 * - A member without a name yet is the server that answers at the peer URL that it was added with. Its
 *   certificate must not be that of another member.
 * - Any member certificate of the cluster may use an ID that is not in the member list, because
 *   the list may be out of date, unless its name was removed. Repeat the check for as long as such
 *   a connection is in use.
 */
export class MemberNames {
  readonly #cluster: string;
  readonly #members: () => readonly NamedMember[];
  readonly #isBarred: (name: string, nodeId: number) => boolean;
  /** Names in the certificate that each unnamed member presented when it was last dialed. */
  readonly #dialed = new Map<number, readonly string[]>();
  readonly #parsed = new WeakMap<Uint8Array, readonly string[]>();

  /**
   * @param cluster Cluster name in the certificates.
   * @param members Returns the current members.
   * @param isBarred Returns whether a name may not use an ID that is not in the member list.
   */
  constructor(
    cluster: string,
    members: () => readonly NamedMember[],
    isBarred: (name: string, nodeId: number) => boolean = () => false,
  ) {
    this.#isBarred = isBarred;
    this.#cluster = cluster;
    this.#members = members;
  }

  /**
   * Returns the reason why a certificate that the CA has signed is not valid for a node, or
   * undefined if it is valid. The text has no subject: "must carry the name …".
   *
   * @param isDialed Whether the certificate was presented at the node's peer URL.
   */
  rejection(nodeId: number, certificate: Uint8Array, isDialed: boolean): string | undefined {
    const names = this.#namesIn(certificate);
    const members = this.#members();
    const member = members.find((member) => member.nodeId === nodeId);
    if (member?.name === undefined ? names.length === 0 : !names.includes(member.name)) {
      return `must carry the name node-${member?.name ?? "NAME"}.${this.#cluster}.flaredb: ` +
        `it has ${certificateNames(certificate)}`;
    }
    if (member === undefined) {
      const barred = names.find((name) => this.#isBarred(name, nodeId));
      return barred && `belongs to "${barred}", which was removed from the cluster`;
    }
    if (member.name !== undefined) return undefined;
    const owner = members.find((other) => {
      if (other.nodeId === nodeId || other.nodeId === member.replaces) return false;
      return other.name !== undefined && names.includes(other.name);
    });
    if (owner !== undefined) {
      return `belongs to the member "${owner.name}": give the new member its own name`;
    }
    if (isDialed) this.#dialed.set(nodeId, names);
    const expected = this.#dialed.get(nodeId);
    if (expected?.some((name) => names.includes(name))) return undefined;
    return expected === undefined
      ? "is not known until the new member answers at its peer URL"
      : `must carry the name ${nodeCertificateName(this.#cluster, expected[0])}: ` +
        `it has ${certificateNames(certificate)}`;
  }

  /** Returns whether a certificate is that of the member `name`. */
  hasName(certificate: Uint8Array, name: string): boolean {
    return this.#namesIn(certificate).includes(name);
  }

  #namesIn(certificate: Uint8Array): readonly string[] {
    let names = this.#parsed.get(certificate);
    if (names === undefined) {
      names = certificateDnsNames(certificate).map(parseNodeName)
        .flatMap((parsed) => parsed?.cluster === this.#cluster ? parsed.name : []);
      this.#parsed.set(certificate, names);
    }
    return names;
  }
}
