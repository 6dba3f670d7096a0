/**
 * Node internals exported for the simulator, which supplies its own clock, randomness, disk and
 * network.
 *
 * @module
 */

export { INTERNALS, type NodeInternals } from "./context/resolved_options.ts";
export type { PeerOptions } from "./contract/peer_options.ts";
export { formatSessionId, parseSessionId } from "./sessions/operation.ts";
export { encodeRows, takeRows } from "./sessions/rows.ts";
export { decodeChangeContext } from "./common/member_list.ts";
export { timeOf } from "./common/envelope.ts";
export { randomDisk } from "./bootstrap/codec.ts";
export { formatOf } from "./bootstrap/initial_state.ts";
export { seedStorage } from "./lifecycle/seed.ts";
export { Peer } from "./peer/peer.ts";
