/**
 * The `flaredb` program: command registration, error reporting and exit codes.
 *
 * @module
 */

import { Command, CommanderError, type CommandUnknownOpts } from "@commander-js/extra-typings";
import type { SetExitCode } from "./common/command.ts";
import { describe, EXIT_CODE, exitCodeOf, UsageError } from "./common/errors.ts";
import { runtimeName } from "../../api/internal_client.ts";
import { runtimeTooOld } from "./common/runtime.ts";
import type { Terminal } from "./common/terminal.ts";
import { VERSION } from "../base/version.ts";

interface LazyCommand {
  readonly summary: string;
  /** Whether an option may be repeated. */
  readonly allowsRepeats?: boolean;
  /** Imports the function that adds the command's arguments, options and action. */
  load(): Promise<(command: Command, terminal: Terminal, setExitCode: SetExitCode) => void>;
}

/** Top-level commands in help order. Only the selected one is imported, to keep startup fast. */
export const COMMANDS: Readonly<Record<string, LazyCommand>> = {
  dev: {
    summary: "Start a local three-node cluster",
    load: async () => (await import("./dev/dev.ts")).defineDev,
  },
  start: {
    summary: "Start a node",
    // As in etcd, the last value counts.
    allowsRepeats: true,
    load: async () => (await import("./start/start.ts")).defineStart,
  },
  init: {
    summary: "Create a cluster whose members join automatically",
    load: async () => (await import("./commands/init.ts")).defineInit,
  },
  put: {
    summary: "Write a key",
    load: async () => (await import("./commands/put.ts")).definePut,
  },
  get: {
    summary: "Read a key or a range of keys",
    load: async () => (await import("./commands/get.ts")).defineGet,
  },
  del: {
    summary: "Delete a key or a range of keys",
    load: async () => (await import("./commands/del.ts")).defineDel,
  },
  watch: {
    summary: "Watch keys for changes",
    load: async () => (await import("./commands/watch.ts")).defineWatch,
  },
  lease: {
    summary: "Manage leases",
    load: async () => (await import("./commands/lease.ts")).defineLease,
  },
  lock: {
    summary: "Acquire a named lock",
    load: async () => (await import("./commands/lock.ts")).defineLock,
  },
  elect: {
    summary: "Campaign in or observe a leader election",
    load: async () => (await import("./commands/lock.ts")).defineElect,
  },
  sql: {
    summary: "Run SQL on a replicated database",
    load: async () => (await import("./sql/sql.ts")).defineSql,
  },
  status: {
    summary: "Print the status of each endpoint",
    load: async () => (await import("./commands/status.ts")).defineStatus,
  },
  doctor: {
    summary: "Diagnose a cluster or a data directory",
    load: async () => (await import("./repair/doctor.ts")).defineDoctor,
  },
  member: {
    summary: "Manage cluster membership",
    load: async () => (await import("./commands/member.ts")).defineMember,
  },
  compact: {
    summary: "Compact the key history",
    load: async () => (await import("./commands/compact.ts")).defineCompact,
  },
  defrag: {
    summary: "Defragment the storage of each endpoint",
    load: async () => (await import("./commands/defrag.ts")).defineDefrag,
  },
  alarm: {
    summary: "List or disarm alarms",
    load: async () => (await import("./commands/alarm.ts")).defineAlarm,
  },
  user: {
    summary: "Manage users",
    load: async () => (await import("./commands/user.ts")).defineUser,
  },
  role: {
    summary: "Manage roles and permissions",
    load: async () => (await import("./commands/role.ts")).defineRole,
  },
  auth: {
    summary: "Enable or disable authentication",
    load: async () => (await import("./commands/auth.ts")).defineAuth,
  },
  load: {
    summary: "Bulk load keys from a file",
    load: async () => (await import("./load/load.ts")).defineLoad,
  },
  storage: {
    summary: "Verify or dump the data directory of a stopped node",
    load: async () => (await import("./repair/storage.ts")).defineStorage,
  },
  snapshot: {
    summary: "Save, restore or export a snapshot",
    load: async () => (await import("./repair/snapshot.ts")).defineSnapshot,
  },
  import: {
    summary: "Create a SQL database from a SQLite file or dump",
    load: async () => (await import("./repair/import.ts")).defineImport,
  },
  export: {
    summary: "Write a SQL database as a plain SQLite file",
    load: async () => (await import("./repair/export.ts")).defineExport,
  },
  recover: {
    summary: "Recover a cluster after permanent loss of quorum",
    load: async () => (await import("./repair/recover.ts")).defineRecover,
  },
  cert: {
    summary: "Generate a CA and TLS certificates",
    load: async () => (await import("./commands/cert.ts")).defineCert,
  },
};

