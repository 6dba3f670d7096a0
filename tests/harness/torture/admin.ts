/**
 * The operator's requests, which the nemesis sends to any member.
 *
 * @module
 */

import { EtcdClient, type EtcdClientOptions, EtcdError } from "../../../src/server/etcd/mod.ts";

/** An entry of the member list. */
export interface ListedMember {
  readonly nodeId: number;
  /** Peer address, as `host:port`. */
  readonly address: string | undefined;
  readonly isLearner: boolean;
}

/** A client that names members by their node IDs. */
export interface Admin {
  members(): Promise<readonly ListedMember[]>;
  /** Adds a learner, or a member that takes over the vote of `replaces`. Returns its node ID. */
  add(address: string, replaces?: number): Promise<number>;
  promote(nodeId: number): Promise<unknown>;
  remove(nodeId: number): Promise<unknown>;
  transfer(nodeId: number): Promise<unknown>;
  close(): void;
}

/** A member without the etcd API has rejected a call, or has not answered it. */
export class CallError extends Error {}

/** Returns whether an error is one that faults can cause. */
export function isFailedCall(error: unknown): error is Error {
  return error instanceof EtcdError || error instanceof CallError;
}

/** Returns an `Admin` that uses the etcd API. */
export function etcdAdmin(options: EtcdClientOptions, memberId: (nodeId: number) => bigint): Admin {
  const client = new EtcdClient(options);
  return {
    members: async () =>
      (await client.memberList()).members.map(({ nodeId, isLearner, peerUrls: [url] }) => ({
        nodeId,
        isLearner,
        address: url && new URL(url).host,
      })),
    async add(address, replaces) {
      const role = replaces === undefined ? { isLearner: true } : { replaces: memberId(replaces) };
      return (await client.memberAdd(`http://${address}`, role)).member.nodeId;
    },
    promote: (nodeId) => client.memberPromote(memberId(nodeId)),
    remove: (nodeId) => client.memberRemove(memberId(nodeId)),
    transfer: (nodeId) => client.moveLeader(memberId(nodeId)),
    close: () => client.close(),
  };
}
