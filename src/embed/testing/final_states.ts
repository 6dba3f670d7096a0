/**
 * Compares the members' states at the end of a test. Unlike `Node.checkReplicas`, it needs neither a
 * quorum nor a state machine with a digest.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import {
  type DurableStateMachine,
  MemoryMachine,
  type Node,
  StateMachineError,
} from "../../node/mod.ts";

type RunningNode = Pick<Node, "status" | "localReplica">;

/** Returns whether waiting could let more of the running members be compared. */
export function isCatchingUp(nodes: readonly RunningNode[]): boolean {
  const all = nodes.map((node) => node.status());
  if (all.some(({ divergences }) => divergences.length > 0)) return false;
  const latest = all.toSorted((a, b) => a.lastApplied - b.lastApplied).at(-1);
  if (latest === undefined) return false;
  const running = latest.voters.filter((id) => all.some(({ peerId }) => peerId === id));
  return running.length > latest.voters.length / 2 &&
    all.some(({ lastApplied }) => lastApplied < latest.lastApplied);
}

/** Throws `StateMachineError` if members differ at the same log index, or are known to differ. */
export async function compareStates(nodes: readonly RunningNode[]): Promise<void> {
  const [finding] = nodes.flatMap((node) => node.status().divergences);
  if (finding !== undefined) {
    throw difference(
      `member ${finding.peerId} differs at index ${finding.index} (${finding.cause})`,
    );
  }
  if (nodes.length < 2) return;
  const readable = nodes.filter((node) => node.status().installingSnapshot === 0);
  const states = await Promise.all(readable.map(async (node) => {
    const { peerId, version } = node.status();
    const { machine } = node.localReplica();
    const hasDigest = (machine.digestChunks ?? machine.digest) !== undefined;
    const format = `${hasDigest} ${machine.digestFormat ?? version}`;
    return { peerId, format, index: machine.lastApplied(), hash: await hashOf(machine) };
  }));
  for (const { peerId, format, index, hash } of states) {
    const other = states.find((it) =>
      it.index === index && it.format === format && it.hash !== hash
    );
    if (other === undefined) continue;
    throw difference(`members ${peerId} and ${other.peerId} differ at index ${index}`);
  }
}

/** Hashes the state as of the call. Equal durable states need not have equal snapshots. */
async function hashOf(machine: DurableStateMachine): Promise<string> {
  const hash = createHash("sha256");
  if (machine.digestChunks !== undefined) {
    for (const chunk of machine.digestChunks()) {
      // A SQL database yields empty chunks until a checkpoint ends, which needs the event loop.
      if (chunk === "") await setImmediate();
      hash.update(typeof chunk === "object" && "table" in chunk ? chunk.table : chunk);
    }
  } else if (machine.digest !== undefined) hash.update(machine.digest());
  else if (machine instanceof MemoryMachine) {
    // The first chunk holds the node's session rows, whose order is not canonical.
    let count = 0;
    for await (const chunk of machine.snapshot()) if (count++ > 0) hash.update(chunk);
  }
  return hash.digest("base64");
}

function difference(problem: string): StateMachineError {
  return new StateMachineError(
    `the members ended in different states: ${problem}; make apply deterministic and snapshots ` +
      "complete, or set allowDivergence if the test intends this",
  );
}
