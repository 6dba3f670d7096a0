/**
 * Requests to change the members, as `Node` hands them to a peer. Each carries its number in the records of
 * members, by which its entry is known.
 *
 * @module
 */

import { type MemberChange, MemberChangeRequest } from "../../node/mod.ts";
import type { MemberRecord, PeerId } from "../../raft/mod.ts";
import type { Coverage } from "../world/coverage.ts";
import { violated } from "../errors.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import { RequestOracle } from "../checks/membership_oracle.ts";

/** A request of the operator. */
export function operatorRequest(
  change: MemberChange,
  oracle: RegionOracle,
  coverage: Coverage,
  nodeOf: (peerId: PeerId) => number,
  deadline: number,
): MemberChangeRequest {
  const { voters, learners } = oracle.configuration;
  const ids = [...voters, ...learners].filter((peerId) => nodeOf(peerId) !== 0);
  const number = oracle.requests.add();
  const address = RequestOracle.addressOf(number);
  const members: MemberRecord[] = ids.map((peerId) => ({
    peerId,
    nodeId: nodeOf(peerId),
    address,
  }));
  if (change.kind === "add-learner") members.push(change.member);
  let isAnswered = false;
  const answerOnce = (): void => {
    if (isAnswered) violated("exactly-once", "a request to change members has two answers");
    isAnswered = true;
  };
  return new MemberChangeRequest(change, members, deadline, {
    resolve({ index }) {
      answerOnce();
      coverage.add("requests to change members carried out");
      oracle.requests.answered(number, index);
    },
    reject({ mayHaveTakenEffect }) {
      answerOnce();
      coverage.add("requests to change members refused");
      if (!mayHaveTakenEffect) oracle.requests.answered(number, 0);
    },
  });
}
