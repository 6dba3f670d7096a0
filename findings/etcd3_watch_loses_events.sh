#!/usr/bin/env bash
# npm etcd3 1.1.2 with etcd 3.7.4: a watch that reconnects while catching up silently loses events.
# The client resumes after `header.revision`, which etcd sets to the current revision even in a
# partial batch of 1000 old revisions.
# Expected: 1501 events.
# Observed: 1001.
# Requires Node 22 or later, npm and Go 1.26. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
printf 'module peers\ngo 1.26\n' > go.mod
export GOFLAGS=-mod=mod
go get -tool go.etcd.io/etcd/server/v3@v3.7.4 2> /dev/null
go build -o etcd go.etcd.io/etcd/server/v3
npm init -y > /dev/null
npm install --no-audit --no-fund --silent etcd3@1.1.2
cat > run.mjs <<'END'
import { spawn } from "node:child_process";
import { connect, createServer } from "node:net";
import { Etcd3 } from "etcd3";

const listen = async (server) => {
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  return server.address().port;
};
const freePort = async () => {
  const server = createServer();
  const port = await listen(server);
  await new Promise((resolve) => server.close(resolve));
  return port;
};
const [port, peer] = [await freePort(), await freePort()];
const [url, peerUrl] = [port, peer].map((port) => `http://127.0.0.1:${port}`);
const etcd = spawn("./etcd", ["--data-dir", "data", "--log-level", "fatal"].concat(
  ["--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peerUrl],
  ["--initial-advertise-peer-urls", peerUrl, "--initial-cluster", `default=${peerUrl}`],
), { stdio: "inherit" });
process.on("exit", () => etcd.kill("SIGKILL"));

const sockets = new Set();
const proxy = createServer((socket) => {
  const target = connect(port, "127.0.0.1");
  for (const [one, other] of [[socket, target], [target, socket]]) {
    sockets.add(one);
    one.on("error", () => {}).on("close", () => other.destroy()).pipe(other);
  }
});
const writer = new Etcd3({ hosts: url });
while (!await writer.put("ready").value("").exec().catch(() => false));
const value = "x".repeat(1000);
for (let number = 0; number < 1500; number++) await writer.put(`key/${number}`).value(value);

const seen = new Set();
let cuts = 0;
const watcher = new Etcd3({ hosts: `http://127.0.0.1:${await listen(proxy)}` })
  .watch().prefix("key/").startRevision("1").watcher();
const last = new Promise((resolve) =>
  watcher.on("data", ({ events }) => {
    for (const { kv } of events) seen.add(kv.key.toString());
    if (cuts++ === 0) { for (const socket of sockets) socket.destroy(); }
    if (seen.has("key/last")) resolve();
  })
);
await new Promise((resolve) => watcher.on("disconnected", () => watcher.once("connected", resolve)));
await writer.put("key/last").value("");
await last;
console.log(`1501 keys were written, the watch delivered ${seen.size}`);
process.exit(seen.size === 1001 ? 0 : 1);
END
node run.mjs
