/**
 * Probes, by which a leader learns whether a candidate for its office and another member reach each
 * other. Followers otherwise exchange no messages, so a broken link between two would show only
 * after the transfer. A probe makes four hops: leader, candidate, member, candidate, leader.
 *
 * In memory it is a heartbeat response, which never reaches the core. See `wire/signals.ts`.
 *
 * @module
 */

import { createMessage, type Message, type PeerId } from "../../../raft/mod.ts";

/** Handshake feature of a node that relays probes. */
export const PROBE_FEATURE = "leader-probe";

const [TO_CANDIDATE, TO_MEMBER, BACK_TO_CANDIDATE, BACK_TO_LEADER] = [1, 2, 3, 4];

/**
 * Makes a probe exceed an Ethernet packet. Leadership would otherwise keep returning to a member that
 * has stepped down because its large packets vanish.
 */
const PADDING = new Uint8Array(1_500);

/** Creates the first hop, from the leader to the candidate. */
export function createProbe(from: PeerId, to: PeerId, member: PeerId, term: number): Message {
  const type = "heartbeat-response";
  return createMessage({
    type,
    from,
    to,
    term,
    logTerm: TO_CANDIDATE,
    rejectHint: member,
    context: PADDING,
  });
}

/** Returns whether a message is a leadership probe. */
export function isProbe({ type, logTerm: hop }: Message): boolean {
  return type === "heartbeat-response" && hop !== 0;
}

/** Returns the member that a probe has visited, if it has made all hops. */
export function probedMember({ logTerm: hop, rejectHint: member }: Message): PeerId | undefined {
  return hop === BACK_TO_LEADER ? member : undefined;
}

/** Returns the next hop of a probe that a follower has received, if it has one. */
export function nextHop(probe: Message, leader: PeerId): Message | undefined {
  const { logTerm: hop, rejectHint: member } = probe;
  const to = { [TO_CANDIDATE]: member, [TO_MEMBER]: probe.from, [BACK_TO_CANDIDATE]: leader }[hop];
  return to ? createMessage({ ...probe, from: probe.to, to, logTerm: hop + 1 }) : undefined;
}
