/**
 * A careless operator of pods, who issues membership commands without regard to those in progress,
 * through any member, and at times twice.
 *
 * @module
 */

import type { NewMember, Node, RequestOptions } from "../../node/mod.ts";
import { type Command, nameOf } from "../checks/role_oracle.ts";
import { addressOf, type Pods } from "../cluster/pods.ts";
import type { RandomStream } from "../world/random.ts";

/** A command, and the call that issues it. */
export interface PodCommand extends Command {
  readonly run: (node: Node, options: RequestOptions) => Promise<unknown>;
}

/** Returns a random command. Its subject is often a member that it does not apply to. */
export function drawCommand(pods: Pods, random: RandomStream): PodCommand {
  const { members } = pods.roles;
  // Learners come last.
  const subject = random.hits(400) ? members.at(-1)! : random.pick(members);
  const { peerId } = subject;
  const name = nameOf(subject);
  const target = random.hits(500) ? name : peerId;
  const other = random.hits(250) ? nameOf(members.at(-1)!) : random.pick(pods.names);
  const isNamed = random.hits(600);
  const added = (node: Node, name: string): NewMember => ({
    address: addressOf(name),
    ...isNamed ? { name } : { peerId: node.nextPeerId() },
  });
  switch (random.pick(["add", "add", "replace", "replace", "promote", "remove", "update"])) {
    case "add": {
      const becomesVoter = random.hits(400);
      return {
        kind: "add",
        name: other,
        becomesVoter,
        run: (node, options) => node.addLearner({ ...added(node, other), becomesVoter }, options),
      };
    }
    case "replace": {
      const voter = random.pick(members);
      const replaces = nameOf(voter);
      const by = random.hits(300) ? replaces : other;
      const replaced = target === name ? replaces : voter.peerId;
      return {
        kind: "add",
        name: by,
        replaces,
        run: (node, options) => node.replace(replaced, added(node, by), options),
      };
    }
    case "promote":
      return { kind: "promote", name, run: (node, options) => node.promote(target, options) };
    case "remove":
      return { kind: "remove", name, run: (node, options) => node.remove(target, options) };
    default: {
      const update = { peerId, clientAddress: `${other}:2`, ...isNamed && { name } };
      return { kind: "update", name, run: (node, options) => node.updateMember(update, options) };
    }
  }
}
