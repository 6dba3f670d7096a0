#!/usr/bin/env bash
# Deno 2.9.3: `X509Certificate.checkHost` compares names literally. It rejects hosts that match a
# wildcard SAN, or that differ from a SAN only in case.
# Expected: *.etcd.example,db.example,db.example, as on Node 24 and Bun 1.5.0.
# Observed: undefined,undefined,db.example.
# Workaround: match wildcards and case against `subjectAltName`, then pass that SAN to `checkHost`.
# Requires npm and OpenSSL. Fails if the behavior changes.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent deno@2.9.3
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem \
  -subj /CN=test -addext 'subjectAltName=DNS:*.etcd.example,DNS:db.example' 2> /dev/null
cat > run.mjs <<'END'
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import process from "node:process";

const certificate = new X509Certificate(readFileSync("cert.pem"));
const seen = ["a.etcd.example", "DB.example", "db.example"]
  .map((host) => String(certificate.checkHost(host))).join();
console.log(seen);
process.exit(seen === "undefined,undefined,db.example" ? 0 : 1);
END
npx deno run --allow-all run.mjs
