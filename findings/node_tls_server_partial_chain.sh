#!/usr/bin/env bash
# Node 26.10.0: `tls.createServer` ignores `allowPartialTrustChain`. The option is documented for
# all secure contexts, but only clients can use it to trust an intermediate CA.
# Expected: server and client accept the same certificate.
# Observed: the server rejects it.
# Workaround: also trust the root CA.
# Requires npm and openssl. Fails if the behavior changes.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent node@26.10.0
sign() { # NAME ISSUER EXTENSION
  openssl req -new -newkey rsa:2048 -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.csr" 2> /dev/null
  openssl x509 -req -in "$1.csr" -CA "$2.pem" -CAkey "$2.key" -CAcreateserial -days 2 -out "$1.pem" \
    -extfile <(echo "$3") 2> /dev/null
}
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=company -days 2 -keyout company.key -out company.pem \
  2> /dev/null
sign team company "basicConstraints = critical, CA:TRUE"
sign member team "subjectAltName = DNS:localhost"
cat > run.mjs <<'END'
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:tls";

const [ca, cert, key] = ["team.pem", "member.pem", "member.key"].map((name) => readFileSync(name));
const options = { ca, cert, key, allowPartialTrustChain: true };
const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false });
const byServer = new Promise((resolve) => {
  server.on("secureConnection", (socket) => resolve(socket.authorizationError ?? "taken"));
});
server.listen(0, "localhost", () => {
  const client = connect({ ...options, port: server.address().port, host: "localhost" }, async () => {
    const seen = { byClient: client.authorizationError ?? "taken", byServer: await byServer };
    console.log(process.version, seen);
    process.exit(seen.byClient === "taken" && seen.byServer === "UNABLE_TO_GET_ISSUER_CERT" ? 0 : 1);
  });
});
END
node_modules/.bin/node run.mjs
