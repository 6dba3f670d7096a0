/**
 * `flaredb start`: runs one node in this process.
 *
 * @module
 */

import module from "node:module";
import process from "node:process";
import { type Command, Option } from "@commander-js/extra-typings";
import { runtimeName } from "../../../api/internal.ts";
import { ETCD_VERSION, VERSION } from "../../base/version.ts";
import { environment } from "../common/client_tls.ts";
import { examples, type SetExitCode } from "../common/command.ts";
import type { Terminal } from "../common/terminal.ts";
import { SECTIONS } from "./settings.ts";
import { FLAGS, readSettings } from "./sources.ts";

/** Defines `flaredb start`. */
export function defineStart(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  const given = addFlags(command);
  // Tools that launch etcd parse the second line of the version output.
  const version = `flaredb ${VERSION} (${runtimeName()})\n` +
    `etcd Version: ${ETCD_VERSION}`;
  command
    .optionsGroup("Options:")
    .version(version, "--version", "print the version, and that of etcd's API")
    .description(
      "Start a node. Takes etcd's flags, ETCD_* variables and configuration file. Without " +
        "options, runs one member on loopback. On first start, bootstrap a new cluster once all " +
        "initial members are running, or join an existing one. Later starts use the stored " +
        "membership. SIGINT and SIGTERM trigger a graceful shutdown. Exits with 4 if the node " +
        "was removed or has lost its data.",
    )
    .addHelpText(
      "after",
      examples(
        "flaredb start",
        "flaredb start --name a --listen-peer-urls http://10.0.0.1:2380 --listen-client-urls http://10.0.0.1:2379 \\",
        "    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380",
        "flaredb start --name a --listen-peer-urls https://10.0.0.1:2380 --listen-client-urls https://10.0.0.1:2379 \\",
        "    --initial-cluster a=https://10.0.0.1:2380,b=https://10.0.0.2:2380,c=https://10.0.0.3:2380 --tls-trust flaredb \\",
        "    --peer-trusted-ca-file ca.pem --peer-cert-file node-a.pem --peer-key-file node-a.key \\",
        "    --cert-file node-a.pem --key-file node-a.key --trusted-ca-file ca.pem --client-cert-auth",
      ),
    )
    .action(async () => {
      const { settings, warnings } = await readSettings(given, variables());
      // Imported late, so that --version and --help do not load the server.
      const { runStart } = await import("./run.ts");
      // Node otherwise writes the cache at exit, which a member that is killed never reaches.
      module.flushCompileCache?.();
      setExitCode(await runStart(settings, warnings, terminal));
    });
}

/** Adds the flags of the option table. Returns the list to which parsing appends them. */
function addFlags(command: Command): [spelling: string, text: string][] {
  const given: [string, string][] = [];
  for (const [spelling, { name, placeholder, setting }] of FLAGS) {
    const option = new Option(`--${spelling} ${placeholder}`);
    if (spelling === name && setting !== undefined) {
      const section = Object.keys(SECTIONS).find((title) => name in SECTIONS[title]);
      const suffix = setting.default === undefined ? "" : ` (default: ${setting.default})`;
      option.helpGroup(`${section} options:`).description = setting.help + suffix;
    } else {
      option.hideHelp();
    }
    command.addOption(option);
    command.on(`option:${spelling}`, (text) => given.push([spelling, text ?? "true"]));
  }
  // Go programs also accept a single dash.
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (args) =>
    parseOptions(args.map((arg) => {
      const spelling = /^-([^=]+)/.exec(arg)?.[1] ?? "";
      return FLAGS.has(spelling) || spelling === "version" ? `-${arg}` : arg;
    }));
  return given;
}

/** Returns the environment variables, or on Deno those that the process may read. */
function variables(): Record<string, string | undefined> {
  try {
    return { ...process.env };
  } catch {
    // Deno lists variables only with permission for all of them.
    const names = [...FLAGS.values()].flatMap(({ variable }) => variable ?? []);
    return Object.fromEntries(names.map((name) => [name, environment(name)]));
  }
}
