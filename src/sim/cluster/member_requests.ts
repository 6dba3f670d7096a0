/**
 * Builds membership change requests as `Node` does. Each request's number is embedded in its member
 * records so that the oracle can identify the log entry.
 *
 * @module
 */

import { type MemberChange, MemberChangeRequest } from "../../node/mod.ts";
import type { MemberRecord, PeerId } from "../../raft/mod.ts";
import type { Coverage } from "../world/coverage.ts";
import { violated } from "../errors.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import { RequestOracle } from "../checks/membership_oracle.ts";

/** Creates a membership change request whose response is checked by the oracle. */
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
  let hasResponse = false;
  const recordResponse = (): void => {
    if (hasResponse) violated("exactly-once", "a membership change request received two responses");
    hasResponse = true;
  };
  return new MemberChangeRequest(change, members, deadline, {
    resolve({ index }) {
      recordResponse();
      coverage.add("membership changes applied");
      oracle.requests.checkResponse(number, index);
    },
    reject({ mayHaveTakenEffect }) {
      recordResponse();
      coverage.add("membership changes rejected");
      if (!mayHaveTakenEffect) oracle.requests.checkResponse(number, 0);
    },
  });
}
