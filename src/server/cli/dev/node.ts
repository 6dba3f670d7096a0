/**
 * Node of `flaredb dev` that can be stopped, paused and restarted.
 *
 * @module
 */

import { ChildNode, type ChildNodeOptions } from "./child_node.ts";

const STOP_TIMEOUT_MS = 10_000;

/** Tracks one node across restarts of its process. */
export class DevNode {
  readonly options: ChildNodeOptions;
  readonly #log: (line: string) => void;
  readonly #onEnd: () => void;
  #child: ChildNode;
  #isPaused = false;
  #isStopped = false;

  /** Starts the node. `onEnd` is called each time its process exits. */
  constructor(options: ChildNodeOptions, log: (line: string) => void, onEnd: () => void) {
    this.options = options;
    this.#log = log;
    this.#onEnd = onEnd;
    this.#child = this.#run();
  }

  /** ID of the node's most recent process. */
  get pid(): number {
    return this.#child.pid;
  }

  /** Process state. `stopped` follows a call to `stop()`; `ended` is an unexpected exit. */
  get state(): "running" | "paused" | "stopped" | "ended" {
    if (this.#child.isRunning) return this.#isPaused ? "paused" : "running";
    return this.#isStopped ? "stopped" : "ended";
  }

  /** Resumes a paused node, or restarts an exited node from its data directory. */
  start(): void {
    if (this.#isPaused) this.#child.signal("SIGCONT");
    this.#isPaused = false;
    if (this.#child.isRunning) return;
    this.#isStopped = false;
    this.#child = this.#run();
  }

  /** Suspends the process with SIGSTOP, so that it appears hung to its peers. */
  pause(): void {
    this.#child.signal("SIGSTOP");
    this.#isPaused = this.#child.isRunning;
  }

  /** Shuts the node down and waits for its process to exit. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const ended = this.#child.stop(STOP_TIMEOUT_MS);
    // A suspended process cannot handle SIGTERM until it is resumed.
    if (this.#isPaused) this.#child.signal("SIGCONT");
    this.#isPaused = false;
    await ended;
  }

  #run(): ChildNode {
    const child = new ChildNode(this.options, this.#log);
    void child.ended.then((status) => {
      if (!this.#isStopped) this.#log(`exited: ${status}`);
      this.#onEnd();
    });
    return child;
  }
}
