/**
 * Corruption sweep of a received snapshot: corrupts or truncates the file at each block and footer
 * field. The required outcome depends on the follower's progress:
 *
 * - Crashed after the log recorded the snapshot but before the restore: `verify` names the corrupt
 *   file, and the node starts without state and requests another snapshot.
 * - Crashed before the log recorded the snapshot: the node ignores the file and the leader resends
 *   it.
 * - Running and about to restore: the node requests another, unless it never reads the corrupt bytes.
 *
 * The store must always match its applied index.
 *
 * @module
 */

import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { corruptedCopy, type Target } from "./corrupt.ts";
import { Follower, writeSnapshots } from "./follower.ts";
import { examine, problemsOf } from "./follower_checks.ts";
import { SCRIPT, SNAPSHOTS, type Step } from "./follower_script.ts";
import { SeededRandom, type SweepReport, tally } from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";

const BLOCK_BYTES = 4096;

/** Length of each footer field in bytes. See `src/storage/directory/snapshot_file.ts`. */
const FOOTER_FIELDS = { magic: 8, region: 8, index: 8, term: 8, bytes: 8, checksum: 4, own: 4 };

/** Number of script steps before the first snapshot. */
const STEPS_BEFORE = SCRIPT.findIndex(({ kind }) => kind === "snapshot");

const INSTALL = SCRIPT[STEPS_BEFORE] as Extract<Step, { kind: "snapshot" }>;

/** Copies of the follower's data directory at three stages of snapshot installation. */
interface Images {
  /** Before the snapshot is received. */
  readonly before: string;
  /** The snapshot is received but not yet recorded in the log. */
  readonly arrived: string;
  /** The snapshot is recorded in the log, but the store is not yet restored. */
  readonly installing: string;
  /** The snapshot's file name. */
  readonly file: string;
}

/** Corrupted file content and a description of the corruption. */
interface CorruptedFile {
  readonly content: Uint8Array;
  readonly corruption: string;
}

/** Corrupts each snapshot block and footer field. Throws if a wrong state is restored. */
export function snapshotSweep(kinds: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    await writeSnapshots(parent, SNAPSHOTS, false);
    const images = await makeImages(parent);
    const random = new SeededRandom(seed);
    const report: SweepReport = {};
    const moments = [examineInterrupted, examineUnknown, examineRunning];
    const snapshotDir = join(images.installing, "snapshots");
    for (const [number, target] of targetsOf(snapshotDir, images.file).entries()) {
      for (let kind = number; kind < number + kinds; kind++) {
        const { content, corruption } = corruptedOrCut(snapshotDir, target, kind, random);
        for (const examineMoment of moments) {
          const copy = join(parent, "copy");
          const found = await examineMoment(images, copy, content, parent).catch((cause) => {
            throw new Error(`${target.what} of ${target.file}, ${corruption}: ${cause}`, { cause });
          });
          tally(report, `snapshot's ${target.what.split(" ")[0]}: ${found}`);
          rmSync(copy, { recursive: true });
        }
      }
    }
    return report;
  });
}

/** Runs the script through the first snapshot, copying the data directory at each stage. */
async function makeImages(parent: string): Promise<Images> {
  const [before, arrived, installing] = ["before", "arrived", "installing"].map((name) =>
    join(parent, name)
  );
  const options = { directory: join(parent, "live"), snapshots: parent } as const;
  let follower = await Follower.open(options);
  for (const step of SCRIPT.slice(0, STEPS_BEFORE)) {
    if (step.kind === "restart") {
      await follower.stop();
      follower = await Follower.open(options);
    } else {
      await follower.acknowledge(step);
      await follower.settle(step.kind === "append" ? step.commit : step.index, step.term);
    }
  }
  copyNode(options.directory, before);
  beforeRestoring(follower, () => {
    copyNode(options.directory, installing);
    copyNode(before, arrived);
    cpSync(join(installing, "snapshots"), join(arrived, "snapshots"), { recursive: true });
  });
  await follower.acknowledge(INSTALL);
  await follower.stop();
  const [file] = readdirSync(join(installing, "snapshots"));
  return { before, arrived, installing, file };
}

/** Installs a hook that runs after the log records a snapshot and before the store restores it. */
function beforeRestoring({ store }: Follower, hook: () => void): void {
  const restore = store.restore.bind(store);
  store.restore = (chunks, index) => {
    hook();
    return restore(chunks, index);
  };
}

