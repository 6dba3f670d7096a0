#!/usr/bin/env bash
# Node 24.24.0: `dns.reverse` omits the canonical name of a hosts file entry, and returns only its
# aliases.
# Expected: db1.example.test is among the names, as on Deno 2.9.3 and with `getent hosts`.
# Observed: db1.
# Workaround: also call `dns.lookupService`, which returns the canonical name.
# Requires npm and unshare, with user namespaces or as root. Fails if the behavior changes.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm init -y > /dev/null
npm install --no-audit --no-fund --silent node@24.24.0
echo "127.0.0.11 db1.example.test db1" > hosts
cat > run.mjs <<'END'
import { lookupService, reverse } from "node:dns/promises";

const names = (await reverse("127.0.0.11")).join();
const { hostname } = await lookupService("127.0.0.11", 0);
console.log(process.version, { names, hostname });
process.exit(names === "db1" && hostname === "db1.example.test" ? 0 : 1);
END
unshare --map-root-user --mount --net sh -c 'mount --bind hosts /etc/hosts && node_modules/.bin/node run.mjs'
