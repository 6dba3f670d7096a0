import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "../../src/etcd/client/mod.ts";
import { type RunningEtcd, startEtcd } from "../../src/server/mod.ts";
import { flaredb } from "../embed/support.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withDirectory } from "../tls/support.ts";

fullTest(
  "servers with autoJoin bootstrap, grow, heal and shrink by name",
  () =>
    withDirectory(async (directory) => {
      const ports = await reservePorts(4);
      const url = (at: number) => `http://127.0.0.1:${ports[at]}`;
      const servers: RunningEtcd[] = [];
      const start = async (at: number) =>
        servers[at] = await startEtcd({
          autoJoin: true,
          name: `db-${at}`,
          data: join(directory, `${at}`),
          initialCluster: [0, 1, 2].map((at) => `db-${at}=${url(at)}`).join(),
          initialAdvertisePeerUrls: [url(at)],
          strictReconfigCheck: false,
          tickMs: 30,
        });
      await Promise.all([0, 1, 2, 3].map(start));
      const client = new EtcdClient({ endpoints: servers[0].endpoints });
      const voters = (expected: string) =>
        until(`the voters ${expected}`, async () => {
          const { members } = await client.memberList();
          return members.map(({ name, isLearner }) => isLearner || name.slice(3)).sort().join(
            "",
          ) === expected;
        });
      try {
        await voters("0123");
        await servers[1].stop();
        rmSync(servers[1].data, { recursive: true });
        assert.ok(await (await start(1)).ready);
        await voters("0123");
        const { code, text } = await flaredb(
          "member",
          "remove",
          "db-3",
          "--endpoints",
          servers[0].endpoints[0],
        );
        assert.equal(code, 0, text);
        assert.equal((await servers[3].stopped)?.code, "MEMBER_REMOVED");
        await servers[3].stop();
        assert.match(
          (await (await start(3)).stopped)!.message,
          /was removed.*delete it to join again/,
        );
        await voters("012");
      } finally {
        client.close();
        await Promise.all(servers.map((server) => server.stop()));
      }
    }),
);
