/**
 * Scripted scenario for the browser test. Uses the demo's controls to stop one leader and partition
 * another, then waits for the replicas to converge.
 *
 * @module
 */

/// <reference lib="dom" />

import type { Cluster, ReplicaView } from "./cluster.ts";

const STEP_MS = 20;
const TIMEOUT_MS = 120_000;

/** Outcome of the scripted scenario. */
export interface StoryResult {
  /** Elected leaders and their terms, in order. */
  readonly leaders: readonly { readonly id: number; readonly term: number }[];
  /** Number of commands rejected for lack of a leader. */
  readonly rejected: number;
  /** Commands that the partitioned leader appended but could not commit. */
  readonly uncommitted: readonly string[];
  /** Commands applied by each replica, in ID order. */
  readonly applied: readonly (readonly string[])[];
}

/** Runs the scenario to completion in virtual time. */
export function play(cluster: Cluster, render: () => void): StoryResult {
  const leaders: { id: number; term: number }[] = [];
  const until = (what: string, condition: (replicas: ReplicaView[]) => boolean): void => {
    const endMs = cluster.nowMs + TIMEOUT_MS;
    while (!condition(cluster.view())) {
      if (cluster.nowMs > endMs) throw new Error(`Timed out waiting for ${what}`);
      cluster.advance(STEP_MS);
    }
    render();
  };
  const elect = (): number => {
    let leader: ReplicaView | undefined;
    until("all connected replicas to agree on a leader", (replicas) => {
      const connected = replicas.filter(({ running, cutOff }) => running && !cutOff);
      leader = connected.find(({ role }) => role === "leader");
      return leader !== undefined && connected.every((replica) => replica.leader === leader!.id);
    });
    const { id, term } = leader!;
    leaders.push({ id, term });
    return id;
  };
  const applied = (count: number, ids: readonly number[] = [1, 2, 3]): void =>
    until(
      `${count} commands on ${ids}`,
      (replicas) =>
        replicas.filter(({ id }) => ids.includes(id)).every((replica) =>
          replica.applied.length === count
        ),
    );

  const first = elect();
  write("apple");
  applied(1);
  click("stop", first);
  const second = elect();
  write("bread");
  applied(2, [1, 2, 3].filter((id) => id !== first));
  click("restart", first);
  applied(2);
  click("cut-off", second);
  write("lost");
  const lost = cluster.view()[second - 1];
  elect();
  write("cherry");
  applied(3, [1, 2, 3].filter((id) => id !== second));
  click("reconnect", second);
  applied(3);
  for (const id of [1, 2, 3]) click("cut-off", id);
  until(
    "all replicas to lose the leader",
    (replicas) => replicas.every(({ leader }) => leader === 0),
  );
  write("date");
  const rejected = cluster.events.filter(({ text }) => text.includes("is rejected")).length;
  for (const id of [1, 2, 3]) click("reconnect", id);
  elect();
  write("egg");
  applied(4);
  return {
    leaders,
    rejected,
    uncommitted: lost.log.filter(({ committed }) => !committed).map(({ text }) => text),
    applied: cluster.view().map((replica) => replica.applied),
  };
}

function click(action: string, id: number): void {
  const selector = `button[data-action="${action}"][data-id="${id}"]`;
  document.querySelector<HTMLButtonElement>(selector)!.click();
}

function write(text: string): void {
  (document.getElementById("text") as HTMLInputElement).value = text;
  (document.getElementById("write") as HTMLFormElement).requestSubmit();
}
