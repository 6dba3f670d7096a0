#!/usr/bin/env bash
# npm etcd3 1.1.2 with etcd 3.7.4: with JWTs, any user or role change locks the client out. etcd
# rejects the token with "revision of auth store is old", but the client reauthenticates only on
# "invalid auth token".
# Expected: a later put succeeds.
# Observed: all puts fail.
# Workaround: restart the client.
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
printf 'a secret for a test' > key
cat > run.mjs <<'END'
import { spawn } from "node:child_process";
import { createServer } from "node:net";
import { setTimeout } from "node:timers/promises";
import { Etcd3 } from "etcd3";

const freePort = async () => {
  const server = createServer();
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address();
  await new Promise((resolve) => server.close(resolve));
  return port;
};
const [hosts, peerUrl] = [await freePort(), await freePort()].map((port) =>
  `http://127.0.0.1:${port}`
);
const etcd = spawn("./etcd", ["--data-dir", "data", "--log-level", "fatal"].concat(
  ["--auth-token", "jwt,sign-method=HS256,priv-key=key,ttl=1h"],
  ["--listen-client-urls", hosts, "--advertise-client-urls", hosts, "--listen-peer-urls", peerUrl],
  ["--initial-advertise-peer-urls", peerUrl, "--initial-cluster", `default=${peerUrl}`],
), { stdio: "inherit" });
process.on("exit", () => etcd.kill("SIGKILL"));

const anonymous = new Etcd3({ hosts });
while (!await anonymous.put("ready").value("").exec().catch(() => false));
const user = await anonymous.user("root").create("secret");
await user.addRole("root");
await anonymous.auth.authEnable();

const auth = { username: "root", password: "secret" };
const [client, other] = [new Etcd3({ hosts, auth }), new Etcd3({ hosts, auth })];
await client.put("a").value("1");
await other.role("unrelated").create();
const answers = [];
for (let attempt = 0; attempt < 5; attempt++) {
  answers.push(await client.put("a").value("2").then(() => "OK", ({ message }) => message));
  await setTimeout(500);
}
console.log(answers.join("\n"));
process.exit(answers.every((answer) => answer.includes("revision of auth store is old")) ? 0 : 1);
END
node run.mjs
