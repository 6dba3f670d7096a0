/** Helpers for transport tests: a recording handler, a recording logger and sample messages. */

import type { Logger } from "../../src/raft/mod.ts";

export {
  append,
  heartbeat,
  heartbeats,
  proposal,
  Recorder,
} from "../../src/transport/conformance/fixtures.ts";

/** A logger that records its messages. */
export class Lines implements Logger {
  readonly warnings: string[] = [];
  readonly infos: string[] = [];
  debug(): void {}
  info(text: string): void {
    this.infos.push(text);
  }
  warn(text: string): void {
    this.warnings.push(text);
  }
  error(text: string): void {
    this.warnings.push(text);
  }
}
