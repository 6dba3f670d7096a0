/**
 * `flaredb lock` and `flaredb elect`: distributed locks and elections, compatible with etcdctl.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { spawn } from "node:child_process";
import process from "node:process";
import type { Command } from "@commander-js/extra-typings";
import type { EtcdLock } from "../../etcd/client/mod.ts";
import { jsonOption, type OutputFlags } from "../common/actions.ts";
import { examples, integer, type SetExitCode } from "../common/command.ts";
import { addCallOptions, type CallFlags, withClient } from "../common/endpoints.ts";
import {
  CommandFailedError,
  errorMessage,
  EXIT_CODE,
  failureOf,
  UsageError,
} from "../common/errors.ts";
import { jsonBytes } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

const TTL_DEFAULT = 10;
const TTL_MAX = 86_400;

type LockFlags = CallFlags & OutputFlags & { readonly ttl: number };

function addLockOptions(command: Command) {
  return addCallOptions(command)
    .option(
      "--ttl <seconds>",
      "lease TTL, after which a failed holder is replaced",
      integer(1, TTL_MAX),
      TTL_DEFAULT,
    )
    .addOption(jsonOption());
}

/** Defines `flaredb lock`. */
export function defineLock(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addLockOptions(command)
    .description(
      "Acquire a lock, run a command, release the lock and exit with the command's exit " +
        "code. The command receives ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment and is " +
        "terminated if the lock is lost. Without a command, print the lock key and hold the " +
        "lock until interrupted.",
    )
    .argument("<name>", "lock name")
    .argument("[command...]", "command and arguments; precede with -- if it has options")
    .addHelpText(
      "after",
      examples("flaredb lock backup -- tar -czf backup.tgz data", "flaredb lock printer"),
    )
    .action(async (name, argv, flags) => setExitCode(await runLock(name, argv, flags, terminal)));
}

/** Defines `flaredb elect`. */
export function defineElect(command: Command, terminal: Terminal, setExitCode: SetExitCode): void {
  addLockOptions(command)
    .description(
      "Campaign in an election. Once elected, print the leader key and the proposal, and " +
        "remain the leader until interrupted.",
    )
    .argument("<name>", "election name")
    .argument("[proposal]", "value to publish as the leader")
    .option("--listen", "observe the election and print each leader's key and proposal")
    .addHelpText(
      "after",
      examples("flaredb elect scheduler host-1", "flaredb elect scheduler --listen"),
    )
    .action(async (name, proposal, { listen = false, ...flags }) => {
      if (listen !== (proposal === undefined)) {
        throw new UsageError("specify either a proposal or --listen");
      }
      setExitCode(await runElect(name, proposal, flags, terminal));
    });
}

async function runLock(
  name: string,
  [program, ...args]: readonly string[],
  flags: LockFlags,
  terminal: Terminal,
): Promise<number> {
  const options = { ttl: flags.ttl, signal: terminal.signal };
  return await withClient(flags, terminal, async (client) => {
    const lock = await unlessInterrupted(client.lock(name, options), terminal);
    return await releasing(lock, async () => {
      if (program !== undefined) return await runHolding(lock, program, args, terminal);
      showKey(lock, undefined, flags, terminal);
      return await hold(lock, terminal);
    });
  }, { handlesInterrupt: true });
}

async function runElect(
  name: string,
  proposal: string | undefined,
  flags: LockFlags,
  terminal: Terminal,
): Promise<number> {
  const options = { ttl: flags.ttl, signal: terminal.signal };
  return await withClient(flags, terminal, async (client) => {
    if (proposal === undefined) {
      for await (const { key, value } of client.observe(name, { signal: terminal.signal })) {
        showKey({ key }, value, flags, terminal);
      }
      return EXIT_CODE.ok;
    }
    const leadership = await unlessInterrupted(client.campaign(name, proposal, options), terminal);
    return await releasing(leadership, () => {
      showKey(leadership, Buffer.from(proposal), flags, terminal);
      return hold(leadership, terminal);
    });
  }, { handlesInterrupt: true });
}

/** Awaits a lock or election, reporting Ctrl-C or SIGTERM as a command failure. */
async function unlessInterrupted<Result>(
  waiting: Promise<Result>,
  { signal }: Terminal,
): Promise<Result> {
  try {
    return await waiting;
  } catch (error) {
    if (signal.aborted) {
      throw new CommandFailedError("interrupted while waiting for the lock or election", {
        cause: error,
      });
    }
    throw error;
  }
}

/** Runs `action`, then releases the lock even if the action fails. */
async function releasing(lock: EtcdLock, action: () => Promise<number>): Promise<number> {
  try {
    return await action();
  } finally {
    await lock.release();
  }
}

function showKey(
  { key }: { readonly key: Uint8Array },
  value: Uint8Array | undefined,
  flags: OutputFlags,
  terminal: Terminal,
): void {
  if (flags.json) {
    const fields = { ...jsonBytes("key", key), ...(value && jsonBytes("value", value)) };
    return terminal.out(`${JSON.stringify(fields)}\n`);
  }
  for (const bytes of value === undefined ? [key] : [key, value]) {
    terminal.outBytes(bytes);
    terminal.out("\n");
  }
}

/**
 * Holds the lock until the command is interrupted.
 *
 * @throws CommandFailedError if the lock is lost first.
 */
function hold(lock: EtcdLock, { signal }: Terminal): Promise<number> {
  return new Promise((resolve, reject) => {
    const end = (): void => lock.lost.aborted ? reject(lostError(lock)) : resolve(EXIT_CODE.ok);
    const either = AbortSignal.any([lock.lost, signal]);
    if (either.aborted) end();
    else either.addEventListener("abort", end, { once: true });
  });
}

function lostError({ lost }: EtcdLock): CommandFailedError {
  return new CommandFailedError(
    `lost the lock or leadership; another client may hold it: ${errorMessage(lost.reason)}`,
  );
}

/** Runs a program and resolves with its exit code. Terminates the program if the lock is lost. */
async function runHolding(
  lock: EtcdLock,
  program: string,
  args: readonly string[],
  { signal }: Terminal,
): Promise<number> {
  const lockEnv = {
    ETCD_LOCK_KEY: Buffer.from(lock.key).toString(),
    ETCD_LOCK_REV: String(lock.revision),
  };
  const child = spawn(program, args, { stdio: "inherit", env: { ...process.env, ...lockEnv } });
  // Avoid child.kill(): after it, Deno does not report the child's actual exit status.
  const end = (): void => void (child.pid !== undefined && process.kill(child.pid, "SIGTERM"));
  // Forward only SIGTERM: the terminal already sends Ctrl-C to the whole process group.
  const forwardSigterm = (): void => void (signal.reason === "SIGTERM" && end());
  lock.lost.addEventListener("abort", end);
  signal.addEventListener("abort", forwardSigterm);
  try {
    const code = await new Promise<number | null>((resolve, reject) => {
      child.once("error", reject);
      child.once("close", resolve);
    });
    if (lock.lost.aborted) throw lostError(lock);
    return code ?? EXIT_CODE.failed;
  } catch (error) {
    throw failureOf(`cannot run ${program}`, error);
  } finally {
    lock.lost.removeEventListener("abort", end);
    signal.removeEventListener("abort", forwardSigterm);
  }
}
