import assert from "node:assert/strict";
import { join } from "node:path";
import { initCluster } from "../../../mod.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { type RunningEtcd, startEtcd } from "../../../src/server/api/server.ts";
import { flaredb } from "../../embed/open/support.ts";
import { withClient } from "../../harness/process_cluster.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { fullTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS } from "../../harness/wait.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

fullTest(
  "peer TLS is turned on one member at a time, and the shortcuts cause warnings",
  () =>
    withDirectory(async (directory) => {
      const all = [0, 1, 2];
      const ports = await reservePorts(6);
      const http = (at: number) => `http://127.0.0.1:${ports[at]}`;
      const https = (at: number) => `https://127.0.0.1:${ports[at + 3]}`;
      await flaredb("cert", "ca", "--dir", directory);
      await flaredb("cert", "node", "--dir", directory, "--name", "db", "--cluster", "shop");
      const [ca, certificate, privateKey] = ["ca.pem", "node-db.pem", "node-db.key"]
        .map((name) => join(directory, name));
      const servers: RunningEtcd[] = [];
      const warnings: string[] = [];
      const mismatches = () => warnings.filter((text) => text.includes("loses the quorum"));
      const restart = async (at: number, ...urls: (typeof http)[]) => {
        await servers[at]?.stop();
        return servers[at] = await startEtcd({
          autoJoin: true,
          insecureAutoJoin: true,
          name: `db-${at}`,
          data: join(directory, `${at}`),
          initialCluster: all.map((at) => `db-${at}=${urls[0](at)}`).join(),
          peerListen: urls.map((url) => url(at)),
          tls: urls.includes(https) ? { peer: { ca, certificate, privateKey } } : {},
          tickMs: 30,
          logger: { ...SILENT_LOGGER, warn: (text) => void warnings.push(text) },
        });
      };
      const read = (at: number) =>
        withClient(servers[at].endpoints, (client) => client.memberList(), {
          timeoutMs: TIMEOUT_MS,
        });
      try {
        const starting = all.map(async (at) => (await restart(at, http)).ready);
        await Promise.all([initCluster(http(0)), ...starting]);
        await restart(0, https);
        assert.match(mismatches()[0], /dial http:.*listens on https:/);

        for (const at of all) await (await restart(at, http, https)).ready;
        for (const at of all) {
          const flags = ["--endpoints", servers[at].endpoints[0], `--timeout-ms=${TIMEOUT_MS}`];
          const { code, text } = await flaredb("member", "update", `db-${at}`, https(at), ...flags);
          assert.equal(code, 0, text);
          assert.match(text, /warning: .* unless it listens on https:.*quorum may be lost/);
        }
        for (const at of all) await read(at);
        for (const at of all) await (await restart(at, https)).ready;
        const { members } = await read(0);
        assert.deepEqual(members.flatMap(({ peerUrls }) => peerUrls).sort(), all.map(https));
        assert.equal(mismatches().length, 1);
      } finally {
        await Promise.all(servers.map((server) => server.stop()));
      }
    }),
);
