/**
 * `flaredb member`: lists and changes the members of a running cluster.
 *
 * @module
 */

import { type Command, InvalidArgumentError } from "@commander-js/extra-typings";
import {
  type EtcdClient,
  formatMemberId,
  givenName,
  isEmbedded,
  type Member,
} from "../../etcd/client/mod.ts";
import { isWildcard } from "../../../api/internal_client.ts";
import { clientActions, type Output } from "../common/actions.ts";
import { parseAddress } from "../common/addresses.ts";
import { examples, integer } from "../common/command.ts";
import { CommandFailedError, UsageError } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { explain } from "./member_errors.ts";
import { findMember, memberName } from "../common/member_id.ts";
import { displayedCommand } from "../common/runtime.ts";
import type { Terminal } from "../common/terminal.ts";

/** Time to wait for a rebuild, which transfers all data. */
const REBUILD_MS = 600_000;

/** Defines `flaredb member`. */
export function defineMember(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "Manage cluster membership. Any member accepts these requests; a quorum of voters " +
        "must be available.",
    )
    .addHelpText(
      "after",
      examples(
        "flaredb member list",
        "flaredb member add 10.0.0.4:2380",
        "flaredb member replace 2 10.0.0.5:2380 --endpoints 10.0.0.1:2379",
        "flaredb member remove flaredb-3",
      ),
    );
  const run = clientActions(group, terminal);

  group.command("list")
    .description("List all members")
    .option("--serializable", "read from one member without a quorum; may be stale")
    .action(run(async (client, flags) => {
      const linearizable = !flags.serializable;
      const { members } = await client.memberList({ linearizable });
      const { leader } = await client.status();
      const text = tableOf(members, leader).trimEnd();
      return { text, members: members.map(toJson), leader: formatMemberId(leader) };
    }));

  group.command("add")
    .description("Add a member, which becomes a voter once it has caught up")
    .argument("<address>", "advertised peer URL or HOST:PORT", peerAddress)
    .option("--learner", "keep the member a learner until it is promoted")
    .option("--name <name>", "admit only a node with this name")
    .action(
      run((client, { address }, { learner, name }) =>
        add(client, address, { isLearner: learner, name })
      ),
    );

  group.command("promote")
    .description("Promote a learner to a voter")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .action(run(async (client, id) => {
      const { member, before } = await lookUp(client, id);
      const { members } = await client.memberPromote(member.id).catch(explain(before, member));
      const text = `Member ${memberName(member)} promoted to voter.`;
      return { text, members: members.map(toJson) };
    }));

  group.command("remove")
    .description("Remove a member permanently; its ID is never reused")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .action(run(async (client, id) => {
      const { member, before } = await lookUp(client, id);
      const { members } = await client.memberRemove(member.id).catch(explain(before, member));
      const text = `Member ${memberName(member)} removed. Remaining members: ` +
        `${members.map(memberName).join(", ")}. The removed node shuts down automatically.`;
      return { text, members: members.map(toJson) };
    }));

  group.command("replace")
    .description("Atomically replace a running or failed voter once the new member has caught up")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .argument("<address>", "advertised peer URL or HOST:PORT", peerAddress)
    .option("--name <name>", "admit only a node with this name")
    .action(
      run((client, id, { address }, { name }) => add(client, address, { replaces: id, name })),
    );

  group.command("rebuild")
    .description("Replace the data of a member with that of another, and keep a backup of it")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .option(
      "--from <member>",
      "voter with the correct data; required unless a majority has stopped the member",
      memberArgument,
    )
    .option(
      "--region <id>",
      "region to rebuild, on a multi-region node; by default, all in which the member has stopped",
      integer(1),
    )
    .action(run(rebuild));

  group.command("update")
    .description("Update the peer address of a member")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .argument("<address>", "advertised peer URL, or HOST:PORT to keep the scheme", peerAddress)
    .action(run(async (client, id, { isSecure, address }) => {
      const { member, before } = await lookUp(client, id);
      const wasSecure = usesTls(member.peerUrls.length > 0 ? [member] : before);
      const url = `${isSecure ?? wasSecure ? "https" : "http"}://${address}`;
      const { members } = await client.memberUpdate(member.id, url)
        .catch(explain(before, member, address));
      const name = memberName(member);
      if (isSecure === !wasSecure) {
        terminal.error(
          `warning: member ${name} is unreachable unless it listens on ${url}. Check it with ` +
            "`flaredb status` before you update another member, or the quorum may be lost\n",
        );
      }
      const text = `Member ${name} updated: its peer address is now ${address}.`;
      return { text, members: members.map(toJson) };
    }));
}

function memberArgument(text: string): string {
  if (/^[^-]/.test(text) && !/:\d+$/.test(text)) return text;
  throw new InvalidArgumentError("Expected a name or ID from `flaredb member list`.");
}

function peerAddress(text: string) {
  const address = parseAddress("the peer address", text);
  if (isWildcard(address.host)) {
    throw new UsageError(
      `cannot advertise wildcard address ${text}: specify a reachable host here and start the ` +
        `member with --listen-peer-urls ${text}`,
    );
  }
  if (address.port) return address;
  throw new UsageError(`the port of the peer address must be from 1 to 65535: got "${text}"`);
}