const HELP_COLUMNS = 100;
const EXIT_CODES_HELP = `
Exit codes:
  0  success, including an empty result
  1  failure
  2  usage error
  3  no endpoint responded in time
  4  the node was removed from its cluster or has lost its data`;

/** Runs a command line (without the program name). Resolves with the exit code; never rejects. */
export async function runCommandLine(args: readonly string[], terminal: Terminal): Promise<number> {
  let exitCode: number = EXIT_CODE.ok;
  const setExitCode: SetExitCode = (code) => void (exitCode = code);
  const path = ["flaredb"];
  const select = async (parent: CommandUnknownOpts, command: CommandUnknownOpts): Promise<void> => {
    path.push(command.name());
    if (parent === program) {
      const define = await COMMANDS[command.name()]?.load();
      define?.(command as Command, terminal, setExitCode);
    }
    rejectAmbiguousOptions(command, args, COMMANDS[path[1]]?.allowsRepeats);
    command.hook("preSubcommand", select);
  };
  const program = createProgram(terminal, setExitCode).hook("preSubcommand", select);
  try {
    await program.parseAsync(args, { from: "user" });
    return exitCode;
  } catch (error) {
    return report(error, path.join(" "), terminal);
  }
}

function createProgram(terminal: Terminal, setExitCode: SetExitCode): Command {
  const version = `flaredb ${VERSION} (${runtimeName()})`;
  const program = new Command("flaredb")
    .description("A replicated, durable key-value store compatible with the etcd v3 API.")
    .version(version, "--version", "print the version")
    .addHelpText("after", EXIT_CODES_HELP)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.out(text),
      writeErr: (text) => terminal.error(text),
      // Printed by report(), like all other errors.
      outputError: () => {},
      // Color detection reads environment variables, which requires a permission on Deno.
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .configureHelp({
      helpWidth: HELP_COLUMNS,
      showGlobalOptions: true,
      // Subcommands inherit the options of their group, but not --version.
      visibleGlobalOptions: ({ parent }) => parent?.parent ? [...parent.options] : [],
      subcommandTerm: (command) => command.name(),
    });
  for (const [name, { summary }] of Object.entries(COMMANDS)) {
    program.command(name).summary(summary);
  }
  program.command("version")
    .description("Print the version")
    .action(() => terminal.out(`${version}\n`));
  // The built-in help command skips the hook that loads a command.
  program.command("help [command...]")
    .description("Display help for a command")
    .action(async (names) =>
      setExitCode(
        await runCommandLine([...names.filter((name) => name !== "--"), "--help"], terminal),
      )
    );
  // Set last so that it is not inherited: a group's options may follow its subcommand.
  return program.enablePositionalOptions();
}

/**
 * Rejects two mistakes that commander accepts: a repeated option, and an omitted value that
 * consumes the next option. `--data-dir --ui` must not bootstrap a cluster in `./--ui`.
 */
function rejectAmbiguousOptions(
  command: CommandUnknownOpts,
  args: readonly string[],
  allowsRepeats = false,
): void {
  for (const option of command.options) {
    let seen = false;
    command.on(`option:${option.name()}`, (value = "") => {
      if (seen) throw new UsageError(`option '${option.flags}' cannot be repeated`);
      seen = !allowsRepeats;
      if (/^-\D/.test(value) && !args.includes(`${option.long}=${value}`)) {
        throw new UsageError(
          `option '${option.flags}' argument missing; use ${option.long}=VALUE for a value ` +
            "that starts with a dash",
        );
      }
    });
  }
}

/** Prints an error and returns its exit code. */
function report(error: unknown, command: string, terminal: Terminal): number {
  if (error instanceof CommanderError) {
    // Commander also throws after printing the help or the version.
    if (error.exitCode === 0) return EXIT_CODE.ok;
    if (error.code === "commander.help") return EXIT_CODE.usage;
  }
  if (error instanceof CommanderError || error instanceof UsageError) {
    const message = error.message.replace(/^error: /, "");
    terminal.error(`${command}: ${message}\nRun '${command} --help' for usage.\n`);
    return EXIT_CODE.usage;
  }
  const unsupported = error instanceof Error ? runtimeTooOld(error) : undefined;
  terminal.error(`${command}: ${unsupported ?? describe(error)}\n`);
  return exitCodeOf(error);
}
