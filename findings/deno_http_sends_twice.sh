#!/usr/bin/env bash
# Deno 2.9.3: `node:http` can send a POST twice. A keep-alive Agent resends a request if the server
# closes a reused connection without responding.
# Expected: one request and a client error, as on Node.
# Observed: two requests.
# Requires npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent deno@2.9.3
cat > run.mjs <<'END'
import { Agent, createServer, request } from "node:http";
import process from "node:process";

let posts = 0;
const server = createServer((incoming, response) => {
  if (incoming.method === "POST") posts++;
  if (incoming.url === "/close") incoming.socket.destroy();
  else response.end("ok");
});
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
const { port } = server.address();
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function post(path) {
  const agent = new Agent({ keepAlive: true });
  const send = (method, path) =>
    new Promise((resolve) => {
      const options = { host: "127.0.0.1", port, method, path, agent };
      request({ ...options, headers: { "content-length": 0 } }, (response) => {
        response.resume().on("end", () => resolve("an answer"));
      }).on("error", () => resolve("an error")).on("close", () => resolve("a close")).end();
    });
  await send("GET", "/");
  await pause(100);
  posts = 0;
  const outcome = await send("POST", path);
  await pause(500);
  const seen = `${posts} requests, ${outcome}`;
  console.log(`POST ${path}: ${seen}`);
  return seen;
}

const closed = await post("/close");
process.exit(closed === "2 requests, an error" ? 0 : 1);
END
npx deno run --allow-all run.mjs
