/**
 * Renders the progress of imports, exports and restores.
 *
 * @module
 */

import type { BackupProgress } from "../../../api/backup.ts";
import { byteSize } from "./format.ts";
import type { Terminal } from "./terminal.ts";

const VERBS: Record<BackupProgress["phase"], string> = {
  verify: "verifying",
  import: "importing",
  export: "exporting",
  restore: "restoring",
  replay: "replaying",
};

/** Prints progress to standard error: in place on a TTY, otherwise one line for every 10%. */
export function progressPrinter(terminal: Terminal): (progress: BackupProgress) => void {
  const step = terminal.errorIsTerminal ? 1 : 10;
  let previous = "";
  return ({ phase, bytes, totalBytes }) => {
    if (totalBytes === 0) return;
    const percent = Math.floor(100 * bytes / totalBytes / step) * step;
    const line = `${VERBS[phase]} ${byteSize(totalBytes)}: ${percent} %`;
    if (line === previous) return;
    previous = line;
    terminal.error(line + (terminal.errorIsTerminal && percent < 100 ? "\r" : "\n"));
  };
}
