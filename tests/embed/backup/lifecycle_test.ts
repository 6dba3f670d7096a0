/** Backup, restore, verification and recovery of embedded clusters, for each kind of machine. */

import assert from "node:assert/strict";
import { saveBackup } from "../../../src/embed/backup/mod.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { custom, LONG, memory, read, sqlite, start, stop, write } from "./support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { flaredb } from "../open/support.ts";

async function succeeds(...args: string[]): Promise<void> {
  const { code, text } = await flaredb(...args);
  assert.equal(code, 0, text);
}

const CASES = [
  { name: "an initial member before compaction", writes: 3, source: 1 },
  { name: "an initial member after compaction", writes: 60, source: 1 },
  { name: "a member added by snapshot", writes: 60, source: 3 },
];

for (const [kind, application] of Object.entries({ memory: memory(), sqlite: sqlite(), custom })) {
  for (const { name, writes, source } of CASES) {
    const run = kind === "memory" && source === 3 ? integrationTest : fullTest;
    run(
      `${kind}: ${name} is backed up, verified, recovered and restored`,
      () =>
        withLoopbackCluster({}, async (cluster) => {
          const old = await Promise.all(
            [1, 2].map((id) => start(cluster, application, "old", id, [1, 2])),
          );
          await write(old[0], writes);
          if (writes > 20) await until("compaction", () => old[0].node.status().firstIndex > 2);
          if (source === 3) {
            await old[0].node.addLearner({ peerId: 3, address: cluster.peer(3) }, LONG);
            old.push(await start(cluster, application, "old", 3, [1, 2]));
          }
          await write(old[1], 1);
          await saveBackup(old[source - 1].node, cluster.path("backup"), LONG);
          await write(old[1], 2);
          const texts = await read(old[source - 1]);
          assert.equal(texts.length, writes + 3);
          await stop(...old);

          const [survivor, data] = [cluster.path(`old-${source}`), cluster.path("recovered")];
          await succeeds("storage", "verify", survivor);
          const { text } = await flaredb("doctor", survivor);
          assert.doesNotMatch(text, /^! .*(replace|state machine)/m);
          assert.equal(text.includes("only the log was verified"), kind === "custom");
          await succeeds("recover", survivor, "--data-dir", data, "--yes");
          await succeeds("storage", "verify", data);
          const recovered = await start(cluster, application, "old", source, [1, 2], { data });
          assert.deepEqual(await read(recovered), texts);
          await recovered.node.addLearner({ peerId: 4, address: cluster.peer(4) }, LONG);
          const added = await start(cluster, application, "old", 4, [source]);
          await write(added, 1);
          assert.deepEqual(await read(added), [...texts, "0"]);
          await stop(recovered, added);

          const flags = [
            "--initial-cluster-token=new",
            `--initial-cluster=1=http://${cluster.peer(1)},2=http://${cluster.peer(2)}`,
          ];
          for (const id of [1, 2]) {
            const member = ["--name", `${id}`, "--data-dir", cluster.path(`new-${id}`)];
            await succeeds("snapshot", "restore", cluster.path("backup"), ...flags, ...member);
            await succeeds("storage", "verify", cluster.path(`new-${id}`));
          }
          // A restart before bootstrap completes must keep the restored state.
          await stop(await start(cluster, application, "new", 1, [1, 2]));
          await succeeds("storage", "verify", cluster.path("new-1"));
          const restored = await Promise.all(
            [1, 2].map((id) => start(cluster, application, "new", id, [1, 2])),
          );
          await write(restored[0], 1);
          for (const member of restored) {
            assert.deepEqual(await read(member), [...texts.slice(0, -2), "0"]);
          }
          await stop(...restored);
          await succeeds("storage", "verify", cluster.path("new-2"));
        }),
    );
  }
}
