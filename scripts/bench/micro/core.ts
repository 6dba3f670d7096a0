/**
 * Measures the Raft core alone: three in-process replicas commit and apply proposals without disk
 * or network. `go/core.go` does the same with etcd-io/raft.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { createConfState, type Message, RawNode } from "../../../src/raft/mod.ts";
import { MemoryStorage } from "../../../src/storage/mod.ts";
import { goProgram } from "../go_program.ts";
import { compare, type Comparison, type Cost, cpuTime } from "./measure.ts";

const VOTERS = [1, 2, 3];
const COMMAND = new Uint8Array(256);
const ROUNDS_KEPT = 500;

interface Member {
  readonly node: RawNode;
  readonly storage: MemoryStorage;
}

function createMembers(): Map<number, Member> {
  const confState = createConfState({ voters: VOTERS });
  const members = new Map<number, Member>();
  for (const id of VOTERS) {
    const initial = { index: 1, term: 1, confState };
    const storage = new MemoryStorage({ regionId: 1, peerId: id, initial });
    members.set(id, { storage, node: new RawNode({ id, storage, random: (bound) => bound - 1 }) });
  }
  members.get(1)!.node.campaign();
  settle(members);
  return members;
}

/** Processes every Ready until all members are idle. Returns how many entries member 1 applied. */
function settle(members: Map<number, Member>): number {
  let applied = 0;
  for (let busy = true; busy;) {
    busy = false;
    for (const [id, { node, storage }] of members) {
      if (!node.hasReady()) continue;
      busy = true;
      const ready = node.ready();
      void storage.append(ready);
      if (id === 1) applied += ready.committedEntries.length;
      deliver(members, ready.messages);
      deliver(members, ready.messagesAfterAppend);
      node.advance();
    }
  }
  return applied;
}

function deliver(members: Map<number, Member>, messages: readonly Message[]): void {
  for (const message of messages) members.get(message.to)?.node.step(message);
}

function propose(batch: number): Cost {
  const members = createMembers();
  const proposals = Array.from({ length: batch }, () => ({ command: COMMAND }));
  let rounds = 0;
  return cpuTime(async (times) => {
    for (let applied = 0; applied < times;) {
      members.get(1)!.node.proposeBatch(proposals);
      applied += settle(members);
      if (++rounds % ROUNDS_KEPT !== 0) continue;
      for (const { node, storage } of members.values()) {
        await storage.compact(node.basicStatus().applied);
      }
    }
  });
}

/** Runs the Go baseline, which reports its own CPU time. */
function proposeInGo(program: string, batch: number): Cost {
  return (times) => {
    const args = ["core", String(batch), String(times), String(ROUNDS_KEPT)];
    const { status, stdout, stderr } = spawnSync(program, args, { encoding: "utf8" });
    if (status !== 0) throw new Error(`${program}: ${stderr}`);
    return Number(stdout);
  };
}

/** Measures the core. */
export async function benchCore(): Promise<Comparison[]> {
  const program = goProgram();
  const measured: Comparison[] = [];
  for (const batch of [1, 64]) {
    const other = program === undefined ? undefined : proposeInGo(program, batch);
    const name = `core: proposal on three replicas, ${batch} per message`;
    measured.push(await compare(name, propose(batch), "etcd-io/raft 3.7.0 in Go", other));
  }
  return measured;
}
