/**
 * `flaredb lock` and `flaredb elect`: distributed locks and elections, compatible with etcdctl.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import type { Command } from "@commander-js/extra-typings";
import type { EtcdClient, EtcdLock, LockOptions } from "../../etcd/client/mod.ts";
import { jsonOption, type Output, showOutput } from "../common/actions.ts";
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
import { type Terminal, whenAborted } from "../common/terminal.ts";

const TTL_DEFAULT = 10;
const TTL_MAX = 86_400;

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
    .action((name, [program, ...args], flags) =>
      withLock(flags, terminal, (client, options) => client.lock(name, options), async (lock) => {
        if (program !== undefined) {
          return setExitCode(await runHolding(lock, program, args, terminal));
        }
        showOutput(describe(lock.key), flags, terminal);
        await hold(lock, terminal);
      })
    );
}

/** Defines `flaredb elect`. */
export function defineElect(command: Command, terminal: Terminal): void {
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
      if (proposal === undefined) {
        return await withClient(flags, terminal, async (client) => {
          for await (const { key, value } of client.observe(name, { signal: terminal.signal })) {
            showOutput(describe(key, value), flags, terminal);
          }
        }, { handlesInterrupt: true });
      }
      const campaign: Acquire = (client, options) => client.campaign(name, proposal, options);
      await withLock(flags, terminal, campaign, async (leadership) => {
        showOutput(describe(leadership.key, Buffer.from(proposal)), flags, terminal);
        await hold(leadership, terminal);
      });
    });
}

type Acquire = (client: EtcdClient, options: LockOptions) => Promise<EtcdLock>;

/**
 * Waits for a lock or election, runs `action`, and releases the lock even if the action fails.
 *
 * @throws CommandFailedError on Ctrl-C or SIGTERM during the wait.
 */
function withLock(
  flags: CallFlags & { readonly ttl: number },
  terminal: Terminal,
  acquire: Acquire,
  action: (lock: EtcdLock) => Promise<void>,
): Promise<void> {
  const { signal } = terminal;
  return withClient(flags, terminal, async (client) => {
    const lock = await acquire(client, { ttl: flags.ttl, signal }).catch((cause) => {
      if (!signal.aborted) throw cause;
      throw new CommandFailedError("interrupted while waiting for the lock or election", { cause });
    });
    await action(lock).finally(() => lock.release());
  }, { handlesInterrupt: true });
}

function describe(key: Uint8Array, value?: Uint8Array): Output {
  const fields = { ...jsonBytes("key", key), ...(value && jsonBytes("value", value)) };
  return { text: value === undefined ? [key] : [key, value], ...fields };
}

/**
 * Holds the lock until the command is interrupted.
 *
 * @throws CommandFailedError if the lock is lost first.
 */
async function hold(lock: EtcdLock, { signal }: Terminal): Promise<void> {
  await whenAborted(lock.lost, signal);
  if (lock.lost.aborted) throw lostError(lock);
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
    const [code] = await once(child, "close");
    if (lock.lost.aborted) throw lostError(lock);
    return code ?? EXIT_CODE.failed;
  } catch (error) {
    throw failureOf(`cannot run ${program}`, error);
  } finally {
    lock.lost.removeEventListener("abort", end);
    signal.removeEventListener("abort", forwardSigterm);
  }
}
