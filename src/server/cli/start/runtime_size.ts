/**
 * Sizes the runtime for `flaredb start`. V8 and malloc read their settings only when a program
 * starts, so the process executes its own command line again. It keeps its ID, standard streams and
 * parent, so supervisors notice nothing.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import process from "node:process";
import { declareSemiSpace } from "../../base/memory.ts";

/**
 * By default, the young generation grows to 128 MiB under load, and the old one to four times its
 * live data. Deno needs more memory outside the heap, so it gets tighter values. On Node, those save
 * 10 MiB for 7% more CPU time per put.
 */
const V8_FLAGS = process.versions.deno === undefined
  ? ["--max-semi-space-size=8", "--heap-growing-percent=50"]
  : ["--max-semi-space-size=4", "--heap-growing-percent=30"];

/** By default, each thread has its own arena, which keeps the memory that was freed in it. */
const MALLOC_VARIABLES = { MALLOC_ARENA_MAX: "1" };

const SEMI_SPACE_FLAG = /--max[-_]semi[-_]space[-_]size[= ](\d+)/;

/** Flags that load code or attach a debugger before the program, which must not happen twice. */
const PRELOAD_FLAG = /(^|[ "])(-r|--(require|import|preload|(experimental[-_])?loader|inspect))\b/;

const O_CLOEXEC = 0o2000000;

/** The part of Deno's API that calls C. */
interface DenoFfi {
  readonly permissions: { querySync(permission: object): { state: string } };
  dlopen(
    library: string,
    symbols: object,
  ): { symbols: { execve(...parameters: ArrayBufferView[]): void } };
  readonly UnsafePointer: { of(bytes: Uint8Array): unknown; value(pointer: unknown): bigint };
}

const { Deno: deno } = globalThis as unknown as { Deno?: DenoFfi };

/**
 * Restarts the program with a smaller heap, on Node and Deno for Linux. Returns instead if the size
 * of the semi-space is already set, or if a restart is not permitted or would have side effects.
 */
export function sizeRuntime(): void {
  if (process.platform !== "linux" || process.versions.bun !== undefined) return;
  if (deno !== undefined && deno.permissions.querySync({ name: "ffi" }).state !== "granted") return;
  try {
    const [program, ...args] = readFileSync("/proc/self/cmdline", "utf8").split("\0").slice(0, -1);
    const env = { ...MALLOC_VARIABLES, ...process.env };
    const { NODE_OPTIONS = "", DENO_V8_FLAGS = "" } = process.env;
    const given = deno === undefined ? process.execArgv : [...args, DENO_V8_FLAGS];
    const flags = [...given, NODE_OPTIONS].join(" ");
    const semiSpace = SEMI_SPACE_FLAG.exec(flags);
    if (semiSpace !== null) return declareSemiSpace(Number(semiSpace[1]));
    if (PRELOAD_FLAG.test(flags) || process.send !== undefined) return;
    // The user's flags come last, so that they take precedence.
    if (deno !== undefined) {
      const v8Flags = [...V8_FLAGS, DENO_V8_FLAGS].filter(Boolean).join(",");
      executeOnDeno(deno, [program, ...args], { ...env, DENO_V8_FLAGS: v8Flags });
    } else if (!wouldCloseFiles()) {
      // `--title` overwrites the command line in /proc.
      const nodeArgs = [process.argv0, ...V8_FLAGS, ...process.execArgv, ...process.argv.slice(1)];
      process.execve?.(process.execPath, nodeArgs, env);
    }
  } catch {
    // Without /proc, glibc or a permission, the server runs with the runtime's defaults.
  }
}

/** Whether a descriptor from the parent would be closed, because Node marked it close-on-exec. */
function wouldCloseFiles(): boolean {
  const targets = readdirSync("/proc/self/fd").filter((fd) => Number(fd) > 2).flatMap((fd) => {
    try {
      const [, flags] = /^flags:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))!;
      return parseInt(flags, 8) & O_CLOEXEC ? [readlinkSync(`/proc/self/fd/${fd}`)] : [];
    } catch {
      // The descriptor that listed the directory is closed.
      return [];
    }
  });
  // Node itself holds event descriptors, /dev/null, and both ends of some pipes.
  const isOwn = (target: string): boolean =>
    /^(anon_inode:|\/dev\/null$)/.test(target) ||
    targets.indexOf(target) !== targets.lastIndexOf(target);
  return !targets.every(isOwn);
}

/** Deno lacks `process.execve`. Returns only on failure. */
function executeOnDeno(deno: DenoFfi, args: string[], env: NodeJS.ProcessEnv): void {
  const { UnsafePointer } = deno;
  const { symbols } = deno.dlopen("libc.so.6", {
    execve: { parameters: ["buffer", "buffer", "buffer"], result: "i32" },
  });
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  // Referenced until the call, because the arrays below hold only their addresses.
  const strings = [[process.execPath], args, variables].map((texts) =>
    texts.map((text) => Buffer.from(`${text}\0`))
  );
  const addressOf = (bytes: Uint8Array) => UnsafePointer.value(UnsafePointer.of(bytes));
  const [, argv, envp] = strings.map((list) => new BigUint64Array([...list.map(addressOf), 0n]));
  symbols.execve(strings[0][0], argv, envp);
}
