/**
 * `flaredb member`: lists and changes the members of a running cluster.
 *
 * @module
 */

import { type Command, InvalidArgumentError } from "@commander-js/extra-typings";
import {
  type EtcdClient,
  EtcdError,
  formatMemberId,
  givenName,
  isEmbedded,
  type Member,
} from "../../etcd/client/mod.ts";
import { isWildcard } from "../../../api/internal_client.ts";
import { type Call, jsonOption, type Output, runCall } from "../common/actions.ts";
import { formatAddress, parseAddress } from "../common/addresses.ts";
import { examples, integer } from "../common/command.ts";
import { addCallOptions } from "../common/endpoints.ts";
import { CommandFailedError, UsageError } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { memberFailure } from "./member_errors.ts";
import { findMember, memberName } from "../common/member_id.ts";
import { displayedCommand } from "../common/runtime.ts";
import type { Terminal } from "../common/terminal.ts";

/** Time to wait for a rebuild, which transfers all data. */
const REBUILD_MS = 600_000;

/** Defines `flaredb member`. */
export function defineMember(command: Command, terminal: Terminal): void {
  const group = addCallOptions(command)
    .description(
      "Manage cluster membership. Any member accepts these requests; a quorum of voters " +
        "must be available.",
    )
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples(
        "flaredb member list",
        "flaredb member add 10.0.0.4:2380",
        "flaredb member replace 2 10.0.0.5:2380 --endpoints 10.0.0.1:2379",
        "flaredb member remove flaredb-3",
      ),
    );
  const run = (call: Call) => runCall(call, group.opts(), terminal);

  group.command("list")
    .description("List all members")
    .option("--serializable", "read from one member without a quorum; may be stale")
    .action((flags) =>
      run(async (client) => {
        const linearizable = !flags.serializable;
        const { members } = await client.memberList({ linearizable });
        const { leader } = await client.status();
        const text = tableOf(members, leader).trimEnd();
        return { text, members: members.map(toJson), leader: formatMemberId(leader) };
      })
    );

  group.command("add")
    .description("Add a member, which becomes a voter once it has caught up")
    .argument("<address>", "advertised peer URL or HOST:PORT", peerAddress)
    .option("--learner", "keep the member a learner until it is promoted")
    .action((address, { learner = false }) => run(add(address, "", learner)));

  group.command("promote")
    .description("Promote a learner to a voter")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .action((id) =>
      run(change(id, "", async (client, member) => ({
        ...await client.memberPromote(member.id),
        text: `Member ${memberName(member)} promoted to voter.`,
      })))
    );

  group.command("remove")
    .description("Remove a member permanently; its ID is never reused")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .action((id) =>
      run(change(id, "", async (client, member) => {
        const { members } = await client.memberRemove(member.id);
        const text = `Member ${memberName(member)} removed. Remaining members: ` +
          `${members.map(memberName).join(", ")}. The removed node shuts down automatically.`;
        return { members, text };
      }))
    );

  group.command("replace")
    .description("Atomically replace a running or failed voter once the new member has caught up")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .argument("<address>", "advertised peer URL or HOST:PORT", peerAddress)
    .action((id, address) => run(add(address, id, false)));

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
    .action((id, { from, region }) => run(rebuild(id, from, region)));

  group.command("update")
    .description("Update the peer address of a member")
    .argument("<member>", "name, node ID or member ID", memberArgument)
    .argument("<address>", "advertised peer URL, or HOST:PORT to keep the scheme", peerUrl)
    .action((id, { scheme, address }) =>
      run(change(id, address, async (client, member, before) => {
        const current = schemeOf(member.peerUrls.length > 0 ? [member] : before);
        const url = `${scheme ?? current}://${address}`;
        const { members } = await client.memberUpdate(member.id, url);
        const name = memberName(member);
        if (scheme !== undefined && scheme !== current) {
          terminal.error(
            `warning: member ${name} is unreachable unless it listens on ${url}. Check it with ` +
              "`flaredb status` before you update another member, or the quorum may be lost\n",
          );
        }
        return { members, text: `Member ${name} updated: its peer address is now ${address}.` };
      }))
    );
}

function memberArgument(text: string): string {
  if (/^[^-]/.test(text) && !/:\d+$/.test(text)) return text;
  throw new InvalidArgumentError("Expected a name or ID from `flaredb member list`.");
}

function peerAddress(text: string): string {
  const address = parseAddress("the peer address", text);
  if (isWildcard(address.host)) {
    throw new UsageError(
      `cannot advertise wildcard address ${text}: specify a reachable host here and start the ` +
        `member with --listen-peer-urls ${text}`,
    );
  }
  if (address.port !== 0) return formatAddress(address);
  throw new UsageError("the port of the peer address must be from 1 to 65535: got 0");
}

