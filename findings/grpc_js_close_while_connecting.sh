#!/usr/bin/env bash
# @grpc/grpc-js 1.14.7: `client.close()` leaves a connecting socket open. If the server has not sent
# its HTTP/2 settings yet, the socket stays open until the server closes it.
# Expected: the connection closes promptly.
# Observed: it is open three seconds later.
# Requires Node 22 or later and npm. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent @grpc/grpc-js@1.14.7
cat > run.mjs <<'END'
import { createServer } from "node:net";
import * as grpc from "@grpc/grpc-js";

let opened = 0, closed = 0;
const server = createServer((socket) => {
  opened++;
  socket.on("error", () => {}).on("close", () => closed++).resume();
});
await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
const client = new grpc.Client(
  `127.0.0.1:${server.address().port}`,
  grpc.credentials.createInsecure(),
);
const bytes = (value) => value;
const error = await new Promise((resolve) =>
  client.makeUnaryRequest("/a.B/C", bytes, bytes, Buffer.alloc(1), { deadline: Date.now() + 500 }, resolve)
);
client.close();
await new Promise((resolve) => setTimeout(resolve, 3_000));
console.log(`the call ended with ${grpc.status[error.code]}; connections opened: ${opened}, closed: ${closed}`);
process.exit(opened === 1 && closed === 0 ? 0 : 1);
END
node run.mjs
