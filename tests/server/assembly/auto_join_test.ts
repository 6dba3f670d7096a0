import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { EtcdClient } from "../../../src/server/etcd/client/mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { type RunningEtcd, startEtcd } from "../../../src/server/api/server.ts";
import { createCertificates, flaredb } from "../../embed/open/support.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

fullTest(
  "servers with autoJoin are initialized, and grow, heal and shrink by name",
  () =>
    withDirectory(async (directory) => {
      const ports = await reservePorts(4);
      const url = (at: number) => `http://127.0.0.1:${ports[at]}`;
      const servers: RunningEtcd[] = [];
      const warnings: string[] = [];
      const abort = new AbortController();
      const start = async (at: number) =>
        servers[at] = await startEtcd({
          autoJoin: true,
          insecureAutoJoin: true,
          name: `db-${at}`,
          data: join(directory, `${at}`),
          initialCluster: [0, 1, 2].map((at) => `db-${at}=${url(at)}`).join(),
          initialAdvertisePeerUrls: [url(at)],
          strictReconfigCheck: false,
          tickMs: 30,
          signal: abort.signal,
          logger: { ...SILENT_LOGGER, warn: (text) => void warnings.push(text) },
        });
      const [init] = await Promise.all([flaredb("init", url(1)), ...[0, 1, 2, 3].map(start)]);
      assert.equal(init.code, 0, init.text);
      const client = new EtcdClient({ endpoints: servers[0].endpoints, timeoutMs: 60_000 });
      const connection = ["--endpoints", servers[0].endpoints[0], "--timeout-ms", "60000"];
      const voters = (expected: string) =>
        until(`the voters ${expected}`, async () => {
          const { members } = await client.memberList();
          return members.map(({ name, isLearner }) => isLearner || name.slice(3)).sort().join(
            "",
          ) === expected;
        });
      try {
        await voters("0123");
        assert.match((await flaredb("init", url(0))).text, /knows that the cluster exists/);
        await servers[1].stop();
        rmSync(servers[1].data, { recursive: true });
        assert.ok(await (await start(1)).ready);
        await voters("0123");

        const [backup, { data }] = [join(directory, "backup.db"), servers[2]];
        const saved = await flaredb("snapshot", "save", backup, ...connection);
        assert.equal(saved.code, 0, saved.text);
        await servers[2].stop();
        rmSync(data, { recursive: true });
        await flaredb("snapshot", "restore", backup, "--data-dir", data, "--name", "db-2");
        const refusal = await start(2).then((it) => it.stopped.finally(it.stop), (error) => error);
        assert.equal(refusal.code, "DISK_LOST");
        assert.ok(await (await start(2)).ready);
        await voters("0123");
        assert.ok(existsSync(join(data, "superseded-1", "kv.db")));

        const { code, text } = await flaredb("member", "remove", "db-3", ...connection);
        assert.equal(code, 0, text);
        assert.equal((await servers[3].stopped)?.code, "MEMBER_REMOVED");
        await servers[3].stop();
        assert.match(
          (await (await start(3)).stopped)!.message,
          /was removed.*is obsolete/,
        );
        await servers[3].stop();
        rmSync(servers[3].data, { recursive: true });
        const returning = start(3);
        returning.catch(() => {});
        await until("the refusal", () => warnings.some((text) => /"db-3" was removed/.test(text)));
        await voters("012");
        const flags = ["--learner", "--endpoints", servers[0].endpoints[0]];
        const added = await flaredb("member", "add", url(3), ...flags);
        assert.equal(added.code, 0, added.text);
        await (await returning).ready;
        await voters("012true");
      } finally {
        abort.abort();
        client.close();
        await Promise.all(servers.map((server) => server.stop()));
      }
    }),
);

test("autoJoin needs the flaredb trust model or insecureAutoJoin, even on loopback", () =>
  withDirectory(async (data) => {
    const peer = await createCertificates(data);
    for (const [scheme, tls] of [["http", {}], ["https", { peer }]] as const) {
      const initialCluster = `1=${scheme}://127.0.0.1:1`;
      await assert.rejects(startEtcd({ autoJoin: true, name: "1", data, initialCluster, tls }), {
        name: "ConfigError",
        message: /would admit any caller.*--insecure-auto-join/,
      });
    }
  }));
