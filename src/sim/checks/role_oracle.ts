/**
 * Checks that named members change roles only as the operator asked. Two things need no command:
 * the first admission of a name, and the succession of a member by a replica of its name.
 *
 * @module
 */

import type { ConfState, PeerId } from "../../raft/mod.ts";
import type { MemberRecord } from "../../base/members.ts";
import { violated } from "../errors.ts";

/** A membership command, in terms of names. */
export interface Command {
  readonly kind: "add" | "promote" | "remove" | "update";
  readonly name: string;
  readonly becomesVoter?: boolean;
  /** Name of the voter to replace. */
  readonly replaces?: string;
}

/** The role that a learner may take without a further command. */
interface Goal {
  readonly mayVote: boolean;
  /** The voter that a replica of the same name succeeds by itself. */
  readonly succeeds?: PeerId;
}

/** Returns a member's name, or else that of the pod at its address. */
export function nameOf({ name, address }: Pick<MemberRecord, "name" | "address">): string {
  return name ?? address!.split(".")[0];
}

/** Compares each committed configuration with the operator's commands. */
export class RoleOracle {
  /** Commands that are in progress, or whose outcome is unknown. */
  readonly commands = new Set<Command>();
  /** Names that have ever been in the member list. */
  readonly #used = new Set<string | undefined>();
  /** Names of the voters that the operator has removed. */
  readonly #removed = new Set<string | undefined>();
  readonly #records = new Map<PeerId, MemberRecord>();
  readonly #goals = new Map<PeerId, Goal>();
  #members: Pick<ConfState, "voters" | "learners">;

  constructor(initial: readonly MemberRecord[]) {
    this.#members = { voters: initial.map(({ peerId }) => peerId), learners: [] };
    this.#learn(initial);
  }

  /** The records of the current members. */
  get members(): MemberRecord[] {
    const { voters, learners } = this.#members;
    return [...voters, ...learners].map((id) => this.#records.get(id)!);
  }

  /** Whether a name has been in the member list and is not now. */
  isBarred(name: string): boolean {
    return this.#used.has(name) && !this.members.some((member) => nameOf(member) === name);
  }

  /** Checks the next configuration. */
  configured(after: ConfState, records: readonly MemberRecord[]): void {
    const [before, members] = [this.#members, this.members];
    const ids = [...after.voters, ...after.learners];
    const left = members.filter(({ peerId }) => !ids.includes(peerId));
    const leftVoter = left.find(({ peerId }) => before.voters.includes(peerId));
    let succeeded: MemberRecord | undefined;
    for (const record of records.filter(({ peerId }) => ids.includes(peerId))) {
      const { peerId } = record;
      if (after.voters.includes(peerId) && !before.voters.includes(peerId)) {
        this.#checkPromotion(record, succeeded = leftVoter);
      } else if (!this.#records.has(peerId)) {
        const former = left.find((member) => nameOf(member) === nameOf(record));
        this.#goals.set(peerId, this.#goalOf(record, former));
        succeeded = former;
      }
    }
    for (const member of left) if (member !== succeeded) this.#checkRemoval(member);
    this.#members = after;
    this.#learn(records);
    for (const role of [after.voters, after.learners]) {
      const names = role.flatMap((id) => this.#records.get(id)!.name ?? []);
      if (new Set(names).size < names.length) unasked(`peers ${role} have the names ${names}`);
    }
  }

  #goalOf(record: MemberRecord, former: MemberRecord | undefined): Goal {
    const name = nameOf(record);
    if (record.joinToken === undefined) {
      const commands = this.#commands("add", name);
      if (commands.length === 0) unasked(`${name} was added`);
      return { mayVote: commands.some(({ becomesVoter }) => becomesVoter) };
    }
    if (former !== undefined) {
      if (former.becomesVoter !== record.becomesVoter || former.replaces !== record.replaces) {
        unasked(`${name} did not keep the role of peer ${former.peerId}`);
      }
      return this.#goals.get(former.peerId)!;
    }
    if (this.isBarred(name)) unasked(`${name} is back after its removal`);
    const succeeds = this.members.find((member) => member.name === name)?.peerId;
    if (succeeds !== undefined && this.members.some(({ replaces }) => replaces === succeeds)) {
      unasked(`${name} overrides its replacement`);
    }
    return { mayVote: succeeds === undefined, succeeds };
  }

  #checkPromotion(record: MemberRecord, replaced: MemberRecord | undefined): void {
    const name = nameOf(record);
    const { mayVote, succeeds } = this.#goals.get(record.peerId) ?? {};
    const targets = this.#commands("add", name).map(({ replaces }) => replaces);
    if (replaced !== undefined) {
      if (succeeds === replaced.peerId || targets.includes(replaced.name)) return;
      unasked(`${name} replaced ${replaced.name}`);
    }
    const { replaces = 0 } = this.#records.get(record.peerId) ?? {};
    if (this.#members.voters.includes(replaces)) unasked(`${name} votes beside peer ${replaces}`);
    // A replacement fills the place of its voter, even if that was removed first.
    if (mayVote || targets.some((target) => this.#removed.has(target))) return;
    if (this.#commands("promote", name).length === 0) unasked(`${name} became a voter`);
  }

  #checkRemoval(member: MemberRecord): void {
    const name = nameOf(member);
    const isVoter = this.#members.voters.includes(member.peerId);
    if (isVoter) this.#removed.add(name);
    // A replacement under the voter's own name may be withdrawn.
    const voter = this.members.find(({ peerId }) => peerId === member.replaces);
    if (voter?.name === name || this.#commands("remove", name).length > 0) return;
    unasked(`${name} was removed`);
  }

  #commands(kind: Command["kind"], name: string): Command[] {
    return [...this.commands].filter((each) => each.kind === kind && each.name === name);
  }

  #learn(records: readonly MemberRecord[]): void {
    for (const record of records) {
      this.#records.set(record.peerId, record);
      this.#used.add(record.name);
    }
  }
}

function unasked(text: string): never {
  violated("roles", `${text}, which the operator did not ask for`);
}
