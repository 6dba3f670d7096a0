/**
 * Renders the progress of imports, exports and restores.
 *
 * @module
 */

import type { BackupProgress } from "../../../api/backup.ts";
import { byteSize } from "./format.ts";
import type { Terminal } from "./terminal.ts";

const VERBS: Record<BackupProgress["phase"], string> = {
  read: "reading",
  check: "checking",
  convert: "converting",
  verify: "verifying",
  import: "importing",
  export: "exporting",
  restore: "restoring",
  replay: "replaying",
};

/** Bytes between two lines while the total is unknown. */
const STEP_BYTES = 64 * 1024 * 1024;

/** Prints progress to standard error: in place on a TTY, otherwise one line for every 10%. */
export function progressPrinter(terminal: Terminal): (progress: BackupProgress) => void {
  const step = terminal.errorIsTerminal ? 1 : 10;
  let previous = "";
  return ({ phase, bytes, totalBytes }) => {
    if (totalBytes === 0 && bytes < STEP_BYTES) return;
    const percent = Math.floor(100 * bytes / totalBytes / step) * step;
    const line = totalBytes === 0
      ? `${VERBS[phase]}: ${byteSize(bytes - bytes % STEP_BYTES)}`
      : `${VERBS[phase]} ${byteSize(totalBytes)}: ${percent} %`;
    if (line === previous) return;
    previous = line;
    terminal.error(line + (terminal.errorIsTerminal && percent < 100 ? "\r" : "\n"));
  };
}