/** Copies the files that a crash would leave, except SQLite's shared-memory WAL index. */
function copyNode(from: string, to: string): void {
  mkdirSync(to);
  for (const name of ["raft.db", "raft.db-wal", "kv.db", "kv.db-wal"]) {
    if (existsSync(join(from, name))) copyFileSync(join(from, name), join(to, name));
  }
  const snapshotDir = join(from, "snapshots");
  if (existsSync(snapshotDir)) cpSync(snapshotDir, join(to, "snapshots"), { recursive: true });
}

function targetsOf(snapshotDir: string, file: string): Target[] {
  const footerBytes = Object.values(FOOTER_FIELDS).reduce((sum, bytes) => sum + bytes);
  const end = readFileSync(join(snapshotDir, file)).length - footerBytes;
  const targets: Target[] = [];
  for (let offset = 0; offset < end; offset += BLOCK_BYTES) {
    const what = `block ${offset / BLOCK_BYTES + 1}`;
    targets.push({ file, what, offset, bytes: Math.min(BLOCK_BYTES, end - offset) });
  }
  let offset = end;
  for (const [name, bytes] of Object.entries(FOOTER_FIELDS)) {
    targets.push({ file, what: `footer ${name}`, offset, bytes });
    offset += bytes;
  }
  return targets;
}

/** Applies one of the four kinds of corruption, or truncates the file at the target. */
function corruptedOrCut(
  snapshotDir: string,
  target: Target,
  kind: number,
  random: SeededRandom,
): CorruptedFile {
  return kind % 5 === 4
    ? cutCopy(snapshotDir, target)
    : corruptedCopy(snapshotDir, target, kind % 5, random);
}

function cutCopy(snapshotDir: string, { file, offset }: Target): CorruptedFile {
  return {
    content: new Uint8Array(readFileSync(join(snapshotDir, file))).subarray(0, offset),
    corruption: "truncated",
  };
}

/** Checks a restart in which the log has recorded the snapshot but the store is not restored. */
async function examineInterrupted(
  { installing, file }: Images,
  copy: string,
  content: Uint8Array,
  snapshots: string,
): Promise<string> {
  const path = join(copy, "snapshots", file);
  const options = { directory: copy, snapshots } as const;
  copyNode(installing, copy);
  writeFileSync(path, content);
  expectFound(copy, path);
  await (await Follower.open(options)).stop();
  expectFound(copy, path);
  const follower = await Follower.open(options);
  try {
    if (!follower.lacksState) throw new Error("the start missed the corruption");
    await follower.resend(INSTALL);
  } finally {
    await follower.stop();
  }
  const { step } = await examine({ directory: copy, snapshots, acknowledged: STEPS_BEFORE + 1 });
  if (step !== STEPS_BEFORE + 1) throw new Error(`the log matches step ${step}`);
  return "corruption detected by verify and start, and replaced";
}

function expectFound(directory: string, path: string): void {
  const problems = problemsOf(directory).join("\n");
  if (!/the entries in between are missing/.test(problems)) {
    throw new Error(`verify missed the corruption: ${problems}`);
  }
  if (!problems.includes(path)) {
    throw new Error(`verify did not name the corrupt file: ${problems}`);
  }
}

/** Checks that a snapshot file that the log has not recorded is ignored. */
async function examineUnknown(
  { arrived, file }: Images,
  copy: string,
  content: Uint8Array,
  snapshots: string,
): Promise<string> {
  copyNode(arrived, copy);
  writeFileSync(join(copy, "snapshots", file), content);
  await examine({ directory: copy, snapshots, acknowledged: STEPS_BEFORE, repeated: INSTALL });
  return "ignored and resent";
}

/** Checks corruption that occurs just before a running node reads the snapshot. */
async function examineRunning(
  { before, file }: Images,
  copy: string,
  content: Uint8Array,
  snapshots: string,
): Promise<string> {
  const path = join(copy, "snapshots", file);
  copyNode(before, copy);
  const follower = await Follower.open({ directory: copy, snapshots });
  let restores = 0;
  beforeRestoring(follower, () => restores++ === 0 && writeFileSync(path, content));
  try {
    await follower.acknowledge(INSTALL);
    if (follower.lacksState) await follower.resend(INSTALL);
  } finally {
    await follower.stop();
  }
  await examine({ directory: copy, snapshots, acknowledged: STEPS_BEFORE + 1 });
  return restores === 1 ? "not read by the running node" : "replaced by the running node";
}
