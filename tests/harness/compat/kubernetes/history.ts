/**
 * Checks Kubernetes lists and watches against the writes that the API server acknowledged. Every
 * write has a unique revision, so the history determines each list and watch result exactly.
 *
 * @module
 */

/** A write of an object. */
export interface Write {
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly name: string;
  /** Unique marker of the object state that was written or, for a deletion, removed. */
  readonly state: string;
  readonly revision: number;
}

/** The result of a list request. */
export interface List {
  readonly revision: number;
  /** The state of each object by name. */
  readonly states: ReadonlyMap<string, string>;
  /** Last acknowledged revision when the list was requested, or 0 if stale results are allowed. */
  readonly notBefore: number;
}

/** A list result and the contiguous watch events from its revision on. */
export interface WatchSegment {
  readonly list: List;
  readonly events: readonly Write[];
  /** The revision up to which the watch claims to have delivered all events. */
  readonly reached: number;
}

/** The acknowledged writes of one resource kind. */
export class History {
  readonly #writes: Write[] = [];
  #lastRevision = 0;

  /** Records an acknowledged write. */
  add(write: Write): void {
    this.#writes.push(write);
    this.#lastRevision = Math.max(this.#lastRevision, write.revision);
  }

  /** The highest revision that was acknowledged. */
  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** Returns all writes in revision order. Throws if two writes share a revision. */
  ordered(): Write[] {
    const writes = this.#writes.toSorted((one, other) => one.revision - other.revision);
    for (let at = 1; at < writes.length; at++) {
      if (writes[at].revision !== writes[at - 1].revision) continue;
      throw new Error(
        `duplicate revision: ${describe(writes[at - 1])}, and ${describe(writes[at])}`,
      );
    }
    return writes;
  }
}

/** Throws if a list is stale or does not match the writes up to its revision. */
export function checkLists(writes: readonly Write[], lists: readonly List[]): void {
  const states = new Map<string, string>();
  let next = 0;
  for (const list of lists.toSorted((one, other) => one.revision - other.revision)) {
    const { revision, notBefore } = list;
    if (revision < notBefore) {
      throw new Error(
        `a list is stale: it has revision ${revision}, but ${notBefore} was acknowledged`,
      );
    }
    for (; next < writes.length && writes[next].revision <= revision; next++) {
      const { type, name, state } = writes[next];
      if (type === "DELETED") states.delete(name);
      else states.set(name, state);
    }
    for (const name of new Set([...states.keys(), ...list.states.keys()])) {
      const [expected, found] = [states.get(name), list.states.get(name)];
      if (expected === found) continue;
      throw new Error(
        `a list of revision ${revision} has ${name} as ${found ?? "absent"}, not as ` +
          `${expected ?? "absent"}`,
      );
    }
  }
}

/** Throws if a watch missed, repeated or altered an event. */
export function checkWatch(writes: readonly Write[], segments: readonly WatchSegment[]): void {
  for (const { list, events, reached } of segments) {
    const expected = writes.filter(({ revision }) =>
      revision > list.revision && revision <= reached
    );
    for (let at = 0; at < Math.max(expected.length, events.length); at++) {
      const [wanted, found] = [expected[at], events[at]].map((one) => one && describe(one));
      if (wanted === found) continue;
      throw new Error(
        `event ${at + 1} after revision ${list.revision} is ${found ?? "missing"}, not ` +
          `${wanted ?? "absent"}`,
      );
    }
  }
}

function describe({ type, name, state, revision }: Write): string {
  return `${type} ${name} (${state}) at revision ${revision}`;
}
