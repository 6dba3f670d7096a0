/**
 * Runs the steps of a Dockerfile without a container engine. Each stage is a directory, and `RUN`
 * uses this machine's shell. Base images, users and ownership are not reproduced. Syntax that is
 * not implemented is an error.
 *
 * @module
 */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, rmSync, statSync, symlinkSync } from "node:fs";
import { basename, delimiter, join, posix } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import { findRuntime } from "../npm/runtimes.ts";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

const BIN = "usr/local/bin";
const STEP_TIMEOUT_MS = 600_000;

/** The last stage of a Dockerfile. */
export interface Image {
  /** The directory that stands for `/`. */
  readonly root: string;
  entrypoint: string[];
  /** Default arguments. */
  cmd: string[];
}

/** Builds a Dockerfile in an empty `directory`, with the project root as its context. */
export async function buildImage(dockerfile: string, directory: string): Promise<Image> {
  const context = join(directory, "context");
  for (const path of admittedPaths(`${dockerfile}.dockerignore`)) {
    cpSync(join(PROJECT_ROOT, path), join(context, path), { recursive: true });
  }
  const stages = new Map<string, string>();
  let image!: Image;
  let workdir = "/";
  const inImage = (path: string) => join(image.root, posix.resolve(workdir, path));
  for (const line of linesOf(dockerfile)) {
    const [keyword, ...words] = line.split(/\s+/);
    const rest = line.slice(keyword.length).trim();
    switch (keyword) {
      case "FROM": {
        const [base, , name = `${stages.size}`] = words;
        image = { root: join(directory, `stage-${name}`), entrypoint: [], cmd: [] };
        stages.set(name, image.root);
        workdir = "/";
        addBase(image.root, base);
        break;
      }
      case "WORKDIR":
        workdir = posix.resolve(workdir, rest);
        mkdirSync(inImage("."), { recursive: true });
        break;
      case "COPY": {
        const stage = /--from=(\S+)/.exec(rest)?.[1];
        const sources = words.filter((word) => !/^--(from|chown)=/.test(word));
        const target = sources.pop()!;
        for (const source of sources) {
          const from = join(stage === undefined ? context : stages.get(stage)!, source);
          const isIntoDirectory = /(^\.|\/)$/.test(target) && statSync(from).isFile();
          const to = join(inImage(target), isIntoDirectory ? basename(source) : "");
          cpSync(from, to, { recursive: true, verbatimSymlinks: true });
        }
        break;
      }
      case "RUN":
        await run(rest, image.root, inImage("."));
        break;
      case "ENTRYPOINT":
        image.entrypoint = JSON.parse(rest);
        break;
      case "CMD":
        image.cmd = JSON.parse(rest);
        break;
      case "EXPOSE":
      case "VOLUME":
        break;
      default:
        throw new Error(`${dockerfile}: ${keyword} is not implemented`);
    }
  }
  // The image must not depend on the context or on an earlier stage.
  for (const path of [context, ...stages.values()]) {
    if (path !== image.root) rmSync(path, { recursive: true });
  }
  return image;
}

/** Returns the program and arguments that run a command line of a container on this machine. */
export function commandIn(
  { root }: Image,
  [program, ...args]: readonly string[],
): [program: string, args: string[]] {
  return [join(root, BIN, program), args.map((arg) => arg.replace(/(?<=^|=)\//, `${root}/`))];
}

function linesOf(path: string): string[] {
  return readSource(path).replace(/^\s*#.*\n/gm, "").replaceAll("\\\n", "").split("\n")
    .filter((line) => line.trim() !== "");
}

function admittedPaths(dockerignore: string): string[] {
  const [first, ...exceptions] = linesOf(dockerignore);
  if (first !== "**" || !exceptions.every((line) => /^![\w./-]+$/.test(line))) {
    throw new Error(`${dockerignore}: only "**" followed by "!PATH" lines is implemented`);
  }
  return exceptions.map((line) => line.slice(1));
}

/** A `node` image provides its major version of Node. Any other base is empty. */
function addBase(root: string, base: string): void {
  mkdirSync(join(root, BIN), { recursive: true });
  const version = /^node:(\d+)/.exec(base)?.[1];
  if (version === undefined) return;
  const found = findRuntime({ name: "node", version });
  if ("missing" in found) throw new Error(found.missing);
  symlinkSync(found.path, join(root, BIN, "node"));
}

async function run(command: string, root: string, cwd: string): Promise<void> {
  if (/[\s=<>"']\//.test(` ${command}`)) {
    throw new Error(`RUN ${command}: an absolute path would leave the image; use a relative one`);
  }
  // npx and `deno task` put the project's tools on the PATH.
  const system = process.env.PATH!.split(delimiter).filter((it) => !it.startsWith(PROJECT_ROOT));
  const env = { ...process.env, PATH: [join(root, BIN), ...system].join(delimiter) };
  await promisify(execFile)("sh", ["-c", command], { cwd, env, timeout: STEP_TIMEOUT_MS });
}
