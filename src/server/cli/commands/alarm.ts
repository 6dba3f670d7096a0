/**
 * `flaredb alarm`: lists and disarms alarms.
 *
 * @module
 */

import type { Command } from "@commander-js/extra-typings";
import { type EtcdClient, formatMemberId } from "../../etcd/client/mod.ts";
import { clientActions, type Output } from "../common/actions.ts";
import { examples } from "../common/command.ts";
import type { Terminal } from "../common/terminal.ts";

/** Defines `flaredb alarm`. */
export function defineAlarm(command: Command, terminal: Terminal): void {
  const group = command
    .description(
      "List or disarm alarms. NOSPACE means that a member has reached its storage quota, " +
        "and CORRUPT that members have inconsistent data. The cluster rejects writes while an " +
        "alarm is active, except for the CORRUPT alarm of a diverged member, which only that " +
        "member lists, until it is rebuilt or removed.",
    )
    .addHelpText("after", examples("flaredb alarm list", "flaredb alarm disarm"));
  const run = clientActions(group, terminal);

  group.command("list")
    .description("List active alarms")
    .action(run(async (client) => describe(await client.alarms())));

  group.command("disarm")
    .description("Disarm all alarms; for NOSPACE, compact and defragment first")
    .action(run(async (client) => {
      const raised = await client.alarms();
      for (const alarm of raised) await client.clearAlarm(alarm);
      return describe(raised);
    }));
}

/** Alarm names, indexed by etcd's `AlarmType`. */
const NAMES: readonly string[] = ["NONE", "NOSPACE", "CORRUPT"];

function describe(raised: Awaited<ReturnType<EtcdClient["alarms"]>>): Output {
  const alarms = raised.map(({ memberId, type }) => {
    return { member: formatMemberId(memberId), alarm: NAMES[type] ?? String(type) };
  });
  const lines = alarms.map(({ member, alarm }) => `member ${member} alarm ${alarm}`);
  return { text: lines, alarms };
}