function tableOf(members: readonly Member[], leader: bigint): string {
  const rows = members.map((member) => [
    member.nodeId === 0 ? "-" : String(member.nodeId),
    formatMemberId(member.id),
    member.name === "" ? "not started" : member.name,
    member.id === leader ? "leader" : member.isLearner ? "learner" : "voter",
    member.peerUrls.join(",") || "-",
    member.clientUrls.join(",") || "-",
  ]);
  return table([["NODE", "ID", "NAME", "ROLE", "PEERS", "CLIENTS"], ...rows]);
}

function toJson({ id, nodeId, name, isLearner, peerUrls, clientUrls }: Member) {
  return { id: formatMemberId(id), nodeId, name, isLearner, peerUrls, clientUrls };
}

/** Adds a member. `replaces` identifies the voter to replace. */
async function add(
  client: EtcdClient,
  address: string,
  { replaces, ...options }: { isLearner?: boolean; replaces?: string; name?: string },
): Promise<Output> {
  const { members: before } = await client.memberList();
  const replaced = replaces === undefined ? undefined : requireMember(before, replaces);
  if (replaced?.isLearner) {
    throw new CommandFailedError(
      `member ${memberName(replaced)} is a learner, and only voters can be replaced: remove it ` +
        "and add another",
    );
  }
  const url = `${usesTls(before) ? "https" : "http"}://${address}`;
  const hintOf = isEmbedded(await client.status()) ? openCallOf : startCommandOf;
  const { member, members } = await client.memberAdd(url, { ...options, replaces: replaced?.id })
    .catch(explain(before, replaced, address));
  const name = memberName(member);
  const promotion = replaced !== undefined
    ? `It replaces member ${memberName(replaced)} once it has caught up`
    : options.isLearner
    ? `It is a learner until \`flaredb member promote ${name}\``
    : "It becomes a voter once it has caught up";
  const text = `Member ${name} added. ${promotion}. Start it on its host:\n` +
    hintOf(member, members.filter(({ id }) => id !== replaced?.id));
  const { id, nodeId } = toJson(member);
  return { text, id, nodeId, members: members.map(toJson) };
}

/** Rebuilds a member, and reports where its former state is kept. */
async function rebuild(client: EtcdClient, id: string, flags: { from?: string; region?: number }) {
  const { member, before } = await lookUp(client, id);
  const source = flags.from === undefined ? undefined : requireMember(before, flags.from).nodeId;
  const options = { source, regionId: flags.region, timeoutMs: REBUILD_MS };
  const replicas = await client.rebuild(member.nodeId, options).catch(explain(before, member));
  const nameOf = (id: number) => givenName(before.find(({ nodeId }) => nodeId === id)) ?? id;
  const text = replicas.map(({ regionId, sourceNodeId, keptAt }) =>
    `Member ${memberName(member)} was rebuilt from member ${nameOf(sourceNodeId)}` +
    (regionId === 0 ? ". " : ` in region ${regionId}. `) +
    (keptAt === "" ? "It had no state to keep." : `Its former state is on its host at ${keptAt}`)
  );
  return { text, replicas };
}

/** Returns the member that an argument identifies, and all members before the change. */
async function lookUp(client: EtcdClient, memberArg: string) {
  const { members } = await client.memberList();
  return { member: requireMember(members, memberArg), before: members };
}

function requireMember(members: readonly Member[], memberArg: string): Member {
  const member = findMember(members, memberArg);
  if (member !== undefined) return member;
  const names = members.map(memberName).join(", ");
  throw new CommandFailedError(`member ${memberArg} not found: the members are ${names}`);
}

/** Returns the command that starts a new member, with uppercase placeholders for unknown values. */
function startCommandOf(added: Member, members: readonly Member[]): string {
  const list = members.flatMap(({ id, name, peerUrls }) =>
    id !== added.id && name === "" ? [] : peerUrls.map((url) => `${name || "NAME"}=${url}`)
  );
  return `  ${displayedCommand()} start --name ${
    added.name || "NAME"
  } --data-dir DIR --initial-cluster-state existing \\\n` +
    `    --listen-client-urls URL --listen-peer-urls ${added.peerUrls} --initial-cluster ${list}\n` +
    "Add the TLS flags of the other members, if any. If they use --auto-join, use their command " +
    "instead, with the same --initial-cluster and this member's name and URLs.";
}

/** Returns the call that starts a new member of an embedded cluster. */
function openCallOf({ nodeId, name, peerUrls }: Member, members: readonly Member[]): string {
  const id = members.some(givenName) ? JSON.stringify(name || "NAME") : nodeId;
  const { address } = parseAddress("the peer URL", peerUrls[0]);
  return `  open({ ...options, id: ${id}, address: "${address}" })\n` +
    "Use an empty data directory, and do not add the new member to `members`.";
}

function usesTls(members: readonly Member[]): boolean {
  return members.some(({ peerUrls: [url] }) => url?.startsWith("https:"));
}
