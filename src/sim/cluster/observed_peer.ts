/**
 * The simulator's view into a node: a production `Peer` whose effects can be inspected.
 *
 * @module
 */

import type { PeerEffects, PeerEvent } from "../../node/mod.ts";
import { Peer, type PeerOptions } from "../../node/simulation.ts";

/** Wraps one turn of a peer. Returns the effects that the node executes. */
export type TurnObserver = (
  events: readonly PeerEvent[],
  handle: () => PeerEffects,
) => PeerEffects;

/** A peer that runs each turn through an observer. */
export class ObservedPeer extends Peer {
  readonly #observe: TurnObserver;

  constructor(options: PeerOptions, observe: TurnObserver) {
    super(options);
    this.#observe = observe;
  }

  override handle(events: readonly PeerEvent[], now: number): PeerEffects {
    return this.#observe(events, () => super.handle(events, now));
  }
}
