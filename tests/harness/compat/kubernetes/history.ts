/**
 * What was written to the objects of one kind, as the API server acknowledged it, and whether lists and
 * watches told the same. Every write has a revision of its own, so each of them must be exactly what the
 * history has for its revisions.
 *
 * @module
 */

/** A write of an object. */
export interface Write {
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly name: string;
  /** Which state of the object it left, or removed: different for every write but a deletion. */
  readonly state: string;
  readonly revision: number;
}

/** The objects that a list had. */
export interface List {
  readonly revision: number;
  /** The state of each object by name. */
  readonly states: ReadonlyMap<string, string>;
  /** The last write that was acknowledged when it was asked for; 0 where old lists are welcome. */
  readonly notBefore: number;
}

/** A list, and the events that followed it without a gap. */
export interface WatchSegment {
  readonly list: List;
  readonly events: readonly Write[];
  /** The revision up to which the watch told that there are no other events. */
  readonly reached: number;
}

/** The writes of one kind. */
export class History {
  readonly #writes: Write[] = [];
  #lastRevision = 0;

  /** Adds a write that was acknowledged. */
  add(write: Write): void {
    this.#writes.push(write);
    this.#lastRevision = Math.max(this.#lastRevision, write.revision);
  }

  /** The highest revision that was acknowledged. */
  get lastRevision(): number {
    return this.#lastRevision;
  }

  /** All writes in order. @throws Error when two have one revision. */
  ordered(): Write[] {
    const writes = this.#writes.toSorted((one, other) => one.revision - other.revision);
    for (let at = 1; at < writes.length; at++) {
      if (writes[at].revision !== writes[at - 1].revision) continue;
      throw new Error(`one revision: ${describe(writes[at - 1])}, and ${describe(writes[at])}`);
    }
    return writes;
  }
}

/** @throws Error when a list is older than it may be, or differs from the writes up to its revision. */
export function checkLists(writes: readonly Write[], lists: readonly List[]): void {
  const states = new Map<string, string>();
  let next = 0;
  for (const list of lists.toSorted((one, other) => one.revision - other.revision)) {
    const { revision, notBefore } = list;
    if (revision < notBefore) {
      throw new Error(`a list is stale: of revision ${revision}, asked for after ${notBefore}`);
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

/** @throws Error when a watch missed, repeated or changed an event up to where it came. */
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
