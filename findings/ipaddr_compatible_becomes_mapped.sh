#!/usr/bin/env bash
# ipaddr.js 2.5.0: an IPv4-compatible address is parsed as IPv4-mapped. The example ::13.1.68.3 is
# from RFC 4291 section 2.2.
# Expected: ::d01:4403, as from its long form and the WHATWG URL parser.
# Observed: ::ffff:d01:4403.
# Workaround: normalize with `URL` first.
# Requires Node and npm. Fails if the behavior changes.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
npm init --yes > /dev/null
npm install --ignore-scripts --silent ipaddr.js@2.5.0
found=$(node -p '
  const ipaddr = require("ipaddr.js");
  const parsed = ["::13.1.68.3", "0:0:0:0:0:0:13.1.68.3"].map((text) => ipaddr.parse(text));
  [...parsed, new URL("http://[::13.1.68.3]").hostname].join(" ");
')
echo "$found"
[ "$found" = "::ffff:d01:4403 ::d01:4403 [::d01:4403]" ]
