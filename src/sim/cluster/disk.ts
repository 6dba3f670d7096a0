/**
 * A node's virtual disk, with group commit: writes submitted during a sync share the next
 * transaction. Transactions are atomic and become durable just before they are acknowledged. On a
 * crash, the in-flight transaction is either fully durable or fully lost.
 *
 * @module
 */

import { StorageError } from "../../storage/mod.ts";
import type { RandomStream } from "../world/random.ts";
import type { World } from "../world/world.ts";

/** A pending disk write. */
export interface DiskWrite {
  /** Applies the write to durable state. */
  readonly commit: () => void;
  /** Notifies the writer, if its process is still running. */
  readonly done: () => void;
}

/** The disk of a node. */
export class Disk {
  readonly #world: World;
  readonly #random: RandomStream;
  readonly #fail: (error: StorageError) => void;
  #waiting: DiskWrite[] = [];
  #inFlight: DiskWrite[] | undefined;
  #stalledUntil = 0;
  #fullUntil = 0;
  #failNext = false;
  /** Disk latency multiplier. */
  slowness = 1;
  /** Time added to every transaction, in microseconds. */
  throttleUs = 0;
  #latencyUsMax = Infinity;
  /** Generation of the completion timer. A later timer or a crash invalidates it. */
  #waits = 0;

  /** @param fail Called when a transaction fails. Must stop the process. */
  constructor(world: World, random: RandomStream, fail: (error: StorageError) => void) {
    this.#world = world;
    this.#random = random;
    this.#fail = fail;
  }

  /** Adds a write to the next transaction. */
  submit(write: DiskWrite): void {
    this.#waiting.push(write);
    if (this.#inFlight === undefined) this.#begin();
  }

  /** Stalls all transactions until `time`, in microseconds. */
  stallUntil(time: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, time);
  }

  /** Ends a disk stall early. */
  resume(): void {
    if (this.#world.now >= this.#stalledUntil) return;
    this.#stalledUntil = 0;
    if (this.#inFlight !== undefined) this.#wait();
  }

  /** Simulates a full disk: every transaction fails until `time`. */
  fillUntil(time: number): void {
    this.#fullUntil = Math.max(this.#fullUntil, time);
  }

  /** Makes the next transaction fail with an I/O error. */
  failNext(): void {
    this.#failNext = true;
  }

  /**
   * Clears all disk faults and caps latency at half an election timeout. Vote requests wait for the
   * disk, so slower disks could cause split votes forever (Raft §5.6).
   */
  repair(): void {
    this.#latencyUsMax = Math.floor(this.#world.electionTimeoutUs / 2);
    this.#stalledUntil = this.#fullUntil = 0;
    this.#failNext = false;
    this.slowness = 1;
  }

  /** Simulates a crash. Queued writes are lost; the in-flight transaction randomly survives. */
  crash(): void {
    this.#waits++;
    this.#waiting = [];
    const lost = this.#inFlight;
    this.#inFlight = undefined;
    if (lost === undefined) return;
    if (this.#random.hits(400)) {
      this.#world.coverage.add("transactions durable but unacknowledged");
      for (const write of lost) write.commit();
    } else {
      this.#world.coverage.add("transactions lost in a crash");
    }
  }

  #begin(): void {
    if (this.#waiting.length === 0) return;
    this.#inFlight = this.#waiting.splice(0, this.#world.environment.transactionWritesMax);
    this.#wait();
  }

  #wait(): void {
    const { diskMinUs, diskMaxUs } = this.#world.environment;
    const stall = Math.max(0, this.#stalledUntil - this.#world.now);
    const slowest = Math.min(diskMaxUs, this.#latencyUsMax);
    const latency = this.#random.between(diskMinUs, slowest) * this.slowness + this.throttleUs;
    const wait = ++this.#waits;
    this.#world.schedule(stall + latency, () => {
      if (this.#waits !== wait) return;
      if (this.#world.now < this.#stalledUntil) this.#wait();
      else this.#complete();
    });
  }

  #complete(): void {
    const failure = this.#failure();
    if (failure !== undefined) return this.#fail(failure);
    const writes = this.#inFlight!;
    this.#inFlight = undefined;
    for (const write of writes) write.commit();
    for (const write of writes) write.done();
    if (this.#inFlight === undefined) this.#begin();
  }

  #failure(): StorageError | undefined {
    if (this.#world.now < this.#fullUntil) {
      this.#world.coverage.add("disk-full errors");
      return new StorageError("STORAGE_FULL", "no space is left on the simulated disk");
    }
    if (!this.#failNext) return undefined;
    this.#failNext = false;
    this.#world.coverage.add("disk write failures");
    return new StorageError("STORAGE_IO", "a sync of the simulated disk failed");
  }
}
