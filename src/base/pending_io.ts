/**
 * The file operations and thread calls in flight, apart from the Raft log's. A virtual clock must
 * wait for them, or else its deadlines would depend on the speed of the machine.
 *
 * @module
 */

const pending = new Set<Promise<unknown>>();

/** Registers an operation until it settles. It must not wait for a node's clock or the network. */
export function trackIo<Value>(operation: Promise<Value>): Promise<Value> {
  const tracked = operation.finally(() => pending.delete(tracked));
  pending.add(tracked);
  return tracked;
}

/** Returns a promise for the end of the operations in flight, or undefined if there are none. */
export function pendingIo(): Promise<unknown> | undefined {
  return pending.size === 0 ? undefined : Promise.allSettled(pending);
}
