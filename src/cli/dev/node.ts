/**
 * A node of `flaredb dev` that can be stopped, paused and started again.
 *
 * @module
 */

import { ChildNode, type ChildNodeOptions } from "./child_node.ts";

const STOP_DEADLINE_MS = 10_000;

/** One node, through all processes that run it. */
export class DevNode {
  readonly options: ChildNodeOptions;
  readonly #log: (line: string) => void;
  readonly #onEnd: () => void;
  #child: ChildNode;
  #isPaused = false;
  #isStopped = false;

  /** Starts it. @param onEnd called whenever its process has ended. */
  constructor(options: ChildNodeOptions, log: (line: string) => void, onEnd: () => void) {
    this.options = options;
    this.#log = log;
    this.#onEnd = onEnd;
    this.#child = this.#run();
  }

  /** The id of its process. */
  get pid(): number {
    return this.#child.pid;
  }

  /** `ended` is one that has ended by itself. */
  get state(): "running" | "paused" | "stopped" | "ended" {
    if (this.#child.isRunning) return this.#isPaused ? "paused" : "running";
    return this.#isStopped ? "stopped" : "ended";
  }

  /** Goes on after a pause, or starts it again from its data. */
  start(): void {
    if (this.#isPaused) this.#child.signal("SIGCONT");
    this.#isPaused = false;
    if (this.#child.isRunning) return;
    this.#isStopped = false;
    this.#child = this.#run();
  }

  /** Freezes its process: the others cannot tell it from one that hangs. */
  pause(): void {
    this.#child.signal("SIGSTOP");
    this.#isPaused = this.#child.isRunning;
  }

  /** Ends its process. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const ended = this.#child.stop(STOP_DEADLINE_MS);
    // A frozen process does not hear that it shall end.
    if (this.#isPaused) this.#child.signal("SIGCONT");
    this.#isPaused = false;
    await ended;
  }

  #run(): ChildNode {
    const child = new ChildNode(this.options, this.#log);
    void child.ended.then((how) => {
      if (!this.#isStopped) this.#log(`has ended: ${how}`);
      this.#onEnd();
    });
    return child;
  }
}