function peerUrl(text: string): { scheme: string | undefined; address: string } {
  return { scheme: /^https?(?=:\/\/)/.exec(text.trim())?.[0], address: peerAddress(text) };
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

/** Returns a call that adds a member. A non-empty `memberArg` identifies the voter to replace. */
function add(address: string, memberArg: string, isLearner: boolean): Call {
  return withMembers(memberArg, address, async (client, before, replaced) => {
    if (replaced !== undefined) requireVoter(replaced);
    const url = `${schemeOf(before)}://${address}`;
    const hintOf = isEmbedded(await client.status()) ? openCallOf : startCommandOf;
    const { member, members } = await client.memberAdd(url, { isLearner, replaces: replaced?.id });
    const name = memberName(member);
    const promotion = replaced !== undefined
      ? `It replaces member ${memberName(replaced)} once it has caught up`
      : isLearner
      ? `It is a learner until \`flaredb member promote ${name}\``
      : "It becomes a voter once it has caught up";
    const text = `Member ${name} added. ${promotion}. Start it on its host:\n` +
      hintOf(member, members.filter(({ id }) => id !== replaced?.id));
    const { id, nodeId } = toJson(member);
    return { text, id, nodeId, members: members.map(toJson) };
  });
}

/** Returns a call that rebuilds a member, and prints where its former state is kept. */
function rebuild(memberArg: string, from: string | undefined, regionId: number | undefined): Call {
  return withMembers(memberArg, "", async (client, members, member) => {
    const source = from === undefined ? undefined : requireMember(members, from).nodeId;
    const options = { source, regionId, timeoutMs: REBUILD_MS };
    const replicas = await client.rebuild(member!.nodeId, options);
    const nameOf = (id: number) => givenName(members.find(({ nodeId }) => nodeId === id)) ?? id;
    const lines = replicas.map(({ regionId, sourceNodeId, keptAt }) =>
      `Member ${memberName(member!)} was rebuilt from member ${nameOf(sourceNodeId)}` +
      (regionId === 0 ? ". " : ` in region ${regionId}. `) +
      (keptAt === "" ? "It had no state to keep." : `Its former state is on its host at ${keptAt}`)
    );
    return { text: lines.join("\n"), replicas };
  });
}

function requireMember(members: readonly Member[], memberArg: string): Member {
  const member = findMember(members, memberArg);
  if (member !== undefined) return member;
  const names = members.map(memberName).join(", ");
  throw new CommandFailedError(`member ${memberArg} not found: the members are ${names}`);
}

function requireVoter(replaced: Member): void {
  if (!replaced.isLearner) return;
  throw new CommandFailedError(
    `member ${memberName(replaced)} is a learner, and only voters can be replaced: remove it and ` +
      "add another",
  );
}

/** Returns the command that starts a new member, with uppercase placeholders for unknown values. */
function startCommandOf(added: Member, members: readonly Member[]): string {
  const list = members.flatMap(({ id, name, peerUrls }) =>
    id !== added.id && name === "" ? [] : peerUrls.map((url) => `${name || "NAME"}=${url}`)
  );
  return `  ${displayedCommand()} start --name NAME --data-dir DIR --initial-cluster-state existing \\\n` +
    `    --listen-client-urls URL --listen-peer-urls ${added.peerUrls} --initial-cluster ${list}\n` +
    "Add the TLS flags of the other members, if any. If they use --auto-join, use their command " +
    "instead, with the same --initial-cluster and this member's name and URLs.";
}

/** Returns the call that starts a new member of an embedded cluster. */
function openCallOf({ nodeId, peerUrls }: Member, members: readonly Member[]): string {
  const id = members.some(givenName) ? '"NAME"' : nodeId;
  return `  open({ ...options, id: ${id}, address: "${withoutScheme(peerUrls[0])}" })\n` +
    "Use an empty data directory, and do not add the new member to `members`.";
}

function withoutScheme(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

function isSecure([url]: readonly string[]): boolean {
  return url?.startsWith("https:") === true;
}

function schemeOf(members: readonly Member[]): string {
  return members.some(({ peerUrls }) => isSecure(peerUrls)) ? "https" : "http";
}

/** Returns a call that applies a membership change to the member identified by `id`. */
function change(
  id: string,
  address: string,
  call: (
    client: EtcdClient,
    member: Member,
    before: readonly Member[],
  ) => Promise<{ readonly text: string; readonly members: readonly Member[] }>,
): Call {
  return withMembers(id, address, async (client, before, member) => {
    const { text, members } = await call(client, member!, before);
    return { text, members: members.map(toJson) };
  });
}

/**
 * Passes the current members and the one identified by `memberArg` (if non-empty) to `call`, and
 * translates membership errors into actionable messages.
 */
function withMembers(
  memberArg: string,
  address: string,
  call: (client: EtcdClient, members: readonly Member[], member?: Member) => Promise<Output>,
): Call {
  return async (client) => {
    const { members } = await client.memberList();
    const member = memberArg === "" ? undefined : requireMember(members, memberArg);
    try {
      return await call(client, members, member);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      throw memberFailure(error, members, member, address) ?? error;
    }
  };
}
