/**
 * `flaredb lease`: manages leases.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { setTimeout } from "node:timers/promises";
import type { Command } from "@commander-js/extra-typings";
import type { EtcdClient } from "../../etcd/client/mod.ts";
import { clientActions, type Output, type OutputFlags, showOutput } from "../common/actions.ts";
import { examples, integer } from "../common/command.ts";
import { CommandFailedError } from "../common/errors.ts";
import { formatLeaseId, parseLeaseId } from "../common/lease_id.ts";
import type { Terminal } from "../common/terminal.ts";

/** Maximum lease TTL in seconds, as in etcd. */
const TTL_MAX = 9_000_000_000;

/** Defines `flaredb lease`. */
export function defineLease(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "Manage leases. Keys attached with `flaredb put --lease` are deleted when their lease " +
        "expires or is revoked.",
    )
    .addHelpText(
      "after",
      examples("flaredb lease grant 60", "flaredb lease keep-alive 1b75fd3f3eb39e"),
    );
  const run = clientActions(group, terminal);

  group.command("grant")
    .description("Create a lease and print its ID")
    .argument("<ttl>", "time to live in seconds", integer(1, TTL_MAX))
    .action(run(async (client, seconds) => {
      const { id, ttl } = await client.leaseGrant(seconds);
      const name = formatLeaseId(id);
      return { text: `lease ${name} granted with TTL(${ttl}s)`, id: name, ttl };
    }));

  group.command("revoke")
    .description("Revoke a lease and delete its keys")
    .argument("<id>", "lease ID in hexadecimal", parseLeaseId)
    .action(run(async (client, id) => {
      await client.leaseRevoke(id);
      return { text: `lease ${formatLeaseId(id)} revoked`, id: formatLeaseId(id) };
    }));

  group.command("timetolive")
    .description("Print the remaining TTL of a lease")
    .argument("<id>", "lease ID in hexadecimal", parseLeaseId)
    .option("--keys", "also print the attached keys")
    .action(run((client, id, { keys = false }) => describeLease(id, client, keys)));

  group.command("list")
    .description("List all leases")
    .action(run(async (client) => {
      const leases = (await client.leases()).map(formatLeaseId);
      return { text: [`found ${leases.length} leases`, ...leases], leases };
    }));

  group.command("keep-alive")
    .description("Renew a lease until interrupted")
    .argument("<id>", "lease ID in hexadecimal", parseLeaseId)
    .option("--once", "renew once and exit")
    .action(run((client, id, _, self) => keepAlive(id, client, self.optsWithGlobals(), terminal)));
}

async function describeLease(id: bigint, client: EtcdClient, withKeys: boolean): Promise<Output> {
  const { ttl, grantedTtl, keys } = await client.leaseTimeToLive(id, { keys: withKeys });
  const name = formatLeaseId(id);
  const texts = keys.map((key) => Buffer.from(key).toString());
  const fields = { id: name, ttl, grantedTtl, ...(withKeys && { keys: texts }) };
  if (ttl < 0) return { text: `lease ${name} already expired`, ...fields };
  const attached = withKeys ? `, attached keys([${texts.join(" ")}])` : "";
  const text = `lease ${name} granted with TTL(${grantedTtl}s), remaining(${ttl}s)${attached}`;
  return { text, ...fields };
}

async function keepAlive(
  id: bigint,
  client: EtcdClient,
  flags: OutputFlags & { once?: boolean },
  terminal: Terminal,
): Promise<undefined> {
  const { signal } = terminal;
  const name = formatLeaseId(id);
  while (!signal.aborted) {
    const ttl = await client.leaseKeepAlive(id);
    if (ttl === 0) throw new CommandFailedError(`lease ${name} expired or revoked`);
    const text = `lease ${name} keepalived with TTL(${ttl})`;
    showOutput({ text, id: name, ttl }, flags, terminal);
    if (flags.once) return;
    // An interrupt rejects the timer; the loop then exits normally.
    await setTimeout(ttl * 1000 / 3, undefined, { signal }).catch(() => {});
  }
}
