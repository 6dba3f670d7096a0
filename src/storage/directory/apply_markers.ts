/**
 * The file of `ApplyMarkers`: one fixed-size slot for each region that is applying a batch. It is
 * never synced, because the page cache survives the death of a process.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { closeSync, constants, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import type { ApplyMarker, ApplyMarkers } from "../contract.ts";

/** Name of the file in the data directory. A clean stop deletes it. */
export const MARKER_FILE = "applying";

/** Four little-endian doubles: region ID (0 in a free slot), first index, last index, retry flag. */
const SLOT_BYTES = 32;

/** Stores the markers of a node. Accesses the file only when it is first used. */
export class FileApplyMarkers implements ApplyMarkers {
  readonly #path: string;
  readonly #buffer = Buffer.alloc(SLOT_BYTES);
  #loaded: ({ readonly regionId: number; readonly marker: ApplyMarker } | undefined)[] | undefined;
  #descriptor: number | undefined;
  #isClosed = false;

  constructor(path: string) {
    this.#path = path;
  }

  get(regionId: number): ApplyMarker | undefined {
    return this.#slots.find((slot) => slot?.regionId === regionId)?.marker;
  }

  set(regionId: number, marker: ApplyMarker | undefined): void {
    const slots = this.#slots;
    let at = slots.findIndex((slot) => slot?.regionId === regionId);
    if (this.#isClosed || (at === -1 && marker === undefined)) return;
    if (at === -1) at = slots.includes(undefined) ? slots.indexOf(undefined) : slots.length;
    slots[at] = marker && { regionId, marker };
    const buffer = this.#buffer;
    buffer.writeDoubleLE(marker ? regionId : 0, 0);
    buffer.writeDoubleLE(marker?.firstIndex ?? 0, 8);
    buffer.writeDoubleLE(marker?.lastIndex ?? 0, 16);
    buffer.writeDoubleLE(marker?.isRetry ? 1 : 0, 24);
    bestEffort(() => {
      this.#descriptor ??= openSync(this.#path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      writeSync(this.#descriptor, buffer, 0, SLOT_BYTES, at * SLOT_BYTES);
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    bestEffort(() => {
      if (this.#descriptor !== undefined) closeSync(this.#descriptor);
      if (this.#slots.every((slot) => slot === undefined)) rmSync(this.#path, { force: true });
    });
  }

  get #slots() {
    return this.#loaded ??= bestEffort(() => decodeSlots(readFileSync(this.#path))) ?? [];
  }
}

function decodeSlots(bytes: Buffer) {
  return Array.from({ length: Math.floor(bytes.length / SLOT_BYTES) }, (_, at) => {
    const [regionId, firstIndex, lastIndex, retry] = [0, 8, 16, 24]
      .map((offset) => bytes.readDoubleLE(at * SLOT_BYTES + offset));
    const isUsed = [regionId, firstIndex, lastIndex].every((n) => Number.isSafeInteger(n) && n > 0);
    if (!isUsed) return undefined;
    return { regionId, marker: { firstIndex, lastIndex, isRetry: retry === 1 } };
  });
}

/** Markers are only diagnostics, so a missing file or a full disk must not stop the node. */
function bestEffort<Value>(access: () => Value): Value | undefined {
  try {
    return access();
  } catch {
    return undefined;
  }
}
