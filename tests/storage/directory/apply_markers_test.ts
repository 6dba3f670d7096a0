import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { FileApplyMarkers } from "../../../src/storage/directory/apply_markers.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

const marker = (index: number) => ({ firstIndex: index, lastIndex: index + 1, isRetry: index > 2 });

test("each region's marker survives restarts until it is cleared", () =>
  withDirectory((directory) => {
    const path = `${directory}/applying`;
    for (
      const [id, value] of [[1, marker(1)], [2, marker(2)], [1, undefined], [3, marker(3)]] as const
    ) {
      const markers = new FileApplyMarkers(path);
      markers.set(id, value);
      markers.close();
    }
    const markers = new FileApplyMarkers(path);
    assert.deepEqual([1, 2, 3].map((id) => markers.get(id)), [undefined, marker(2), marker(3)]);
  }));

test("a corrupt or unwritable marker file is ignored", () =>
  withDirectory((directory) => {
    writeFileSync(`${directory}/corrupt`, new Uint8Array(50).fill(255));
    for (const name of ["corrupt", "missing/applying"]) {
      const markers = new FileApplyMarkers(`${directory}/${name}`);
      assert.equal(markers.get(1), undefined);
      markers.set(1, marker(1));
      markers.close();
    }
  }));
