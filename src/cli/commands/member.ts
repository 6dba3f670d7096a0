/**
 * `flaredb member`: lists and changes the members of a running cluster.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { type EtcdClient, EtcdError, formatMemberId, type Member } from "../../etcd/client/mod.ts";
import { type Call, jsonOption, type Output, runCall } from "../common/actions.ts";
import { formatAddress, parseAddress, rejectWildcard } from "../common/addresses.ts";
import { examples } from "../common/command.ts";
import { addCallOptions } from "../common/endpoints.ts";
import { CommandFailedError, UsageError } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { memberFailure } from "./member_errors.ts";
import { checkMemberName, findMember, memberName } from "../common/member_id.ts";
import { commandForPeople } from "../common/runtime.ts";
import type { Terminal } from "../common/terminal.ts";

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
        "flaredb member remove 3",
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
        return { text, members: members.map(plain), leader: formatMemberId(leader) };
      })
    );

  group.command("add")
    .description("Add a member, which becomes a voter once it has caught up")
    .argument("<address>", "advertised peer address, HOST:PORT", peerAddress)
    .option("--learner", "keep the member a learner until it is promoted")
    .action((address, { learner = false }) => run(add(address, "", learner)));

  group.command("promote")
    .description("Promote a learner to a voter")
    .argument("<id>", "node ID or member ID", checkMemberName)
    .action((id) =>
      run(change(id, "", async (client, member) => ({
        ...await client.memberPromote(member.id),
        text: `Member ${memberName(member)} is a voter now.`,
      })))
    );

  group.command("remove")
    .description("Remove a member permanently; its ID is never reused")
    .argument("<id>", "node ID or member ID", checkMemberName)
    .action((id) =>
      run(change(id, "", async (client, member) => {
        const { members } = await client.memberRemove(member.id);
        const text = `Member ${memberName(member)} is removed; the members are ` +
          `${members.map(memberName).join(", ")}. Its node stops by itself if it still runs.`;
        return { members, text };
      }))
    );

  group.command("replace")
    .description("Atomically replace a running or failed voter once the new member has caught up")
    .argument("<id>", "node ID or member ID", checkMemberName)
    .argument("<address>", "advertised peer address, HOST:PORT", peerAddress)
    .action((id, address) => run(add(address, id, false)));

  group.command("update")
    .description("Update the peer address of a member")
    .argument("<id>", "node ID or member ID", checkMemberName)
    .argument("<address>", "advertised peer address, HOST:PORT", peerAddress)
    .action((id, address) =>
      run(change(id, address, async (client, member, before) => ({
        ...await client.memberUpdate(member.id, `${schemeOf(before)}://${address}`),
        text: `Member ${memberName(member)} is reached at ${address} from now on.`,
      })))
    );
}

function peerAddress(text: string): string {
  const address = parseAddress("the peer address", text);
  const refusal = rejectWildcard(address, "--peer-listen");
  if (refusal !== undefined) throw new UsageError(refusal);
  if (address.port !== 0) return formatAddress(address);
  throw new UsageError("the port of the peer address must be from 1 to 65535: got 0");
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

function plain({ id, nodeId, name, isLearner, peerUrls, clientUrls }: Member) {
  return { id: formatMemberId(id), nodeId, name, isLearner, peerUrls, clientUrls };
}

/** Adds a member; where `named` is not empty it takes that one's place. */
function add(address: string, named: string, isLearner: boolean): Call {
  return withMembers(named, address, async (client, before, replaced) => {
    if (replaced !== undefined) requireVoter(replaced);
    const url = `${schemeOf(before)}://${address}`;
    const { member, members } = await client.memberAdd(url, { isLearner, replaces: replaced?.id });
    const name = memberName(member);
    const what = replaced !== undefined
      ? `It takes the place of member ${memberName(replaced)} once it has caught up`
      : isLearner
      ? `It is a learner until \`flaredb member promote ${name}\``
      : "It becomes a voter once it has caught up";
    const text = `Member ${name} is added. ${what}. Start it on its machine:\n` +
      startCommandOf(member, members.filter(({ id }) => id !== replaced?.id));
    const { id, nodeId } = plain(member);
    return { text, id, nodeId, members: members.map(plain) };
  });
}

function requireVoter(replaced: Member): void {
  if (!replaced.isLearner) return;
  throw new CommandFailedError(
    `member ${memberName(replaced)} is a learner, in whose place no voter can be: remove it and ` +
      "add another",
  );
}

/** The command line that starts a new member, with what only people know in capitals. */
function startCommandOf(added: Member, members: readonly Member[]): string {
  const list = members.map((member) => {
    const [peer, client] = [member.peerUrls[0], member.clientUrls[0]];
    const clients = client === undefined ? "" : `/${bare(client)}`;
    return `${memberName(member)}=${bare(peer ?? "HOST:PORT")}${clients}`;
  });
  const id = memberName(added);
  const own = `node-${id}`;
  const peerTls = isSecure(added.peerUrls)
    ? ` \\\n    --peer-trusted-ca-file ca.pem --peer-cert-file ${own}.pem --peer-key-file ${own}.key`
    : "";
  const clientTls = members.some(({ clientUrls }) => isSecure(clientUrls))
    ? ` \\\n    --cert-file ${own}.pem --key-file ${own}.key --trusted-ca-file ca.pem --client-cert-auth`
    : "";
  return `  ${commandForPeople()} start --join --id ${id} --cluster-id NAME --data DIR \\\n` +
    `    --client-listen HOST:PORT --members ${list.join(",")}${peerTls}${clientTls}`;
}

function bare(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

function isSecure([url]: readonly string[]): boolean {
  return url?.startsWith("https:") === true;
}

function schemeOf(members: readonly Member[]): string {
  return members.some(({ peerUrls }) => isSecure(peerUrls)) ? "https" : "http";
}

/** Changes the member that an argument names. */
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
    return { text, members: members.map(plain) };
  });
}

/**
 * Calls with the members as they are, and the one that is named, unless that is ""; what the server
 * refuses becomes a sentence about them.
 */
function withMembers(
  named: string,
  address: string,
  call: (client: EtcdClient, members: readonly Member[], member?: Member) => Promise<Output>,
): Call {
  return async (client) => {
    const { members } = await client.memberList();
    const member = named === "" ? undefined : findMember(members, named);
    if (named !== "" && member === undefined) {
      const names = members.map(memberName).join(", ");
      throw new CommandFailedError(`there is no member ${named}: the members are ${names}`);
    }
    try {
      return await call(client, members, member);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      throw memberFailure(error, members, member, address) ?? error;
    }
  };
}
